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

FUZZTIME ?= 10s

# TEST runs parts of the tests, which internal/integration/runner/parts.go lists. PACKAGES narrows them, RACE=-race adds
# the race detector, and TESTFLAGS holds flags of the test binaries, such as -test.run=TestName.
TEST = PACKAGES='$(PACKAGES)' RACE='$(RACE)' TESTFLAGS='$(TESTFLAGS)' scripts/test.sh
parts = $$(go run ./internal/integration/runner -list $(1))

# tool builds a program of the module in tools, and gives its path.
tool = "$$(GOWORK=off go -C tools tool -n $(1))"

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# The targets run one after the other, even under make -j, so that the results of the tests come last.
.NOTPARALLEL:

.PHONY: test
test: testdeps ## test the compiler, the runtime, and the SQL on real databases (PACKAGES=./gen/... RACE=-race TESTFLAGS=-test.run=X)
	@$(TEST) quick

.PHONY: test-short
test-short: override TESTFLAGS += -test.short
test-short: ## run the part of make test that needs only Go
	@CI= $(TEST) quick

# The quickest checks come first, so that most mistakes are reported early.
.PHONY: check
check: lint test ## check a change as CI does: also the race detector, the features, the simulator and the brokers
	@$(TEST) check

.PHONY: release-check
release-check: testdeps ## run the tests that make check leaves out (PARTS="compiler upgrades", and the options of make test)
	@$(TEST) $(or $(PARTS),$(call parts,release))

.PHONY: versions
versions: testdeps ## run the parts of make release-check that test each supported database and broker
	@$(TEST) $(call parts,versions)

# Without SEED, the seed is the current time. A run that fails prints the command that repeats its plan.
.PHONY: test-faults
test-faults: testdeps ## inject random faults while processing many events (RUN=TestFaults/NATS SEED=1 EVENTS=9000)
	@cd internal/integration && go test -tags servers -count=1 -timeout 3h -v -run '^$(or $(RUN),TestFaults)$$' ./faults \
		-events $(or $(EVENTS),350000) -seed $(or $(SEED),$$(date +%s))

# Without SEED, the seeds start at the current time, so each run tries new plans.
# It runs in the package's directory, where go test also shows what a passing run never reached.
.PHONY: simulate
simulate: ## check the guarantees under random plans, in simulated time (PLANS=jobs SEED=1 SEEDS=2000 FEATURES=set,-crash)
	@cd internal/integration/simulator && go test -vet=off -tags synctests -count=1 -timeout 0 \
		-run 'TestSimulation/$(PLANS)' -seed $(or $(SEED),$$(date +%s)000) -seeds $(or $(SEEDS),100) -features '$(FEATURES)' $(SIMFLAGS)

.PHONY: stress
stress: testdeps ## run make test five times under full CPU load (ROUNDS=1 TARGET=check)
	@scripts/stress.sh $(or $(ROUNDS),5) $(or $(TARGET),test)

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

.PHONY: sizes
sizes: ## print the sizes that the README and the manual quote
	@go run ./internal/sizes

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

.PHONY: fuzz
fuzz: ## run every fuzz test for FUZZTIME (10s)
	@$(FIND) -name '*_test.go' -print | xargs grep -Ho '^func Fuzz[A-Za-z0-9_]*' /dev/null | sed 's/:func /:/' | \
	while IFS=: read -r file name; do \
		echo "$$file: $$name"; \
		(cd "$$(dirname "$$file")" && go test -tags servers -run '^$$' \
			-fuzz "^$$name\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1x .) || exit 1; \
	done
