#!/bin/bash
# A new server shows how much of the log, or of its first snapshot, it has.
#   snapshot_progress.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that are called by name
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
namespaces_begin
patience=60
limit_rate() { inside a tc qdisc add dev out root tbf rate "$1" burst 20kb latency 100ms || skip "the system cannot limit a link's rate"; }
hosts a b c
start a
for i in $(seq 8); do head -c 600000 /dev/urandom | base64 | of a kv put "large-$i" - >/dev/null || fail "cannot write"; done
# A restored node has no log to send.
of a snapshot save "$work/saved" >/dev/null || fail "cannot save a snapshot"
limit_rate 2mbit
start c --join "$(address_in a):9189"
catches_up() { of c status | grep -q "catching up with the leader.s log: [0-9]* entries"; }
until_true "the status says that the server catches up" catches_up
said=$(timeout=5s of c status --wait 2>&1 >/dev/null) && fail "progress has extended an explicit timeout"
has "status --wait shows the progress" "$said" "catching up with the log: "
inside a tc qdisc delete dev out root
stop_member c
stop_member a && rm -r "$work/a"
of a snapshot restore "$work/saved" >/dev/null || fail "cannot restore it"
start a

limit_rate 4mbit
start b --join "$(address_in a):9189"
shows_progress() { of b status | grep -q "receiving the leader.s snapshot: [0-5]\.. of [6-9]\.. MiB"; }
until_true "the status shows the progress" shows_progress
# The snapshot takes longer than the default timeout.
said=$("$CLUSTERCTL" --data-dir "$work/b" status --wait 2>&1 >/dev/null) || fail "the server does not catch up: $said"
has "progress restarts the default timeout" "$said" "receiving the catalog: "
same "it ends with the snapshot" "$(of b status | grep -c "leader.s snapshot")" 0
finish
