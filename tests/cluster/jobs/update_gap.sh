#!/bin/bash
# An update that batch work forces to stop the only task first says what it waits for, and warns.
# Usage: update_gap.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"

start a --resource gpu=0,1
until_true "the node is known" capacity_is_known a 1
release() {
	job_file web "job web { type = service gpus = 1 exec = [\"sleep\", \"$1\"] update = {min_healthy: 0s} }"
	timeout=$((2 * slowness))m of a apply --project shop "$work/jobs/web.flow" 2>&1
}
release 300 >/dev/null || fail "the service does not start"
job_file array 'job array { count = 5 gpus = 1 exec = ["sleep", "300"] }'
until_true "the array has the other GPU" running_are a "$(run_job a array)" 1

warning='warning: web, task 0: it was stopped before its replacement started'
said=$(release 301) || fail "the update fails: $said"
has "apply says what it waits for" "$said" "batch work has the room"
has "and warns" "$said" "$warning"
has "as does job rollout" "$(of a job rollout web 2>&1)" "$warning"
has "and job status" "$(of a job status web 2>&1)" "$warning"
of a job stop array
same "the next update does not" "$(release 302 | grep -c 'stopped before')" 0
of a job stop web
until_true "the jobs end" is a 0 "SELECT count(*) AS n FROM job WHERE finished_ms IS NULL"
finish
