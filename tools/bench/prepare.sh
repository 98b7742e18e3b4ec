#!/bin/bash
# Measures what `prepare` costs a step once the environment exists.
#   prepare.sh CLUSTERD CLUSTERCTL [STEPS [RUNS]]
#
# One node runs the same short steps with and without the setting, in turns. It does so for plain steps and for steps with
# resources. The script exits with 1 if the median ratio of a pair of runs is above 1.1. It needs two idle cores.
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
steps=${3:-600} runs=${4:-21}
# shellcheck source=/dev/null
. "$(dirname "$0")/../../tests/cluster/lib/node.sh"

start_node
cat >"$work/bench.flow" <<'END'
process Plain(n: Number) -> Number { exec = ["echo", n] }
process PlainPrepared = Plain { prepare = "mkdir \"$CLUSTERD_PREPARED/bin\"" }
process Reserving = Plain { cpu = 0.25 }
process ReservingPrepared = PlainPrepared { cpu = 0.25 }
END
for name in {Plain,Reserving}{,Prepared}; do
	echo "workflow All$name(ns: [Number]) -> [Number] { each n in ns { $name(n) } }"
done >>"$work/bench.flow"
ctl process register "$work/bench.flow" >/dev/null || fail "the workflows are refused"
ctl workflow start --wait AllPlainPrepared '[1]' >/dev/null || fail "the environment cannot be prepared"

measure() { # PROCESS
	local began=${EPOCHREALTIME/[.,]/}
	ctl workflow start --wait "All$1" "[$(seq -s , "$steps")]" >/dev/null || fail "the workflow fails"
	echo $(((${EPOCHREALTIME/[.,]/} - began) / 1000)) >>"$work/$1.ms"
}
median() { sort -n | awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] }'; }

slowest=0
for name in Plain Reserving; do
	order=("$name" "${name}Prepared")
	for run in $(seq "$runs"); do
		measure "${order[run % 2]}"
		measure "${order[1 - run % 2]}"
	done
	without=$work/$name.ms with=$work/${name}Prepared.ms
	percent=$(paste "$with" "$without" | awk '{ printf "%.0f\n", 100 * $1 / $2 }' | median)
	echo "$steps steps of $name: $(median <"$without") ms, with prepare $(median <"$with") ms;" \
		"the median ratio is $percent % (target: at most 110 %)"
	slowest=$((percent > slowest ? percent : slowest))
done
stop_node
[ "$slowest" -le 110 ]
