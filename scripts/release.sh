#!/bin/sh
# Usage: scripts/release.sh
#
# Makes every module require its siblings at the version in cmd/outboxgen/version.go, commits that,
# and tags the modules that users download.
# Users' builds ignore our replace directives, so requirements and tags must agree.
# The script pushes nothing; it prints the command that does.
set -eu

fail() {
	echo "release: $*" >&2
	exit 1
}

[ $# -eq 0 ] || fail "set Version in cmd/outboxgen/version.go, and pass no arguments"
cd "$(dirname "$0")/.."
version=v$(sed -n 's/^const Version = "\(.*\)"$/\1/p' cmd/outboxgen/version.go)
[ "$version" = "${version%-dev}" ] || fail "$version is not a release; set Version in cmd/outboxgen/version.go"
number='(0|[1-9][0-9]*)'
label="($number|[0-9]*[A-Za-z-][0-9A-Za-z-]*)"
echo "$version" | grep -Eqx "v[01]\.$number\.$number(-$label(\.$label)*)?" ||
	fail "$version is not a v0 or v1 version such as v0.1.0 or v1.2.0-rc.1"

changes=$(git status --porcelain)
[ -z "$changes" ] || fail "the working tree has changes; commit them first"

files=$(git ls-files go.mod 'runtime/*/go.mod' internal/testenv/go.mod ':!*/testdata/*')
tags=$(for file in $files; do echo "${file%go.mod}$version"; done)
for tag in $tags; do
	[ -z "$(git tag --list "$tag")" ] || fail "tag $tag exists; choose a new version"
done

sh scripts/siblings.sh "$version"

# One transaction creates all tags or none.
for tag in $tags; do echo "create refs/tags/$tag HEAD"; done | git update-ref --stdin

echo "Tagged $version. To publish it:"
echo "  git push --atomic origin HEAD" $tags
