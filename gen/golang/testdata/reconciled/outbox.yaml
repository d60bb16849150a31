outboxgen: 1
service: shop/payments
go: {package: events, dir: events}
database: {engine: postgresql}
relay: {retention: 72h}

events:
  charge.created@1:
    topic: charges
    key: id
    id: [id]
    payload: {id: uuid}
    reconcile: {table: billing.Charges, key: id, since: created_at, within: 15m}
