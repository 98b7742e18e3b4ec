#!/bin/bash
# `job rebalance` spreads a service over new nodes, and restarts nothing when that would not help.
# Usage: rebalance.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"

start a
until_true "the node is known" capacity_is_known a 1
until_true "the cluster supports it" is a 1 "SELECT value >= 5 AS n FROM meta WHERE key = 'machine_version'"
run() { # NAME SETTINGS [UPDATE]
	job_file "$1" "job $1 { type = service exec = [\"sleep\", \"120\"] update = {min_healthy: 0s${3:+, $3}} $2 }"
	of a job run "$work/jobs/$1.flow" >/dev/null || fail "cannot run $1"
	of a job rollout "$1" --wait >/dev/null 2>&1 || fail "$1 does not start"
}
spread_is() { # SUM_OF_SQUARES [JOB]
	is a "$1" "SELECT sum(n * n) AS n FROM (SELECT count(*) AS n FROM allocation JOIN job ON job.id = allocation.job
		WHERE job.name = '${2:-web}' AND allocation.state = 'running' GROUP BY node)"
}
run web 'count = 6'
run serial 'count = 3' 'stop_first: true, max_parallel: 3'
run packed 'count = 2 placement = pack'
run stored 'count = 2 volumes = {d: "d"}'
has "one node is even" "$(of a job rebalance web 2>&1)" "already spread evenly"

for name in b c; do start $name --role agent --join "$(address_of a)"; done
until_true "the nodes are known" capacity_is_known a 3
job_file probe 'job probe { exec = ["true"] count = 2 nodes = ["b", "c"] }'
of a job run "$work/jobs/probe.flow" --wait >/dev/null || fail "the new nodes run nothing"
spread_is 36 || fail "tasks have moved by themselves"
of a setting set problem_after 0s >/dev/null || fail "problem_after is refused"
together_are() {
	[ "$(value_of a "SELECT subject FROM problem WHERE kind = 'replicas_together' ORDER BY 1" | xargs)" = "$1" ]
}
until_true "the services that can be spread are problems" together_are "serial web"
of a job rebalance serial --wait >/dev/null 2>&1 || fail "the rebalance of tasks that stop first fails"
until_true "each node has one of the tasks that stop first" spread_is 3 serial
is a 0 "WITH task AS (SELECT a.* FROM allocation a JOIN job j ON j.id = a.job WHERE j.name = 'serial')
	SELECT count(*) AS n FROM task old, task new WHERE old.finished_ms < new.started_ms AND new.task != old.task
	AND new.finished_ms IS NULL AND new.node != old.node AND old.finished_ms >
	(SELECT finished_ms FROM task WHERE task = new.task)" || fail "a task has stopped while another was moving"
of a job rebalance web --wait >/dev/null 2>&1 || fail "the rebalance fails"
until_true "each node has two tasks" spread_is 12
until_true "the problems end" together_are ""
said=$(of a job rebalance web --wait 2>&1) || fail "a second rebalance fails"
has "a second rebalance does nothing" "$said" "already spread evenly"
has "a packed service is refused" "$(of a job rebalance packed 2>&1)" "its placement is not"
has "and so is one with volumes" "$(of a job rebalance stored 2>&1)" "stay with their volumes"
is a 2 "SELECT count(*) AS n FROM audit WHERE action = 'job rebalance'" || fail "the rebalance is not audited"
for job in web serial packed stored; do of a job stop $job; done
until_true "the jobs end" is a 0 "SELECT count(*) AS n FROM job WHERE finished_ms IS NULL"
finish
