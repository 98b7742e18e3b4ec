#!/bin/bash
# `compose run` waits for a node that it cannot reach, and fails once that node is declared failed.
#   compose_lost_node.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/compose_lib.sh"
begin_cluster a b c
make_busybox_layer
make_image box.tar '{"StopSignal": "KILL"}' base
push box.tar library/box:latest
echo '{"name": "far", "services": {"tool": {"image": "box", "network_mode": "host", "x-clusterd": {"nodes": ["c"]}}}}' >project.json

"$CLUSTERCTL" compose --json project.json run tool sh -c 'echo begun; sleep 100' </dev/null >"$work/run" 2>&1 &
waiter=$!
until_true "the command begins" grep -q begun "$work/run"
kill_member c
wait $waiter
same "without --timeout, it fails instead of timing out" $? 1
has "and names the node" "$(cat "$work/run")" "c has failed"
finish
