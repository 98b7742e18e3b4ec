#!/bin/bash
# Checks that check_messages.sh accepts messages that are in a string of the source and rejects all others.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
cat >"$tree/source.c" <<'END'
/* "only in a comment" */
char quote = '"';
const char *split = "entry %" PRIu64 " is "
                    "missing (see \"log\")";
const char *other = "disk full";
END

failures=0
expect() { # EXIT_CODE MESSAGE
	local status=0
	echo "| \`$2\` | A remedy. |" >"$tree/page.md"
	"$here/check_messages.sh" "$tree/page.md" "$tree" >"$tree/output" || status=$?
	if [ "$status" -ne "$1" ]; then
		echo "\"$2\": exit code $status, expected $1"
		cat "$tree/output"
		failures=$((failures + 1))
	fi
}

expect 0 'disk full'
expect 0 'entry … is missing (see "log")'
expect 1 'disk empty'
expect 1 'disk.full'
expect 1 'only in a comment'
expect 1 'entry … disk full'
[ "$failures" -eq 0 ]
