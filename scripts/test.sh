#!/usr/bin/env bash
# Runs parts of the tests, one after the other, and prints their results with gotestsum. The Makefile calls it, and
# describes PACKAGES, RACE and TESTFLAGS. internal/integration/runner/parts.go lists the parts.
#
#   scripts/test.sh PART...
#
# If TESTLOGS names a directory, the output of go test -json stays there, with the time of each test.
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# -gt 0 ] || { echo "test.sh: name a part" >&2; exit 2; }

PATH=$(go env GOROOT)/bin:$PATH # as under go test, in case go has switched to a newer toolchain
export GORACE=${GORACE:-atexit_sleep_ms=0}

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
*) skips=scripts/skips.txt ;;
esac

temp=$(mktemp -d)
trap 'rm -rf "$temp"' EXIT
trap 'exit 130' INT
GOWORK=off go -C tools build -o "$temp/" gotest.tools/gotestsum
go build -o "$temp/" ./internal/integration/runner ./internal/testutil/checkskips
read -ra flags <<<"${TESTFLAGS:-}"

run_part() {
	local events=${TESTLOGS:-$temp}/$1.json
	"$temp/runner" -packages "${PACKAGES:-}" ${RACE:-} "$1" ${flags[@]+"${flags[@]}"} |
		"$temp/gotestsum" --format standard-quiet --hide-summary skipped --jsonfile "$events" --raw-command -- cat ||
		return
	[ -z "$skips" ] || "$temp/checkskips" "$skips" <"$events" || return

	! grep -q '"Test":' "$events" || has_run=true
	"$temp/gotestsum" tool slowest --jsonfile "$events" --threshold 1s | awk 'NR == 1 { print "Slowest tests:" } NR <= 20'
}

# A failed part does not stop the others, because a long run should report every failure.
failed= has_run=
for part; do
	run_part "$part" || failed+=" $part"
done
[ -z "$failed" ] || { echo "test.sh: these parts failed:$failed" >&2; exit 1; }
if [ -z "$has_run" ]; then
	echo "test.sh: no test ran; check PACKAGES and TESTFLAGS. A test with the tag servers needs" \
		"make release-check, with PARTS=check if make check runs it." >&2
	exit 1
fi
