#!/bin/bash
# A program that is told who is in the cluster and who leads it, while nodes die; and members that are picked by data centre.
#   library_members.sh CLUSTERD CLUSTERCTL EXAMPLES
CLUSTERD=$1 CLUSTERCTL=$2 examples=$3
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"

start a --expect 3 --datacenter east
start b --expect 3 --datacenter east --join "$(address_of a)"
start c --expect 3 --datacenter west --join "$(address_of a)"
until_true "three nodes form a cluster" agree a b c
until_true "all see three alive" all_see 3 alive a b c

# --- who is picked, for the node that is asked

picked() { of "$1" member list --pick "$2" -o jsonl | sed 's/.*"name":"\([^"]*\)".*/\1/' | sort | tr '\n' ' '; }
same "one of the other data centre" "$(picked a one)" "c "
same "two: all others" "$(picked a two)" "b c "
same "with itself a majority of its data centre" "$(picked a local_quorum)" "b "
same "and of each" "$(picked b each_quorum)" "a c "
same "who is alone there needs nobody" "$(picked c local_quorum)" ""
of a member list --pick three >/dev/null 2>"$work/said" && fail "three of two were picked"
has "there are no three others" "$(cat "$work/said")" "level three needs 3 other nodes, but only 2 are alive"
of a member list --pick most >/dev/null 2>"$work/said" && fail "there is no such level"
has "a level that is none" "$(cat "$work/said")" "use one, two, three, quorum"

# --- what a program is told; first by the leader, which dies

said() { grep -q "^$1" "$work/told"; }
says_last() { tail -n 1 <(grep "$1" "$work/told") | grep -q "^$2"; }
: >"$work/told"
agree a b c || fail "nobody leads"
dead=$leader
rest=$(others_of "$dead")
"$examples/members" "$(nodes_from "$dead")" >"$work/told" 2>&1 &
until_true "it is told who leads" said "$dead leads in term .*, says $dead"
until_true "and each member" eval 'said "a of east at .* is alive" && said "b of east at .* is alive" && said "c of west at .* is alive"'
kill_member "$dead"
until_true "another one says that this one has failed" said "$dead of .* is failed"
until_true "there is a leader again" agree $rest
until_true "which is told" says_last leads "$leader leads"
set -- $rest
kill_member "$2"
until_true "without a majority it is told that nobody leads" says_last 'says' "nobody leads, says $1"
until_true "and that the other one has failed, too" said "$2 of .* is failed"
restart "$2"
until_true "with a majority there is a leader" agree "$1" "$2"
until_true "which is told, as well" says_last 'says' "$leader leads"
until_true "and that the other one is back" says_last "^$2 of" "$2 of .* is alive"
finish
