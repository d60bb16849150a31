#!/usr/bin/env bash
# Fails unless each named program is on the PATH in the version that the test tools need, or a later one.
#
#   scripts/languages.sh java mvn python3 node
set -euo pipefail

status=0
for program; do
	case $program in
	java) name=Java want=25 ;;
	mvn) name=Maven want=3.10 ;;
	python3) name=Python want=3.15 ;;
	node) name=Node.js want=26 ;;
	*) echo "languages.sh: unknown program $program" >&2 && exit 2 ;;
	esac

	got=$("$program" --version 2>/dev/null | grep -Eo '[0-9]+(\.[0-9]+)*' | sed -n 1p) || true
	if ! printf '%s\n' "$want" "${got:-0}" | sort -C -V; then
		echo "languages.sh: the tests need $name $want or later, but the PATH has ${got:-none}" >&2
		status=1
	fi
done
exit $status
