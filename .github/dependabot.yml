version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: monthly}
    groups:
      actions: {patterns: ["*"]}

  # The modules share one version of each dependency, so one pull request updates them all.
  - package-ecosystem: gomod
    directories:
      - /
      - /bench
      - /examples
      - /examples/*
      - /internal/*
      - /internal/integration/brokerenv
      - /runtime/*
      - /runtime/*/*
    schedule: {interval: monthly}
    groups:
      libraries: {patterns: ["*"]}
    ignore:
      - dependency-name: github.com/outboxgen/* # scripts/siblings.sh sets these

  - package-ecosystem: gomod
    directory: /tools
    schedule: {interval: monthly}
    allow:
      - dependency-name: honnef.co/go/tools # a new sqlc needs regenerated stores
        dependency-type: all
