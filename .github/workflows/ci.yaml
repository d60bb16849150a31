name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "43 2 * * 1-6"
    - cron: "43 2 * * 0" # at full size
  workflow_dispatch:

env:
  OUTBOXGEN_TEST_SIZE: ${{ github.event.schedule == '43 2 * * 0' && 'full' || '' }}

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.event_name == 'push' && github.sha || github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    # .ci/run installs the servers as root. Debian 12 has the oldest MariaDB, RabbitMQ and Redis that outboxgen supports.
    container: &debian
      image: golang:1.27-bookworm
      options: --init # reaps the servers that tests kill
    env:
      ARGUMENTS: check
    steps: &steps
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests build the previous release
          persist-credentials: false
      # The checkout belongs to the runner's user, and some tests ignore git's global settings.
      - run: git config --system --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v3 # for .ci/install and scripts/testdeps.sh
        with:
          init-shell: none
      # All jobs use one cache, because one for each would exceed the repository's quota.
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/go-build
            ~/.cache/staticcheck
            /go/pkg/mod
          key: go-${{ hashFiles('**/go.sum') }}
          restore-keys: go-
      - run: xargs .ci/run <<<"$ARGUMENTS"
        shell: bash

  release-check:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        part: [engines, faults, transports, browser, compiler, examples, installation, upgrades,
          postgresql-14, postgresql-15, postgresql-16, postgresql-17, postgresql-18, mysql-8, mysql-9, other-brokers]
    runs-on: ubuntu-latest
    timeout-minutes: 150
    container: *debian
    env:
      ARGUMENTS: release-check PARTS=${{ matrix.part }}
    steps: *steps

  # These jobs run as an ordinary user, on machines like those of contributors and users.
  machine:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: only Docker, os: ubuntu-latest, go: "1.27", run: OUTBOXGEN_TEST_PROVIDER=docker make test}
          - {name: macOS, os: macos-latest, go: "1.27", run: make test-short}
          - {name: oldest Go, os: ubuntu-latest, go: "1.27.0", run: GOWORK=off GOTOOLCHAIN=local go build ./...}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: ${{ matrix.go }}
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - run: ${{ matrix.run }}
