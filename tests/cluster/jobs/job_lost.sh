#!/bin/bash
# Tasks of a node whose daemon is away: kept for lost_after, failed with on_lost = fail, and killed in time with
# fence = true. Usage: job_lost.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"

start a
start w --role agent --join "$(address_of a)"
until_true "both nodes are known" capacity_is_known a 2
of a node eligibility a --disable

states() { value_of a "SELECT group_concat(a.state) AS s FROM allocation AS a JOIN job AS j ON j.id = a.job WHERE j.name = '$1'"; }
states_are() { [ "$(states "$1")" = "$2" ]; }
w_is() { is a "$1" "SELECT state FROM node WHERE name = 'w'"; }
submit() { # NAME SETTINGS: the task holds a lock, and records it if another copy has it
	local task="echo \$\$ >$work/pids/$1.\$CLUSTERD_ALLOCATION; exec 9>$work/$1.lock; flock -n 9 || touch $work/$1.twice; exec sleep 120"
	job_file "$1" "job $1 { $2 stop_grace = 1s exec = [\"sh\", \"-c\", \"$task\"] }"
	run_job a "$1" >/dev/null
	until_true "$1 runs" states_are "$1" running
}
submit patient "retries = 0 on_lost = restart"
submit leased "type = service fence = true"

kill_member w
until_true "the node is marked as failed" w_is failed
restart w --role agent --join "$(address_of a)"
until_true "it returns" w_is alive
same "it has kept its tasks" "$(states patient) $(states leased)" "running running"

submit hasty "type = service lost_after = 0s"
submit once "on_lost = fail lost_after = 500ms retries = 3"
submit single "type = service fence = true lost_after = 3s"
renewed() { is a 1 "SELECT (julianday() - 2440587.5) * 86400000 > max(started_ms) + 3500 AS n FROM allocation"; }
until_true "its first lease is over" renewed
same "renewals keep a fenced task running" "$(states single)" running

of a node eligibility a --enable
kill_member w
until_true "a fenced task is replaced" states_are single lost,running
until_true "an unfenced one too" states_are hasty lost,running
until_true "the unfenced one runs twice, because its daemon is dead" test -e "$work/hasty.twice"
has_started_twice() { [ "$(pids_of single | wc -l)" = 2 ]; }
until_true "the fenced one has started again" has_started_twice
same "on_lost = fail does not repeat the task" "$(states once)" lost
has "it fails the job" "$(of a job wait once 2>&1)" "was lost on w and is not repeated"
same "other tasks wait for the cluster setting" "$(states patient)" running
of a setting set lost_after 1s
until_true "which can be lowered" states_are patient lost,running

restart w --role agent --join "$(address_of a)"
for name in patient leased hasty single; do of a job stop "$name"; done
for name in patient leased hasty once single; do until_true "no task of $name is left" none_lives "$name"; done
[ ! -e "$work/single.twice" ] || fail "the fenced task ran twice"
ok "the fenced task never ran twice"
finish
