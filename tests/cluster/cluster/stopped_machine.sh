#!/bin/bash
# The tasks of a stopped daemon leave the endpoints when its port, which has refused connections, goes silent.
#   stopped_machine.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that are called by name
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
namespaces_begin
patience=30

finds() { [ "$(of a sql "$1" | tail -n +2 | xargs)" = "$2" ]; }
listed() { finds "SELECT node FROM endpoint ORDER BY 1" "$1"; }
on_refusal() { # NAME VERDICT
	inside "$1" nft "add chain inet faults output { type filter hook output priority 0; }
		add rule inet faults output tcp sport 9189 tcp flags rst counter $2" || fail "nft refuses the rule"
}
has_refused_often() { inside "$1" nft list chain inet faults output | grep -Eq 'packets [0-9]{2}'; }

hosts a b c d e f g
start a
for name in b c; do start $name --role agent --join "$(address_in a):9189"; done
until_true "the cluster forms" agree a b c
of a setting set lost_after 1h >/dev/null
echo 'job web { type = system exec = ["sleep", "999"] ports = ["http"] }' >"$work/web.flow"
of a job run "$work/web.flow" >/dev/null
until_true "each node has an endpoint" listed "a b c"

on_refusal c drop
stop_member c
stop_member b
until_true "the daemons are away" finds "SELECT name FROM node WHERE state = 'alive'" a
on_refusal b accept
until_true "the leader dials the port" has_refused_often b
listed "a b c" || fail "the tasks of a machine that runs are not listed"

isolate b
until_true "silence unlists tasks, but only after a refusal" listed "a c"
finds "SELECT state FROM allocation" "running running running" || fail "a task was given up"
heal
until_true "the next refusal lists them again" listed "a b c"

for name in d f; do start $name --join "$(address_in a):9189"; done
start e --role agent --join "$(address_in a):9189"
until_true "the new nodes have endpoints" listed "a b c d e f"
stop_member e
until_true "another daemon is away" finds "SELECT name FROM node WHERE state = 'alive' ORDER BY 1" "a d f"
on_refusal e accept
until_true "the servers dial its port" has_refused_often e
inside e nft insert rule inet faults output ip daddr "$(address_in d)" drop || fail "nft refuses the rule"
until_true "the follower takes over" of a leader transfer d
until_true "a new leader unlists a machine that has been silent for its whole term" listed "a b c d f"
until_true "another follower takes over" of d leader transfer f
until_true "it lists what the last leader has unlisted, because the machine answers it" listed "a b c d e f"

echo "$(address_in g) g.test" >"$work/hosts"
mount --bind "$work/hosts" /etc/hosts || skip "cannot replace /etc/hosts"
listen=0.0.0.0:9189 start g --role agent --advertise g.test:9189 --join "$(address_in a):9189"
until_true "a node with a name has an endpoint" listed "a b c d e f g"
inside g sh -ec "ip -4 addr flush dev out; ip addr add $(address_in g)0/16 dev out"
echo "$(address_in g)0 g.test" >"$work/hosts"
until_true "it works at another address" of g kv put moved yes
stop_member g
on_refusal g accept
until_true "the servers dial that address" has_refused_often g
isolate g
until_true "its silence unlists the task" listed "a b c d e f"
finish
