#!/bin/bash
# This build takes up a release's backlog, verdicts, applied project and interrupted move (see generate_cluster.sh).
#   stored_cluster.sh RELEASE CLUSTERD CLUSTERCTL
# shellcheck disable=SC2154 # variables of the sourced file
# shellcheck source=/dev/null
. "$(dirname "$0")/cluster_lib.sh"
tar -x --no-same-owner -f "$released/cluster.tar.xz" || fail "cannot unpack the fixtures"
check_stored_rows a
start a
start b --role agent --join "$(address_of a)"
until_true "the cluster is upgraded" is a 1 "SELECT value > $old_version AS upgraded FROM meta WHERE key = 'machine_version'"

backlog_is() { [ "$(status_field a calls_waiting)" = "$1" ]; }
until_true "the whole backlog is counted" backlog_is 300
"$CLUSTERCTL" --data-dir a worker run -p Echo -- \
	sed -u 's/^{"call":\([^,]*\),.*"n":\([0-9]*\).*/{"call":\1,"output":\2}/; w served' 2>worker.log &
until_true "it drains, with the right results" is a 300 "SELECT count(*) AS n FROM pi_instance
	WHERE process = 'Queued' AND CAST(result AS INTEGER) = args ->> 'n'"
same "once each, and in order" "$(sed 's/.*://; s/}//' served)" "$(seq 300)"

until_true "the services run again" is a 2 "SELECT count(*) AS n FROM allocation WHERE state = 'running' AND healthy AND attempt > 1"
until_true "one is ready" verdict_is shop_web complete
until_true "and the other's update has still failed" verdict_is shop_reverted fell_back
has "for the same reason" "$(value_of a "SELECT reason FROM verdict")" "of version 2 failed on a"
took=$(value_of a "SELECT r.finished_ms - r.started_ms AS took FROM rollout AS r JOIN job ON id = job WHERE name = 'shop_web'")
! since 0.8 || took=$(grep -a "^'job_setting','shop_web',1,'startup_ms'," data.rows | cut -d , -f 5 | tr -d "'") # It has stored the time.
up web 'true; exec compat-gate --serve'
until_true "an update goes by the time of the release's rollout" is a "${took:?}" \
	"SELECT value FROM job_setting WHERE name = 'shop_web' AND version = 1 AND setting = 'startup_ms'"

write_project 2
succeeds "the applied files are unchanged" "no changes" of a apply --project reports --dry-run reports
fails "their names keep their owner" "project reports" of a apply --project other reports
succeeds "the project is reverted" "" of a project revert reports
same "to the files that the release stored" "$(of a workflow start Report --wait)" 1

has "the move still holds its task" "$(of a job status db)" "is being moved"
of b status --wait >/dev/null || fail "the agent does not return"
said=$(of a volume move db data --node b 2>&1) || fail "the move does not continue: $said"
same "it copies only the unfinished volume" "$(grep -o 'copying db/[a-z]*' <<<"$said" | uniq)" "copying db/log"
has_all_writes() { [ "$(cat b-volumes/db/{data.0/rows,log.0/lines})" = abab ]; }
until_true "and the task finds its data on the target" has_all_writes
finish
