#!/bin/bash
# A server whose log has forked from the leader's stops with its data, and a node of an ancestor cluster is a problem.
# With a third argument, the leader has compacted its log, and sends a snapshot.
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
cd "$work" || exit 1

start a
for name in b c; do start $name --join "$(address_of a)"; done
until_true "there are three voters" voters_are 3 a
of a kv put first x >/dev/null
for name in a b; do
	kill -STOP "${pid_of[$name]}"
	cp -a $name $name.image
	kill -CONT "${pid_of[$name]}"
done
for i in {1..20}; do of c kv put later "$i" >/dev/null; done
same "c has applied the later changes" "$(of c kv get later)" 20
last=$(status_field c last_index)
stop_member c
for name in a b; do kill_member $name; done
for name in a b; do rm -r $name && mv $name.image $name && restart $name --log-tail 0; done
until_true "the restored servers elect a leader" agree a b
fills_log() {
	for _ in {1..20}; do printf %0800000d 0 | of a kv put large >/dev/null; done
	[ "$(status_field "$leader" log_first_index)" -gt "$((last + 20))" ]
}
[ $# = 2 ] || patience=300 until_true "the leader's log begins after the end of c's" fills_log
restart c
until_true "the newer server says why it stops" grep -q "conflicts with the leader's" c.log
wait "${pid_of[c]}" && fail "its exit code is 0"
unset 'pid_of[c]'
of a setting set problem_after 100ms
advises_salvage() { of a problems | grep -qF "clusterd --salvage"; }
until_true "its problem says to keep the data" advises_salvage
has "it stays out" "$("$CLUSTERD" --data-dir c --listen 127.0.0.1:0 --secret-file "$secret" 2>&1)" "has refused this node"
"$CLUSTERD" --data-dir c --salvage c.db >/dev/null 2>&1 || fail "its data cannot be saved"
of new snapshot restore c.db >/dev/null 2>&1 || fail "its data cannot be restored"
start new
same "it has kept the changes" "$(of new kv get later)" 20

kill_member a
kill_member b
restart b --join "$(address_of new)"
is_reported() { of new problems | grep -qF "ancestor_running $(address_of b)"; }
until_true "a node of the old cluster is a problem" is_reported
of new setting set problem_after 100ms
where=$(address_of b)
kill_member b
rm -r b
listen=$where start b --join "$(address_of new)"
until_true "until it has joined the new one" eval '! is_reported'
finish
