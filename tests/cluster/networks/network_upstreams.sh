#!/bin/bash
# The way from the ingress into the networks. Any system job of its name opens it, so the clients here stand in for Caddy.
#   network_upstreams.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # conditions for eval; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/networks_lib.sh"
need_tunnels
hosts a b
inside a ip route add default via 10.77.0.1
start a
start b --role agent --join "$(address_of a)"
until_true "both nodes are ready" capacity_is_known a 2

as_ingress() { inside "$1" setpriv --regid 65530 --clear-groups /usr/bin/python3 -SE peer.py "${@:2}"; } # HOST ARGUMENT...
port_of() { value_of a "SELECT port FROM endpoint WHERE job = '$1' AND port_name = '$2'"; }
ingress() {
	job_file ingress "job clusterd_ingress { type = $1 nodes = [\"a\"] exec = [\"sleep\", \"900\"] }"
	of a job run ingress.flow >/dev/null || fail "the ingress is refused"
}
stop_ingress() {
	of a job stop clusterd_ingress >/dev/null
	until_true "the ingress has stopped" has_tasks clusterd_ingress 0
}
web="network = \"shop\" nodes = [\"b\"] update = {drain: 0s} health = {tcp: 80, interval: 100ms} $(runs serve 80 0.0.0.0 81)
	ports = {http: {to: 80, route_only: true}, other: {to: 81}}"
service web "$web route = {path: \"/\", port: \"http\"}"
until_true "a routed task runs" has_tasks web 1 healthy
task=$(tasks_of web) http=$(port_of web http) other=$(port_of web other)
address=$(task_address "$task")
is_published() { answers "$task" peer ask "$(address_in b)" "$1"; }
until_true "without an ingress, its port is published" is_published "$http"

ingress service
until_true "the ingress of 0.4 runs" has_tasks clusterd_ingress 1
is_published "$http" || fail "the ingress of 0.4 has lost its port"
same "it needs no router" "$(router_of a)" ""
stop_ingress

ingress system
until_true "a node without tasks reaches the routed port" answers "$task" as_ingress a ask "$address" "$http"
until_true "which is closed to other machines" answers ConnectionRefusedError peer ask "$(address_in b)" "$http"
is_published "$other" || fail "another port is closed too"
same "the ingress reaches no other port" "$(as_ingress a ask "$address" "$other") $(as_ingress a ask "$address" 81)" \
	"ConnectionRefusedError ConnectionRefusedError"
same "nor the job's address" "$(as_ingress a ask "$(service_address shop web)" 80)" ConnectionRefusedError
same "root is refused" "$(peer_on a ask "$address" "$http") $(peer_on a ask "$address" 80)" \
	"ConnectionRefusedError ConnectionRefusedError"
answers "$task" as_ingress b ask "$address" 80 && fail "the group has a way in on a node without the ingress"

tcpdump -i to-1 -n -U --immediate-mode -Z root -w "$work/capture" 2>"$work/tcpdump.out" &
capture=$!
until_true "the capture has begun" grep -q listening "$work/tcpdump.out"
same "full-size packets pass" "$(as_ingress a bulk "$address" "$http")" intact
kill -INT $capture
wait $capture
[ "$(tcpdump -n -r "$work/capture" udp port 9191 2>/dev/null | wc -l)" -gt 20 ] || fail "the capture has missed the tunnel"
same "the capture has no plain text" "$(grep -ac 'plain text' "$work/capture")" 0

service blog "network = \"blog\" nodes = [\"a\"] update = {drain: 0s} health = {tcp: 80, interval: 100ms} $(runs serve 80)
	ports = {http: {to: 80, address: \"127.0.0.1\"}} route = {path: \"/blog\", port: \"http\"}"
until_true "another application runs" has_tasks blog 1 healthy
blog=$(tasks_of blog)
until_true "the ingress reaches a port of its own node that is bound to loopback" \
	answers "$blog" as_ingress a ask "$(task_address "$blog")" "$(port_of blog http)"
same "the applications do not reach each other" \
	"$(peer_in "$blog" ask "$address" 80) $(peer_in "$blog" ask "$address" "$http") $(peer_in "$task" ask "$(task_address "$blog")" 80)" \
	"ConnectionRefusedError ConnectionRefusedError ConnectionRefusedError"

router=$(router_of a)
kill -STOP "$router"
inside a nft delete table ip "$(inside a nft list tables | grep -o 'cdn.*')"
same "without the host's rules, nobody gets in" "$(peer_on a ask "$address" 80) $(as_ingress a ask "$address" 80)" \
	"ConnectionRefusedError ConnectionRefusedError"
kill -CONT "$router"
until_true "the ingress does when they are back" answers "$task" as_ingress a ask "$address" "$http"

as_ingress a idle "$address" "$http" >waiting &
until_true "a request waits for its answer" grep -q "^$task " waiting
isolate b
patience=25 until_true "it is reset when the task's machine is gone" grep -q ConnectionResetError waiting
heal
until_true "the task is reached again" answers "$task" as_ingress a ask "$address" "$http"

service web "$web"
until_true "a route that is removed leads nowhere" answers ConnectionRefusedError as_ingress a ask "$address" "$http"
stop_ingress
until_true "the port is published again without the ingress" is_published "$http"
until_true "and the host has no route to the tasks" eval '! inside a ip route | grep -q /16.via'
stop_all
until_true "stopping everything leaves nothing" eval '! has_leftovers a && ! has_leftovers b'
finish
