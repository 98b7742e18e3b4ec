#!/bin/bash
# Folds each kind of watch while nodes fail in a seeded order, and compares the result with the cluster's state.
#   watch_replay.sh CLUSTERD CLUSTERCTL [SEED [ROUNDS]]
# shellcheck source=tests/cluster/lib/namespaces_lib.sh
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$here/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$here/job_words.sh"
namespaces_begin
patience=90
cd "$work" || exit 1
installed python3 || exit 77
RANDOM=${3:-1}
rounds=${4:-3}
hosts a b c d
three_nodes
start d --role agent --join "$(address_of a)"
until_true "an agent joins" all_see 4 alive a b c

spawn() { "$CLUSTERCTL" --address "$1" "${@:2}" <&0 & }
follow() { # NAME ADDRESSES
	spawn "$2" kv watch --prefix k/ --state --markers >"$1.keys"
	spawn "$2" catalog watch topic publication --markers >"$1.catalog"
	spawn "$2" election observe boss --markers >"$1.election"
	spawn "$2" collection subscribe items --wait --markers >"$1.collection"
	[ "$1" != any ] || return 0
	spawn "$2" member list --follow --markers >"$1.members"
	spawn "$2" status --follow >"$1.status"
}
# The followers of a, b and c have one address each; `any` has all three.
for name in a b c; do follow $name "$work/$name/clusterd.sock" 2>>followers.log; done
follow any "$(nodes_from a)" 2>>followers.log
folds() { python3 "$here/../data/watch_replay.py" "$CLUSTERCTL" "$@" 2>fold.log; }

mkfifo input
exec 3<>input # stays open, so that a publisher does not finish
publisher='' candidate=''
change() { # NODE
	local n addresses items=()
	addresses=$(nodes_from "$1")
	for n in 1 2 3 4; do
		of "$1" kv put k/$((RANDOM % 6)) "$RANDOM" >/dev/null || fail "cannot write"
		items+=("+item$((RANDOM % 5 + n))")
	done
	of "$1" kv delete k/$((RANDOM % 6)) >/dev/null 2>&1
	[ -z "$publisher" ] || { kill "$publisher" && wait "$publisher"; }
	until_true "the collection has no publisher" is "$1" 0 "SELECT count(*) AS n FROM topic"
	printf '%s\n' "${items[@]}" | tee items >&3
	spawn "$addresses" collection publish items --listen 127.0.0.1:0 <input 2>>publisher.log
	publisher=$!
	if [ -n "$candidate" ]; then
		kill "$candidate" && wait "$candidate"
		candidate=
	else
		spawn "$addresses" election campaign boss "$RANDOM" --ttl 2m -- sleep 900 >/dev/null 2>>candidate.log
		candidate=$!
		until_true "a candidate leads" of "$1" election observe boss --once
	fi
}

change a
until_true "the watches begin with the true state" folds true a b c any
names=(a b c) faults=(crash freeze cut)
offset=$RANDOM
for ((round = 0; round < rounds; round++)); do
	victim=${names[RANDOM % 3]} fault=${faults[(round + offset) % 3]}
	read -ra working <<<"$(others_of "$victim")"
	case $fault in
	crash) kill_member "$victim" ;;
	freeze) kill -STOP "${pid_of[$victim]}" ;;
	cut) isolate "$victim" ;;
	esac
	change "${working[RANDOM % 2]}"
	until_true "$fault of $victim: its followers know that they are stale" folds stale "$victim"
	until_true "and the others have the true state" folds true "${working[@]}" any
	case $fault in
	crash)
		# The node starts twice before this follower returns, so it no longer has the changes that were missed.
		follower=$(pgrep -P $$ -f "address $work/$victim/clusterd.sock catalog watch")
		kill -STOP "$follower"
		restart "$victim"
		of "$victim" status --wait >/dev/null && stop_member "$victim"
		restart "$victim"
		kill -CONT "$follower"
		;;
	freeze) kill -CONT "${pid_of[$victim]}" ;;
	cut) heal ;;
	esac
	until_true "all have it when $victim is back" folds true a b c any
done

kill_member d
until_true "the agent has failed" all_see 1 failed a b c
of a member remove d >/dev/null || fail "cannot remove the agent"
until_true "the watches follow its removal" folds true a b c any
until_true "which has a marker" grep -q '"removed"' a.members b.members c.members
finish
