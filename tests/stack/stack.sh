#!/bin/bash
# Runs examples/stack on three nodes under load, while its jobs are updated, a node is drained and a daemon is killed.
# Usage: stack.sh CLUSTERD CLUSTERCTL DIRECTORY, where DIRECTORY is a copy of the example with its images.
CLUSTERD=$1 CLUSTERCTL=$2
tests=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/cluster/lib/node.sh
. "$tests/../cluster/lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$tests/../cluster/lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$tests/../cluster/lib/job_words.sh"
patience=180
stack=$work/stack
cp -R "$3" "$stack"
sed -i 's/{http: 8080}/["http"]/' "$stack/stack.flow"
if [ ! -x /usr/sbin/nginx ]; then
	cp "$(command -v nginx)" "$stack" || fail "nginx is not installed"
	sed -i 's|"/usr/sbin/nginx"\(.*\)|"./nginx"\1 files = ["nginx"]|' "$stack/stack.flow"
fi

endpoint() { value_of a "SELECT $2 FROM endpoint WHERE job = '$1'"; } # JOB COLUMN
listed() { is a "$2" "SELECT count(*) AS n FROM endpoint WHERE job = '$1'"; }
settle() { timeout=5m of a job rollout "$1" --wait >/dev/null || fail "$(of a job status "$1")"; }
change() { sed -i "$2" "$stack/stack.flow" && of a job run "$stack/stack.flow" >/dev/null && settle "$1"; } # JOB SED
in_db() { of a allocation exec "$(endpoint db allocation)" -- env PGPASSWORD=example-password PGHOST=/tmp PGUSER=postgres "$@" </dev/null; }
acknowledged() { grep -c '^ok' "$work/$1.requests"; }
has_more() { [ "$(acknowledged "$1")" -ge "$2" ]; }
requests_succeed() { # WHEN
	for proxy in "${proxies[@]}"; do
		until_true "$proxy serves requests $1" has_more "$proxy" $(($(acknowledged "$proxy") + 20))
	done
}
start_client() { # NAME PORT
	proxies+=("$1")
	: >"$work/$1.requests"
	python3 -B "$tests/client.py" "$2" "$work/stop" >>"$work/$1.requests" &
	clients+=($!)
}
start_traefik() {
	local port
	port=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
	sed -i "s/:8081/:$port/; s/:9181/:$(sed 's/.*://' "$work/a/http-endpoint")/
		s/Bearer TOKEN/Bearer $(of a token create traefik --role read 2>/dev/null)/" "$stack/traefik.yml"
	traefik --configFile "$stack/traefik.yml" >"$work/traefik.log" 2>&1 &
	until_true "Traefik has the route" curl -sfo /dev/null --noproxy '*' -H 'Host: shop.example.com' "http://127.0.0.1:$port/up"
	start_client traefik "$port"
}

three_nodes --http 127.0.0.1:0
until_true "the cluster supports it" is a 1 "SELECT value >= 4 AS n FROM meta WHERE key = 'machine_version'"
printf example-password | of a secret put db >/dev/null
of a job run "$stack/stack.flow" || fail "the example is refused"
for job in db web proxy; do
	settle $job
done
has "PostgreSQL has dropped its privileges" "$(in_db ps)" "postgres postgres"
has "the status names the image" "$(of a job status db)" "oci-archive:postgres.tar"

proxies=() clients=()
start_client nginx "$(endpoint proxy port)"
if command -v traefik >/dev/null; then
	start_traefik
else
	echo "skipped: Traefik is not installed, so only nginx is tested"
fi
requests_succeed "at first"
change web 's/RELEASE: "1"/RELEASE: "2"/'
requests_succeed "after an update"
drained=$(endpoint web node | grep -vx -e "$(endpoint db node)" -e "$(endpoint proxy node)" | head -n 1)
timeout=5m of a node drain "$drained" >/dev/null || fail "cannot drain $drained"
until_true "the web tasks have moved" listed web 3
requests_succeed "after a drain"
same "no request has failed" "$(grep -H '^failed' "$work"/*.requests)" ""
same "the new release serves" "$(tail -qn 1 "$work"/*.requests | cut -d ' ' -f 3 | sort -u)" 2

home=$(endpoint db node)
timeout=5m of a job restart db --wait >/dev/null || fail "the database does not restart"
requests_succeed "after a restart of the database"
change db 's/^job db {/&\n  command = ["postgres", "-c", "work_mem=8MB"]/'
requests_succeed "after an update of the database"
same "which has taken effect" "$(in_db psql -tAc 'SHOW work_mem')" 8MB
kill_member "$home"
read -ra others <<<"$(others_of "$home")"
until_true "the others notice" all_see 2 alive "${others[@]}"
restart "$home" --http "127.0.0.1:$(sed 's/.*://' "$work/$home/http-endpoint")"
until_true "the cluster recovers" agree a b c
until_true "the database is listed" listed db 1
requests_succeed "after the daemon's restart"
same "the database has stayed with its volume" "$(endpoint db node)" "$home"

touch "$work/stop"
wait "${clients[@]}"
awk '$1 == "ok" { print $2 }' "$work"/*.requests | sort >"$work/acknowledged"
in_db psql -tAc 'SELECT id FROM orders' | sort >"$work/stored"
same "no acknowledged row is lost" "$(comm -23 "$work/acknowledged" "$work/stored")" ""
in_db pg_amcheck --install-missing --heapallindexed --parent-check postgres || fail "pg_amcheck finds damage"
echo "$(wc -l <"$work/acknowledged") rows were acknowledged through ${proxies[*]};" \
	"$(cat "$work"/*.requests | grep -c '^failed') requests failed while the database was away"
for job in proxy web db; do
	of a job stop $job
done
until_true "everything stops" is a 0 "SELECT count(*) AS n FROM allocation WHERE finished_ms IS NULL"
finish
