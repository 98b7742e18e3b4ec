#!/bin/bash
# Compares clusterd with Restate: three-step workflows, started over HTTP by wrk and served by each one's TypeScript SDK.
#   tools/bench/restate.sh BUILD MODULES [ROUNDS [SECONDS]]      default: 3 rounds of 10 s
# MODULES is the node_modules directory of `npm install @restatedev/restate-server @restatedev/restate-sdk`. Also needs
# tools/bootstrap --bench --node, and Node.js 22 for Restate's SDK. Everything runs in a network namespace that has only loopback.
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
set -u
build=$(realpath "${1:?usage: restate.sh BUILD MODULES [ROUNDS [SECONDS]]}") modules=$(realpath "${2:?MODULES is missing}")
rounds=${3:-3} seconds=${4:-10}
root=$(cd "$(dirname "$0")/../.." && pwd)
CLUSTERD=$build/src/daemon/clusterd CLUSTERCTL=$build/tools/clusterctl/clusterctl
for library in namespaces_lib node; do
	# shellcheck source=/dev/null
	. "$root/tests/cluster/$library.sh"
done
ip link set lo up
cd "$work" || exit 1
cp "$root"/tools/bench/restate/* .
mkdir -p node_modules/clusterd
ln -s "$modules/@restatedev" node_modules/
cp "$root/sdk/typescript/package.json" node_modules/clusterd/
"$root/node_modules/.bin/tsc" --project "$root/sdk/typescript" --outDir node_modules/clusterd/dist || fail "cannot build the SDK"

post() { curl -sSf -m 5 -H "Authorization: Bearer $TOKEN" -H 'Content-Type: application/json' -d "$2" "$1" 2>&1; }
gives_result() { [[ $(post "$1" '{"n":1}') == *'{"n":4}'* ]]; }

load() { # NAME URL
	local connections
	until_true "$1 returns the right result" gives_result "$2" >/dev/null
	wrk -t 1 -c 64 -d 3s --timeout 30s -s load.lua "$2" >/dev/null
	for connections in 64 1; do
		wrk -t 1 -c $connections -d "${seconds}s" --timeout 30s -s load.lua "$2" | sed -n 's/^RESULT //p' >line
		read -r rate p50 p99 errors <line
		[ "$errors" = 0 ] || fail "$1 had $errors errors"
		echo "$rate $p50" >>"$1.$connections"
		printf '%-9s %9d %12.0f %8.2f %8.2f\n' "$1" $connections "$rate" "$p50" "$p99"
	done
}

measure_clusterd() {
	start_node
	ctl process register three.flow >/dev/null || fail "cannot register the workflow"
	TOKEN=$(cat "$data/token")
	CLUSTERD_DATA_DIR=$data node clusterd-worker.mjs &
	local worker=$!
	load clusterd "$(head -n 1 "$data/http-endpoint")/v1/workflows/Three/start?wait=30s"
	kill $worker && wait $worker
	stop_node
	rm -rf "$data"
}

is_registered() { post http://127.0.0.1:9070/deployments '{"uri":"http://127.0.0.1:9080"}' >/dev/null; }

measure_restate() {
	TOKEN=none
	local programs=(node_modules/@restatedev/restate-server-linux-*/bin/restate-server)
	RESTATE_DISABLE_TELEMETRY=true DO_NOT_TRACK=1 "${programs[0]}" >restate.log 2>&1 &
	local server=$!
	RESTATE_LOGGING=WARN node restate-service.mjs >>restate.log 2>&1 &
	local service=$!
	patience=60 until_true "Restate accepts the service" is_registered >/dev/null
	load restate http://127.0.0.1:8080/Three/run
	kill -9 $server $service
	wait $server $service 2>/dev/null
	rm -rf restate-data
}

export TOKEN
printf '%-9s %9s %12s %8s %8s\n' "" "in flight" workflows/s "p50 ms" "p99 ms"
for ((round = 0; round < rounds; round++)); do
	measure_restate
	measure_clusterd
done
median() { cut -d ' ' -f "$2" "$1" | sort -g | sed -n "$(((rounds + 1) / 2))p"; }
ratio() { awk -v ours="$(median "clusterd.$1" "$2")" -v theirs="$(median "restate.$1" "$2")" 'BEGIN { printf "%.2f", ours / theirs }'; }
echo "clusterd / Restate, medians: $(ratio 64 1) x the throughput with 64 in flight, $(ratio 1 2) x the p50 latency with one"
