outboxgen: 1
service: tenants
go: {package: events, dir: events}
database: {engine: postgresql}
defaults: {topic: tenants}
propagate: [tenant]
scope: tenant

events:
  invoice.issued@1:
    doc: An invoice was issued.
    key: number
    previous_names: [invoice.made@1]
    payload: {number: int64}
  stock.changed@1:
    doc: A stock level changed.
    key: sku
    shared_key: true
    payload: {sku: string}
  parcel.sent@1:
    doc: The carrier sent a parcel.
    topic: carrier
    external: true
    key: parcel
    payload: {parcel: string}

consumers:
  ledger: {handles: [invoice.issued@1, stock.changed@1, parcel.sent@1]}

jobs:
  invoice.remind@1: {key: number, args: {number: int64}}
  stock.count@1: {key: sku, shared_key: true, args: {sku: string}}
