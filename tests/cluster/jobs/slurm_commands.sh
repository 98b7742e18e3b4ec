#!/bin/bash
# Runs each row about Slurm in docs/coming-from.md: the options of `submit`, and steering an array.
# slurm_commands.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2016 # variables of the sourced files, and of tasks
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"

options=(--offer-cpus 2 --offer-memory 1G --resource gpu=GPU-8932f937 --tag partition=short)
start a "${options[@]}"
until_true "the node declares its resources" is a 1 "SELECT count(resources) AS n FROM node"
printf '#!/bin/sh\neval "$1"\n' >"$work/run"
submit() { of a submit "$work/run" "$@"; }
says() { of a "${@:2}" 2>&1 | grep -q -- "$1"; }
attempts() { value_of a "SELECT task FROM allocation WHERE job = $1 ORDER BY task" | xargs; }

for wrong in '--cpu many' '--memory 4000' '--gpus 65' '--priority 0' '--array 0' '--array 9-1' '--time-limit 0s' \
	'--env A' '--env CLUSTERD_TASK=7' '--array 2 --executors 2' '--array 2 --group stop'; do
	read -ra words <<<"$wrong"
	said=$(submit "${words[@]}" 2>&1)
	has "$wrong is refused" "$? $said" "2 clusterctl: ${words[0]}"
done

# sbatch, --cpus-per-task, --mem, --gres, --export, --time, sacct
print='echo "${CLUSTERD_CPUS-none} ${CLUSTERD_MEMORY_MB-none} ${CUDA_VISIBLE_DEVICES-none} $A$B"'
id=$(submit --cpu 1.05 --memory 64M --gpus 1 --priority 52 --env 'A="x" {y}' --env B==z -- "$print")
of a job wait "$id"
same "a task knows what it has" "$(of a job logs "$id")" '2 64 GPU-8932f937 "x" {y}=z'
same "its request is recorded" "$(value_of a "SELECT cpu || ' ' || priority AS x FROM attempt_usage AS u JOIN job ON job.id = u.job")" "1050 52"
id=$(submit -- "$print")
of a job wait "$id"
same "without options it has nothing" "$(of a job logs "$id")" 'none none  '
for file in _run.sh Übung.sh; do
	cp "$work/run" "$work/$file"
	id=$(of a submit "$work/$file" --cpu .5 -- true)
	of a job wait "$id"
	same "$file gives a name, and .5 is a number" "$(value_of a "SELECT cpu FROM attempt_usage WHERE job = $id")" 500
done
has "a variable that hides the GPUs warns" "$(submit --gpus 1 --env CUDA_VISIBLE_DEVICES=0 -- true 2>&1)" "replaces the ids"
has "a time limit ends a task" "$(of a job wait "$(submit --no-wait --time-limit 100ms -- 'exec sleep 100')" 2>&1)" "time"

# What a script leaves behind, at its end and at a stop, under the supervisor and under the init of a sandbox.
cat >"$work/reader.sh" <<'END'
#!/bin/bash
exec > >(sleep 0.5; wc -l)
sleep 1000 &
seq 1000
END
cat >"$work/saver.sh" <<'END'
#!/bin/bash
timeout 1000 sh -c 'trap "trap \"\" TERM; sleep 0.3; echo saved; exit" TERM; echo ready; while :; do sleep 0.1; done' 2>/dev/null &
wait
END
chmod +x "$work/reader.sh" "$work/saver.sh"
for sandbox in false true; do
	[ $sandbox = false ] || can_sandbox || continue
	id=$(of a submit "$work/reader.sh" --no-wait --set sandbox=$sandbox)
	of a job wait "$id"
	same "a reader of a pipe can finish (sandbox = $sandbox)" "$(of a job logs "$id")" 1000
	id=$(of a submit "$work/saver.sh" --no-wait --set sandbox=$sandbox --set stop_grace=1m)
	until_true "a program runs under timeout" says ready job logs "$id"
	of a job stop "$id" >/dev/null
	until_true "and gets the stop signal, with time to save (sandbox = $sandbox)" says saved job logs "$id"
done

# --array, scontrol hold, release, update and requeue, squeue
array=$(submit --array 5 --cpu 1 -- "until [ -e $work/go ]; do sleep 0.1; done; [ \$CLUSTERD_TASK != 0 ] || [ -e $work/fixed ]")
until_true "an array fills the node" running_are a "$array" 2
has "a full node starts no more" "$("$CLUSTERCTL" --data-dir "$work/a" --timeout $((2 * slowness))s submit "$work/run" --cpu 1 2>&1)" "with --no-wait"
queued=$(submit --no-wait --cpu 2 -- true)
same "--no-wait leaves a job in the queue" "$(value_of a "SELECT state FROM job WHERE id = $queued")" pending
has "a shared name is refused" "$(of a job pause run 2>&1)" "several active jobs"
reader=$(of a token create reader --role read 2>/dev/null)
for action in "pause $array" "resume $array" "priority $array 60" "retry $array --latest"; do
	read -ra words <<<"$action"
	has "job $action needs write" "$(CLUSTERD_TOKEN=$reader "$CLUSTERCTL" --address "$(address_of a)" job "${words[@]}" 2>&1)" write
done
of a job pause "$array"
of a job priority "$array" 55
has "the job says that it is paused" "$(of a job status "$array")" "job resume $array"
has "so does the list on a terminal" "$(script -qc "'$CLUSTERCTL' --data-dir '$work/a' job list" /dev/null </dev/null)" paused
has "and beside a table that goes to a pipe" "$(script -qc "'$CLUSTERCTL' --data-dir '$work/a' job list >/dev/null" /dev/null </dev/null)" "job $array is paused"
has "and counts the tasks that wait" "$(of a job status "$array" | grep -A1 -w waiting | tr -s ' ' | xargs)" " 0 0 0 3"
has "the workload has the waiting tasks" "$(of a workload -o json)" "\"state\":\"waiting\",\"count\":3,\"job\":$array,"
same "and their reason" "$(value_of a "SELECT reason FROM workload WHERE job = $array AND state = 'waiting'")" paused
touch "$work/go"
of a job wait "$queued" || fail "a paused array keeps out other work"
stop_member a
start a "${options[@]}"
until_true "the node is back" agree a
gate=$(submit --cpu 2 -- 'exec sleep 100')
same "a pause outlasts a restart" "$(attempts "$array")" "0 1"
queued=$(submit --no-wait --cpu 2 --priority 54 -- true)
raised=$(submit --no-wait --cpu 2 -- true)
of a job priority "$raised" 56
of a job resume "$array"
of a job stop "$gate" --wait # scancel
has "an array goes on after a failure" "$(of a job wait "$array" 2>&1)" "1 of 5 tasks failed: 0"
of a job wait "$queued"
same "changed priorities decide the order" "$(value_of a "SELECT job FROM allocation ORDER BY id DESC LIMIT 5" | tac | xargs)" \
	"$raised $array $array $array $queued"
has "--latest refuses a submitted program" "$(of a job retry "$array" --latest 2>&1)" "share their names"
touch "$work/fixed"
of a job retry "$array" --wait >/dev/null || fail "the retry has failed"
same "a retry runs only the failed task" "$(attempts "$((raised + 1))")" 0

reserved() { value_of a "SELECT cpu FROM workload WHERE job = $(submit --paused "$@" -- true)"; }
same "an array reserves a CPU for each task" "$(reserved --array 2)" 1000
same "unless it has another limit" "$(reserved --array 0-3%2) $(reserved --array 2 --cpu 0)" "null null"
of a node drain a >/dev/null 2>&1
drained=$(submit --no-wait --cpu 1 -- true)
same "a drained node has no room" "$(value_of a "SELECT reason FROM workload WHERE job = $drained")" no_room
has "enabling it says why it gets no work" "$(of a node eligibility a --enable 2>&1)" "node drain a --cancel"
of a node drain a --cancel

# Partition
job_file wrong 'job fix { on = "partition=short" retries = 0 exec = ["false"] }'
job_file right 'job fix { on = "partition=short" retries = 0 exec = ["true"] }'
of a job wait "$(run_job a wrong)" 2>/dev/null
other=$(of a token create other --role write 2>/dev/null)
CLUSTERD_TOKEN=$other "$CLUSTERCTL" --address "$(address_of a)" process register "$work/jobs/right.flow" >/dev/null 2>&1
has "a plain retry names --latest" "$(of a job retry fix --wait 2>&1)" " --latest"
said=$(of a job retry fix --latest --wait 2>&1 >/dev/null) || fail "--latest has not run the correction"
has "--latest names the version and its author" "$said" "warning: the tasks use fix@2 instead of @1 (registered by another token, other)"
job_file long 'job long { on = "partition=long" exec = ["true"] }'
until_true "a job waits for its partition" says 'without "partition=long"' job status "$(run_job a long)"

# --dependency
job_file order "process Run(script: Text) -> Text { cpu = 1 exec = [\"sh\", \"-c\", script] stdout = text }
workflow Main() -> Text { first = Run(\"sleep 0.2; echo done >$work/first\")  Run(\"cat $work/first\") after first }"
same "a step waits for another" "$(of a run "$work/jobs/order.flow")" '"done"'

# Backfill scheduling begins after 30 s, so unit/scheduler_order tests its effect.
of a setting set hold_jobs true >/dev/null
same "holds can restrain jobs" "$(value_of a "SELECT value FROM setting WHERE name = 'hold_jobs'")" true
finish
