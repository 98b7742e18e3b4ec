#!/bin/bash
# Three nodes serve a job in a private network, and the machine of the issuer dies with a certificate that it has not stored.
#   ingress_nodes.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../networks/networks_lib.sh"
# shellcheck source=/dev/null
. "$networks_here/../ingress/ingress_lib.sh"
need_tunnels
patience=180
hosts a b c
three_nodes
start_pebble 3600
until_true "the cluster supports it" is a 1 "SELECT value >= 6 AS n FROM meta WHERE key = 'machine_version'"
shop() { # ROUTES
	service shop "count = 2  network = \"shop\"  ports = {http: {to: 80}}  health = {tcp: \"http\", interval: 200ms}
		exec = [\"sh\", \"-c\", \"echo confidential >index.html; exec busybox httpd -f -p 80\"]  route = [$1]"
}
route='{host: "shop.example.com", port: "http"}'
shop "$route"
timeout=$((2 * slowness))m of a ingress enable "${acme[@]}" --node a --node b --node c 2>/dev/null || fail "the ingress does not start"
for via in a b c; do until_true "$via serves the job" serves https://shop.example.com/ confidential; done

for link in 1 2 3; do
	tcpdump -i to-$link -n -U --immediate-mode -Z root -w capture.$link 2>tcpdump.$link &
	captures+=($!)
	until_true "capture $link has begun" grep -qs listening tcpdump.$link
done
for via in a b c a b c; do serves https://shop.example.com/ confidential || fail "$via does not serve"; done
get http://10.77.0.1/in-the-clear
until_true "a capture shows plain HTTP" grep -q in-the-clear capture.3
kill -INT "${captures[@]}" && wait "${captures[@]}"
same "but none shows a routed request" "$(grep -l confidential capture.?)" ""

curl -sf -d '{"host": "astray.example.com", "addresses": ["10.77.0.1"]}' http://127.0.0.1:8055/add-a
route+=', {host: "astray.example.com", port: "http"}'
shop "$route"
until_true "the status has the authority's reason" status_has shop "connection refused"
has "and so has the check for problems" "$(CLUSTERD_ALLOCATION=1 of a ingress task check 2>&1)" "connection refused"
of a job restart clusterd_issuer >/dev/null && settle clusterd_issuer
shop "$route, {host: \"later.example.com\", port: \"http\"}"
until_true "a new issuer goes on" serves https://later.example.com/ confidential
same "and lets the name that has failed wait" "$(orders)" 3
route=${route/astray/later}
shop "$route"

victim=$(value_of a "SELECT n.name FROM allocation AS a JOIN job AS j ON j.id = a.job JOIN node AS n ON n.id = a.node
	WHERE j.name = 'clusterd_issuer' AND a.state = 'running'")
read -ra others <<<"$(others_of "$victim")"
resolve_to "${others[0]}"
kill -STOP "$pebble"
shop "$route, {host: \"new.example.com\", port: \"http\"}"
is_ordering() { pgrep -P "$(pgrep -n -f 'ingress task issue$')" >/dev/null; }
until_true "the issuer begins an order" is_ordering
isolate "$victim"
kill -CONT "$pebble"
is_issued() { [ "$(grep -c 'Issued certificate' "$work/pebble.out")" = 3 ]; }
until_true "the authority issues the certificate" is_issued
# shellcheck disable=SC2046 # one word for each process of that host
kill -9 $(pgrep --ns "${pid_of[$victim]}" --nslist net)
ip link set "to-$(($(address_in "$victim" | cut -d . -f 4) - 1))" down
for via in "${others[@]}"; do
	for _ in 1 2 3 4; do same "$via goes on serving" "$(get https://shop.example.com/)" confidential; done
done
for via in "${others[@]}"; do until_true "$via serves the new name" serves https://new.example.com/ confidential; done
same "which has cost one more order" "$(orders)" 5
output=$(timeout=$((2 * slowness))m of "${others[0]}" ingress enable "${acme[@]}" 2>&1)
has "enable does not count the dead node" "$output" "and 443 of ${others[0]}, ${others[1]}."
has "and warns about it" "$output" "healthy Caddy: $victim"
finish
