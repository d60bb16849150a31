name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "43 2 * * 0" # at full size

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  stage:
    strategy:
      fail-fast: false
      matrix:
        stage: [gate, databases, handlers, transports, simulation, sweep, engines, compiler, installation, upgrades]
    env:
      OUTBOXGEN_TEST_SIZE: ${{ github.event_name == 'schedule' && 'full' || '' }}
      OUTBOXGEN_TEST_TURN: all # the jobs run side by side, so they have time for every server
    runs-on: ubuntu-latest
    timeout-minutes: 150
    # .ci/run installs the servers from Debian's packages, as root.
    container:
      image: golang:1.27-bookworm
      options: --init # reaps the servers that tests kill
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests build the previous release
          persist-credentials: false
      # The checkout belongs to the runner's user, and some tests ignore git's global settings.
      - run: git config --system --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v2 # for scripts/testdeps.sh
        with:
          init-shell: none
      - name: Install the languages of the test clients, which are older in Debian
        run: |
          micromamba create --yes --prefix /opt/languages --channel conda-forge python=3.15 openjdk=25 maven nodejs=26
          echo /opt/languages/bin >>"$GITHUB_PATH"
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/go-build
            ~/.cache/staticcheck
            /go/pkg/mod
          key: go-${{ matrix.stage }}-${{ hashFiles('**/go.sum') }}
          restore-keys: go-${{ matrix.stage }}-
      - run: .ci/run ${{ matrix.stage }}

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
