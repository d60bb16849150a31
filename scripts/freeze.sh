#!/usr/bin/env bash
# Freezes the checked-out release in internal/skew/NAME: its API and, for each engine, a generated
# project and a populated database. The catalogues and tests are copied from the previous release
# unless the directory exists. Needs pg_dump and sqlite3. Further arguments go to generate.
#
#   scripts/freeze.sh generated4
set -euo pipefail
cd "$(dirname "$0")/.."

name=${1:-}
if ! [[ $name =~ ^[a-z][a-z0-9]*$ ]]; then
	echo "freeze.sh: \"$name\" is not a package name, such as generated4" >&2
	exit 2
fi
shift
to=internal/skew/$name
if [ -e "$to/SHA256SUMS" ]; then
	echo "freeze.sh: $to is already frozen" >&2
	exit 1
fi

if [ ! -d "$to" ]; then
	from=$(dirname "$(printf '%s\n' internal/skew/*/api.txtar | sort -V | tail -n 1)")
	for file in "$from"/*_test.go "$from"/*/outbox.yaml; do
		copy=$to${file#"$from"}
		mkdir -p "$(dirname "$copy")"
		sed "s/$(basename "$from")/$name/g" "$file" >"$copy"
	done
fi
for catalogue in "$to"/*/outbox.yaml; do
	${OUTBOXGEN:-go run ./cmd/outboxgen} generate "$@" "$catalogue"
done
cd "$to"
go test -count=1 -tags freeze -run '^TestFreeze$' .
find . -type f ! -name '*_test.go' ! -name SHA256SUMS -print0 |
	LC_ALL=C sort -z | xargs -0 sha256sum >SHA256SUMS
echo "freeze.sh: wrote $to"
