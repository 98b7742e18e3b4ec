#!/bin/bash
# `submit` with any setting, indexes and conditions; retries with new settings; and actions on the tasks of an array.
# submit_settings.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2016 # variables of the sourced files, and of tasks
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"

start a --offer-cpus 4 --offer-memory 1G
until_true "the node has its capacity" capacity_is_known a 1
printf '#!/bin/sh\neval "$1"\n' >"$work/run"
submit() { of a submit "$work/run" "$@"; }
tasks_of() { value_of a "SELECT task FROM allocation WHERE job = $1 ORDER BY task" | xargs; }
ends() { until_true "job $1 ends as $2" state_is a "$1" "$2"; }
gate() { echo "until [ -e $work/$1 ]; do sleep 0.1; done"; }

for wrong in '--set cpu' '--set =1' '--set cpu=1 --cpu 1' '--set retries=1 --set retries=2' '--set exec=sh' \
	'--set cpu=1}' '--array 9-1' '--array 1-9%0' '--array 1-9%' '--array 1,x' '--after x' '--after end:' '--after soon:1'; do
	read -ra words <<<"$wrong"
	said=$(submit "${words[@]}" 2>&1)
	has "$wrong is refused" "$? $said" "2 clusterctl: "
done
has "a value cannot add a setting" "$(submit --set 'cpu=1 user = "root"' 2>&1)" "needs one value"
has "an unknown setting is refused" "$(submit --set colour=red 2>&1)" colour
has "an unknown job cannot be awaited" "$(submit --after 999 -- true 2>&1)" "no job 999"
same "none of that has made a job" "$(value_of a "SELECT count(*) AS n FROM job")" 0

id=$(submit --no-wait --set retries=1 --set backoff=10ms --set stop_grace=5m --set stop_signal=SIGINT --set memory=64M \
	--set 'env={A: "b c"}' -- 'echo "$A $CLUSTERD_MEMORY_MB"; exit 1')
ends "$id" failed
same "the settings take effect" "$(tasks_of "$id") $(of a job logs "$id")" "0 0 b c 64"

printf '#!/bin/sh\n#SBATCH --time=5\ntrue\n' >"$work/slurm.sh"
of a submit "$work/slurm.sh" 2>"$work/said" && fail "a script for Slurm is accepted"
has "the refusal of a script for Slurm names sbatch" "$(cat "$work/said")" "use sbatch"
of a submit "$work/slurm.sh" --time-limit 5m 2>"$work/said" || fail "a script for Slurm is refused despite a time limit"

# Indexes, and a limit on running tasks
array=$(submit --array 3,10-14:2,99%2 -- "echo \$CLUSTERD_TASK; $(gate first)" 2>"$work/said")
until_true "two tasks run" running_are a "$array" 2
same "the limit leaves nothing to warn of" "$(cat "$work/said")" ""
has "the job says why the others wait" "$(of a job status "$array")" "at most 2 of its tasks"
of a job stop "$array" --task 3
of a job stop "$array" --task 99
until_true "another task takes the place of a stopped one" is a "running" "SELECT state FROM allocation WHERE job = $array AND task = 12"
of a job requeue "$array" --task 10
until_true "a requeued task runs again" is a 2 "SELECT max(attempt) AS n FROM allocation WHERE job = $array AND task = 10"

# Conditions. The node restarts while the jobs wait.
after_end=$(submit --after "end:$array" -- true)
after_success=$(submit --after "$array" -- true)
after_failure=$(submit --after "failure:$array,end:$id" --after "failure:$id" -- true)
chained=$(submit --after "$after_success" -- true)
paused=$(submit --paused -- true)
has "a job says what it waits for" "$(of a job status "$after_end")" "after job $array has ended"
stop_member a
start a --offer-cpus 4 --offer-memory 1G
until_true "the node is back" agree a
same "nothing has started early" "$(value_of a "SELECT count(*) AS n FROM allocation WHERE job > $array")" 0
touch "$work/first"
ends "$array" stopped
same "the other tasks have completed" \
	"$(value_of a "SELECT task FROM allocation WHERE job = $array AND state = 'completed' ORDER BY task" | xargs)" "10 12 14"
same "a task knows its index" "$(of a job logs "$array" --task 14)" 14
ends "$after_end" completed
ends "$after_failure" completed
ends "$chained" failed
has "a job whose condition cannot be met says why" "$(of a job wait "$after_success" 2>&1)" "job $array had completed, but"
same "it has not run, nor has a paused job" "$(tasks_of "$after_success")$(tasks_of "$paused")" ""
of a job resume "$paused"
ends "$paused" completed

# Retries
of a job retry "$array" >/dev/null
of a job retry "$after_success" >/dev/null
of a job retry "$chained" --wait >/dev/null || fail "a chain that is retried in order does not complete"
slow=$(submit --array 1-3 --cpu 0.1 --time-limit 300ms -- '[ $CLUSTERD_TASK != 2 ] || sleep 1; echo $CLUSTERD_MEMORY_MB')
ends "$slow" failed
failed=$(value_of a "SELECT task FROM allocation WHERE job = $slow AND state != 'completed' ORDER BY task" | xargs)
has "a retry cannot change the tasks" "$(of a job retry "$slow" --set count=7 2>&1)" 'cannot change `count`'
of a job retry "$slow" --time-limit 1m --memory 32M --wait >/dev/null || fail "the retry with more time has failed"
retry=$(value_of a "SELECT retried_by FROM job WHERE id = $slow")
same "it runs only what had failed, with the new settings" "$(tasks_of "$retry") $(of a job logs "$retry" --task 2)" "$failed 32"

long=$(submit --cpu 1 -- "$(gate never)")
has "a lower priority names the risk" "$(of a job priority "$long" 30 2>&1)" "priority of 40 or more can now preempt"
same "a higher one does not" "$(of a job priority "$long" 35 2>&1)" ""
of a job stop "$long" --wait
finish
