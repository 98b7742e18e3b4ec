#!/bin/bash
# Services, keepers and partitions from C, inside a task and outside one. library_streams.sh CLUSTERD CLUSTERCTL PROGRAM
CLUSTERD=$1 CLUSTERCTL=$2 program=$3
. "$(dirname "$0")/../lib/node.sh"

start_node
same "a program whose task the cluster does not have publishes without a job" \
	"$(CLUSTERD_ALLOCATION=999999 "$program" "$data/clusterd.sock" 2>&1)" "job 0"
cat >"$work/streams.flow" <<END
job streams { trusted = true retries = 0 exec = ["sh", "-c", "$program $data/clusterd.sock task >$work/said 2>&1"] }
END
ctl job run "$work/streams.flow" >/dev/null || fail "the job does not start"
ctl --timeout $((100 * slowness))s job wait streams >/dev/null || fail "the job has failed: $(cat "$work/said")"
same "the publications of a task name its job" "$(cat "$work/said")" \
	"job $(ctl sql "SELECT id FROM job" -o jsonl | tr -dc 0-9)"
stop_node
finish
