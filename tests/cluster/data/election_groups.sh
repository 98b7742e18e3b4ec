#!/bin/bash
# The elections of a group are spread over the nodes, by `election rebalance`, by themselves, and when a leader leaves.
CLUSTERD=$1 CLUSTERCTL=$2 program=$3
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
cd "$work" || exit 1

declare -A candidates
shares() { of a election observe --group "$1" --once | cut -d' ' -f3 | sort | uniq -c | xargs; }
shares_are() { [ "$(shares "$1")" = "$2" ]; }
queued() { [ "$(of a kv list "election/$1/" -o jsonl | wc -l)" = "$2" ]; }
# Each command holds a lock of its shard, so it fails if two leaders overlap.
enter() { # GROUP NODE TOTAL
	for shard in 1 2 3 4 5 6; do
		"$CLUSTERCTL" --data-dir "$work/$2" election campaign "$1/$shard" "$2" -- \
			flock -n -F "$1-$shard" sleep 600 >/dev/null &
		candidates[$1$2]+=" $!"
	done
	until_true "the candidates of $2 have queued" queued "$1" "$3"
}
# shellcheck disable=SC2086 # These are lists of processes.
leave() { kill ${candidates[$1]} && wait ${candidates[$1]}; }

start a
of a status --wait >/dev/null || fail "the node does not get ready"
for name in b c; do start $name --role agent --join "$(address_of a)"; done
for name in b c; do of $name status --wait >/dev/null || fail "$name does not get ready"; done
has "rebalance needs a group" "$(of a election rebalance shard 2>&1)" "election group shard"
of a election group shard || fail "the group cannot be formed"
"$CLUSTERCTL" --data-dir "$work/a" election observe --group shard >followed &
follower=$!
for group in shard plain; do
	enter $group a 6
	enter $group b 12
	enter $group c 18
done
same "the first node leads all" "$(shares shard)" "6 a"

of a election rebalance shard || fail "rebalance fails"
same "rebalance evens them out" "$(shares shard)" "2 a 2 b 2 c"
until_true "every candidate is still there" queued shard 18
before=$(of a election observe --group shard --once)
of a election rebalance shard
same "an even group stays as it is" "$(of a election observe --group shard --once)" "$before"

leave sharda
until_true "free elections go to the nodes that lead the fewest" shares_are shard "3 b 3 c"
until_true "those that were passed over queue again" queued shard 12
leave plaina
until_true "without a group, the next in line leads" shares_are plain "6 b"

newest() { awk '{ last[$1] = $0 } END { for (name in last) print last[name] }' followed | sort; }
follows() { [ "$(newest)" = "$1" ]; }
until_true "observe has followed the group" follows "$(of a election observe --group shard --once)"
for name in shardb shardc plainc plainb; do leave $name; done
until_true "and shows the elections without a leader" follows "$(printf 'shard/%d 0\n' 1 2 3 4 5 6)"
kill $follower

run_program() { # GROUP NODE TOTAL
	"$program" "$work/$2/clusterd.sock" "$1" "$2" >>"$1.out" &
	candidates[$1$2]=$!
	until_true "the program on $2 has queued" queued "$1" "$3"
}
run_program library a 6
run_program library b 12
same "a C program rebalances C programs" "$("$program" "$work/c/clusterd.sock" library | cut -d' ' -f2 | sort | xargs)" "a a a b b b"
same "each leader keeps its key until it is destroyed" "$(xargs <library.out)" "yielded yielded yielded"
has "the program has dissolved the group" "$(of a election rebalance library 2>&1)" "there is no group"
leave librarya
leave libraryb

# These leaders never step down.
of a election group deaf
for name in a b; do
	lease=$(of $name lease grant --ttl 10m)
	for shard in 1 2 3 4; do of $name kv put "election/deaf/$shard/$lease" $name --lease "$lease" >/dev/null; done
done
output=$(of a election rebalance deaf --timeout "$((3 * slowness))s" 2>&1)
same "rebalance times out" $? 4
has "and names the leader" "$output" "the leader of deaf/1 has not stepped down"
same "the timeout bounds the whole command, so it has asked no other" "$(of a kv list election-yield/ -o jsonl | wc -l)" 1

export CLUSTERD_NAMESPACE=team
of a election group auto --auto-rebalance || fail "the group cannot ask for rebalancing"
run_program auto a 6
enter auto b 12
until_true "the group rebalances itself, also in a namespace" shares_are auto "3 a 3 b"
until_true "and every candidate is still there" queued auto 12
leave autob
until_true "a node has left" shares_are auto "6 a"
run_program auto b 12
run_program auto c 18
until_true "the group rebalances itself after its return" shares_are auto "2 a 2 b 2 c"
same "no leader has lost its key while it worked" "$(sort -u auto.out)" yielded
for name in a b c; do leave auto$name; done
finish
