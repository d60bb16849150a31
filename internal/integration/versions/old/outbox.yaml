# The release that knows one version of the event.
outboxgen: 1
service: outboxgen/versions

go:
  package: events
  dir: events

database:
  engine: postgresql

migrations:
  dir: migrations
  format: plain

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

consumers:
  invoices:
    doc: Writes an invoice for each order.
    handles: [order.placed@1]
  ledger:
    doc: Books each order.
    handles: [order.placed@1]
    max_attempts: 3
