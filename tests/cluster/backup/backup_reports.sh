#!/bin/bash
# Backups that run on an agent, and what the cluster reports about a planned stop, an incomplete backup and a restore.
# Usage: backup_reports.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic || exit 77

problem_count() { # NODE
	curl -sS -H "Authorization: Bearer $(cat "$1/token")" "$(head -n 1 "$1/http-endpoint")/metrics" | grep '^clusterd_problems '
}
# Returns when the leader has searched for problems from now on.
await_search() {
	of a setting set paused true
	until_true "a problem begins" has_problem cluster_paused
	of a setting set paused false
	until_true "and ends" eval '! has_problem cluster_paused'
}

# A run does not end while the file `hold` exists.
wrap_restic <<END
while [ "\$1" = forget ] && [ -e "$work/hold" ]; do sleep 0.1; done
END

start a --http 127.0.0.1:0
start b --role agent --join "$(address_of a)" --http 127.0.0.1:0
until_true "the nodes are known" capacity_is_known a 2
of a setting set problem_after 0s
same "a server counts the problems" "$(problem_count a)" "clusterd_problems 0"
same "an agent does not claim that there are none" "$(problem_count b)" ""

job_file slow 'job slow { exec = ["sleep", "3"] }'
run_job a slow >/dev/null
succeeds "a job is awaited through an agent" "" of b job wait slow

of a secret put pw <password.txt >/dev/null
succeeds "backups are configured" "on b" of b backup configure --later --repository "$work/repository" --password-secret pw
job_file dump "job dump { type = service nodes = [\"a\"] volumes = {data: \"data\"} exec = [\"sleep\", \"1000\"]
	backup = {data: {exec: [\"cat\", \"$work/dump.txt\"], file: \"dump.txt\"}} update = {min_healthy: 100ms} }"
run_job a dump >/dev/null
until_true "the task runs" task_runs dump
fails "a missing dump fails the run" "is incomplete" backup run
until_true "which is a problem" has_problem backup_failed
cause=$(of a problems | grep -A 2 backup_failed | grep cause:)
has "whose cause is the first failure" "$cause" "cause:  cannot run the backup command of volume dump/data"
same "only once" "$(grep -o 'No such file' <<<"$cause" | wc -l)" 1
fails "that backup does not pass as verified" "no complete backup" backup verify
echo content >dump.txt
succeeds "an agent takes a backup" "with 1 volume" backup run
rm dump.txt
fails "a later one is incomplete" "is incomplete" backup run
succeeds "which the verification reports" "verified 3 backups, of which 2 are incomplete" backup verify
echo content >dump.txt

start c --role agent --join "$(address_of a)"
until_true "a third node is known" capacity_is_known a 3
of c extension load store >/dev/null || fail "cannot load the store"
succeeds "its store is saved" "saved the backup" backup run
stop_member c
until_true "the node is away" is a 2 "SELECT count(*) AS n FROM node WHERE state = 'alive'"
fails "a backup without the store is incomplete" "cannot save the store, whose replicas are c (down)" backup run
of a backup forget-store

# The task stays away for three seconds. A notice would also report a problem that has already ended.
job_file rest 'job rest { type = service nodes = ["a"] volumes = {data: "data"} backup = {data: stop} backoff = 3s
	exec = ["sh", "-c", "echo $$ >data/pid; exec sleep 1000"] update = {min_healthy: 100ms} }'
run_job a rest >/dev/null
of a job rollout rest --wait >/dev/null 2>&1
await_search # Its start may have been a problem, of which no notice must tell.
echo 'workflow Tell(notice: Json) -> Json { notice }' >tell.flow
of a process register tell.flow >/dev/null
of a notices enable --workflow Tell >/dev/null
touch hold
backup run >run.log &
running=$!
until_true "the task is stopped" eval '! task_runs rest'
until_true "and starts again" task_runs rest
await_search
same "a planned stop is no problem" "$(of a sql -o jsonl "SELECT args FROM pi_instance WHERE args LIKE '%\"rest\"%'")" ""
kill "$(cat a-volumes/rest/data.0/pid)"
until_true "but a failure during the backup is one" has_problem "service_unhealthy rest"
rm hold
wait $running || fail "the backup has failed: $(cat run.log)"

for job in dump rest; do of a job stop $job >/dev/null && of a job wait $job 2>/dev/null; done
kill_member a
kill_member b
rm -rf a b
succeeds "the cluster is restored" "" backup restore --repository "$work/repository" --password-file password.txt
start a
start b --role agent --join "$(address_of a)"
until_true "the run that took the backup has ended" is a 0 \
	"SELECT count(*) AS n FROM job WHERE name = 'cluster_backup' AND type = 'batch' AND finished_ms IS NULL"
fails "backups are paused" "paused since the restore" backup run
succeeds "and resumed" "" backup resume
await_search
same "neither is a failed backup" "$(of a problems | grep -c 'paused since')" 0
finish
