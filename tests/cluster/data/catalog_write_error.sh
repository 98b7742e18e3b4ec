#!/bin/bash
# When a write to the catalog fails, the node stops and logs the operating system's reason.
# shellcheck disable=SC2034,SC2154 # variables shared with node.sh
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"

start_node
# A small write takes whole pages in the SQLite WAL, so that reaches this limit long before the Raft log does.
prlimit --pid "$node" --fsize=65536
stops_after_a_write() {
	{ ctl --timeout 1s kv put key "$RANDOM" && ctl --timeout 1s sql "SELECT 1"; } >/dev/null 2>&1
	grep -q " error " "$work/node.log"
}
until_true "a write fails" stops_after_a_write
wait "$node"
same "the node exits with 1" $? 1
has "the catalog is named" "$(tail -n 1 "$work/node.log")" "catalog.db"
has "and so is the cause" "$(tail -n 1 "$work/node.log")" "File too large"
finish
