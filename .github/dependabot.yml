version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: monthly}
    groups:
      actions: {patterns: ["*"]}

  # Test modules share one version of each dependency, so one pull request updates them all.
  # Public modules are not listed: they require the oldest versions that work.
  - package-ecosystem: gomod
    directories:
      - /bench
      - /examples
      - /examples/demo
      - /examples/orm
      - /internal/fixtures
      - /internal/integration
      - /internal/integration/brokerenv
    schedule: {interval: monthly}
    groups:
      tests: {patterns: ["*"]}
    ignore:
      - dependency-name: github.com/outboxgen/* # scripts/siblings.sh sets these
      - dependency-name: github.com/jackc/* # the fixtures stay on the oldest supported pgx

  - package-ecosystem: gomod
    directory: /tools
    schedule: {interval: monthly}
    allow:
      - dependency-name: honnef.co/go/tools # a new sqlc needs regenerated stores
        dependency-type: all
