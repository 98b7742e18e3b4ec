#!/bin/bash
# Whether the cost of recovering an endless workflow depends on how long it has run.
#   recovery.sh CLUSTERD CLUSTERCTL [FEW MANY [RUNS]]
#
# A loop of timers runs for FEW rounds on one node and for MANY on another, and then waits for a signal. The node is
# restarted and the signal sent. The time is from the start of the daemon until the loop has made its next round, and
# the memory is the daemon's peak until then. The best run of each counts. The script exits with 1 if either figure
# after MANY rounds is more than 1.5 times that after FEW.
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
few=${3:-10000} many=${4:-100000} runs=${5:-5}
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/cluster/lib/node.sh"
now_ms() { echo $(($(date +%s%N) / 1000000)); }
waits() { [ "$(sql "SELECT count(*) FROM pi_call WHERE instance = $id AND ref > $1 AND kind = 'signal'")" = 1 ]; }
waits_after_a_pause() { sleep 1 && waits "$1"; }

cat >"$work/loop.flow" <<'END'
workflow Loop(n: Number, rounds: Number) -> () {
  if n < rounds { Loop(n + 1, rounds) after sleep(0ms) } else { Loop(n + 1, rounds) after (signal("go") as ()) }
}
END

# Sets best_ms and best_kib.
measure() {
	local rounds=$1 run began took kib
	data=$work/data-$rounds best_ms=0 best_kib=0
	start_node
	ctl process register "$work/loop.flow" >/dev/null || fail "the workflow is refused"
	id=$(ctl workflow start Loop 0 "$rounds")
	patience=$((60 + rounds / 50)) until_true "the loop makes its rounds" waits_after_a_pause "$rounds" >/dev/null
	for run in $(seq "$runs"); do
		stop_node
		began=$(now_ms)
		start_node
		ctl workflow signal "$id" go || fail "the signal is refused"
		took=$(($(now_ms) - began))
		kib=$(awk '/^VmHWM/ { print $2 }' "/proc/$node/status")
		waits $((rounds + run)) || fail "the loop does not go on"
		[ "$best_ms" != 0 ] && [ "$best_ms" -le "$took" ] || best_ms=$took
		[ "$best_kib" != 0 ] && [ "$best_kib" -le "$kib" ] || best_kib=$kib
	done
	stop_node
	printf 'after %7d rounds: %5d ms %7d KiB\n' "$rounds" "$best_ms" "$best_kib"
}

measure "$few"
few_ms=$best_ms few_kib=$best_kib
measure "$many"
time=$((100 * best_ms / few_ms)) memory=$((100 * best_kib / few_kib))
echo "time $time %, memory $memory % (target: at most 150 %)"
[ "$time" -le 150 ] && [ "$memory" -le 150 ]
