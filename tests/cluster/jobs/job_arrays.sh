#!/bin/bash
# `max_failures`, `job retry` and `job stop --all`. job_arrays.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2016 # variables of the sourced files, and of tasks
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"

start a
until_true "the node offers resources" capacity_is_known a 1
touch "$work/bad1" "$work/bad3"
job_file array "job array { count = 5 retries = 0 max_failures = 2
  exec = [\"sh\", \"-c\", \"test ! -e $work/bad\$CLUSTERD_TASK && echo \$CLUSTERD_TASK/\$CLUSTERD_TASKS >>$work/done\"] }"
has "the job lists its failed tasks" "$(of a job wait "$(run_job a array)" 2>&1)" "2 of 5 tasks failed: 1, 3;"
has "so does its status" "$(of a job status array)" "Tasks that did not complete"
rm "$work"/bad*
of a job retry array --wait >/dev/null || fail "the retry has failed"
same "every task has run to its end once" "$(sort "$work/done" | xargs)" "0/5 1/5 2/5 3/5 4/5"

# More jobs than one query lists. Their tasks fit nowhere.
for i in $(seq 1100); do echo "job sweep$i { exec = [\"true\"] on = \"nowhere\" }"; done >"$work/jobs/sweep.flow"
run_job a sweep >/dev/null
job_file kept 'job kept { type = service exec = ["sleep", "100"] }'
kept=$(run_job a kept)
until_true "a service runs" running_are a "$kept" 1
has "a filter needs --all" "$(of a job stop --name sweep 2>&1)" "needs --all"
has "an empty filter is refused" "$(of a job stop --all --name '' 2>&1)" "must not be empty"
same "a dry run lists the matches" "$(of a job stop --all --state pending --dry-run -o jsonl | wc -l)" 1100
if installed script; then
	has "a person is asked" "$(echo n | script -qec "$CLUSTERCTL --data-dir $work/a job stop --all" /dev/null)" \
		"nothing was stopped"
fi
same "only the matches are stopped" "$(of a job stop --all --name SWEEP --type batch 2>/dev/null | wc -l)" 1100
same "the service is left" "$(value_of a "SELECT name FROM job WHERE finished_ms IS NULL")" kept
same "without a filter all are stopped" "$(of a job stop --all --wait 2>/dev/null)" "$kept"
state_is a "$kept" stopped || fail "--wait has not waited"
for name in cluster_backup clusterd_heartbeat clusterd_ingress clustering; do
	echo "job $name { type = periodic  schedule = \"@yearly\"  exec = [\"true\"] }"
done >"$work/own.flow"
of a job run "$work/own.flow" >/dev/null || fail "cannot run the jobs"
same "a filter warns of the cluster's own jobs" \
	"$(of a job stop --all --name cluster 2>&1 | sed -n 's/.*warning: stopping the job \([a-z_]*\).*/\1/p' | sort | xargs)" \
	"cluster_backup clusterd_heartbeat clusterd_ingress"
finish
