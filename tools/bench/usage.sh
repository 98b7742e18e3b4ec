#!/bin/bash
# Measures what the samples of CPU, memory and disk cost a node with 200 idle services: the CPU time of its two sampling
# threads in one minute, and the CPU time and space of storing such samples for 15 simulated days, by when the files have
# their largest size. Fails if both times together reach 1% of a core, or the files 50 MB.
#   tools/bench/usage.sh BUILD_DIRECTORY
# Needs the target clusterd-bench-usage.
set -euo pipefail
jobs=200
seconds=60
work=$(mktemp -d)
clusterctl=("$1/tools/clusterctl/clusterctl" --data-dir "$work/data" --timeout 60s)

XDG_CONFIG_HOME=$work "$1/src/daemon/clusterd" --data-dir "$work/data" --listen 127.0.0.1:0 2>"$work/log" &
node=$!
stop() {
	for i in $(seq $jobs); do "${clusterctl[@]}" job stop "idle_$i" >/dev/null || break; done
	for _ in $(seq 100); do [ "$("${clusterctl[@]}" sql -o jsonl 'SELECT 1 FROM job WHERE running' | wc -l)" = 0 ] || sleep 0.2; done
	kill "$node"
	wait
	rm -rf "$work"
}
trap stop EXIT

sampled() { "${clusterctl[@]}" top -o json | grep -o '"job":' | wc -l; }
used_ns() {
	for thread in /proc/"$node"/task/*; do
		if grep -qxE '(disk-)?usage' "$thread/comm"; then cat "$thread/schedstat"; fi
	done | awk '{ sum += $1 } END { if (NR != 2) exit 1; printf "%.0f", sum }'
}

"${clusterctl[@]}" status --wait >/dev/null
for i in $(seq $jobs); do
	echo "job idle_$i { type = service  cpu = 0.001  exec = [\"sleep\", \"600\"] }"
done >"$work/idle.flow"
"${clusterctl[@]}" job run "$work/idle.flow" >/dev/null
for _ in $(seq 60); do [ "$(sampled)" = $jobs ] || sleep 2; done
[ "$(sampled)" = $jobs ] || { echo "only $(sampled) of $jobs jobs run" >&2 && exit 1; }
before=$(used_ns)
sleep $seconds
after=$(used_ns)
stored=$("$1/tools/bench/clusterd-bench-usage" "$work/usage")
awk -v ns=$((after - before)) -v seconds=$seconds '{
	sampling = ns / seconds / 1e7
	printf "sampling: %.2f%% of a core\nstoring:  %.3f%% of a core\nfiles:    %.1f MB\n", sampling, $2, $1 / 1e6
	exit sampling + $2 >= 1 || $1 >= 50e6
}' <<<"$stored"
