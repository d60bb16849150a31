outboxgen: 1
service: shop/payments
go: {package: events, dir: events}
database: {engine: postgresql}

types:
  Plan: {enum: [free, paid]}
  Tier: {enum: [{Low: 1}, {High: 2}]}

jobs:
  plan.set@1:
    args: {account: string, active: bool, plan: Plan, tier: Tier}
    key: account
    unique: {by: [account, active, plan, tier], while: pending}
  payment.capture@1:
    isolation: read_committed
    args:
      amount: {type: int64, min: 1}
      card: {type: {holder: {type: string, pii: true}}}
    result: {reference: {type: string, pattern: "^pay_"}}
    on_dead: {emits: [plan.set@1]}

endpoints:
  charge.create:
    isolation: serializable
    scope: caller
    route: POST /charges
    request: {email: {type: string, pii: true, format: email}}
    finish: {job: payment.capture@1}
