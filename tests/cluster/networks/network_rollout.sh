#!/bin/bash
# The cluster network on three nodes, with real programs: nginx through an update and a drain, and PostgreSQL through
# the death of the daemons. Then the failures of the tunnel, and the removal of a node.
#   network_rollout.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/networks_lib.sh"
need_tunnels
postgresql=$(find /usr/lib/postgresql -maxdepth 2 -name bin 2>/dev/null | sort | tail -n 1)
nginx=$(PATH=$PATH:/usr/sbin command -v nginx) || skip "nginx is not installed; tools/bootstrap --proxy unpacks it"
cp "$nginx" nginx
patience=60
hosts a b c
for name in a b c; do inside $name iptables -P FORWARD DROP; done
inside c iptables-legacy -P FORWARD DROP
before_a=$(traces a) before_c=$(traces c)
three_nodes

# --- An nginx that resolves `web` once
cat >nginx.conf <<'END'
daemon off;
pid /tmp/nginx.pid;
error_log stderr;
events {}
http {
	access_log off;
	client_body_temp_path /tmp/body; proxy_temp_path /tmp/proxy; fastcgi_temp_path /tmp/fastcgi;
	uwsgi_temp_path /tmp/uwsgi; scgi_temp_path /tmp/scgi;
	server { listen 80; location / { proxy_pass http://web:8000; proxy_next_upstream off; } }
}
END
web() {
	service web "network = \"shop\" count = 2 nodes = [\"b\", \"c\"] env = {RELEASE: \"$1\"} $(runs http 8000)
		health = {http: 8000, interval: 200ms} update = {min_healthy: 1s}"
}
web 1
service nginx 'network = "shop" nodes = ["a"] user = "nobody" needs = ["web"] files = ["nginx.conf", "nginx"]
	exec = ["sh", "-c", "exec ./nginx -e stderr -c $PWD/nginx.conf"]
	ports = {http: {port: 80, to: 80}} health = {tcp: "http", interval: 200ms}'
until_true "nginx and its upstream are healthy" eval 'has_tasks nginx 1 healthy && has_tasks web 2 healthy'
until_true "the nodes reach each other" status_is a network_peers_reached 2
peer load "$(address_in a)" 80 >load.out &
load=$!
web 2
until_true "the update is complete" eval 'has_tasks web 2 "a.version = 2" && has_tasks web 2'
of a node drain c >/dev/null || fail "the drain is refused"
until_true "the drain is complete" eval 'has_tasks web 2 "a.node = (SELECT id FROM node WHERE name = '\''b'\'')" && has_tasks web 2'
touch enough
wait $load
read -r failed _ sent <load.out
[ "$sent" -gt 50 ] || fail "only $sent requests were sent"
same "none of $sent requests has failed" "$failed" 0
same "nginx was not restarted" "$(value_of a "SELECT count(*) AS n FROM allocation a JOIN job j ON j.id = a.job WHERE name = 'nginx'")" 1
until_true "the drained node has nothing left" eval 'is_clean c "$before_c" && ! inside c iptables-legacy -S | grep -q cdn'
of a node drain c --cancel >/dev/null || fail "the node cannot be used again"

# --- A session of PostgreSQL
if installed "$postgresql/postgres"; then
	service db "network = \"shop\" nodes = [\"c\"] user = \"nobody\" health = {tcp: 5432, interval: 200ms, grace: 1m}
		exec = [\"sh\", \"-c\", \"$postgresql/initdb -N -U app -A trust data >/dev/null && echo host all all all trust >>data/pg_hba.conf && exec $postgresql/postgres -D data -h '*' -k /tmp\"]"
	service session "network = \"shop\" nodes = [\"b\"] needs = [\"db\"]
		exec = [\"sh\", \"-c\", \"while sleep 0.1; do echo 'SELECT pg_backend_pid();'; done | $postgresql/psql -At -v ON_ERROR_STOP=1 -h db -U app postgres >echoes\"]"
else
	service db "network = \"shop\" nodes = [\"c\"] health = {tcp: 5432, interval: 200ms} $(runs serve 5432)"
	service session "network = \"shop\" nodes = [\"b\"] needs = [\"db\"] $(runs hold db 5432)"
fi
answered() { [ "$(cat "$work"/b/allocations/*/work/echoes 2>/dev/null | wc -l)" -gt "$1" ]; }
continues() { until_true "$1" answered $(($(cat "$work"/b/allocations/*/work/echoes | wc -l) + 10)); }
until_true "a session is open" answered 0
session=$(tasks_of session)
kill_member b
kill_member c
continues "it outlives both daemons, and the leader"
restart b --join "$(address_of a)"
restart c --join "$(address_of a)"
until_true "the cluster is back" agree a b c
continues "and their restart"
inside b nft flush ruleset
continues "and a flush of the host's rules"
if status_is c network_tunnel wireguard-go; then
	kill -9 "$(pgrep -P "$(router_of c)" wireguard-go)"
	continues "and the death of wireguard-go"
fi
same "it is still the same session" "$(tasks_of session) $(sort -u "$work/b/allocations/$session/work/echoes" | wc -l)" "$session 1"

# --- A path that loses packets
of a setting set problem_after 0s >/dev/null
has_problem() { timeout=2s of "$1" status -o json | grep -q "\"network_problem\":\"[^\"]*$2"; }
inside c nft add rule inet faults losses udp dport 9191 meta length '>' 1300 drop
until_true "the status reports the loss of large packets" has_problem a "do not reach node c"
is_listed() { of a problems | grep -A 2 'network_failing a' | grep -q "set a lower network-mtu"; }
until_true "which is a problem of the cluster" is_listed
inside c nft add rule inet faults losses udp dport 9191 drop
until_true "and a closed port" has_problem a "node c does not answer"
for name in b c; do until_true "also on $name" has_problem $name "does not answer"; done
count_mtu_warnings() { grep -c "set a lower network-mtu" "$work"/{a,b,c}.log; }
warnings=$(count_mtu_warnings)
inside c nft flush chain inet faults losses
for name in a b c; do until_true "and their end on $name" status_is $name network_problem ""; done
same "a path that returns is not said to lose large packets" "$(count_mtu_warnings)" "$warnings"

# --- A removed node
peers_of() { # the router's second namespace is its own
	nsenter --net="$(find /proc/"$(router_of "$1")"/fd -lname 'net:*' | sort -t / -k 5n | sed -n 2p)" \
		wg show "$(inside "$1" ip -o link | grep -o 'cdn[0-9a-f]*' | sed s/cdn/cdw/)" peers
}
key=$(value_of a "SELECT public_key FROM network_tunnel JOIN node ON node = id WHERE name = 'c'")
has "a node is a peer of the others" "$(peers_of b)" "$key"
kill_member c
until_true "a node has failed" all_see 1 failed a
of a member remove c >/dev/null || fail "the node cannot be removed"
until_true "once it is removed, it is no peer" eval 'status_is a network_peers 1 && ! peers_of b | grep -qF "$key"'

stop_all
until_true "stopping everything leaves nothing" eval 'is_clean a "$before_a" && ! has_leftovers b'
finish
