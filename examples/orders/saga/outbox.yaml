# The steps of a checkout. See saga.go.
outboxgen: 1
service: shop/checkout

go: {package: events, dir: internal/events}
database: {engine: postgresql}
migrations: {dir: migrations, format: plain}

queues:
  timeouts: {cancelled_retention: 168h} # each paid order leaves a cancelled timeout
  partners: {rate: 100/1s}

jobs:
  order.expire@1:
    doc: Releases the stock of an order that was not paid in time.
    queue: timeouts
    args: {order_id: uuid}
    unique: {by: [order_id]}
  order.confirm@1:
    doc: Books the delivery of a paid order.
    queue: partners
    args: {order_id: uuid}
    transaction: false
    on_dead: {emits: [order.recall@1, order.refund@1]}
  order.recall@1:
    doc: Cancels a delivery that may have been booked.
    queue: partners
    args: {order_id: uuid, booking: uuid}
    transaction: false
    emits: [order.refund@1]
  order.refund@1:
    doc: Returns the payment for an order that will not be delivered.
    queue: partners
    args: {order_id: uuid}
    transaction: false
