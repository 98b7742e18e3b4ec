#!/bin/bash
# How long commands and SDK calls take to give up, against a `sleep` of their timeout. Fails if a ratio is above 1.5.
# Run it on an idle machine, after a build with the tests.
#   tools/bench/deadlines.sh BUILD
# shellcheck disable=SC2154 # variables of the sourced files
build=$(realpath "${1:?usage: tools/bench/deadlines.sh BUILD}")
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/sdk/typescript_lib.sh" "$build/src/daemon/clusterd" "$build/tools/clusterctl/clusterctl"
export CLUSTERD_DATA_DIR=$data PYTHONPATH=$root/sdk/python

measure() { # COMMAND...: sets microseconds and output
	local began=${EPOCHREALTIME/[.,]/}
	output=$("$@" 2>&1)
	microseconds=$((${EPOCHREALTIME/[.,]/} - began))
}
gives_up() { # WHAT MESSAGE COMMAND...
	measure "${@:3}"
	has "$1" "$output" "$2" >/dev/null
	awk -v what="$1" -v took="$microseconds" -v slept="$slept" \
		'BEGIN { printf "%-48s %.2f\n", what, took / slept; exit took > 1.5 * slept }' || status=1
}
sdks_give_up() { # WHEN
	gives_up "Python, $1" "in time" python3 -Bc 'import clusterd; clusterd.Client().wait(1, 2)'
	gives_up "TypeScript, $1" TimeoutError node --input-type=module -e \
		'import { Client } from "clusterd"; await new Client().wait(1, { timeoutMs: 2000 })'
}
measure sleep 2
slept=$microseconds status=0

start_node --extension-dir "$build/tests/extension" --extension probe
gives_up "a topic that is not published" '"later"' "$CLUSTERCTL" topic lookup later --wait --timeout 2s
gives_up "an RPC without a response" "did not answer" "$CLUSTERCTL" rpc call probe never --timeout 2s
printf '\0noise' | install /dev/stdin noise
gives_up "a program that cannot start (no timeout)" "exec format error" "$CLUSTERCTL" submit ./noise
kill -STOP "$node"
gives_up "status of a frozen node" clusterctl: "$CLUSTERCTL" status --wait --timeout 2s
measure sleep 3 # The SDKs give a node that has their request one more second to respond.
slept=$microseconds sdks_give_up "frozen node"
kill_node
sdks_give_up "dead node"

start alone --expect 3
gives_up "a lock without a leader" "no leader" of alone lock turn --wait 2s -- true
gives_up "the same with --timeout" clusterctl: "$CLUSTERCTL" --data-dir "$work/alone" --consistency local --timeout 2s lock turn -- true
exit $status
