#!/bin/bash
# Which address a node advertises, what its DNS tells other machines, and how it finds a name without a name server.
#   own_address.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that are called by name
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
namespaces_begin
cd "$work" || exit 1
patience=60 listen=0.0.0.0:9189
hosts a b c

# Each node has its own /etc/hosts, and no name server.
echo 'hosts: files' >nsswitch.conf
mount --bind nsswitch.conf /etc/nsswitch.conf || skip "cannot replace /etc/nsswitch.conf"
launch() {
	touch "$1.hosts"
	# shellcheck disable=SC2016 # for the inner shell
	exec nsenter --net="$networks/$1" unshare --mount sh -ec 'mount --bind "$0" /etc/hosts; exec "$@"' "$1.hosts" "${@:2}"
}
echo "127.0.1.1 a.test" >a.hosts
echo "$(address_in a) a.test" >b.hosts
advertises() { [ "$(status_field "$1" address)" = "$2:9189" ]; }

inside b sh -ec "ip -4 addr flush dev out; ip addr add 172.17.0.1/16 dev out; ip addr add $(address_in b)/16 dev out"
start a --advertise a.test:9189 --dns 0.0.0.0:5353
start b --role agent --join a.test:9189
until_true "a new node takes the address of its route" advertises b "$(address_in b)"
until_true "it joins" agree a b

echo 'job web { type = service nodes = ["a"] ports = ["http"] exec = ["sleep", "999"] }' >web.flow
of b job run web.flow >/dev/null || fail "the job is refused"
is_told() { [ "$(inside "$1" dig +short "@$(address_in a)" -p 5353 web.service.clusterd)" = "$2" ]; }
if installed dig; then
	until_true "DNS gives another machine an address that it can reach" is_told b "$(address_in a)"
	until_true "its own machine keeps its answer" is_told a 127.0.1.1
fi

stop_member b
: >b.hosts
start b --role agent --join a.test:9189
until_true "a member keeps its address" advertises b "$(address_in b)"
until_true "it reaches a name that no longer resolves" of b kv put colour blue

stop_member a
: >a.hosts
start a --advertise a.test:9189 --dns 0.0.0.0:5353
! installed dig || until_true "DNS lists its node's tasks when its own name no longer resolves" is_told b "$(address_in a)"

stop_member b && rm b/advertised
start b --role agent --join "$(address_in a):9189"
until_true "a member of an earlier release keeps its first address" advertises b 172.17.0.1
[ ! -e b/advertised ] || fail "it would keep an address that is no longer its first"

restart_c() { stop_member c && start c --role agent --join "$(address_in a):9189"; }
lose_route() { inside c sh -ec 'ip -4 addr flush dev out; ip addr add 172.17.0.2/16 dev out'; }
lose_route
echo "$(address_in a) a.test" >c.hosts
start c --role agent --join "$(address_in a):9189"
until_true "a node without a route takes another address" advertises c 172.17.0.2
inside c ip addr add "$(address_in c)/16" dev out
until_true "it joins when the route appears" of c kv put colour red
restart_c
until_true "it does not keep that address" advertises c "$(address_in c)"
lose_route && restart_c
same "nor does that replace the address of the route" "$(cat c/advertised)" "$(address_in c):9189"
kill_member c && rm -r c c.log

inside c ip addr add "$(address_in c)/16" dev out
isolate c # The others still try the former node at this address, and would lead the new one to the cluster.
kill_member b # It has a second address, which `isolate` does not block.
start c --role agent --join late.test:9189
until_true "a new node takes its first address while the name is unknown" advertises c 172.17.0.2
has "a wait that times out says why" "$(timeout=${slowness}s of c status --wait 2>&1 >/dev/null)" "the node is not ready: "
same "a write that was not sent is not in doubt" "$(timeout=1s of c kv put colour green 2>&1 | grep -c 'may still')" 0
echo "$(address_in a) late.test" >>c.hosts
until_true "it chooses again when the name resolves" advertises c "$(address_in c)"
heal
until_true "it then joins" of c kv put colour green
kill_member c && rm -r c c.log

start c --expect 2 --join 127.0.0.1:9189
has_met_itself() { [[ $(status_field c itself) -ge 2 ]]; }
until_true "a node dials itself" has_met_itself
same "neither its problem nor its log says so" "$(of c status | cat - c.log | grep -c 'to itself')" 0
kill_member c && rm -r c

inside c ip route replace default via "$(address_in a)"
start c
until_true "a first server takes the address of its default route" advertises c "$(address_in c)"
stop_member c && inside c ip route del default && start c
until_true "it remembers that address" advertises c "$(address_in c)"

stop_member c && start c --advertise 172.17.0.2:9189
for role in agent server; do
	kill_member a && rm -r a
	start a --role $role --join "$(address_in c):9189"
	names_address() { [[ $(of a status) == *"the server c at 172.17.0.2:9189"*--advertise* ]]; }
	until_true "a new $role names the address that it cannot reach" names_address
	for _ in 1 2 3 4 5; do sleep 0.2; names_address || fail "then it says: $(of a status)"; done
done
kill_member a
kill_member c && rm -r c

if inside c ip addr add fd00::1/64 dev out nodad; then
	inside c sh -ec 'ip -4 addr flush dev out; ip addr add fd00::2/64 dev out nodad preferred_lft 0'
	listen='[::]:9189' start c
	until_true "an address that is about to expire is passed over" advertises c '[fd00::1]'
else
	echo "skipped: there is no IPv6"
fi
finish
