#!/bin/bash
# RPC from the leader to a follower, alternating with its baselines: 64-byte calls at 64 in flight against a libevent echo,
# and a stream of 1 GiB against a plain TCP copy. Exits with 1 if a median is below half its baseline's rate, if a node grows
# by more than 32 MiB, or if there is an election.
#
#   tools/bench/rpc.sh [BUILD [ROUNDS]]      default: build/release 5
# shellcheck disable=SC2154 # variables of the sourced files
build=$(realpath "${1:-build/release}") rounds=${2:-5}
calls=1000000 chunks=16384
baseline=$build/tools/bench/clusterd-rpc-baseline
. "$(dirname "$0")/../../tests/extension/probe_lib.sh" "$build/src/daemon/clusterd" "$build/tools/clusterctl/clusterctl" \
	"$build/tests/extension"
export CLUSTERD_EXTENSION=probe
trap 'exec 2>/dev/null; cleanup_nodes' EXIT

median() { sort -n "$work/$1.ms" | awk '{ v[NR] = $1 } END { print v[int((NR + 1) / 2)] }'; }
compare() { # NAME AMOUNT UNIT
	awk -v name="$1" -v amount="$2" -v unit="$3" -v own="$(median "$1")" -v bare="$(median "$1-baseline")" 'BEGIN {
		printf "%-7s %9.0f %-7s  baseline %9.0f  ratio %.2f\n", name, amount * 1000 / own, unit, amount * 1000 / bare, bare / own
		exit bare / own < 0.5
	}'
}

start a --expect 3
start b --expect 3 --join "$(address_of a)"
start c --expect 3 --join "$(address_of a)"
until_true "three members" all_see 3 alive a b c >/dev/null
until_true "a leader" agree a b c >/dev/null
read -r follower _ < <(others_of "$leader")
term=$(status_field a term)
leader_before=$(peak_kib "$leader") follower_before=$(peak_kib "$follower")

for ((round = 0; round < rounds; round++)); do
	"$baseline" echo $calls 64 64 >>"$work/unary-baseline.ms" || fail "the echo failed"
	read -r answered elapsed < <(timeout=100s probe "$leader" flood "$follower" $calls 64 64)
	[ "$answered" = $calls ] || fail "only $answered calls succeeded"
	echo "$elapsed" >>"$work/unary.ms"
	"$baseline" copy $chunks >>"$work/stream-baseline.ms" || fail "the copy failed"
	read -r state _ _ elapsed < <(timeout=100s probe "$leader" upload "$follower" $chunks unchecked)
	[ "$state" = intact ] || fail "the stream failed"
	echo "$elapsed" >>"$work/stream.ms"
done

code=0
compare unary $calls calls/s || code=1
compare stream $((chunks / 16)) MiB/s || code=1
grown=($(($(peak_kib "$leader") - leader_before)) $(($(peak_kib "$follower") - follower_before)))
elections=$(($(status_field a term) - term))
echo "peak memory grew by ${grown[0]} KiB (sender) and ${grown[1]} KiB (receiver); $elections elections"
[ $code = 0 ] && [ "${grown[0]}" -le 32768 ] && [ "${grown[1]}" -le 32768 ] && [ $elections = 0 ]
