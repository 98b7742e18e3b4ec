#!/bin/bash
# On three nodes, each name is ordered once and renewed once. HTTPS requests without retries survive that, an update, a
# drain and a restart of the daemon beside Caddy, and a WebSocket survives twenty changes of routes and certificates.
#   ingress_rollout.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/ingress_lib.sh"
hosts a b c
three_nodes
start_pebble 90
until_true "the cluster supports it" is a 1 "SELECT value >= 6 AS n FROM meta WHERE key = 'machine_version'"
settings='count = 3  update = {min_healthy: 1s}
	route = [{host: "shop.example.com", port: "http"}, {host: "www.example.com", port: "http"}]'
web shop one "$settings"
web chat chat 'nodes = ["b"]  route = {host: "shop.example.com", path: "/chat", port: "http"}'
timeout=$((2 * slowness))m of b ingress enable "${acme[@]}" --all-nodes 2>/dev/null || fail "the ingress does not start"
settle shop
for via in c b a; do
	until_true "$via serves both names" eval 'serves https://shop.example.com/ one && serves https://www.example.com/ one'
done
shop=$(serial_of shop.example.com) www=$(serial_of www.example.com)
same "the nodes share a certificate" "$(via=b serial_of shop.example.com) $(via=c serial_of shop.example.com)" "$shop $shop"
same "each name was ordered once" "$(orders)" 2

resolve_to b
start_client shop.example.com /
python3 -B "$ingress_here/websocket.py" "$(address_in a)" shop.example.com /chat "$root" "$work/stop" >socket.out &
socket=$!
until_true "a WebSocket is open" grep -qs open socket.out
for round in $(seq 10); do
	job_file moved "job moved { type = service  exec = [\"true\"]  on = \"absent\"
		route = {host: \"$round.own.internal\", redirect: \"https://shop.example.com\"} }"
	of a job run moved.flow >/dev/null 2>&1
	until_true "route $round is served" get -fk "https://$round.own.internal/"
	own_certificate "$round.own.internal" && of a ingress upload own.pem own.key >/dev/null
	until_true "and so is its certificate" get -f "https://$round.own.internal/"
done
until_true "both are renewed" eval "is_renewed shop.example.com $shop && is_renewed www.example.com $www"
same "once each" "$(orders)" 4
requests_succeed "with the new certificate"

web shop two "$settings"
settle shop
requests_succeed "after an update"
timeout=$((5 * slowness))m of a node drain c >/dev/null 2>&1 || fail "cannot drain c"
requests_succeed "after a drain"
stop_member a
requests_succeed "without Caddy's daemon"
restart a
requests_succeed "after its restart"
touch "$work/stop" && wait "$socket"
stop_client
same "none of $(wc -l <"$work/requests") requests has failed" "$(grep -v '^ok' "$work/requests")" ""
same "both versions have got the body" "$(sort -u "$work/requests" | xargs)" "ok one! ok two!"
same "the WebSocket was never cut" "$(xargs <socket.out)" "open intact"

for group in $(seq 10); do
	own_certificate "$(seq -s ,DNS: -f "%g.$group.example.com" 100)" && of a ingress upload own.pem own.key >/dev/null
done
web many many "route = [$(for group in $(seq 10); do seq -f "{host: \"%g.$group.example.com\", port: \"http\"}," 100; done)]"
until_true "the last of 1,000 names is served" serves https://100.10.example.com/ many
same "the status has them all" "$(route_status many | grep -c '"issuer":"own')" 1000
echo value | of a secret put mine >/dev/null || fail "their certificates count as users' secrets"
finish
