# This project has a migration file for each version of its tables.
outboxgen: 1
service: outboxgen/upgrade

go:
  package: events
  dir: events

database:
  engine: postgresql

migrations:
  dir: migrations
  format: goose

relay:
  shards: 8
  retention: 1d

defaults:
  topic: steps

events:
  step.taken@1:
    doc: A step of a walk.
    key: walk
    payload:
      walk: int64
      step: int64

consumers:
  walker:
    doc: Notes each step.
    handles: [step.taken@1]
