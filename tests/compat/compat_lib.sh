# shellcheck shell=bash
# Shared by the compatibility tests. Source it after cluster/lib/node.sh.
: "${work:?}" "${here:?}"
compat=$here/../../compat
released=$compat/released

# The steps of fixture.flow call compat-gate, so that the stored definitions contain no path. Without arguments it blocks until
# open_gate. With --probe it fails until the file $work/repaired exists. With --serve it runs until the test is over.
mkdir "$work/bin"
cat >"$work/bin/compat-gate" <<END
#!/bin/sh
[ "\$1" != --probe ] || exec test -e "$work/repaired"
while [ -d "$work" ] && { [ "\$1" = --serve ] || [ ! -e "$work/open" ]; }; do sleep 0.2; done
END
chmod +x "$work/bin/compat-gate"
export PATH=$work/bin:$PATH
open_gate() { touch "$work/open"; }

# Prints the released columns of all rows of a catalog, read in one transaction. The schema version is left out.
released_rows() { # FILE
	awk 'BEGIN { print "BEGIN;" }
		!($1 in columns) { order[++count] = $1 }
		{ columns[$1] = columns[$1] ", \"" $1 "\".\"" $2 "\"" }
		END {
			for (i = 1; i <= count; i++)
				printf "SELECT \047%s\047%s FROM \"%s\"%s ORDER BY %s;\n", order[i], columns[order[i]], order[i],
					order[i] == "meta" ? " WHERE key <> \047schema_version\047" : "", substr(columns[order[i]], 3)
		}' "$released/columns.txt" | sqlite3 -readonly -bail -quote "$1"
}

same_rows() { # WHAT EXPECTED_FILE ACTUAL_FILE
	[ -s "$2" ] || fail "$1: no rows are expected"
	diff -a "$2" "$3" >"$work/difference" || fail "$1: $(head -n 20 "$work/difference" | cut -c 1-400)"
	ok "$1"
}

sql_is() { [ "$(sql "$2")" = "$1" ]; } # EXPECTED QUERY

# These print one interface of the node that start_node started, one item per line.
list_columns() {
	sql "SELECT t.name || ' ' || c.name FROM sqlite_master t, pragma_table_info(t.name) c
		WHERE t.type IN ('table', 'view') ORDER BY t.name, c.cid"
}
list_status_keys() {
	local status
	status=$(ctl status -o json)
	sqlite3 :memory: "SELECT replace(fullkey, '\"', '') FROM json_tree('${status//\'/\'\'}') WHERE key NOTNULL ORDER BY 1"
}
list_symbols() { nm -D --defined-only "$1" | awk '$2 != "A" { print $3 }' | LC_ALL=C sort; } # LIBRARY
