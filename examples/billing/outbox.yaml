# A billing service that imports another service's order events and creates invoices.
outboxgen: 1
service: shop/billing

go:
  package: events
  dir: internal/events
  examples: true

database:
  engine: sqlite

migrations:
  dir: db/migrations
  format: plain

defaults:
  topic: shop.billing

imports:
  orders: ../orders/outbox.yaml

events:
  invoice.written@1:
    doc: An invoice was written for an order.
    key: order_id
    payload:
      order_id: uuid
      total: {type: int64, doc: In the currency's smallest unit., example: 1980}

consumers:
  invoices:
    doc: Writes an invoice for each order, and cancels it with the order.
    handles: [orders:order.placed@1, orders:order.cancelled@1]
    emits: [invoice.written@1]
    max_attempts: 10
