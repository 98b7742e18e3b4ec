#!/bin/bash
# No connection of 100,000 to a service fails while 200 other tasks start and end, in its network and in another.
#   network_churn.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/networks_lib.sh"
listen=127.0.0.1:9189 start a
until_true "the node is ready" capacity_is_known a 1
service web "network = \"shop\" ports = {p: {port: 8080, to: 80}} update = {drain: 0s} $(runs sink 80)"
service client "network = \"shop\" update = {drain: 0s} $(runs sink 80)"
until_true "the service answers" eval 'has_tasks client 1 && status_is a network_tasks 2 && (: <>/dev/tcp/127.0.0.1/8080) 2>/dev/null'
client=$(pgrep -f -- "$peer_py sink" | while read -r pid; do
	nsenter -t "$pid" -n ip -o address | grep -q " $(task_address "$(tasks_of client)")/" && echo "$pid"
done | tail -n 1)

nsenter -t "$client" -n /usr/bin/python3 -SE peer.py knock "$(service_address shop web)" 80 50000 >inside &
inside=$!
peer knock 127.0.0.1 8080 50000 >published &
published=$!
for network in shop other; do
	job_file "$network" "job $network { network = \"$network\" exec = [\"sleep\", \"0.1\"] count = 100 max_running = 2
		retries = 0 ports = {p: {to: 80}} }"
	of a job run "$network.flow" >/dev/null || fail "the job $network is refused"
done
patience=600 until_true "200 other tasks have ended" is a 2 "SELECT count(*) AS n FROM job WHERE state = 'completed'"
touch enough
wait "$inside" "$published"
for way in inside published; do
	read -r failed _ tried <"$way"
	same "none of $tried connections fails ($way)" "$failed" 0
done
stop_all
finish
