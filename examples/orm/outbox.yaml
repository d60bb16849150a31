outboxgen: 1
service: shop/orders

go:
  package: events
  dir: internal/events
  gorm: true
  sqlx: true
  ent: ent

database:
  engine: postgresql
  driver: database/sql

events:
  order.placed@1:
    doc: An order was accepted.
    topic: shop.orders
    key: order_id
    payload:
      order_id: int64
      total: {type: int64, min: 1}

consumers:
  inventory:
    doc: Reserves stock for accepted orders.
    handles: [order.placed@1]
