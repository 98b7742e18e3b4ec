#!/bin/bash
# A Compose service that has a route and no ports is reached through the real ingress of another node, and in no other way.
#   network_route.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # conditions for eval; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../compose/compose_lib.sh"
for program in caddy curl; do command -v $program >/dev/null || skip "$program is not installed"; done
need_tunnels
begin_cluster a b
make_busybox_layer
make_image box.tar '{"StopSignal": "KILL"}' base
push box.tar library/box:latest
cat >project.json <<'JSON'
{"name": "app", "services": {"web": {"image": "box", "restart": "always",
 "command": ["sh", "-c", "mkdir -p /tmp/public; echo plain answer >/tmp/public/plain-request; exec busybox httpd -f -p 80 -h /tmp"],
 "x-clusterd": {"nodes": ["b"], "route": {"host": "app.localhost", "path": "/public", "port": 80}}}}}
JSON
of a compose --json project.json up --wait >"$work/up" 2>&1 || fail "up has failed: $(cat "$work/up")"
direct=$(value_of a "SELECT address || ':' || port AS a FROM endpoint WHERE job = 'app_web'")
gets() { [ "$(curl -sk -m 5 "$@")" = "plain answer" ]; }
is_routed() { gets --resolve "app.localhost:443:$(address_in a)" https://app.localhost/public/plain-request; }
until_true "without an ingress, the port is published" gets "http://$direct/public/plain-request"
has "and listed" "$(of a compose ps -p app)" "$direct"

timeout=$((120 * slowness))s of a ingress enable --local --node a >"$work/enable" 2>&1 || fail "no ingress: $(cat "$work/enable")"
patience=60 until_true "the route leads to the other node" is_routed
until_true "the port is closed" eval '! gets "http://$direct/public/plain-request"'
same "and not listed" "$(of a compose ps -p app | grep -c "$direct")" 0

tcpdump -i to-2 -n -U --immediate-mode -Z root -w "$work/capture" 2>"$work/tcpdump.out" &
capture=$!
until_true "the capture has begun" grep -q listening "$work/tcpdump.out"
until_true "a request passes" is_routed
has_tunnel() { tcpdump -n -r "$work/capture" udp port 9191 2>/dev/null | grep -q .; }
until_true "the capture has the tunnel" has_tunnel
kill -INT $capture
wait $capture
same "and no plain text" "$(grep -ac 'plain-request\|plain answer' "$work/capture")" 0
finish
