# The commands for contributors. `make help` lists them; docs/internals/testing.md says where the tests get their servers from.

SHELL := /bin/sh
.DEFAULT_GOAL := help

FIND := find . \( -name testdata -o -name node_modules -o -name '.?*' \) -prune -o
# The modules that users download.
PUBLIC = . internal/testenv $(patsubst %/go.mod,%,$(shell find runtime -name go.mod))

# The go command must find go.work here, and must not use it for the modules that tests create.
unexport GOWORK
# Property tests use a fixed seed, so that they cannot fail by chance. RAPID_SEED=0 picks new ones.
export RAPID_SEED ?= 1

# Contributors and CI build with the same flags, so that they share the build cache. Without -trimpath, the cache is keyed
# by directory, and each new clone or installed program would compile everything again. No test needs debug information.
# The benchmarks get none of this, because they measure programs as users build and run them.
ifeq ($(filter bench bench-quick,$(MAKECMDGOALS)),)
BUILDFLAGS := -trimpath -gcflags=all=-dwarf=false -ldflags=-s
export GOFLAGS := $(BUILDFLAGS) $(filter-out $(BUILDFLAGS),$(shell go env GOFLAGS))
# The compiler and the linker spend much of their time collecting garbage.
export GOGC ?= 400
endif

# Tests often wait for a server, so more of them run at a time than there may be cores.
JOBS ?= 4
PARALLEL ?= 4

# go caches test results by the code alone, but CI has to test the server that is there now.
TESTFLAGS ?= $(if $(CI),-count=1)
TIMEOUT ?= 10m
FUZZTIME ?= 10s

PACKAGES ?= work
TESTENV = RACE='$(RACE)' GOTEST='-p $(JOBS) -parallel $(PARALLEL) -timeout $(TIMEOUT) $(TESTFLAGS)'
TEST = $(TESTENV) '$(CURDIR)/scripts/test.sh'

# The race detector needs a C compiler, and go says by CGO_ENABLED whether it found one.
RACE_IF_POSSIBLE = $(if $(filter 1,$(shell go env CGO_ENABLED)),-race)

# make test leaves out these packages, whose dependencies take minutes to compile.
SLOW_TO_COMPILE := /(bench|examples|observe|publish/(sqs|pubsub))(/|$$)
# These packages install outboxgen, or upgrade it.
RELEASES := ./internal/integration/release/install ./internal/integration/release/upgrade
IS_RELEASES := /release/(install|upgrade)$$
# except leaves out the packages that match a regular expression, unless the user chose PACKAGES.
except = $(if $(filter work,$(PACKAGES)),EXCEPT='$(1)')

# tool builds a program of the module in tools, and gives its path.
tool = "$$(GOWORK=off go -C tools tool -n $(1))"

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-13s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# The targets run one after the other, even under make -j, so that the results of the tests come last.
.NOTPARALLEL:

.PHONY: test
test: testdeps ## test the compiler, the runtime, and the SQL on real databases (PACKAGES=./gen/... RACE=-race)
	@$(call except,$(SLOW_TO_COMPILE)) $(TEST) $(PACKAGES)
	@echo "Left to make test-race: the race detector. Left to make test-releases: installing and upgrading. Left to"
	@echo "make test-servers: brokers, crashes, slow cases, cloud and telemetry clients, the examples and the benchmarks."

.PHONY: test-short
test-short: override TESTFLAGS += -short
test-short: ## run the part of make test that needs only Go
	@CI= $(call except,$(SLOW_TO_COMPILE)) $(TEST) $(PACKAGES)

# The root module's part of the runtime needs no server and no broker's client, so it compiles quickly.
# The publishers take longest, so they start first. The runtime's other modules join at full size.
RACED = $$(GOWORK=off go list ./runtime/publish/... ./runtime/...)
RACED += $(if $(filter full,$(OUTBOXGEN_TEST_SIZE)),github.com/outboxgen/outboxgen/runtime/...)

.PHONY: test-race
test-race: RACE = $(RACE_IF_POSSIBLE)
test-race: ## test the runtime in the root module with the race detector
	@$(TEST) $(RACED)

.PHONY: test-slice
test-slice: testdeps ## run one of the slices in scripts/slices.txt (SLICE=databases)
	@$(TESTENV) FULL_SIZE_RACE=$(RACE_IF_POSSIBLE) scripts/slice.sh '$(SLICE)'

test-race test-slice test-servers test-releases: TIMEOUT = 40m

.PHONY: test-servers
test-servers: testdeps-servers $(if $(filter work,$(PACKAGES)),test-race)
test-servers: ## run every test except those of releases (needs Java 25, Maven 3.10, Node.js 26 and Python 3.15)
	@TAGS=servers $(call except,$(IS_RELEASES)) $(TEST) $(PACKAGES)

.PHONY: test-releases
test-releases: testdeps-servers ## test installation, and upgrades from each release
	@TAGS=servers $(TEST) $(RELEASES)

# Without SEED, the seed is the current time. A run that fails prints the command that repeats its plan.
.PHONY: test-faults
test-faults: testdeps ## inject random faults while processing many events (RUN=TestFaults/NATS SEED=1 EVENTS=9000)
	@cd internal/integration && go test -tags servers -count=1 -timeout 3h -v -run '^$(or $(RUN),TestFaults)$$' ./faults \
		-events $(or $(EVENTS),350000) -seed $(or $(SEED),$$(date +%s))

# Without SEED, the seeds start at the current time, so each run tries new plans.
.PHONY: simulate
simulate: ## check the guarantees under random plans, in simulated time (PLANS=jobs SEED=1 SEEDS=2000 FEATURES=set,-crash)
	@cd internal/integration && go test -vet=off -tags synctests -count=1 -timeout 0 ./simulator \
		-run 'TestSimulation/$(PLANS)' -seed $(or $(SEED),$$(date +%s)000) -seeds $(or $(SEEDS),100) -features '$(FEATURES)' $(SIMFLAGS)

.PHONY: versions
versions: TESTFLAGS = -count=1
versions: TIMEOUT = 40m
versions: ON_DATABASES = $(addprefix ./internal/integration/,database/postgres/... database/mysql compiler/migrations \
	release/upgrade $(addprefix feature/,consumers endpoints erasure handlers jobs operate reconcile relay stores))
versions: ## run the tests of SQL and migrations on each PostgreSQL from 14 to 18, and on MySQL 9, from conda-forge
	@scripts/testdeps.sh all mysql9
	@for version in 14 15 16 17 18; do \
		echo "PostgreSQL $$version"; \
		OUTBOXGEN_TEST_PROVIDER=testdeps OUTBOXGEN_TEST_POSTGRES_VERSION=$$version \
			TAGS=servers $(TEST) $(ON_DATABASES) || exit 1; \
	done
	@echo "MySQL 9"
	@OUTBOXGEN_TEST_PROVIDER=testdeps OUTBOXGEN_TEST_MYSQLD='$(CURDIR)/.testdeps/mysql9/bin/mysqld' \
		OUTBOXGEN_TEST_MYSQL_FLAVOUR=MySQL TAGS=servers $(TEST) $(ON_DATABASES)

.PHONY: stress
stress: testdeps ## run make test five times under full CPU load (ROUNDS=20 for more)
	@scripts/stress.sh $(or $(ROUNDS),5)

# The default demo is a module of its own, which needs nothing but Go and compiles quickly: without optimisations
# and debug information, SQLite and the NATS server take less than half the time, and are fast enough.
DATABASE ?= sqlite
BROKER ?= nats
DEMO := $(if $(filter sqlite/nats,$(DATABASE)/$(BROKER)),examples/demo,internal/integration/release/demo)
QUICKLY := -N -l -dwarf=false

.PHONY: demo
demo: ## show the failures that an outbox prevents (DATABASE=postgresql|mysql BROKER=kafka)
	@$(if $(filter postgresql mysql,$(DATABASE)),scripts/testdeps.sh any-$(DATABASE))
	@cd $(DEMO) && GOWORK=off DATABASE=$(DATABASE) BROKER=$(BROKER) \
		go run -gcflags='github.com/ncruces/...=$(QUICKLY)' -gcflags='github.com/nats-io/...=$(QUICKLY)' .

.PHONY: demo-ui
demo-ui: ## serve the web console with live traffic and a few failures (UIFLAGS="--listen 127.0.0.1:9000")
	@cd internal/integration && go run ./feature/console/demo $(UIFLAGS)

# go run records the revision only if told to, and then fails if git has none.
BUILDVCS = $$(git rev-parse --quiet --verify HEAD >/dev/null 2>&1 && echo true || echo false)
BENCHDEPS = scripts/testdeps.sh kafka mysql rabbitmq valkey || echo "The scenarios that need this server cannot run."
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
	go generate work

.PHONY: lint
lint: gofmt vet staticcheck sqlc ## run gofmt, go vet and staticcheck, and check sqlc's output

.PHONY: gofmt
gofmt:
	@unformatted=$$($(FIND) -name '*.go' -print | xargs gofmt -l) && \
	if [ -n "$$unformatted" ]; then echo "not gofmt'd (run gofmt -w on them):"; echo "$$unformatted"; exit 1; fi

.PHONY: vet
vet:
	go vet -tags servers,synctests work

.PHONY: staticcheck
staticcheck:
	GOGC=200 $(call tool,staticcheck) -tags servers,synctests work

.PHONY: sqlc
sqlc:
	$(call tool,sqlc) diff

.PHONY: govulncheck
govulncheck: ## look for known vulnerabilities in the public modules (needs the network)
	@status=0; for dir in $(PUBLIC); do \
		GOWORK=off go -C $$dir run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./... || status=1; \
	done; exit $$status

.PHONY: testdeps
testdeps: ## install PostgreSQL and MySQL for the tests if they are missing
	@scripts/testdeps.sh any-postgresql any-mysql

.PHONY: testdeps-servers
testdeps-servers: testdeps
	@scripts/testdeps.sh mysql rabbitmq valkey moto kafka debezium schemathesis interop npm

.PHONY: fuzz
fuzz: ## run every fuzz test for FUZZTIME (10s)
	@$(FIND) -name '*_test.go' -print | xargs grep -Ho '^func Fuzz[A-Za-z0-9_]*' /dev/null | sed 's/:func /:/' | \
	while IFS=: read -r file name; do \
		echo "$$file: $$name"; \
		(cd "$$(dirname "$$file")" && go test -tags servers -run '^$$' \
			-fuzz "^$$name\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1x .) || exit 1; \
	done
