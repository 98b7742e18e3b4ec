#!/bin/bash
# What isolation adds to the start of a step.
#   sandbox.sh CLUSTERD CLUSTERCTL [STEPS [RUNS]]
#
# One node runs `true` STEPS times, one step after the other: trusted, with the default isolation, in a sandbox
# and, under root, as another user. It prints the elapsed time and the CPU time of the child processes for each step. The best run counts.
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
steps=${3:-200} runs=${4:-3}
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/cluster/lib/node.sh"
now_us() { echo $(($(date +%s%N) / 1000)); }
children_of() { cat "/proc/$1"/task/*/children; }
runners() { for starter in $(children_of "$node"); do children_of "$starter"; done; }
no_runners() { [ -z "$(runners)" ]; }
runners_us() { # A runner waits a second for its next step, and its time includes that of its steps.
	for runner in $(runners); do cat "/proc/$runner/stat"; done |
		awk -v hz="$(getconf CLK_TCK)" '{ ticks += $14 + $15 + $16 + $17 } END { printf "%.0f", ticks * 1e6 / hz }'
}

start_node --exec-slots 1
settings=('trusted = true' 'sandbox = false' 'sandbox = true')
[ "$(id -u)" != 0 ] || settings+=('user = "nobody"')
for _ in $(seq "$runs"); do
	for setting in "${settings[@]}"; do
		echo "process Step(n: Number) -> () { exec = [\"true\"] retries = 0 $setting }
			workflow Main() -> [()] { each n in range($steps) { Step(n) } }" >"$work/bench.flow"
		until_true "the runners have exited" no_runners >/dev/null
		start=$(now_us)
		ctl run "$work/bench.flow" >/dev/null || fail "the steps with $setting have failed"
		echo "$setting:$(($(now_us) - start)):$(runners_us)" >>"$work/runs"
	done
done
for setting in "${settings[@]}"; do
	awk -F: -v setting="$setting" -v steps="$steps" '
		$1 == setting { if (!time || $2 < time) time = $2; if (!cpu || $3 < cpu) cpu = $3 }
		END { printf "%-16s %5.1f ms, %5.2f ms of CPU\n", setting, time / steps / 1000, cpu / steps / 1000 }' "$work/runs"
done
stop_node
