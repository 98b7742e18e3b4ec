#!/bin/bash
# How long a broken link pauses the writes at each of three servers, for clusterd, and for etcd and Nomad if they are
# installed. Each gets a new cluster in network namespaces for each fault, and has its default timeouts.
#
#   tools/bench/links.sh BUILD [SYSTEM FAULT]      about 40 s for each system and fault
#
# Faults: cut (between the leader and one follower), large (that link drops packets over 1,400 bytes), deaf (nothing reaches
# the leader), forgotten (firewalls lose their tables) and none. The figures are seconds; ">" means that writes had not resumed.
# shellcheck disable=SC2034,SC2154,SC2317 # variables of the sourced files; functions that are called by name
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "${1:?usage: links.sh BUILD [SYSTEM FAULT]}" && pwd) || exit 2
row() { printf '%-10s %-9s %8s %9s %8s\n' "$@"; }
if [ $# = 1 ]; then
	row fault system leader follower third
	for fault in none cut large deaf forgotten; do
		for system in clusterd etcd nomad; do
			if [ $system = clusterd ] || command -v $system >/dev/null; then "$0" "$build" $system $fault || exit; fi
		done
	done
	exit
fi

. "$root/tests/cluster/lib/namespaces_lib.sh"
system=$2 fault=$3
CLUSTERD=$build/src/daemon/clusterd CLUSTERCTL=$build/tools/clusterctl/clusterctl CLUSTERD_ELECTION_TIMEOUT=250ms
. "$root/tests/cluster/lib/node.sh"
. "$root/tests/cluster/lib/nodes.sh"
. "$root/tests/cluster/lib/firewall_lib.sh"
namespaces_begin
trap 'exec 2>/dev/null; cleanup_namespaces' EXIT
cd "$work" || exit 1
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
patience=60

run() {
	launch "$@" >"$1.log" 2>&1 &
	pid_of[$1]=$!
}
start_clusterd() { start "$1" --http 127.0.0.1:9180 --expect 3 --join "$(address_in a):9189"; }
leads_clusterd() { [ "$(status_field "$1" state)" = primary ]; }

peer_url() { echo "http://$(address_in "$1"):2380"; }
start_etcd() {
	run "$1" etcd --name "$1" --pre-vote=true --listen-peer-urls "$(peer_url "$1")" --initial-advertise-peer-urls "$(peer_url "$1")" \
		--listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
		--initial-cluster "a=$(peer_url a),b=$(peer_url b),c=$(peer_url c)"
}
leads_etcd() { inside "$1" curl -s http://127.0.0.1:2379/metrics | grep -x 'etcd_server_is_leader 1' >/dev/null; }

start_nomad() { # Only servers, because a client would probe for clouds.
	cat >"$1.json" <<-JSON
		{"name": "$1", "data_dir": "$work/$1", "bind_addr": "$(address_in "$1")", "addresses": {"http": "127.0.0.1"},
		 "advertise": {"http": "$(address_in "$1")"}, "disable_update_check": true, "limits": {"http_max_conns_per_client": 0},
		 "consul": {"auto_advertise": false, "server_auto_join": false, "client_auto_join": false},
		 "server": {"enabled": true, "bootstrap_expect": 3, "server_join": {"retry_join": ["$(address_in a)"], "retry_interval": "1s"}}}
	JSON
	CHECKPOINT_DISABLE=1 run "$1" nomad agent -config "$1.json"
}
leads_nomad() { [ "$(grep -o 'entering [a-z]* state' "$1.log" | tail -n 1)" = "entering leader state" ]; }

find_leader() {
	for leader in a b c; do "leads_$system" $leader && return; done
}

hosts a b c
track_connections
clients=()
for name in a b c; do
	"start_$system" $name
	inside $name python3 "$root/tools/bench/links_client.py" "$system" $name >$name.pause &
	clients+=($!)
done
for name in a b c; do until_true "$name accepts writes" test -e $name.ready >/dev/null; done
sleep 5
until_true "there is a leader" find_leader >/dev/null
read -r follower third <<<"$(others_of "$leader")"
touch begun
case $fault in
none) ;;
cut) cut_link "$leader" "$follower" ;;
large) drop_large_packets "$leader" "$follower" && drop_large_packets "$follower" "$leader" ;;
deaf) sever "$follower" "$leader" && sever "$third" "$leader" ;;
forgotten) forget_connections ;;
*) fail "there is no fault $fault" ;;
esac
wait "${clients[@]}"
row "$fault" "$system" "$(<"$leader.pause")" "$(<"$follower.pause")" "$(<"$third.pause")"
