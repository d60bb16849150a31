#!/usr/bin/env bash
# Runs the tests several times while each processor is busy with something else: a test that depends on the speed of
# the machine fails here sooner or later. It stops at the first round that fails.
#
#   scripts/stress.sh 20 test                      twenty rounds of make test
#   scripts/stress.sh 3 test PACKAGES=./gen/...    all arguments but the first are passed to make
set -euo pipefail
set -m # each job has a process group of its own, which can be killed as a whole

rounds=${1:-}
shift || true
if ! [[ $rounds =~ ^[1-9][0-9]*$ ]]; then
	echo "stress.sh: the number of rounds is \"$rounds\", want 1 or more" >&2
	exit 2
fi
cd "$(dirname "$0")/.."
jobs=()

# finish ends the jobs that this script has started, and nothing else.
finish() {
	local job
	for job in ${jobs[@]+"${jobs[@]}"}; do
		kill -TERM -- "-$job" 2>/dev/null || true
	done
	jobs=()
	wait 2>/dev/null
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# busy keeps one processor busy while this script runs, for three hours at most.
busy() {
	local end=$((SECONDS + 3 * 3600))
	while ((SECONDS < end)) && kill -0 $$ 2>/dev/null; do :; done
}

tests() {
	CI=true make --no-print-directory "$@"
}

for ((round = 1; round <= rounds; round++)); do
	echo "stress.sh: round $round of $rounds"
	for ((n = $(getconf _NPROCESSORS_ONLN); n > 0; n--)); do
		busy &
		jobs+=($!)
	done
	tests "$@" &
	jobs+=($!)
	if ! wait $!; then
		finish
		echo "stress.sh: round $round of $rounds failed" >&2
		exit 1
	fi
	finish
done
echo "stress.sh: passed, $rounds of $rounds"
