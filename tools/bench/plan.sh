#!/bin/bash
# Times the plan of a project of 100 and of 1,000 definitions, all of which change. A quarter each are processes, workflows,
# schedules and services. The time of a whole request bounds how long it blocks the loop. Fails if the larger plan takes
# more than 12 times as long.
#   tools/bench/plan.sh BUILD_DIRECTORY
set -euo pipefail
work=$(mktemp -d)
data=$work/data

XDG_CONFIG_HOME=$work "$1/src/daemon/clusterd" --data-dir "$data" --listen 127.0.0.1:0 2>"$work/log" &
node=$!
trap 'kill "$node"; wait; rm -rf "$work"' EXIT
"$1/tools/clusterctl/clusterctl" --data-dir "$data" status --wait >/dev/null

write_project() { # DEFINITIONS RELEASE
	for n in $(seq $(($1 / 4))); do
		echo "process Step$n(x: Number) -> Number {
			exec = [\"expr\", x, \"+\", \"$2\"]
		}
		workflow Flow$n() -> Number { Step$n(Step$n($2)) }
		job schedule$n { type = periodic  schedule = \"$2 2 29 2 *\"  workflow = Flow$n }
		job service$n {
			type = service  on = \"absent\"  ports = [\"http\"]  volumes = {data: \"data\"}
			exec = [\"sleep\", \"$2\"]
			route = {host: \"host$n.test\", port: \"http\"}
		}"
	done >"$work/project.flow"
}
send() { # DRY_RUN
	curl --silent --show-error --fail --noproxy '*' --header "Authorization: Bearer $(cat "$data/token")" --output /dev/null \
		--write-out '%{time_total}\n' --data-binary "@$work/project.flow" "$(cat "$data/http-endpoint")/v1/projects/bench/apply?dry_run=$1"
}

printf '%12s %12s %13s\n' definitions 'median (ms)' 'longest (ms)'
for size in 100 1000; do
	write_project $size 1
	send false >/dev/null
	write_project $size 2
	sleep 2
	for _ in $(seq 21); do send true; done | sort -n |
		awk -v size=$size '{ ms[NR] = $1 * 1000 } END { printf "%12d %12.1f %13.1f\n", size, ms[11], ms[NR] }'
done | awk '{ print; median[NR] = $2 } END { printf "ratio: %.1f\n", median[2] / median[1]; exit median[2] > 12 * median[1] }'
