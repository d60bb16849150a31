# A billing service whose tenants share one database. See docs/guides/tenants.md.
outboxgen: 1
service: billing
go: {package: events, dir: internal/events}
database: {engine: postgresql}

propagate: [request-id, tenant]
scope: tenant
first_tenant: north

events:
  invoice.issued@1:
    doc: An invoice was issued.
    topic: invoices
    id: [number]
    key: number
    payload: {number: int64}

consumers:
  ledger:
    handles: [invoice.issued@1]
    emits: [invoice.remind@1]

jobs:
  invoice.remind@1:
    args: {number: int64}
    unique: {by: [number]}

endpoints:
  invoice.create:
    scope: caller
    route: POST /invoices
    request: {number: int64}
    status: 201
    emits: [invoice.issued@1]
