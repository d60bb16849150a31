# The demo's shop: a simplified version of examples/orders, on SQLite.
outboxgen: 1
service: shop/demo

go:
  package: events
  dir: internal/events

database:
  engine: sqlite

migrations:
  dir: db/migrations
  format: plain

relay:
  retention: 72h

events:
  order.placed@1:
    doc: An order for one article was accepted.
    topic: shop.orders
    key: order_id
    payload:
      order_id: uuid
      sku: string
  stock.reserved@1:
    doc: The article of an order is set aside in the warehouse.
    topic: shop.stock
    key: order_id
    payload:
      order_id: uuid

consumers:
  inventory:
    doc: Reserves stock for accepted orders.
    handles: [order.placed@1]
    emits: [stock.reserved@1]

endpoints:
  charge.create:
    doc: Charges a customer.
    scope: caller
