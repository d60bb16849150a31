# The shop behind the console's demo.
outboxgen: 1
service: shop/demo
go: {package: events, dir: events}
database: {engine: sqlite}
relay: {retention: 24h}
propagate: [request-id]

events:
  order.placed@1:
    doc: A customer has placed an order.
    topic: shop.orders
    key: order_id
    subject: customer_id
    payload:
      order_id: int64
      customer_id: int64
      article: string
      total: int64
      note: string
      email: {type: string, pii: true}
  stock.reserved@1:
    doc: An order's article is set aside.
    topic: shop.stock
    key: order_id
    payload: {order_id: int64, article: string}
  invoice.due@1:
    doc: The time to pay for an order has passed.
    topic: billing.invoices
    key: order_id
    payload: {order_id: int64}

consumers:
  inventory:
    handles: [order.placed@1]
    emits: [stock.reserved@1]
  loyalty:
    handles: [order.placed@1]
  shipping:
    handles: [stock.reserved@1]

queues:
  billing: {workers: 8}
  mail: {workers: 4}

jobs:
  payment.capture@1:
    queue: billing
    args: {order_id: int64, amount: int64}
    key: order_id
    transaction: false
    retention: 24h
    emits: [receipt.send@1]
  receipt.send@1:
    queue: mail
    args: {order_id: int64, amount: int64}
    retention: 24h
  ledger.close@1:
    queue: billing
    schedule: {cron: "30 2 * * *", zone: Europe/Berlin, missed: last}
