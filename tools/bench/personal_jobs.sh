#!/bin/bash
# What separate personal jobs cost, on one node that offers two CPUs.
#   personal_jobs.sh CLUSTERD CLUSTERCTL [TASKS WAITING]
#
# TASKS empty jobs are submitted one after another, and may take at most 30 times as long as one array of them, until the
# last has ended. With WAITING jobs in the queue, the node may have used at most 300 MiB. Otherwise the script exits with 1.
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
tasks=${3:-1000} waiting=${4:-100000}
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/cluster/lib/node.sh"

start_node --offer-cpus 2
cd "$work" || exit 1
now_ms() { echo $(($(date +%s%N) / 1000000)); }
submit() { ctl submit --here --stdout /dev/null --stderr /dev/null "$@" || fail "a submission was refused"; }
await_all() { until [ "$(sql "SELECT count(*) FROM job WHERE finished_ms IS NULL")" = 0 ]; do sleep 0.05; done; }
ctl job wait "$(submit true)"

began=$(now_ms)
submit --array "$tasks" true >/dev/null
await_all
array=$(($(now_ms) - began))
began=$(now_ms)
for _ in $(seq "$tasks"); do submit true >/dev/null; done
await_all
separate=$(($(now_ms) - began))
[ "$(sql "SELECT sum(completed) FROM job")" = $((2 * tasks + 1)) ] || fail "some tasks have not completed"
echo "$tasks tasks: $array ms as an array, and $separate ms as separate jobs"

gate=$(submit --cpu 2 sleep -- 10000)
ctl job wait --running "$gate"
"$(dirname "$CLUSTERCTL")/../bench/clusterd-submissions" "$data/clusterd.sock" "$(id -un)" "cpu = 1" "$waiting" || exit 1
memory=$(awk '/^VmHWM/ { print int($2 / 1024) + 1 }' "/proc/$node/status")
echo "$(sql "SELECT count(*) FROM job WHERE state = 'pending'") waiting jobs: $memory MiB at most"
[ "$separate" -le $((30 * array)) ] && [ "$memory" -le 300 ]
