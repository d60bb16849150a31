#!/usr/bin/env bash
# Usage: scripts/freeze.sh COMMIT
#
# Stores a release's data in internal/integration/release/testdata/vVERSION.zip: for each engine and driver, a
# catalogue, its lock, its migrations and the dump of a database with work in every state.
# Needs pg_dump, mariadb-dump and sqlite3.
set -euo pipefail
cd "$(dirname "$0")/.."

commit=${1:?usage: scripts/freeze.sh COMMIT}
archives=internal/integration/release/testdata
name=v$(git show "$commit:cmd/outboxgen/version.go" | sed -n 's/^const Version = "\(.*\)"$/\1/p')
if ! [[ $name =~ ^v[0-9]+\.[0-9]+\.[0-9]+$ ]]; then
	echo "freeze.sh: $commit has the version $name, which is not a release" >&2
	exit 1
fi
if [ -e "$archives/$name.zip" ]; then
	echo "freeze.sh: $name is already frozen" >&2
	exit 1
fi

checkout=$(mktemp -d)
trap 'rm -rf "$checkout"' EXIT
git archive "$commit" | tar -x -C "$checkout"
go -C internal/integration test -count=1 -timeout 1h -vet=off -tags servers,freeze -run '^TestFreeze$' ./release/install \
	-checkout "$checkout" -name "$name"
cd "$archives"
sha256sum "$name.zip" >>SHA256SUMS
