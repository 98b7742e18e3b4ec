#!/bin/bash
# Writes the files in released/RELEASE from a build of that release: the lists of its interfaces, and a data directory and a
# backup with work in progress, and since 0.3 its SDKs. Run it only to add to the fixtures, and never with a newer build.
#   generate.sh RELEASE RELEASED_SOURCE RELEASED_BUILD
# The longest possible retention is ten years; after that the node deletes the finished workflows, and this must be run again.
release=$1 source_dir=$(realpath "$2") build=$(realpath "$3")
CLUSTERD=$build/src/daemon/clusterd CLUSTERCTL=$build/tools/clusterctl/clusterctl
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/compat_lib.sh"
! since 0.2 || . "$(dirname "$0")/stored_0.2_lib.sh"
! since 0.3 || . "$(dirname "$0")/stored_0.3_lib.sh"
! since 0.4 || . "$(dirname "$0")/stored_0.4_lib.sh"
! since 0.5 || . "$(dirname "$0")/stored_0.5_lib.sh"
! since 0.6 || . "$(dirname "$0")/stored_0.6_lib.sh"
set -eo pipefail
trap 'set +e; cleanup' EXIT
cd "$compat"
out=$work/fixture
mkdir -p "$out" "$released"

# --- interfaces

all_help() { "$CLUSTERCTL" help --all 2>/dev/null || "$CLUSTERCTL" --help; } # the second is for releases before 0.6
# Prints the options of a help text, with "=" after those that take a value.
options() { sed -nE 's/^  (-[a-z], )?(--[a-z-]+)( [^ ])?.*/\1\2\3/p' | sed -E 's/^(-.), (--[a-z-]+)(.*)/\1\3\n\2\3/' | sed 's/ .$/=/'; }
{
	all_help | options | sed 's/^/status /'
	all_help | sed -nE '/^Options:/,$d; s/^  ([a-z][a-z-]*( [a-z][a-z-]*)?)( .*)?$/\1/p' | while read -ra words; do
		echo "${words[*]}"
		"$CLUSTERCTL" "${words[@]}" --help | options | sed "s/^/${words[*]} /"
	done
} >"$released/clusterctl.txt"
"$CLUSTERD" --help | options | grep '=$' >"$released/clusterd.txt"
list_symbols "$build/src/client/libclusterd.so" >"$released/symbols.txt"
headers=(clusterd_streams.h) includes=(-I"$source_dir/src/client" -I"$source_dir/src/extension")
! since 0.2 || headers+=(clusterd_extension.h)
printf '#include <%s>\n' "${headers[@]}" | cc -E -P "${includes[@]}" - | perl list_declarations.pl "${headers[@]}" >"$work/declarations.c"
cc "${includes[@]}" '-DMEMBER_SIZE(type, member)=sizeof(((type *)0)->member)' "$work/declarations.c" -o "$work/declarations"
"$work/declarations" >"$released/declarations.inc"
start_node
list_columns >"$released/columns.txt"
list_status_keys >"$released/status_keys.txt"
save_options=()
if since 0.2; then
	list_member_keys >"$released/member_keys.txt"
	list_http >"$released/http.txt"
	list_metrics >"$released/metrics.txt"
	list_python "$source_dir" >"$released/python.txt"
	list_typescript "$source_dir" >"$released/typescript.txt"
	list_extension_symbols "$CLUSTERD" >"$released/extension_symbols.txt"
	pack "$released/headers.tar.xz" -C "$source_dir/src/client" clusterd.h -C ../extension clusterd_extension.h
	save_options=(--with-files)
fi
if since 0.3; then
	build_sdks "$source_dir" "$work/sdks"
	pack "$released/sdks.tar.xz" -C "$work/sdks" .
	install_sdks released
fi
bash list_log.sh "$source_dir" >"$released/log.txt"
! since 0.4 || list_compose_jobs >"$released/compose.flow"
if since 0.5; then
	library=wire
	! since 0.6 || library=queries
	lower=("$build/src/base/libclusterd_base.a")
	[ ! -d "$build/src/records" ] || lower=("$build/src/records/libclusterd_records.a" "${lower[@]}")
	cc -D_GNU_SOURCE -I"$source_dir/src" list_statements.c "$build/src/$library/libclusterd_$library.a" "${lower[@]}" -lm -o "$work/statements"
	"$work/statements" | sed 's/%llu/7/g' >"$released/statements.txt"
fi
stop_node
! since 0.4 || create_repository "$out"
sqlite3 -readonly "$data/catalog.db" ".backup $out/empty_catalog.db"

# --- stored data

start() { ctl workflow start --key "$@"; } # KEY WORKFLOW [ARGUMENT...]
start_node --exec-slots 16
ctl setting set retention 3650d
ctl process register fixture.flow
start completed Completed 5 --wait
start failed Failed --wait && fail "the workflow Failed completed"
ctl workflow cancel "$(start cancelled Signalled)"
ctl job wait "$(ctl job dispatch finished)"
ctl job wait "$(ctl job dispatch failing)" && fail "the job failing completed"

ctl kv put text 'grüße "quoted"'
printf '\0\1\377' | ctl kv put binary
ctl kv put deleted 1
ctl kv delete deleted
ctl kv put long-lease 1 --lease "$(ctl lease grant --ttl 1d --owner fixture)"

start calling Calling 2
start each Each '[1, 2, 3, 4, 5, 6]'
start recursive Recursive 5
start job JobBacked 7
start worker Worker 4
ctl workflow signal "$(start signalled Signalled)" first '"one"'
ctl workflow signal "$(start queued Signalled)" second '"early"'
start long-sleep Sleeping 1 $((36500 * 86400000))
ctl job dispatch batch
for job in service yearly; do
	grep "^job $job " fixture.flow >"$work/$job.flow"
	(cd "$work" && ctl job run "$job.flow")
done
"$CLUSTERCTL" --data-dir "$data" worker run -p Remote -- compat-gate --serve &
patience=60
until_true "the tasks run" sql_is 4 "SELECT count(*) FROM allocation WHERE state = 'running'"
until_true "the calls are in progress" sql_is 'Held 4,Held 3,Held 4,Step 2,Triple 7,Remote 4' \
	"SELECT group_concat(process || ' ' || (args ->> 'n')) FROM pi_call WHERE kind = 'process' AND state = 'running'"
cc -I"$source_dir/src/client" refusals.c -o "$work/refusals" -L"$build/src/client" -lclusterd
LD_LIBRARY_PATH=$build/src/client "$work/refusals" "$data/clusterd.sock"
! since 0.6 || create_state_of_0_6 "$out" # first, because it waits for samples
! since 0.2 || create_state_of_0_2 "$out"
! since 0.3 || create_state_of_0_3
! since 0.4 || create_state_of_0_4 "$out"
! since 0.5 || create_state_of_0_5 "$out"
start sleep Sleeping 8 20000
lease=$(ctl lease grant --ttl 3s)
ctl kv put short-lease 1 --lease "$lease"
ctl snapshot save "$out/backup.db" "${save_options[@]}"

# A copy of the files of a paused node is what a power failure would leave.
kill -STOP "$node"
tar -C "$work" -c --exclude={token,lock,endpoint,http-endpoint,clusterd.sock,control} data | tar -C "$out" -x
[ ! -d "$data-volumes" ] || cp -a "$data-volumes" "$out/volumes"
kill_node || true
salvaged_rows "$out/data" >"$out/data.rows"
grep -q "^'kv','short-lease'" "$out/data.rows" || fail "the short lease expired too early; run this again"
# Tracebacks and volumes record the temporary directory, which is gone when the tests run.
grep -rlaF -e "$source_dir" -e "$(realpath "$compat")" "$out" && fail "the files above contain a local path"
pack "$released/stored.tar.xz" -C "$out" .
! since 0.7 || bash generate_cluster.sh "$release" "$CLUSTERD" "$CLUSTERCTL"
! since 0.8 || bash generate_pipelines.sh "$release" "$CLUSTERD" "$CLUSTERCTL"
! since 0.9 || bash generate_outputs.sh "$release" "$CLUSTERD" "$CLUSTERCTL"
! since 0.8 || ../own_network bash tables.sh "$release" "$CLUSTERD" "$CLUSTERCTL" record
