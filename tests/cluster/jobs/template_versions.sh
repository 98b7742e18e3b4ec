#!/bin/bash
# While an update is paused or has failed, a changed template restarts each task in its own version.
# Usage: template_versions.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"

start a
until_true "the node is known" capacity_is_known a 1
echo '{{ key("setting") }}' >"$work/jobs/conf.in"
# A task has a file NAME.TASK.VERSION.SETTING while it runs. It fails with the setting `bad`, as task 1 of version 2 always does.
cat >"$work/task" <<END
[ "\$(cat conf)" != bad ] && [ "\$CLUSTERD_TASK.\$2" != 1.2 ] || exit 1
mark=$work/pids/\$1.\$CLUSTERD_TASK.\$2.\$(cat conf)
trap 'rm \$mark; exit' TERM
touch \$mark
sleep 200 & wait
END
release() { # NAME VERSION POLICY
	job_file "$1" "job $1 { type = service count = 2 templates = {\"conf\": \"conf.in\"}
		exec = [\"sh\", \"$work/task\", \"$1\", \"$2\"] update = {min_healthy: $((2 * slowness))s, $3} }"
	run_job a "$1" >/dev/null
}
tasks_are() { [ "$(cd "$work/pids" && echo "$1".*)" = "${*:2}" ]; }
rollouts_are() { is a "$1" "SELECT group_concat(state, ' ') AS n FROM (SELECT state FROM rollout ORDER BY job)"; }
expect_setting() {
	until_true "overlapping tasks have $1" tasks_are beside beside.{0.2,1.1}."$1"
	until_true "tasks that stop first have $1" tasks_are later later.{0.2,1.1}."$1"
	until_true "a task without a canary has $1" tasks_are canary canary.0.{1,2}.one canary.1.1."$1"
	until_true "the updates are where they were" rollouts_are "failed failed paused"
}

of a kv put setting one >/dev/null
for version in 1 2; do
	release beside $version "stop_first: false"
	release later $version "stop_first: true"
	release canary $version "canary: 1"
	[ $version = 2 ] || until_true "the services run" rollouts_are "completed completed completed"
done
expect_setting one
of a kv put setting two >/dev/null
expect_setting two

for job in later canary; do of a job stop $job; done
has "a start does not promote the canary" "$(of a job start canary)" canary@1
job_file canary 'job canary { type = service count = 5 exec = ["sleep", "200"] update = {canary: 1} }'
run_job a canary >/dev/null
of a job stop canary
of a job start canary >/dev/null
is a 2 "SELECT count AS n FROM job ORDER BY id DESC LIMIT 1" || fail "a start takes the count of the unpromoted version"
of a job stop canary
of a kv put setting bad >/dev/null
failures="SELECT failed AS n FROM job WHERE name = 'beside'"
until_true "a restart fails" is a 2 "$failures"
sleep 4
is a 2 "$failures" || fail "a failed restart is repeated with the same inputs"
tasks_are beside beside.{0.2,1.1}.two || fail "a failed restart has stopped a task"
of a kv put setting three >/dev/null
until_true "new inputs are tried" tasks_are beside beside.{0.2,1.1}.three
of a job stop beside
until_true "the jobs end" is a 0 "SELECT count(*) AS n FROM job WHERE finished_ms IS NULL"
finish
