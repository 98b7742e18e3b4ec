#!/bin/bash
# --election-timeout: a leader that pauses for less keeps leading, and one whose process ends is replaced without that wait.
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=../lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=../lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
unset CLUSTERD_ELECTION_TIMEOUT

has "a timeout below the minimum is refused" "$("$CLUSTERD" --data-dir "$data" --election-timeout 100ms 2>&1)" "from 250ms to 20s"

echo "election_timeout = 20s" >"$work/c.conf"
start a --expect 3 --election-timeout 20s
CLUSTERD_ELECTION_TIMEOUT=20s start b --expect 3 --join "$(address_of a)"
start c --expect 3 --join "$(address_of a)" --config "$work/c.conf"
patience=15 until_true "the cluster forms without waiting for the timeout" agree a b c
for name in a b c; do same "$name has the timeout" "$(status_field $name election_timeout_ms)" 20000; done

for name in a b c; do
	of a leader transfer $name || fail "the transfer to $name failed"
	same "$name leads when the transfer returns" "$(status_field $name raft_role)" leader
done

term=$(status_field c term)
kill -STOP "${pid_of[c]}"
timeout=2s of a kv put paused 1 2>/dev/null && fail "a write succeeded while the leader was paused"
kill -CONT "${pid_of[c]}"
of a kv put resumed 1 >/dev/null || fail "no write after the pause"
same "a pause causes no election" "$(status_field a term)" "$term"
grep -q ': failed$' "$work"/[abc].log && fail "gossip marked the paused member as failed"

kill_member c
patience=15 until_true "a dead leader is replaced without waiting for the timeout" agree a b

# An attempt would block writes for the whole election timeout.
has "a transfer to a dead voter is refused" "$(timeout=$((15 * slowness))s of a leader transfer c 2>&1)" "c has not responded to the leader for"
timeout=$((10 * slowness))s of a kv put refused 1 >/dev/null || fail "a refused transfer blocks writes"
finish
