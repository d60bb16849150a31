#!/usr/bin/env bash
# Runs go test with gotestsum. The tests declare their own tier; see docs/internals/testing.md.
#
#   TAGS=servers RACE=-race GOTEST=-count=1 EXCEPT=REGEXP scripts/test.sh PATTERN...
#
# If TESTLOGS names a directory, the output of go test -json stays there, with the time of each test.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)

# SQLite is C translated to Go, and ten times slower when instrumented. Its callers are still checked.
race=${RACE:+$RACE -gcflags=modernc.org/sqlite/lib=-race=false -gcflags=modernc.org/libc=-race=false
	-gcflags=github.com/ncruces/go-sqlite3-wasm/...=-race=false}
export GORACE=${GORACE:-atexit_sleep_ms=0}

# With the tag synctests, the Kafka client's locks let the simulator's clock advance.
tags=synctests,${TAGS:-}

# testcontainers does not read Docker's contexts, which Colima and others use.
if [ -z "${DOCKER_HOST:-}" ] && [ "$(docker context show 2>/dev/null || echo default)" != default ]; then
	DOCKER_HOST=$(docker context inspect --format '{{.Endpoints.docker.Host}}')
	export DOCKER_HOST
	# The container that cleans up mounts the socket, which has its usual path in a virtual machine.
	[ "$(uname)" != Darwin ] ||
		export TESTCONTAINERS_DOCKER_SOCKET_OVERRIDE=${TESTCONTAINERS_DOCKER_SOCKET_OVERRIDE:-/var/run/docker.sock}
fi

# In CI, a test may skip only if scripts/skips.txt lists it.
case ${CI:-} in
'' | 0 | [Ff]alse | FALSE | [Nn]o | NO) skips= ;;
*) skips=$root/scripts/skips.txt ;;
esac

temp=$(mktemp -d)
trap 'rm -rf "$temp"' EXIT
events=$(mktemp "${TESTLOGS:-$temp}/events.XXXXXX")
gotestsum=$(GOWORK=off go -C "$root/tools" tool -n gotestsum)
packages=$(go list -find -tags "$tags" -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "$@" |
	grep -Ev "${EXCEPT:-^$}") || { echo "test.sh: this tier has no tests in $*" >&2; exit 1; }

# Setting CI makes a test fail if its server does not start, where it would otherwise be skipped.
# make lint runs vet.
CI=true "$gotestsum" --format standard-quiet --hide-summary skipped --jsonfile "$events" \
	--raw-command -- go test -json -vet=off -tags "$tags" $race ${GOTEST:-} $packages

[ -z "$skips" ] || go -C "$root" run ./internal/testutil/checkskips "$skips" <"$events"
echo "Slowest tests:"
"$gotestsum" tool slowest --jsonfile "$events" --threshold 1s | sed -n 1,20p
