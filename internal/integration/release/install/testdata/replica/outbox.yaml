outboxgen: 1
service: shop/replica
go: {package: events, dir: events}
database: {engine: ENGINE}
migrations: {dir: migrations, format: plain}
relay: {retention: 1d}
events:
  step.taken@1:
    doc: An account has taken a step.
    topic: steps
    key: account
    payload: {account: string, n: int64}
consumers:
  ledger:
    doc: Records each step, and has a job record it again.
    handles: [step.taken@1]
    emits: [step.record@1]
jobs:
  step.record@1:
    doc: Records a step.
    key: account
    args: {account: string, n: int64}
endpoints:
  step.take:
    doc: Takes a step.
    scope: caller
    key: text
    route: POST /steps
    request: {account: string, n: int64}
    response: {account: string, n: int64}
    emits: [step.taken@1]
