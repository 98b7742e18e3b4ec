#!/bin/bash
# Partitions, quotas and `scontrol update`, on one node with CPUs and one with GPUs.
#   policy.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the jobs; variables of the sourced file
# shellcheck source=/dev/null
. "$(dirname "$0")/lib.sh"

offers=(--offer-cpus 4 --offer-memory 8G --tag kind=cpu)
start_cluster a
start b --http off --join "$(address_of a)" --role agent --offer-cpus 4 --offer-memory 8G --tag kind=gpu --resource gpu=0,1
until_true "both nodes take tasks" nodes_are 2 a
admin() { CLUSTERD_TOKEN=$(cat "$work/a/token") "$work/bin/$1" "${@:2}" 2>&1; }
field() { alice squeue -h -t all -j "$1" -o "$2"; }
shows() { [ "$(field "$1" "$2")" = "$3" ]; }
submit() { alice sbatch --parsable "$@" 2>&1; }
waiting() { submit --hold "$@" --wrap true; }
running() { id=$(submit "$@" --wrap 'sleep 1000') && until_true "job $id runs" shows "$id" %T RUNNING; }
cancel_all() { admin scancel -u alice,bob && until_true "the queue is empty" queue_is_empty; }
queue_is_empty() { [ -z "$(alice squeue -h)" ]; }

# --- Partitions
older=$(waiting)
has "only an administrator sets the rules" "$(alice clusterctl partition set mine 2>&1)" "permission denied"
has "a missing default is told" "$(of a partition set gpu --on kind=gpu --max-time 2d 2>&1)" "no partition is the default"
has "a job then needs a partition" "$(waiting)" "No partition specified"
has "also without Slurm's commands" "$(alice clusterctl submit --here true 2>&1)" "choose one of these: gpu"
has "a tag that no node has is told" "$(of a partition set short --default --on kind=cpus 2>&1)" "no node has the tag kind=cpus"
same "a change is quiet" "$(of a partition set short --on kind=cpu --default-time 1h --max-time 1d --memory-per-cpu 1G \
	--max-memory 3G 2>&1)" ""
has "a default above its ceiling is refused" "$(of a partition set short --default-time 2d 2>&1)" "exceed the ceiling of 1d"
same "sinfo shows them" "$(alice sinfo -h -o '%P %l %L %N' | paste -sd ,)" "gpu 2-00:00:00 2-00:00:00 b,short* 1-00:00:00 1:00:00 a"
has "so does scontrol" "$(alice scontrol -o show partition short)" "DefMemPerCPU=1024 MaxMemPerNode=3072"
has "and the list" "$(of a partition list | xargs)" "short yes kind=cpu 3600.0 86400.0 1.0 GiB 3.0 GiB"
same "a job gets the defaults" "$(field "$(waiting -c 2)" '%P %l %m %f')" "short 1:00:00 2G (null)"
same "the default time is otherwise the ceiling" "$(field "$(waiting -p gpu)" '%P %l')" "gpu 2-00:00:00"
same "an existing job is spared" "$(field "$older" '%P %l')" "all UNLIMITED"
has "too much time is refused" "$(waiting -t 25:00:00)" "at most 1d"
has "so is no limit" "$(waiting -t 0)" "at most 1d"
has "also as a test" "$(waiting -t 0 --test-only)" "exceeds a ceiling"
has "and too much memory" "$(waiting --mem 4G)" "at most 3.0 GiB"
same "all memory means the ceiling" "$(field "$(waiting --mem 0)" %m)" 3G
same "of several partitions, one must allow the time" "$(field "$(waiting -p short,gpu -t 30:00:00)" %P)" gpu
has "a tag is no partition any more" "$(waiting -p kind=gpu)" "Invalid partition name"
has "a named node must be in the partition" "$(waiting -w b)" "not available"
has "also without Slurm's commands" "$(alice clusterctl submit --here --on b true 2>&1)" "partition short"
has "the ceiling holds there too" "$(alice clusterctl submit --here --time-limit 2d true 2>&1)" "at most 1d"
has "nobody chooses the partition's nodes" "$(alice clusterctl submit --here --on b --set 'partition_on="*"' true 2>&1)" "partition short"
failed=$(alice clusterctl submit --here --partition gpu false) && alice clusterctl job wait "$failed" >/dev/null 2>&1
has "and for a retry" "$(alice clusterctl job retry "$failed" --time-limit 3d 2>&1)" "at most 2d"
same "a job knows its partition" "$(alice srun -p gpu sh -c 'echo $SLURM_JOB_PARTITION $SLURMD_NODENAME')" "gpu b"
same "squeue selects by it" "$(alice squeue -h -p gpu -o %P | xargs)" "gpu gpu"

# --- Changing a job
id=$(waiting)
succeeds "its owner changes a waiting job" alice scontrol update "job=$id" timelimit=5:00:00 NumCPUs=2 MinMemoryCPU=512
same "which squeue shows" "$(field "$id" '%l %C %m')" "5:00:00 2 1G"
has "but only within the ceilings" "$(alice scontrol update "JobId=$id" TimeLimit=2-0 2>&1)" "at most 1d"
has "and the nodes" "$(alice scontrol update "JobId=$id" Gres=gpu:1 2>&1)" "partition short"
has "an unknown field is refused" "$(alice scontrol update "JobId=$id" Nice=1 2>&1)" "not supported"
has "another person is refused" "$(bob scontrol update "JobId=$id" TimeLimit=1 2>&1)" "permission denied"
id=$(submit --hold --wrap 'echo $SLURM_JOB_PARTITION $SLURM_CPUS_ON_NODE $CUDA_VISIBLE_DEVICES >changed')
succeeds "a job moves to another partition" alice scontrol update "JobId=$id" Partition=gpu NumCPUs=3 Gres=gpu:2
alice scontrol release "$id" && alice clusterctl job wait "$id"
same "and runs as changed" "$(cat "$work/home/alice/changed")" "gpu 3 0,1"
running
has "only an administrator extends a running job" "$(alice scontrol update "JobId=$id" TimeLimit+=5 2>&1)" "only an administrator"
has "its resources stay" "$(admin scontrol update "JobId=$id" NumCPUs=2)" "only its time limit"
same "an administrator may exceed the ceiling" "$(admin scontrol update "JobId=$id" TimeLimit=3-0 && field "$id" %l)" 3-00:00:00
succeeds "its owner may shorten it" alice scontrol update job "$id" TimeLimit=-60
same "by that much" "$(field "$id" %l)" 2-23:00:00
id=$(alice clusterctl submit --here --time-limit 3s sh -- -c 'touch started; until [ -e over ]; do sleep 0.1; done')
until_true "a short job runs" test -e "$work/home/alice/started"
same "it is extended" "$(admin scontrol update "JobId=$id" TimeLimit=10)" ""
later=$(alice clusterctl submit --here --time-limit 3s sleep -- 1000)
until_true "a later job with the old limit ends" shows "$later" %T TIMEOUT
touch "$work/home/alice/over"
succeeds "the extended one completes" alice clusterctl job wait "$id"
cancel_all

# --- Quotas
{ of a quota set --everyone --cpu 2 --gpus 1 && of a quota set bob --cpu 3; } || fail "the quotas are refused"
has "the list has the limits of each person" "$(of a quota list -o jsonl | grep '"bob"')" '"cpu":3'
has "only an administrator sets one" "$(alice clusterctl quota set alice --cpu 9 2>&1)" "permission denied"
has "what can never fit is refused" "$(waiting -c 3)" "the quota of alice is 2 CPUs"
has "a person has the other limits of everyone" "$(bob sbatch -p gpu -G 2 --wrap true 2>&1)" "the quota of bob is 1 GPU"
running -p gpu -G 1
second=$(submit -p gpu -G 1 --wrap 'sleep 1000')
array=$(submit -a 1-3 --wrap 'sleep 1000')
until_true "an array gets the rest" shows "${array}_1" %T RUNNING
same "and then waits" "$(field "${array}_2" %r)" QOSMaxCpuPerUserLimit
has "job status says why" "$(alice clusterctl job status "$array")" "quota: alice may reserve 2 CPUs"
has "the list has the use" "$(alice clusterctl quota list -o jsonl)" '"owner":"alice","cpu":2,"reserved_cpu":2'
same "others can use the nodes" "$(bob srun -c 3 id -un)" bob
of a quota set alice --cpu 10
until_true "a larger quota starts the array" shows "${array}_3" %T RUNNING
alice scancel "$(field "${array}_3" %A)"
until_true "one of its tasks is cancelled by its own number" shows "${array}_3" %T CANCELLED
same "GPUs have their own reason" "$(field "$second" %r)" QOSMaxGRESPerUser
of a quota set --everyone --gpus unset
until_true "a removed limit starts that job" shows "$second" %T RUNNING
cancel_all

# --- The steps of a person's pipeline
cat >"$work/home/alice/steps.flow" <<'FLOW'
process Plain() -> Text { stdout = text retries = 0 script = "echo $CLUSTERD_NODE $CLUSTERD_CPUS $CLUSTERD_MEMORY_MB" }
process OnGpu() -> Text { stdout = text retries = 0 partition = "gpu" script = "echo $CLUSTERD_NODE" }
process Long() -> Text { stdout = text retries = 0 timeout = 2d script = "true" }
process Wide(n: Number) -> Text { stdout = text retries = 0 cpu = n script = "true" }
workflow Usual() -> Text { Plain() }
workflow Chosen() -> Text { OnGpu() }
workflow TooLong() -> Text { Long() }
workflow TooWide(n: Number) -> Text { Wide(n) }
FLOW
step() { alice clusterctl run steps.flow -p "$@" 2>&1; }
of a quota delete alice
has "a step has a CPU and the partition's defaults" "$(step Usual)" "a 1 1024"
has "it can name a partition" "$(step Chosen)" '"b'
has "it has the ceilings" "$(step TooLong)" "at most 1d"
has "and the quota" "$(step TooWide 3)" "the quota of alice is 2 CPUs"

{ of a partition delete gpu && of a partition delete short && of a quota delete --everyone; } || fail "the rules stay"
same "without partitions, tags serve again" "$(field "$(waiting -c 4 -p kind=gpu)" '%P %l')" "kind=gpu UNLIMITED"
has "the audit has the changes" "$(of a audit | xargs)" "partition delete gpu"
finish
