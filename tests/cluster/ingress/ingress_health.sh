#!/bin/bash
# What the ingress reports: a node fails its health URL only while it is cut off, and a problem names hosts and reasons.
#   ingress_health.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # texts for eval, and variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../networks/networks_lib.sh"
# shellcheck source=/dev/null
. "$networks_here/../ingress/ingress_lib.sh"
need_tunnels
patience=240
hosts a b c
three_nodes
start_pebble 3600
until_true "the cluster supports it" is a 1 "SELECT value >= 6 AS n FROM meta WHERE key = 'machine_version'"
curl -sf -d '{"host": "astray.example.com", "addresses": ["10.77.0.1"]}' http://127.0.0.1:8055/add-a
service shop 'nodes = ["a"]  network = "shop"  ports = {http: {to: 80}, unused: {to: 81}}  health = {tcp: "http", interval: 200ms}
	exec = ["sh", "-c", "echo shop >index.html; exec busybox httpd -f -p 80"]
	route = [{host: "shop.example.com", port: "http"}, {host: "astray.example.com", port: "http"}, {host: "forbidden.example.com", port: "http"}]'
web near near 'nodes = ["b"]  route = {path: "/near", port: "http"}'
timeout=$((2 * slowness))m of a ingress enable "${acme[@]}" --all-nodes >/dev/null 2>&1 || fail "the ingress does not start"
via=b
until_true "b serves a job on a" serves https://shop.example.com/ shop
until_true "an order has failed" status_has shop "connection refused"
of a job dispatch clusterd_certificates >/dev/null

health() { get -o /dev/null -w '%{http_code}' http://10.0.0.1/.well-known/clusterd/health; }
health_is() { [ "$(health)" = "$1" ]; }
stays() { # STATUS WHAT: for longer than a node may be without a leader, and than its job's check may fail
	local end=$((SECONDS + 18))
	while [ $SECONDS -lt $end ]; do
		health_is "$1" || fail "the health URL does not answer $1 $2"
		sleep 0.5
	done
}
has_problem() { of a problems -o jsonl | grep '"subject":"ingress"' >problem; }
until_true "missing certificates become a problem" has_problem
has "which names the hosts" "$(<problem)" '"cause":"astray.example.com has no certificate; forbidden.example.com has no certificate'
has "the authority's reason" "$(<problem)" "connection refused"
has "and what to do" "$(<problem)" '"remedy":"Check that each name is public'

of a setting set lost_after 10m >/dev/null # Otherwise b may return just after it has lost its ingress.
stop_member b
stays 200 "without its daemon"
same "a node without its daemon reaches a private network" "$(get https://shop.example.com/)" shop
restart b
until_true "b is back" eval 'of b status --wait >/dev/null'
isolate b
until_true "a node that is cut off fails the health URL" health_is 503
stays 503 "while it is cut off"
same "it still serves what it reaches" "$(get http://10.0.0.1/near)" near
same "the others are healthy" "$(via=a health) $(via=c health)" "200 200"
heal
until_true "it is healthy when it is back" health_is 200
until_true "and serves" serves https://shop.example.com/ shop

inside b nft add rule inet faults losses udp dport 9191 drop
until_true "a node whose tunnel is blocked fails the health URL" health_is 503
has "and says why" "$(get http://10.0.0.1/.well-known/clusterd/health)" "that others reach"
via=a stays 200 "on a node that reaches the task"
same "nor on the third" "$(via=c health)" 200
heal
until_true "it is healthy when its tunnel is open" health_is 200
until_true "the nodes delete their reports" is a 0 "SELECT count(*) AS n FROM kv WHERE key GLOB 'clusterd/ingress/*'"
task=$(pgrep -o --ns "${pid_of[b]}" --nslist net -f '^[^ ]*clusterctl ingress task serve')
stop_member b
kill "$task"
until_true "without a daemon, the router ends with the ingress" eval '[ -z "$(router_of b)" ]'
finish
