outboxgen: 1
service: shop
go: {package: events, dir: internal/events}
database: {engine: sqlite}
migrations: {dir: db/migrations, format: goose}
propagate: [request-id, tenant]
scope: none

events:
  order.placed@1:
    doc: A customer has placed an order.
    topic: orders
    key: order_id
    payload: {order_id: uuid, article: string, quantity: int64}
  order.expired@1:
    doc: The time to pay for an order has passed.
    topic: orders
    key: order_id
    payload: {order_id: uuid}
  stock.reserved@1:
    doc: An order's articles are set aside.
    topic: stock
    key: order_id
    payload: {order_id: uuid}
  sale.counted@1:
    doc: The sales figures include an order.
    topic: sales
    key: order_id
    payload: {order_id: uuid}
  charge.captured@1:
    doc: The provider has taken a payment.
    topic: charges
    key: charge_id
    payload: {charge_id: uuid}

consumers:
  shipping:
    handles: [order.placed@1]
  inventory:
    handles: [order.placed@1]
    emits: [stock.reserved@1]
    max_attempts: 5
    cancel_slow_after: 5s
  sales:
    handles: [order.placed@1]
    emits: [sale.counted@1]
    set: 500

queues:
  billing: {workers: 8}

jobs:
  payment.capture@1:
    queue: billing
    args: {charge_id: uuid, amount: int64}
    result: {reference: string}
    transaction: false
    unique: {by: [charge_id], while: unfinished}
    retention: 24h
    emits: [charge.captured@1]
    on_dead: {emits: [payment.void@1]}
  payment.void@1:
    queue: billing
    args: {capture_id: uuid}
    transaction: false
  ledger.close@1:
    queue: billing
    schedule: {cron: "30 2 * * *", zone: Europe/Berlin, missed: last}

endpoints:
  order.create:
    scope: caller
    route: POST /orders
    request: {article: string, quantity: {type: int64, min: 1}}
    response: {id: uuid}
    status: 201
    errors: {too_many: {status: 409, store: true}}
    emits: [order.placed@1]
