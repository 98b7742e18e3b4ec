# examples/stack on the machines of machines_lib.sh, which it includes, and a client that places orders.
#
#	begin_shop IMAGES          starts the machines, the ingress and the shop; IMAGES is the result of build_debian.sh
#	up, compose ARGUMENT..., query SQL, primary_node, until_whole
#	start_orders, stop_orders  a client for each machine's address, which logs to $work/orders
#	orders_succeed NODE...     waits for three more orders through each of these
#	longest_pause SINCE NODE...  in seconds, since that $EPOCHREALTIME, of any one of these addresses
#	                           these two read another log in $work if $acknowledged names one
#	check_orders               after stop_orders: each acknowledged order is in the database, once
# shellcheck shell=bash disable=SC2034,SC2154 # variables that are shared with the other files
shop_here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=/dev/null
. "$shop_here/machines_lib.sh"
for program in caddy docker-compose restic; do
	command -v $program >/dev/null || skip "$program is not installed"
done
patience=300
: >"$work/orders"

explain_failure() {
	tail -n 10 "$work/orders"
	clusterctl --timeout 5s compose -p shop ps
	clusterctl --timeout 5s problems
	clusterctl --timeout 5s compose -p shop logs --tail 30 | cut -c 1-250
}

compose() { clusterctl --timeout 10m compose "$@" </dev/null; }
up() { compose up --build --wait --builder podman >"$work/up" 2>&1 || fail "up has failed: $(tail -n 30 "$work/up")"; }
query() { compose -p shop exec db psql -tAc "$1"; }
current_tasks() { # COLUMN CONDITION
	values "SELECT $1 AS value FROM (SELECT a.*, j.name AS job_name, n.name AS node_name FROM allocation a
		JOIN job j ON j.id = a.job JOIN node n ON n.id = a.node WHERE a.state = 'running' AND n.state = 'alive') WHERE $2"
}
primary_node() { current_tasks node_name "job_name = 'shop_db' AND serving"; }
is_whole() {
	[ "$(current_tasks job_name "job_name IN ('shop_db', 'shop_web', 'shop_worker') AND healthy" 2>/dev/null | sort | xargs)" = \
		"shop_db shop_db shop_db shop_web shop_web shop_worker shop_worker" ] && [ "$(query \
		"SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum' AND state = 'streaming'" 2>/dev/null)" = 2 ]
}
until_whole() { until_true "every service has all of its replicas" eval 'is_whole || ! sleep 1'; }

copy_examples() {
	(cd "$shop_here/../.." && cp -R --parents examples/{postgres,stack,traefik} sdk/python/clusterd "$work/jobs") || fail "cannot copy"
	cd "$work/jobs/examples/stack" || exit 1
	printf '%s\n' DB_PASSWORD=example-password SHOP_DB_PASSWORD=password-of-the-shop >.env
	echo "SHOP_TOKEN=$(clusterctl token create shop --role app --workflows Order 2>/dev/null)" >>.env
}

begin_shop() {
	begin_machines "$1"
	copy_examples
	clusterctl --timeout 5m ingress enable --local --all-nodes >/dev/null || fail "the ingress does not start"
	up
	clusterctl ingress status --root-certificate >"$work/root.pem"
	until_whole
}

addresses_of() { for name in "$@"; do address_in "$name"; done; }
start_orders() {
	# shellcheck disable=SC2046 # one word for each address
	python3 -B "$shop_here/orders.py" "$work/root.pem" "$work/stop" $(addresses_of "${machines[@]}") >>"$work/orders" &
	orders_client=$!
	orders_succeed "${machines[@]}"
}
stop_orders() { touch "$work/stop" && wait "$orders_client" && rm "$work/stop"; }
has_orders() { # SINCE ADDRESS
	awk -v since="$1" -v address="$2" '$1 > since && $2 == address && $3 == "ok" { n++ } END { exit n < 3 }' \
		"$work/${acknowledged:-orders}" || ! sleep 0.5
}
orders_succeed() {
	local name since=$EPOCHREALTIME
	for name in "$@"; do
		until_true "${acknowledged:-orders} succeed through $name" has_orders "$since" "$(address_in "$name")" >/dev/null
	done
}
longest_pause() {
	awk -v since="$1" -v now="$EPOCHREALTIME" -v addresses="$(addresses_of "${@:2}")" '
		function reach(address, time) { if (time - last[address] > longest) longest = time - last[address]; last[address] = time }
		BEGIN { for (i = split(addresses, list); i; i--) last[list[i]] = since }
		$1 > since && $3 == "ok" && $2 in last { reach($2, $1) }
		END { for (address in last) reach(address, now); printf "%.1f\n", longest }' "$work/${acknowledged:-orders}"
}
check_orders() {
	query "SELECT item || ' ' || id FROM orders" | sort >"$work/stored"
	awk '$3 == "ok" { print $4, $5 }' "$work/orders" | sort >"$work/acknowledged"
	[ -s "$work/acknowledged" ] || fail "no order was acknowledged"
	same "none of $(wc -l <"$work/acknowledged") acknowledged orders is lost" "$(comm -23 "$work/acknowledged" "$work/stored")" ""
	same "no order is doubled" "$(cut -d ' ' -f 1 "$work/stored" | uniq -d)" ""
}
