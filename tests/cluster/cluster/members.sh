#!/bin/bash
# Who goes, who comes back with nothing, who has no room: the rest goes on, and who asks is told why something is not so.
#   members.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"

problem_of() { timeout=2s of "$1" status -o json | grep -o '"problem":"[^"]*"' | head -n 1; } # discovery has some of its own
says() { problem_of "$1" | grep -q "$2"; }

# One by itself.
start alone
said=$(of alone leader transfer 2>&1) && fail "somebody else leads where there is nobody"
has "who is alone leads" "$said" "no voter other than alone can become the leader"

# What it was told first does not change by what it is told later: it says so.
start lonely
stop_member lonely
restart lonely --join "$(address_of alone)"
until_true "who is a cluster by itself and is to join another says so" says lonely "a single-node cluster"
same "whom others talk to is well" "$(problem_of alone)" '"problem":""'
kill_member lonely

# Who expects another number is not waited for.
start two --expect 2
start three --expect 3 --join "$(address_of two)"
until_true "both are there" all_see 2 alive two three
until_true "and each is said to be alone" says two "need 2 servers with --expect 2, found 1"
kill_member two
kill_member three

# A node that waits says what for, also to who waits for it.
start a --expect 3
until_true "a node that waits for others says so" says a "need 3 servers with --expect 3, found 1"
waited=$(timeout=500ms of a status --wait 2>&1)
same "it is not ready in time" $? 4
has "and says why" "$waited" "3 servers with --expect 3"
start b --expect 3 --join "$(address_of a)"

# The leader's disk is full: one leads that has room. (Not where nothing may be mounted.)
mkdir "$work/c"
if mount -t tmpfs -o size=90m none "$work/c" 2>/dev/null; then
	trap 'kill -9 "${pid_of[c]}" 2>/dev/null; wait "${pid_of[c]}" 2>/dev/null; umount -l "$work/c"; cleanup_nodes' EXIT
	small=yes
fi
start c --expect 3 --join "$(address_of a)"
until_true "three nodes are a cluster" agree a b c
until_true "all have a vote" voters_are 3 a
same "who is well has no problem" "$(problem_of a)" '"problem":""'
if [ -n "${small:-}" ]; then
	of a leader transfer c >/dev/null || fail "c cannot lead"
	until_true "c leads" eval 'agree a b c && [ "$leader" = c ]'
	head -c 60M /dev/zero >"$work/c/filler"
	given_up() { of a kv put filling up >/dev/null && agree a b c && [ "$leader" != c ]; }
	until_true "another one leads when its disk is full" given_up
	same "what is asked of the full one goes on" "$(of c kv put room found >/dev/null && of a kv get room)" found
	until_true "the full one says so" says c "nearly full"
	rm "$work/c/filler"
	well() { [ "$(problem_of "$1")" = '"problem":""' ]; }
	until_true "and that it is no more" well c
else
	echo "skipped: a leader with a full disk (no right to mount a small one)"
fi

# A disk is gone: the node comes back with an empty one. The vote of the one that it was does not count for ever.
here_b=$(address_of b)
kill_member b
until_true "the others see it" all_see 1 failed a c
said=$(of a member leave 2>&1) && fail "two of three are left, and one of them leaves"
has "who leaves may not take the quorum along" "$said" "1 of the 2 other voters are alive, and 2 are needed"
rm -r "$work/b"
listen=$here_b start b --join "$(address_of a)"
until_true "it has a vote of its own" eval '[ "$(members_in a alive)" = 3 ] && of b member list -o json | tr "}" "\n" | grep alive | grep -c voter | grep -q 3'
until_true "the one that it was has none any more" voters_are 3 a
of a member remove b >/dev/null || fail "who is gone cannot be removed by its name"
seats() { of a member list -o json | tr '}' '\n' | grep -c '"seat":"[vl]'; }
same "the one that is gone was removed, not the one that lives" "$(seats) $(members_in a alive)" "3 3"

# A vote too many would be taken away again.
of a setting set voters 3 >/dev/null || fail "the number of voters cannot be set"
start d --join "$(address_of a)"
is_learner() { of a member list -o json | tr '}' '\n' | grep '"name":"d"' | grep -q '"seat":"learner"'; }
until_true "a fourth server has no vote" is_learner
said=$(of a member promote d 2>&1) && fail "there are more voters than there are to be"
has "who would have a vote too many is told of the setting" "$said" "setting set voters"
until_true "all four know who leads" agree a b c d
other=$(others_of "$leader" | cut -d " " -f 1)
seat_of() { of a member list -o json | tr '}' '\n' | grep '"state":"alive"' | grep "\"name\":\"$1\"" | grep -o '"seat":"[a-z]*"'; }
of a member promote d --instead-of "$other" >/dev/null || fail "d does not get the vote of $other"
same "it gets the vote of another one" "$(seat_of d) $(seat_of "$other")" '"seat":"voter" "seat":"learner"'
of a member promote "$other" --instead-of d >/dev/null || fail "$other does not get it back"
same "which gets it back" "$(seat_of d) $(seat_of "$other")" '"seat":"learner" "seat":"voter"'
of d member leave >/dev/null || fail "who has no vote may not go"
until_true "it is gone" eval '[ "$(seats)" = 3 ]'

# Most are gone: nobody leads, it is said why, and nobody leaves.
kill_member a
kill_member b
until_true "who is left over says what it lacks" says c "no quorum: 1 of 3 voters are alive, and 2 are needed"
of c member leave >/dev/null 2>&1 && fail "it leaves a cluster that cannot let it go"
said=$(timeout=1s of c kv put never written 2>&1)
same "what cannot be written" $? 4
has "is said to lack a leader" "$said" "no leader"
finish
