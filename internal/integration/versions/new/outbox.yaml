# The next release: it reads both versions of the event, and can write both. The tables are those of the old one.
outboxgen: 1
service: outboxgen/versions

go:
  package: events
  dir: events

database:
  engine: postgresql

relay:
  shards: 4

defaults:
  topic: orders.placed

events:
  order.placed@1:
    doc: An order was accepted.
    key: order_id
    payload:
      order_id: uuid
      total: int64
  order.placed@2:
    doc: An order was accepted.
    key: order_id
    payload:
      order_id: uuid
      total: int64
      currency: string
  invoice.written@1:
    topic: orders.invoiced
    doc: The customer has the invoice.
    key: order_id
    payload: {order_id: uuid}
  invoice.written@2:
    topic: orders.invoiced
    doc: The customer has the invoice.
    key: order_id
    payload: {order_id: uuid, currency: string}

consumers:
  invoices:
    doc: Writes an invoice for each order.
    handles: [order.placed@1, order.placed@2]
    emits: [invoice.written@1, invoice.written@2]
  ledger:
    doc: Books each order.
    handles: [order.placed@2]
    lifts: [order.placed@1]
    max_attempts: 3
  reports:
    doc: Counts all orders that there ever were. It is new in this release.
    handles: [order.placed@2]
    lifts: [order.placed@1]
    max_attempts: 1
