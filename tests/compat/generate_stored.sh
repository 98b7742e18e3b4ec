#!/bin/bash
# Stores data directories with work in progress, and a backup of them: those of one node in stored.tar.xz, or those of three
# servers in servers.tar.xz. generate.sh runs this, and stored_data.sh checks the results.
#   generate_stored.sh RELEASE RELEASED_SOURCE RELEASED_BUILD stored|servers
# The longest possible retention is ten years; after that the node deletes the finished workflows, and this must be run again.
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
fixture=$4
release=$1 source_dir=$(realpath "$2") build=$(realpath "$3")
CLUSTERD=$build/src/daemon/clusterd CLUSTERCTL=$build/tools/clusterctl/clusterctl
. "$(dirname "$0")/stored_lib.sh"
set -eo pipefail
trap 'set +e; cleanup_nodes' EXIT
cd "$compat"
out=$work/fixture
mkdir "$out"
! since 0.3 || install_sdks released
save_options=()
! since 0.2 || save_options=(--with-files)

start_first
stop_node
if since 0.4 && [ "$fixture" = stored ]; then create_repository "$out"; fi
sqlite3 -readonly "$data/catalog.db" ".backup $out/empty_catalog.db"

begin() { ctl workflow start --key "$@"; } # KEY WORKFLOW [ARGUMENT...]
patience=60
start_first --exec-slots 16
ctl setting set retention 3650d
ctl process register fixture.flow
begin completed Completed 5 --wait
begin failed Failed --wait && fail "the workflow Failed completed"
ctl workflow cancel "$(begin cancelled Signalled)"
ctl job wait "$(ctl job dispatch finished)"
ctl job wait "$(ctl job dispatch failing)" && fail "the job failing completed"

ctl kv put text 'grüße "quoted"'
printf '\0\1\377' | ctl kv put binary
ctl kv put deleted 1
ctl kv delete deleted
ctl kv put long-lease 1 --lease "$(ctl lease grant --ttl 1d --owner fixture)"

# Volumes and samples stay on the first server. The other work begins under the leader c, which returns last in the test.
! since 0.3 || run_jobs_with_volumes
! since 0.6 || create_state_of_0_6 "$out"
if [ "$fixture" = servers ]; then
	for name in b c; do start_server $name --exec-slots 16 --join "$(address_of data)"; done
	until_true "all three servers vote" voters_are 3 data
	until_true "c leads" leads c
fi

begin calling Calling 2
begin each Each '[1, 2, 3, 4, 5, 6]'
begin recursive Recursive 5
begin job JobBacked 7
begin worker Worker 4
ctl workflow signal "$(begin signalled Signalled)" first '"one"'
ctl workflow signal "$(begin queued Signalled)" second '"early"'
begin long-sleep Sleeping 1 $((36500 * 86400000))
ctl job dispatch batch
for job in service yearly; do
	grep "^job $job " fixture.flow >"$work/$job.flow"
	(cd "$work" && ctl job run "$job.flow")
done
"$CLUSTERCTL" --data-dir "$data" worker run -p Remote -- compat-gate --serve &
until_true "the tasks run" sql_is 4 "SELECT count(*) FROM allocation a JOIN job ON job.id = a.job
	WHERE a.state = 'running' AND name IN ('batch', 'service', 'triple')"
until_true "the calls are in progress" sql_is 'Held 3,Held 4,Held 4,Remote 4,Step 2,Triple 7' "SELECT group_concat(call) FROM
	(SELECT process || ' ' || (args ->> 'n') AS call FROM pi_call WHERE kind = 'process' AND state = 'running' ORDER BY 1)"
if [ "$fixture" = stored ]; then
	cc -I"$source_dir/src/client" refusals.c -o "$work/refusals" -L"$build/src/client" -lclusterd
	LD_LIBRARY_PATH=$build/src/client "$work/refusals" "$data/clusterd.sock"
fi
! since 0.2 || create_state_of_0_2 "$out"
! since 0.3 || create_state_of_0_3
! since 0.4 || create_state_of_0_4 "$out"
! since 0.5 || create_state_of_0_5 "$out"
begin sleep Sleeping 8 20000
lease=$(ctl lease grant --ttl 3s)
ctl kv put short-lease 1 --lease "$lease"
ctl snapshot save "$out/backup.db" "${save_options[@]}"

# A copy of the files of a paused node is what a power failure would leave.
sql "SELECT 1" >/dev/null
kill -STOP "$node" "${pid_of[@]}"
tar -C "$work" -c --exclude={token,lock,endpoint,http-endpoint,clusterd.sock,control} data "${!pid_of[@]}" | tar -C "$out" -x
[ ! -d "$data-volumes" ] || cp -a "$data-volumes" "$out/volumes"
kill_node || true
salvaged_rows "$out/data" >"$out/data.rows"
grep -q "^'kv','short-lease'" "$out/data.rows" || fail "the short lease expired too early; run this again"
# Tracebacks and volumes record the temporary directory, which is gone when the tests run.
grep -rlaF -e "$source_dir" -e "$(realpath "$compat")" "$out" && fail "the files above contain a local path"
pack "$released/$fixture.tar.xz" -C "$out" .
