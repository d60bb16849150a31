# The commands for contributors. `make help` lists them; docs/testing.md says where the tests get their servers from.

SHELL := /bin/sh
.DEFAULT_GOAL := help

# The directories of all modules but tools, which has no code.
FIND := find . \( -name testdata -o -name node_modules -o -name '.?*' -o -path ./tools \) -prune -o
MODULES := $(sort $(patsubst %/go.mod,%,$(shell $(FIND) -name go.mod -print)))

# A workspace would replace the oldest supported dependencies, which some modules test.
export GOWORK := off
# Property tests use a fixed seed, so that they cannot fail by chance. RAPID_SEED=0 picks new ones.
export RAPID_SEED ?= 1

# Each test binary may start a server of its own, so at most four packages run at a time.
JOBS ?= $(shell n=$$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2); \
	if [ "$$n" -lt 4 ]; then echo "$$n"; else echo 4; fi)

# The race detector needs a C compiler, and go says by CGO_ENABLED whether it found one.
RACE ?= $(if $(filter 1,$(shell go env CGO_ENABLED)),-race)

# go caches test results by the code alone, but CI has to test the server that is there now.
TESTFLAGS ?= $(if $(CI),-count=1)
TIMEOUT ?= 40m
FUZZTIME ?= 10s

# Many tests wait for a server, so four run at a time even on fewer cores.
PARALLEL ?= 4

# FULL adds the tests of optional features to make test, and the costliest ones to
# make test-servers. Naming the modules does so too.
FULL ?= $(if $(findstring command line,$(origin MODULES)),1)

TEST = FULL='$(FULL)' RACE='$(RACE)' RACED='$(RACED)' GOTEST='-p $(JOBS) -parallel $(PARALLEL) -timeout $(TIMEOUT) $(TESTFLAGS)' scripts/test.sh

TOOL := go tool -modfile=$(CURDIR)/tools/go.mod

# each-module runs a command in every module that has packages, and goes on if it fails in one.
define each-module
@failed=; for dir in $(MODULES); do \
	packages=$$(cd $$dir && go list ./...) || { failed="$$failed $$dir"; continue; }; \
	[ -n "$$packages" ] || continue; \
	echo "$$dir: $(1)"; (cd $$dir && $(2)) || failed="$$failed $$dir"; \
done; [ -z "$$failed" ] || { echo "failed:$$failed" >&2; exit 1; }
endef

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# The targets run one after the other, even under make -j, so that the results of the tests come last.
.NOTPARALLEL:

.PHONY: test
# RACED matches the packages that get the race detector. These need no second build of drivers and servers.
test: RACED = /runtime/(outbox|inbox|subscribe|jobs|idempotency|service)$$
# Its packages spend about half of their time waiting for servers, so four run at a time even on two cores.
test: JOBS = 4
test: testdeps test-modules ## run the usual tests on real servers (FULL=1 adds optional features, RACED=. the race detector throughout)

.PHONY: test-short
test-short: RACE =
test-short: testdeps ## test the compiler, the runtime and the PostgreSQL store, without the race detector
	@$(TEST) short $(MODULES)

.PHONY: test-modules
test-modules:
	@[ -n "$(RACE)" ] || echo "The tests run without the race detector: RACE is empty, or there is no C compiler."
	@$(TEST) default $(MODULES)

.PHONY: test-servers
# Only this tier runs the transports for RabbitMQ and SQS. In CI, make test has raced the other code.
test-servers: RACED = /(rabbitmq|sqs)$$
test-servers: testdeps-servers ## run the long tests, and those on Apache Kafka (needs Java 17, Maven, Node.js and Python 3.11; FULL=1 adds the costliest)
	@$(TEST) servers $(MODULES)

# A run that fails prints the command that repeats its plan.
.PHONY: test-faults
test-faults: testdeps ## inject random faults while processing many events (RUN=TestFaults/NATS SEED=1 EVENTS=9000)
	@cd internal/integration && go test -count=1 -timeout 3h -v -run '^$(or $(RUN),TestFaults)$$' ./faults \
		-events $(or $(EVENTS),350000) $(if $(SEED),-seed $(SEED))

# Without SEED, the seeds start at the current time, so each run tries new plans.
.PHONY: simulate
simulate: ## check the guarantees under random plans, in simulated time (PLANS=jobs SEED=1 SEEDS=2000 FEATURES=set,-crash)
	@cd internal/integration && GOGC=400 go test -vet=off -tags synctests -count=1 -timeout 0 ./simulator \
		-run 'TestSimulation/$(PLANS)' -seed $(or $(SEED),$$(date +%s)000) -seeds $(or $(SEEDS),100) -features '$(FEATURES)' $(SIMFLAGS)

.PHONY: versions
versions: TESTFLAGS = -count=1
versions: ## run the default tests on each PostgreSQL from 14 to 18, and on MySQL 9, from conda-forge
	@scripts/testdeps.sh all mysql9
	@for version in 14 15 16 17 18; do \
		echo "PostgreSQL $$version"; \
		OUTBOXGEN_TEST_PROVIDER=testdeps OUTBOXGEN_TEST_POSTGRES_VERSION=$$version \
			$(TEST) versions $(MODULES) || exit 1; \
	done
	@echo "MySQL 9"
	@OUTBOXGEN_TEST_PROVIDER=testdeps OUTBOXGEN_TEST_MYSQLD='$(CURDIR)/.testdeps/mysql9/bin/mysqld' $(TEST) mysql $(MODULES)

.PHONY: stress
stress: testdeps ## run make test five times under full CPU load (ROUNDS=20 for more)
	@scripts/stress.sh $(or $(ROUNDS),5)

# The default demo is a module of its own, which needs nothing but Go and compiles quickly: without optimisations
# and debug information, SQLite and the NATS server take less than half the time, and are fast enough.
DATABASE ?= sqlite
BROKER ?= nats
DEMO := $(if $(filter sqlite/nats,$(DATABASE)/$(BROKER)),examples/demo,internal/integration/demo)
QUICKLY := -N -l -dwarf=false

.PHONY: demo
demo: $(if $(filter postgresql mysql,$(DATABASE)),testdeps)
demo: ## show the failures that an outbox prevents (DATABASE=postgresql|mysql BROKER=kafka)
	@cd $(DEMO) && DATABASE=$(DATABASE) BROKER=$(BROKER) \
		go run -gcflags='github.com/ncruces/...=$(QUICKLY)' -gcflags='github.com/nats-io/...=$(QUICKLY)' .

.PHONY: demo-ui
demo-ui: ## serve the web console with live traffic and a few failures (UIFLAGS="--listen 127.0.0.1:9000")
	@cd internal/integration && go run ./console/demo $(UIFLAGS)

# go run records the revision only if told to, and then fails if git has none.
BUILDVCS = $$(git rev-parse --quiet --verify HEAD >/dev/null 2>&1 && echo true || echo false)
BENCHDEPS = scripts/testdeps.sh kafka mysql rabbitmq || echo "The scenarios that need this server cannot run."
BENCH = cd bench && go run -buildvcs=$(BUILDVCS) ./cmd/bench

.PHONY: bench
bench: testdeps ## measure outboxgen and its alternatives, and write bench/results (or print: BENCHFLAGS="-only broker")
	@$(BENCHDEPS)
	@$(BENCH) $(or $(BENCHFLAGS),-out results)

.PHONY: bench-quick
bench-quick: testdeps ## run shorter benchmarks and print the results (BENCHFLAGS="-only broker")
	@$(BENCHDEPS)
	@$(BENCH) -quick $(BENCHFLAGS)

.PHONY: generate
generate: ## run go generate in every module
	$(call each-module,go generate,go generate ./...)

.PHONY: lint
lint: gofmt vet staticcheck sqlc ## run gofmt, go vet and staticcheck, and check sqlc's output

.PHONY: gofmt
gofmt:
	@unformatted=$$($(FIND) -name '*.go' -print | xargs gofmt -l) && \
	if [ -n "$$unformatted" ]; then echo "not gofmt'd (run gofmt -w on them):"; echo "$$unformatted"; exit 1; fi

.PHONY: vet
vet:
	$(call each-module,go vet,go vet -tags servers ./...)

.PHONY: staticcheck
staticcheck:
	$(call each-module,staticcheck,GOGC=200 $(TOOL) staticcheck -tags servers ./...)

.PHONY: sqlc
sqlc:
	@if [ -f sqlc.yaml ]; then echo "sqlc diff"; GOGC=400 $(TOOL) sqlc diff; fi

.PHONY: govulncheck
govulncheck: MODULES := $(filter . ./runtime/% ./internal/testenv,$(MODULES))
govulncheck: ## look for known vulnerabilities in the public modules (needs the network)
	$(call each-module,govulncheck,go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...)

.PHONY: work
work: ## write a go.work with every module, for editors
	@rm -f go.work && GOWORK= go work init $(MODULES)

.PHONY: testdeps
testdeps: ## install PostgreSQL and MySQL for the tests if they are missing
	@scripts/testdeps.sh --if-needed

.PHONY: testdeps-servers
testdeps-servers: testdeps
	@scripts/testdeps.sh mysql rabbitmq moto kafka debezium schemathesis interop npm

.PHONY: fuzz
fuzz: ## run every fuzz test for FUZZTIME (10s)
	@$(FIND) -name '*_test.go' -print | xargs grep -Ho '^func Fuzz[A-Za-z0-9_]*' /dev/null | sed 's/:func /:/' | \
	while IFS=: read -r file name; do \
		echo "$$file: $$name"; \
		(cd "$$(dirname "$$file")" && go test -run '^$$' \
			-fuzz "^$$name\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1x .) || exit 1; \
	done
