# The catalogue of a small shop: orders are placed and cancelled, stock is reserved for them.
outboxgen: 1
service: shop/orders

go:
  package: events
  dir: internal/events

database:
  engine: postgresql

migrations:
  dir: db/migrations
  format: goose

relay:
  retention: 72h

defaults:
  topic: shop.orders

types:
  Money:
    doc: An amount in the currency's smallest unit.
    fields:
      amount: {type: int64, min: 0}
      currency: {type: string, pattern: "^[A-Z]{3}$"}
  Channel:
    doc: Where an order came from.
    enum: [web, app, store]
    open: true
  OrderLine:
    doc: One article of an order.
    fields:
      sku: {type: string, min_length: 1, max_length: 64}
      quantity: {type: int32, min: 1}
      price: Money

events:
  order.placed@1:
    doc: An order was accepted and priced.
    key: order_id
    subject: customer_id
    payload:
      order_id: uuid
      customer_id: uuid
      total: Money
      lines: {type: [OrderLine], min_items: 1}
      channel: Channel
      note: string?
      email: {type: string, pii: true, max_length: 254}
      labels: {string: string}
      placed_at: timestamp
  order.cancelled@1:
    doc: An order was called off, by the customer or by us.
    key: order_id
    payload:
      order_id: uuid
      reason: string
      cancelled_at: timestamp
  stock.reserved@1:
    doc: The articles of an order are set aside in the warehouse.
    topic: shop.stock
    key: order_id
    payload:
      order_id: uuid
      lines: [OrderLine]

consumers:
  inventory:
    doc: Reserves stock for accepted orders.
    handles: [order.placed@1]
    emits: [stock.reserved@1]
