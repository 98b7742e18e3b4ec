#!/bin/bash
# A service of one task is updated ten times under requests, while an array and a pipeline fill the CPUs of three nodes.
#   ingress_busy.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/ingress_lib.sh"
hosts a b c
three_nodes
start_pebble 3600
quarter=$(value_of a "SELECT min(cpu) / 4000.0 AS n FROM node")
settings="cpu = $quarter  update = {min_healthy: 1s}  route = {host: \"shop.example.com\", port: \"http\"}"
web shop v0 "$settings"
timeout=$((2 * slowness))m of a ingress enable "${acme[@]}" --node a 2>/dev/null || fail "the ingress does not start"
settle shop
until_true "it is served" serves https://shop.example.com/ v0

job_file batch "job array { count = 1000  cpu = $quarter  exec = [\"sleep\", \"13\"] }
	process Step(n: Number) -> () { cpu = $quarter  exec = [\"sleep\", \"17\"] }
	workflow Pipeline() -> [()] { each n in range(1000) { Step(n) } }"
of a job run batch.flow >/dev/null || fail "the array is refused"
pipeline=$(of a workflow start Pipeline)
are_full() {
	is a 1 "SELECT count(*) = 11 AND count(DISTINCT type) = 2 AS n FROM allocation JOIN job ON job.id = allocation.job
		WHERE allocation.finished_ms IS NULL AND (type = 'step' OR job.name = 'array')"
}

start_client shop.example.com /
for round in $(seq 10); do
	until_true "both fill the nodes" are_full
	web shop "v$round" "$settings"
	settle shop
	requests_succeed "after update $round"
done
stop_client
same "none of $(wc -l <"$work/requests") requests has failed" "$(grep -v '^ok' "$work/requests")" ""
same "every version has answered" "$(sort -u "$work/requests" | wc -l)" 11
is a 0 "SELECT count(*) AS n FROM allocation AS new JOIN allocation AS old ON old.job = new.job AND old.version = new.version - 1
	WHERE old.finished_ms < new.started_ms" || fail "a task was stopped before its replacement had started"
of a workflow cancel "$pipeline" >/dev/null
finish
