# shellcheck shell=bash
# Shared by the compatibility tests. Source it after cluster/lib/node.sh, with `release` set to the name of a directory in released/.
: "${work:?}" "${here:?}" "${release:?}"
compat=$here/../../compat
released=$compat/released/$release
# shellcheck disable=SC2034 # for the tests
old_version=$((${release#0.} + 1)) # of its state machine
# shellcheck disable=SC2034
newest_version=$(sed -n 's/^#define MACHINE_VERSION //p' "$compat/../../src/records/version.h")
# shellcheck disable=SC2034
oldest_version=$(sed -n 's/^#define MACHINE_VERSION_OLDEST //p' "$compat/../../src/records/version.h")
since() { [ "${release#0.}" -ge "${1#0.}" ]; } # RELEASE: whether the release under test is that one or a later one

skip() {
	[ -z "${CI:-}" ] || fail "$1"
	echo "skipped: $1"
	exit 77
}

# The steps of fixture.flow call compat-gate, so that the stored definitions contain no path. Without arguments it blocks until
# open_gate. With --probe it fails until the file $work/repaired exists. With --serve it runs until the test is over.
# With --record it appends a word to $work/recorded.
mkdir "$work/bin"
cat >"$work/bin/compat-gate" <<END
#!/bin/sh
[ "\$1" != --probe ] || exec test -e "$work/repaired"
[ "\$1" != --record ] || exec echo "\$2" >>"$work/recorded"
while [ -d "$work" ] && { [ "\$1" = --serve ] || [ ! -e "$work/open" ]; }; do sleep 0.2; done
END
chmod +x "$work/bin/compat-gate"
export PATH=$work/bin:$PATH
open_gate() { touch "$work/open"; }

# Prints the released columns of all rows of a catalog, read in one transaction. The schema version is left out.
# Until 0.8, the view pi_event gave an event the latest error of its call or instance. That column is derived in the same way here.
released_rows() { # FILE
	local event_error="(SELECT error FROM pi_call AS c WHERE c.instance = pi_event.instance AND c.ref = pi_event.ref
		UNION ALL SELECT error FROM pi_instance WHERE id = pi_event.instance AND pi_event.ref IS NULL)"
	event_error="CASE WHEN kind NOT IN ('start', 'call', 'idle', 'result') THEN $event_error END" \
		awk 'BEGIN { print "BEGIN;" }
		!($1 in columns) { order[++count] = $1 }
		{ columns[$1] = columns[$1] ", " ($0 == "pi_event error" ? ENVIRON["event_error"] : "\"" $1 "\".\"" $2 "\"") }
		END {
			for (i = 1; i <= count; i++)
				printf "SELECT \047%s\047%s FROM \"%s\"%s ORDER BY %s;\n", order[i], columns[order[i]], order[i],
					order[i] == "meta" ? " WHERE key <> \047schema_version\047" : "", substr(columns[order[i]], 3)
		}' "$released/columns.txt" | sqlite3 -readonly -bail -quote "$1"
}

# The release's key must open the repository. It is then replaced, because restic would spend most of each run on it.
use_quick_key() { # REPOSITORY PASSWORD
	RESTIC_REPOSITORY=$1 RESTIC_PASSWORD=$2 /usr/bin/python3 "$compat/../cluster/backup/quick_key.py" restic ||
		fail "the password does not open the repository"
}

pack() { tar -c --sort=name --owner=0 --group=0 --numeric-owner "${@:2}" | xz -9 >"$1"; } # ARCHIVE TAR_ARGUMENT...

# --salvage applies the log to a copy of the catalog and adds no entry, so its result is exactly comparable.
salvaged_rows() { # DATA_DIRECTORY [CATALOG]: with an earlier catalog, it replays the log from there
	cp -a "$1" "$work/copy"
	[ $# = 1 ] || { rm "$work"/copy/catalog.db* && cp "$2" "$work/copy/catalog.db"; }
	"$CLUSTERD" --data-dir "$work/copy" --salvage "$work/salvaged.db" >"$work/salvage.log" 2>&1 || fail "cannot salvage $1"
	released_rows "$work/salvaged.db"
	rm -r "$work/copy" "$work"/salvaged.db*
}
check_stored_rows() { # DATA_DIRECTORY
	salvaged_rows "$1" >"$work/rows"
	same_rows "the data directory has the rows that the release had" "$work/data.rows" "$work/rows"
	salvaged_rows "$1" "$work/empty_catalog.db" >"$work/rows"
	same_rows "replaying the whole log writes the rows that the release wrote" "$work/data.rows" "$work/rows"
}

# Each server has its own index of the open steps and tasks, with ids and times of its own. The view workload shows them.
replicated_rows() { grep -avE "^'(call_(queue|lane|entry|indexing|share)|task_request|workload)'," "$1"; }
same_rows() { # WHAT EXPECTED_FILE ACTUAL_FILE
	[ -s "$2" ] || fail "$1: no rows are expected"
	diff -a <(replicated_rows "$2") <(replicated_rows "$3") >"$work/difference" ||
		fail "$1: $(head -n 20 "$work/difference" | cut -c 1-400)"
	ok "$1"
}

dump_at_same_index() { # SERVER...: writes the rows of each to $work/SERVER.now
	local name dumps=()
	for name in "$@"; do
		{ of "$name" sql "SELECT 1" >/dev/null && released_rows "$work/$name/catalog.db"; } >"$work/$name.now" &
		dumps+=($!)
	done
	wait "${dumps[@]}"
	[ "$(grep -ah "^'meta','applied_index'" "$work"/*.now | uniq -c | awk '{ print $1 }')" = $# ]
}
none_lost() { # WHAT FILE QUERY: the server `a` has each line of the file as a row
	[ -s "$work/$2" ] || fail "no $1 were acknowledged"
	sqlite3 -readonly "$work/a/catalog.db" "$3" >"$work/present"
	same "all $(wc -l <"$work/$2") acknowledged $1 are correct" "$(grep -vxFf "$work/present" "$work/$2")" ""
}

sql_is() { [ "$(sql "$2")" = "$1" ]; } # EXPECTED QUERY

# Runs one job of a fixture, together with the one-line workflows that schedules start.
run_job_of() { # RELEASE NAME [SED_SCRIPT]
	grep -e "^job $2 " -e '^workflow .*(scheduled: Text)' "$compat/fixture_$1.flow" | sed "${3:-}" >"$work/$2.flow"
	(cd "$work" && ctl job run "$2.flow") || fail "cannot run the job $2"
}

# Prints a list of the release's interfaces, without the lines that removed.txt has for it.
promised() { grep -vxFf <(sed -n "s/^$1: //p" "$released/removed.txt") "$released/$1"; } # LIST
all_remain() { # WHAT LIST COMMAND...
	[ -s "$released/$2" ] || fail "$2 is empty"
	"${@:3}" >"$work/present" || fail "cannot list the $1"
	same "no $1 are missing" "$(promised "$2" | grep -vxFf "$work/present")" ""
}

# These print one interface of the node that start_node started, one item per line.
list_columns() { # The guard's tables are private to a node, and describe its own schema.
	sql "SELECT t.name || ' ' || c.name FROM sqlite_master t, pragma_table_info(t.name) c
		WHERE t.type IN ('table', 'view') AND t.name NOT GLOB 'guard_*' ORDER BY t.name, c.cid"
}
list_status_keys() {
	local status
	status=$(ctl status -o json)
	sqlite3 :memory: "SELECT replace(fullkey, '\"', '') FROM json_tree('${status//\'/\'\'}')
		WHERE key NOTNULL AND path NOT LIKE '%member_versions%' ORDER BY 1"
}
list_member_keys() { ctl member list -o jsonl | python3 -c 'import json; print(*json.loads(input()), sep="\n")'; }
http_request() { curl -fsS --noproxy '*' -H "Authorization: Bearer $(cat "${data:?}/token")" "$(head -n 1 "$data/http-endpoint")$1" "${@:2}"; }
list_http() { http_request /openapi.json | python3 "$compat/list_http.py"; }
list_metrics() { http_request /metrics | sed -n 's/version="[^"]*"/version/; s/^# TYPE //p; s/^\([a-z_]*{.*}\) .*/\1/p'; }

list_compose_jobs() { (
	cp -r "$compat/project" "$work" && cd "$work/project" && chmod -R u=rwX,go=rX . &&
		sed "s|@|$PWD|" compose.json | COMPAT_PASSWORD='correct horse battery' ctl compose convert --json - --offline
); }
list_python() { PYTHONPATH=$1/sdk/python python3 -B "$compat/list_python.py" | LC_ALL=C sort -u; } # SOURCE
list_typescript() { command node "$compat/list_typescript.js" "$1/sdk/typescript/src" | LC_ALL=C sort -u; } # SOURCE
list_extension_symbols() { list_symbols "$1" | grep '^clusterd_'; } # CLUSTERD
list_symbols() { nm -D --defined-only "$1" | awk '$2 != "A" { print $3 }' | LC_ALL=C sort; } # LIBRARY
