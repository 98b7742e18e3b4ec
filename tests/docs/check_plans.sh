#!/bin/bash
# Checks that each query of a file runs on a catalog, and that its plan scans no table that grows with the history.
#   check_plans.sh CATALOG FILE NUMBER_OF_QUERIES
set -euo pipefail

# These tables hold only the present state. `recent` is a query's own selection, and `d` is the JSON of one event.
small='node|problem_record|problem|recent|d VIRTUAL TABLE .*'
count=0
while IFS= read -r -d ';' query; do
	count=$((count + 1))
	sqlite3 -readonly "$1" <<<"$query;" >/dev/null
	plan=$(sqlite3 -readonly "$1" <<<"EXPLAIN QUERY PLAN $query;")
	if grep -E 'SCAN|AUTOMATIC|ANY\(|SEARCH [a-z_]+$' <<<"$plan" | grep -vE "(SCAN|SEARCH) ($small)\$"; then
		echo "this query reads a whole table: $query"
		exit 1
	fi
done <"$2"
[ "$count" -eq "$3" ] || { echo "$2 has $count queries, not $3" && exit 1; }
