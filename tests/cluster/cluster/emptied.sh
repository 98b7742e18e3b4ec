#!/bin/bash
# A node that lost its directory begins a cluster by itself: it does not answer for the one that it was of, and says what to do.
#   emptied.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"

start a
until_true "the first node is a cluster" agree a
start b --join "$(address_of a)"
start c --join "$(address_of a)"
until_true "others have joined it" voters_are 3 a
of a kv put color green >/dev/null || fail "nothing can be put"

# One watch knows all nodes, the other one only the first; both are connected to that.
watch() { # FILE ADDRESSES
	"$CLUSTERCTL" --address "$2" --token-file "$work/b/token" kv watch color --state >"$work/$1" 2>&1 &
}
watch all "$(address_of a),$(address_of b),$(address_of c)"
watch one "$(address_of a)"
one=$!
for file in all one; do until_true "watch $file has begun" grep -q green "$work/$file"; done

kill_member a
rm -r "$work/a/"[!e]* # not its endpoint
restart a
until_true "the emptied node is a cluster" agree a
until_true "the others have a leader" agree b c
of b kv put color blue >/dev/null || fail "nothing can be put"
until_true "who knows the others is told by them" grep -q blue "$work/all"
same "the emptied node has nothing" "$(of a kv get color 2>&1 | grep -c 'no key')" 1
until_true "it says that it is alone" eval '[[ $(status_field a problem) == *"single-node cluster"* ]]'
wait "$one"
has "who knows no other is told in the end" "$(cat "$work/one")" "now belong to a different cluster"
finish
