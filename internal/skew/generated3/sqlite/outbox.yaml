# The tables are those of the prefixed fixture, so that its store can open this database.
outboxgen: 1
service: outboxgen/conformance

go:
  package: events
  dir: events

database:
  engine: sqlite
  prefix: app_

migrations:
  dir: migrations
  format: goose

relay:
  shards: 16
  retention: 1d

types:
  SKU: {doc: An article number., type: string, min_length: 1}
  Channel: {doc: A sales channel., enum: [web, app], open: true, previous_names: [Origin]}
  Priority: {doc: An urgency., enum: [Low: 1, High: 2]}
  Payment:
    doc: A means of payment.
    union: {tag: kind, of: {cash: {}, card: {holder: {type: string, pii: true}}}}
    open: true

events:
  thing.happened@1:
    doc: An event with a key.
    topic: things
    key: entity
    payload:
      entity: string
      n: int64
  stray.happened@1:
    doc: An event without a key.
    topic: things
    payload:
      entity: string
      n: int64

  strict.happened@1:
    doc: An event behind whose dead letter its key waits.
    topic: things
    key: entity
    ordering: strict
    payload:
      entity: string
      n: int64
  loose.happened@1:
    doc: An event whose key is no order.
    topic: things
    key: entity
    ordering: none
    payload:
      entity: string
      n: int64
  brief.happened@1:
    doc: An event that is tried twice.
    topic: things
    key: entity
    retry: {max_attempts: 2, backoff: 1s..2s}
    max_bytes: 1000
    payload:
      entity: string
      n: int64

  order.placed@1:
    doc: An event with a later version.
    topic: orders
    key: order_id
    payload: {order_id: uuid}
  order.placed@2:
    doc: An event with every kind of field.
    topic: orders
    key: order_id
    payload:
      order_id: uuid
      skus: [SKU]
      channel: Channel
      priority: {type: Priority, default: 2}
      gift: {type: bool, default: true}
      currency: {type: string, default: EUR}
      kind: {const: order}
      payment: Payment?
      note: string?|null
      total: decimal
      placed_at: timestamp
      address: {type: {town: string}}
      extra: {type: {string: json}, rest: true}

consumers:
  billing:
    doc: Handles both versions.
    handles: [order.placed@2]
    lifts: [order.placed@1]
    max_attempts: 3
    on_failure: block
    batch: 10
  witness:
    doc: Handles what happened.
    handles: [thing.happened@1]
    emits: [stray.happened@1]
