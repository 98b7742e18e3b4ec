#!/bin/bash
# A query that joins two tables need not qualify a column that only one of them has. So a column that is added to a released
# table or view must have a name that no released one has, or such a query becomes ambiguous.
#   column_names.sh RELEASE CLUSTERD CLUSTERCTL
release=$1 CLUSTERD=$2 CLUSTERCTL=$3
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/compat_lib.sh"

ambiguous() { # RELEASED_COLUMNS PRESENT_COLUMNS
	awk '{ $0 = tolower($0) }
		NR == FNR { tables[$1]; names[$2]; columns[$0]; next }
		$1 in tables && $2 in names && !($0 in columns) { print $1 "." $2 }' "$@" | xargs
}
has "the rule finds the columns that 0.8 added to allocation" "$(ambiguous "$compat"/released/0.[78]/columns.txt)" \
	"allocation.cpu allocation.memory"
start_node
list_columns >"$work/columns"
[ -s "$work/columns" ] || fail "cannot list the columns"
same "no column that was added since $release has the name of a released one" "$(ambiguous "$released/columns.txt" "$work/columns")" ""
stop_node
finish
