#!/bin/bash
# Measures the memory of an idle node, then runs many workflows and times each list page of the HTTP API.
#   tools/bench/http_lists.sh BUILD_DIRECTORY [INSTANCES]
# The targets are 12 MiB, and 200 ms with 1,000,000 finished instances. Needs curl and wrk.
set -euo pipefail
clusterd=$1/src/daemon/clusterd
instances=${2:-1000000}
work=$(mktemp -d)
data=$work/data

XDG_CONFIG_HOME=$work "$clusterd" --data-dir "$data" --listen 127.0.0.1:0 2>"$work/log" &
node=$!
trap 'kill "$node"; wait; rm -rf "$work"' EXIT

api() { # PATH [CURL OPTION...]
	curl --silent --fail --noproxy '*' --header "Authorization: Bearer $(cat "$data/token")" "${@:2}" \
		"$(cat "$data/http-endpoint")$1"
}
first_number() { grep -o "\"$1\":[0-9]*" | sed -n '1s/.*://p'; }
newest() { api '/v1/instances?limit=1' | first_number id; }

for _ in $(seq 100); do
	[ -s "$data/http-endpoint" ] && api /v1/health >/dev/null && break
	sleep 0.1
done
sleep 2
echo "idle memory: $(awk '/^VmRSS/ { printf "%.1f", $2 / 1024 }' "/proc/$node/status") MiB"

api /v1/definitions >/dev/null --data-binary 'workflow Common(n: Number) -> Number { n }
process Break() -> Number { exec = ["false"]  retries = 0 }
workflow Rare() -> Number { Break() }'
api '/v1/workflows/Rare/start?wait=30s&key=oldest' -X POST >/dev/null
printf '%s\n' 'wrk.method = "POST"' 'wrk.body = [[{"n":1}]]' >"$work/start.lua"
while [ "$(newest)" -lt "$instances" ]; do
	wrk -t 1 -c 256 -d 2s -s "$work/start.lua" -H "Authorization: Bearer $(cat "$data/token")" \
		"$(cat "$data/http-endpoint")/v1/workflows/Common/start" >/dev/null
done
last=$(newest)
middle=$((last / 2))
time=$(api "/v1/instances/$middle" | first_number started_ms)
echo "instances started: $last"

printf '%7s %9s  %s\n' "median" "slowest" "of 5 requests, in ms"
for path in instances "instances?after=$middle" "instances?limit=1000" instances?state={running,completed,failed,cancelled} \
	instances?process={Common,Rare} "instances?process=Common&state="{running,completed,failed} "instances?key=oldest" \
	instances?{since,until}="$time" "instances/$middle/history" jobs allocations kv definitions; do
	for _ in 1 2 3 4 5; do
		api "/v1/$path" --output /dev/null --write-out '%{time_total}\n'
	done | sort -n | awk -v path="$path" '{ ms[NR] = $1 * 1000 } END { printf "%7.1f %9.1f  /v1/%s\n", ms[3], ms[5], path }'
done

seq=$(api "/v1/instances/$middle/history" | first_number seq)
started=$(date +%s%3N)
api "/v1/events?after=$seq" --no-buffer | grep -q -m 1 '^id:' || true
echo "event stream of all instances, resumed in the middle: $(($(date +%s%3N) - started)) ms"
