#!/bin/bash
# The tasks of a single node fit a link with a small MTU, of which the other end knows nothing.
#   network_mtu.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/networks_lib.sh"
hosts a
inside a ip link set out mtu 1300
ip link set to-1 gso_max_segs 1 && ip link set bridge gso_max_segs 1 # so that each packet has the size that it has on a wire
start a
until_true "the node is ready" capacity_is_known a 1
peer serve 7000 10.77.0.1 2>/dev/null &
until_true "the outside host listens" answers intact peer bulk 10.77.0.1 7000

start_task() { # NAME PORT
	service "$1" "network = \"shop\" update = {drain: 0s} $(runs serve 80) ports = {p: {port: $2, to: 80}}
		health = {tcp: 80, interval: 200ms}"
	until_true "task $1 runs" has_tasks "$1" 1 healthy
}
mtu_of() { within "$(tasks_of "$1")" "$(command -v ip) -o link show eth0" | grep -o 'mtu [0-9]*'; }

start_task first 8080
first=$(tasks_of first)
same "without a default route, a task has the usual MTU" "$(mtu_of first)" "mtu 1420"
same "its connections fit their route" "$(peer_in "$first" segment 10.77.0.1 7000) $(peer_in "$first" bulk 10.77.0.1 7000)" "1300 intact"
same "and so do those to its port" "$(peer segment "$(address_in a)" 8080) $(peer bulk "$(address_in a)" 8080)" "1300 intact"

inside a ip route add default via 10.77.0.1
start_task second 8081
same "a task's MTU follows the default route" "$(mtu_of second) $(status_field a network_mtu)" "mtu 1220 1220"

stop_member a
restart a --network-mtu 1000
until_true "the option takes effect" status_is a network_mtu 1000
start_task third 8082
same "a new task has that MTU" "$(mtu_of third)" "mtu 1000"
same "the connections of an older task follow it" "$(peer_in "$first" segment 10.77.0.1 7000) $(peer segment "$(address_in a)" 8080)" \
	"1000 1000"
has "an MTU that IPv4 cannot use is refused" "$("$CLUSTERD" --data-dir "$work/unused" --network-mtu 500 2>&1)" "576"

stop_all
until_true "stopping everything leaves nothing" eval '! has_leftovers a'
finish
