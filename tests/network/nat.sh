#!/bin/bash
# Two agents with the same private address, each behind a masquerading router, run a pipeline with files for three servers.
# Meanwhile a router forgets its table, the other changes its address, and the leader dies.
# Before that, an agent keeps its locks through such changes.
#   [ELECTION_TIMEOUT=2s] nat.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that are called by name
. "$(dirname "$0")/../cluster/lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2 CLUSTERD_ELECTION_TIMEOUT=${ELECTION_TIMEOUT:-250ms}
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/../cluster/lib/nodes.sh"
. "$(dirname "$0")/../cluster/lib/firewall_lib.sh"
. "$(dirname "$0")/../cluster/lib/nat_lib.sh"
namespaces_begin
cd "$work" || exit 1
patience=90 timeout=300s
now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }

hosts a b c
hosts_behind_nat x y z
agent=(--role agent --outbound-only --join "$(address_in a):9189")
for name in a b c; do start $name --expect 3 --join "$(address_in a):9189"; done
listen=0.0.0.0:9189 start x --tag x=1 "${agent[@]}"
start y --tag y=1 "${agent[@]}"
until_true "the cluster forms" agree a b c x y
of a setting set problem_after 1s >/dev/null

# The locks are renewed at different times, so that a change comes just before the renewal of one.
holders=()
for lock in 1 2 3 4 5 6; do
	of x lock "held-$lock" -- sh -c "touch has-$lock; until [ -e release ]; do sleep 0.5; done" &
	holders+=($!)
	sleep 0.55
done
until_true "the agent holds the locks" test -e has-6
machine_moves() { inside x sh -ec "ip -4 addr flush dev out; ip addr add $1/24 dev out; ip route add default via 192.168.1.1"; }
for change in "machine_moves 192.168.1.7" "router_moves x 10.77.9.8" "machine_moves $private_address"; do
	$change && sleep 8
	for holder in "${holders[@]}"; do kill -0 "$holder" || fail "a lock is lost after $change"; done
done
touch release
for holder in "${holders[@]}"; do wait "$holder" || fail "a holder has failed"; done

# Each step waits for the file go-N, so that a fault strikes just before it delivers its output.
cat >step.sh <<SCRIPT
echo \$1 >>$work/ran
until [ -e $work/go-\$1 ]; do sleep 0.05; done
(cat "\$2"; echo \$1) >grown && echo grown
SCRIPT
cat >pipeline.flow <<FLOW
import File
process OnX(n: Number, data: File) -> File { exec = ["sh", "$work/step.sh", n, data] stdout = text on = ["x"] }
process OnY(n: Number, data: File) -> File { exec = ["sh", "$work/step.sh", n, data] stdout = text on = ["y"] }
workflow Pipeline(data: File) -> File { OnY(6, OnX(5, OnY(4, OnX(3, OnY(2, OnX(1, data)))))) }
FLOW
head -c 5000000 /dev/urandom >input
of x run pipeline.flow input --output-dir out >run.log 2>&1 &
pipeline=$!

step=1
survives() { # WHAT COMMAND...
	local began
	"${@:2}"
	began=$(now_ms)
	touch go-$((step++))
	until_true "$1: the pipeline goes on" grep -qx $step ran >/dev/null
	echo "ok - $1: the next step began after $(($(now_ms) - began)) ms"
}
kill_leader() {
	until_true "there is no problem" network_problems_are a ""
	until_true "there is a leader" agree a b c
	power_off "$leader"
}
until_true "the pipeline starts" test -s ran
survives "no fault" true
survives "a router forgets its table" router_forgets y
survives "a router changes its address" router_moves x 10.77.9.9
survives "a copy tries to join" copy_is_refused y z --listen $private_address:9189 "${agent[@]}"
survives "the leader dies" kill_leader
touch go-6
wait $pipeline || fail "the pipeline has failed"
seq 6 | cat input - | cmp - out/grown || fail "the file has changed on its way"
same "each step has run once" "$(xargs <ran)" "1 2 3 4 5 6"
finish
