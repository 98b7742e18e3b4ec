#!/bin/bash
# Runs examples/stack on three nodes behind HTTPS, while it is updated, a node is drained and a daemon is killed.
#   stack.sh CLUSTERD CLUSTERCTL IMAGES, where IMAGES has the result of build_debian.sh
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2 images=$(realpath "$3")
stack_here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=/dev/null
. "$stack_here/shop_lib.sh"
# shellcheck source=/dev/null
. "$stack_here/../cluster/ingress/ingress_lib.sh"
patience=300
explain_failure() {
	timeout=5s of a ingress status
	timeout=5s of a sql "SELECT a.id, j.name, a.version, a.state, a.exit_code, a.error FROM allocation a JOIN job j ON j.id = a.job"
	clusterctl --timeout 5s compose -p shop logs --tail 30 | cut -c 1-250
	tail -n 20 "$work/up" "$work/traefik.out"
}
begin_machines "$images"
start_pebble 60
copy_examples
echo SHOP_HOST=shop.example.com >>.env
echo 'services: {web: {ports: ["8000"]}}' >compose.override.yaml # for Traefik

in_db() { compose exec db "$@"; }
# The ingress checks its routes in a periodic job, whose tasks must not count.
shop_allocations() { values "SELECT j.name || ' ' || a.id AS task
	FROM allocation a JOIN job j ON j.id = a.job WHERE j.name GLOB 'shop_*' ORDER BY a.id"; }
web_nodes() { values "SELECT node FROM endpoint WHERE job = 'shop_web'"; }
has_left() { [ "$(web_nodes | wc -l)" = 2 ] && ! web_nodes | grep -qx "$1"; }
start_traefik() {
	sed -i "s/:9181/:$(sed 's/.*://' "$work/a/http-endpoint")/
		s/Bearer TOKEN/Bearer $(of a token create traefik --role read 2>/dev/null)/" ../traefik/traefik.yml
	inside a traefik --configFile ../traefik/traefik.yml >"$work/traefik.out" 2>&1 &
	until_true "Traefik has the route" inside a curl -sfo /dev/null -X POST -H 'Host: shop.example.com' http://127.0.0.1:8081/orders
	inside a python3 -B "$stack_here/client.py" 8081 "$work/stop-traefik" >"$work/traefik.requests" &
	traefik_client=$!
}

timeout=2m of a ingress enable "${acme[@]}" --node a --renew-check 1s || fail "the ingress does not start"
up
until_true "the certificate is obtained" get -fo /dev/null -X POST https://shop.example.com/orders
serial=$(serial_of shop.example.com)
before=$(shop_allocations)
up
same "a second up restarts nothing" "$(shop_allocations)" "$before"

# --- No request fails
start_client shop.example.com /orders
if command -v traefik >/dev/null; then start_traefik; else echo "skipped: Traefik is not installed"; fi
requests_succeed "at first"
database=$(tasks_of shop_db)
sed -i 's/^RELEASE = 1/RELEASE = 2/' app/web.py
up
requests_succeed "after an update"
same "which has not restarted the database" "$(tasks_of shop_db)" "$database"
drained=$(web_nodes | grep -vxm 1 a)
timeout=5m of a node drain "$drained" >/dev/null 2>&1 || fail "cannot drain $drained"
until_true "the web tasks have moved" has_left "$drained"
requests_succeed "after a drain"
of a node drain "$drained" --cancel >/dev/null
until_true "the certificate is renewed" is_renewed shop.example.com "$serial"
requests_succeed "with the new certificate"
if [ -n "${traefik_client:-}" ]; then
	touch "$work/stop-traefik" && wait "$traefik_client"
	same "Traefik has failed no request" "$(grep -n '^failed' "$work/traefik.requests")" ""
	same "and has reached both releases" "$(cut -d ' ' -f 1,3 "$work/traefik.requests" | sort -u | xargs)" "ok 1 ok 2"
fi
same "none of $(wc -l <"$work/requests") requests has failed" "$(grep -n '^failed' "$work/requests")" ""
same "both releases have served" "$(cut -d ' ' -f 3 "$work/requests" | sort -u | xargs)" "1 2"

# --- No order is lost
until_whole
kill_daemon b
until_true "the others notice" all_see 2 alive a c
until_true "ps does not call its tasks healthy" eval 'compose ps | grep -q "^db .* unreachable *$"'
start_daemon b
until_true "the cluster recovers" agree a b c
requests_succeed "after a restart of a daemon"
compose down 2>/dev/null
up
requests_succeed "after down and up"
stop_client
same "no acknowledged order is lost" \
	"$(comm -23 <(awk '$1 == "ok" { print $2 }' "$work"/*requests | sort) <(query 'SELECT id FROM orders' | sort))" ""
in_db pg_amcheck -U postgres --install-missing --heapallindexed --parent-check postgres || fail "pg_amcheck finds damage"
compose down 2>/dev/null
of a ingress disable
finish
