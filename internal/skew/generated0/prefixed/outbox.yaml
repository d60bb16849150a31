# An outbox in a schema of its own, with a prefix and retention, for the conformance suite.
outboxgen: 1
service: outboxgen/conformance

go:
  package: events
  dir: events

database:
  engine: postgresql
  schema: messaging
  prefix: app_

migrations:
  dir: migrations
  format: goose

relay:
  shards: 16
  retention: 1d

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

consumers:
  witness:
    doc: Handles what happened.
    handles: [thing.happened@1]
    emits: [stray.happened@1]
