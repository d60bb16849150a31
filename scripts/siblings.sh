#!/bin/sh
# Usage: scripts/siblings.sh [VERSION]
#
# Makes every module require its siblings at VERSION, by default HEAD's pseudo-version, and commits
# that. Users' builds ignore our replace directives, so the version must exist in the repository.
# Run it for a release, or when a public module needs newer code of a sibling.
set -eu

fail() {
	echo "siblings: $*" >&2
	exit 1
}

cd "$(dirname "$0")/.."
root=$(sed -n 's/^module //p' go.mod)
files=$(git ls-files go.mod '*/go.mod' ':!*/testdata/*')

[ -z "$(git status --porcelain)" ] || fail "the working tree has changes; commit them first"

# A pseudo-version sorts after the last tag (go.dev/ref/mod#pseudo-versions).
tag=$(git -c versionsort.suffix=- tag --merged HEAD --list 'v[01].*' --sort=version:refname | tail -n 1)
case $tag in
'') base=v0.0.0- ;;
*-*) base=$tag.0. ;;
*) base=${tag%.*}.$((${tag##*.} + 1))-0. ;;
esac
time=$(TZ=UTC git log -1 --no-show-signature --format=%cd --date=format-local:%Y%m%d%H%M%S)
version=$base$time-$(git rev-parse HEAD | cut -c 1-12)
[ -z "$tag" ] || [ -z "$(git tag --points-at HEAD --list "$tag")" ] || version=$tag
version=${1:-$version}

for file in $files; do
	flags=$(grep -Eo "$root(/[^ ]+)? v" "$file" | sed "s|^|-require=|; s| v$|@$version|")
	[ -z "$flags" ] || go mod edit $flags "$file"
done
git diff --quiet && exit

# Pseudo-versions of one second sort by their hashes, so a commit in the second of its parent could
# sort before the version that it requires. Waiting protects the following commits too, and the
# explicit date covers a parent whose time is in the future.
parent=$(git log -1 --no-show-signature --format=%ct)
commitTime() { git var GIT_COMMITTER_IDENT | awk '{ print $(NF - 1) }'; }
[ "$(commitTime)" -gt "$parent" ] || sleep 1
now=$(commitTime)
[ "$now" -gt "$parent" ] || now=$((parent + 1))
GIT_COMMITTER_DATE="@$now +0000" git commit --quiet --all --message "Require sibling modules at $version"
