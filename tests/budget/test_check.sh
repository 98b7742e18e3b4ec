#!/bin/bash
# check.py accepts a count that is 2% above its budget, and names one that is 4% above it.
set -euo pipefail
program=$1 check=$(dirname "$0")/check.py
budget=$(mktemp)
trap 'rm -f "$budget"' EXIT
directory=$(mktemp -d)
totals=$("$program" "$directory/catalog.db")
rm -r "$directory"

check_with_rows_above_by() { # FACTOR
	echo "toolchain: none" >"$budget"
	awk -v factor="$1" 'NR > 1 { for (i = 3; i <= NF; i++) $i /= $2 } $1 == "put" { $4 /= factor } 1' <<<"$totals" >>"$budget"
	"$check" "$program" "$budget" other
}

check_with_rows_above_by 1.02
output=$(check_with_rows_above_by 1.04) && echo "a count that is 4% above its budget passes" && exit 1
[[ $(grep ' rose from ' <<<"$output") == "put: rows rose from "* ]]
