#!/bin/bash
# Does the cost of a put or a workflow, or the node's memory, grow with the rows stored? Fills one node with FEW rows
# and measures it, then another with MANY.
#
#   tools/bench/scale.sh [BUILD [FEW MANY [SECONDS]]]      default: build 1000000 10000000 4
#
# Exit code 1: CPU time or memory with MANY rows is more than 1.3 times that with FEW.
set -u -o pipefail
build=${1:-build} few=${2:-1000000} many=${3:-10000000} seconds=${4:-4}

# Prints the rate, the node's CPU time in microseconds and its resident MiB.
measure() { # ROWS RATE_KEY CPU_KEY OPTION...
	local rows=$1 rate=$2 cpu=$3 report key
	shift 3
	report=$("$build/tools/bench/clusterd-bench" --stored "$rows" --seconds "$seconds" -o json "$@") || return
	for key in "$rate" "$cpu" resident_mib; do
		grep -m 1 -o "\"$key\": *[0-9.]*" <<<"$report" | sed 's/.*: *//'
	done | paste -sd ' '
}

compare() { # NAME RATE_KEY CPU_KEY OPTION...
	local name=$1 small large
	shift
	small=$(measure "$few" "$@") && large=$(measure "$many" "$@") || exit 2
	awk -v name="$name" -v few="$few" -v many="$many" '{
		printf "%-10s %10d rows %9.0f /s %8.1f µs %8.1f MiB\n", name, few, $1, $2, $3
		printf "%-10s %10d rows %9.0f /s %8.1f µs %8.1f MiB\n", name, many, $4, $5, $6
		printf "%-10s %15s %9.2f x  %8.2f x  %8.2f x\n", name, "ratio", $4 / $1, $5 / $2, $6 / $3
		exit $5 > 1.3 * $2 || $6 > 1.3 * $3
	}' <<<"$small $large"
}

result=0
compare puts puts_per_s server_cpu_us --puts --connections 64 || result=1
compare workflows workflows_per_s node_cpu_us --only native/steps-3/64 || result=1
exit $result
