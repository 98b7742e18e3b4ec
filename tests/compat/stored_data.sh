#!/bin/bash
# The data directories and the backup that a release wrote (see generate_stored.sh) open with all their rows, and the work that
# was in progress in them finishes correctly.
#   stored_data.sh RELEASE CLUSTERD CLUSTERCTL stored|servers [rows]    with "rows", it only compares the rows, and starts no node
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
release=$1 CLUSTERD=$2 CLUSTERCTL=$3 fixture=$4 extent=${5:-all}
# shellcheck source=/dev/null
. "$(dirname "$0")/stored_lib.sh"
tar -C "$work" -x --no-same-owner -f "$released/$fixture.tar.xz" || fail "cannot unpack the fixtures"
open_gate
touch "$work/repaired"
patience=60

check_stored_rows "$data"
if [ "$extent" = rows ]; then
	finish
	exit
fi
! since 0.2 || touch "$data"/step-logs/* # Otherwise the logs would have expired since the release.
! since 0.3 || install_sdks current
! since 0.4 || install_sdks released

# The rows that nothing changes any more: definitions, history, finished calls and jobs, and keys without a short lease.
final_rows() {
	grep -aE -e "^'(setting|unit|file|process|pi_history|kv_change)'," -e "^'kv','(text|binary|long-lease)'" \
		-e "^'pi_call',[0-9]+,[0-9]+,'[A-Za-z]+','done'" -e "^'pi_instance',[0-9]+,'(completed|failed|cancelled)'" \
		-e "^'job',[0-9]+,[^,]*,'(finished|failing)'" "$1"
}
id_of() { sql "SELECT id FROM pi_instance WHERE key = '$1'"; }
result_is() { same "the workflow '$1' finishes" "$(ctl workflow wait "$(id_of "$1")")" "$2"; }

check_work_finishes() { # ROWS_BEFORE IS_BACKUP
	local worker
	! since 0.3 || resume_state_of_0_3
	! since 0.5 || start_task_workers current second "$work"
	"$CLUSTERCTL" --data-dir "$data" worker run -p Remote -- \
		sed -u 's/^{"call":\([^,]*\),.*"n":\([0-9]*\).*/{"call":\1,"output":\2\2}/' 2>>"$work/node.log" &
	worker=$!
	ctl workflow signal "$(id_of signalled)" second '"two"' >/dev/null
	ctl workflow signal "$(id_of queued)" first '"late"' >/dev/null
	result_is calling 8
	result_is each '[2,4,6,8,10,12]'
	result_is recursive '"done"'
	result_is job 42
	result_is worker 88
	result_is signalled '["one","two"]'
	result_is queued '["late","early"]'
	result_is sleep 16
	kill "$worker"
	wait "$worker"
	same "the long sleep continues" "$(sql "SELECT state FROM pi_instance JOIN timer ON instance = id WHERE key = 'long-sleep'")" running
	same "no result was recorded twice" \
		"$(sql "SELECT count(*) - count(DISTINCT instance || '/' || ref) FROM pi_history WHERE kind = 'return'")" 0
	same "an idempotency key still names its workflow" "$(ctl workflow start Completed 5 --key completed)" 1

	until_true "the batch job completes" sql_is 'completed|2' "SELECT state, completed FROM job WHERE name = 'batch'"
	until_true "the service runs again" sql_is 1 "SELECT count(*) FROM allocation a JOIN job ON job.id = a.job
		WHERE name = 'service' AND a.state = 'running' AND a.attempt > 1"
	until_true "the periodic job is scheduled" sql_is 1 "SELECT next_ms > 1000 * unixepoch() FROM job WHERE name = 'yearly'"

	same "a text value is intact" "$(ctl kv get text)" 'grüße "quoted"'
	same "a binary value is intact" "$(ctl kv get binary | od -An -tx1)" ' 00 01 ff'
	until_true "the short lease expires" sql_is long-lease "SELECT group_concat(key) FROM kv WHERE key LIKE '%-lease'"
	released_rows "$data/catalog.db" >"$work/rows"
	final_rows "$1" >"$work/final"
	[ -s "$work/final" ] || fail "no rows to compare"
	same "finished rows are unchanged" "$(grep -avxFf "$work/rows" "$work/final")" ""

	ctl lease revoke "$(sql "SELECT id FROM lease WHERE owner = 'fixture'")" >/dev/null
	until_true "revoking the long lease deletes its key" sql_is 0 "SELECT count(*) FROM kv WHERE key = 'long-lease'"
	has "the failed workflow keeps its error" "$(ctl workflow wait "$(id_of failed)" 2>&1)" "the gate is closed"
	if since 0.2 && [ "$2" = false ] && [ "$fixture" = stored ]; then
		same "and the logs of both attempts" "$(ctl workflow logs "$(id_of failed)" | grep -c "the gate is closed")" 2
	fi
	ctl workflow retry "$(id_of failed)" >/dev/null
	result_is failed '"repaired"'
	same "a stored definition starts a new workflow" "$(ctl workflow start Completed 1 --wait)" 4
	ctl job stop "$(sql "SELECT id FROM job WHERE name = 'service'")" >/dev/null
	until_true "the service stops" sql_is stopped "SELECT state FROM job WHERE name = 'service'"
	! since 0.2 || check_state_of_0_2 "$2"
	! since 0.3 || check_state_of_0_3
	! since 0.4 || check_state_of_0_4
	! since 0.5 || check_state_of_0_5
	! since 0.6 || check_state_of_0_6 "$2"
}
place_volumes() { [ ! -d "$work/volumes" ] || cp -a "$work/volumes" "$data-volumes"; }
uses_version() { sql_is "$1" "SELECT value FROM meta WHERE key = 'machine_version'"; }

check_one_node() { # ROWS_BEFORE IS_BACKUP
	place_volumes
	start_node
	check_work_finishes "$@"
	stop_node
}

# The former leader stays away until the others have finished all work, including its own.
check_three_servers() {
	local name
	[ "$(ip -o link | wc -l)" = 1 ] || skip "the servers need a network namespace of their own"
	place_volumes
	start_server b
	start_first
	until_true "two servers raise the cluster to the version of the last release" uses_version "$oldest_version"
	ctl setting set lost_after 2s >/dev/null || fail "two servers accept no write"
	check_work_finishes "$work/data.rows" false
	uses_version "$oldest_version" || fail "the version has risen further without the third server"

	start_server c
	until_true "with the third, the cluster gets the newest version" uses_version "$newest_version"
	until_true "all servers have applied the same entry" dump_at_same_index data b c
	for name in b c; do same_rows "$name has the rows of the first server" "$work/data.now" "$work/$name.now"; done
	for name in b c; do stop_member $name || fail "$name did not stop cleanly"; done
	stop_node
}

echo "# the data directory"
! since 0.6 || renew_samples
if [ "$fixture" = servers ]; then check_three_servers; else check_one_node "$work/data.rows" false; fi

echo "# the backup"
data=$work/restored
# A restore discards the history of key changes by design: watches cannot continue in a new cluster.
released_rows "$work/backup.db" | grep -av "^'kv_change'," >"$work/backup.rows"
"$CLUSTERCTL" snapshot inspect "$work/backup.db" >/dev/null || fail "cannot inspect the backup"
"$CLUSTERCTL" snapshot restore "$work/backup.db" --data-dir "$data" >"$work/node.log" 2>&1 || fail "cannot restore the backup"
check_one_node "$work/backup.rows" true
[ ! -d "$work/repository" ] || check_repository
! since 0.3 || can_run_images || skip "everything else has passed, but this machine cannot run images"
finish
