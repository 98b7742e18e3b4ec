# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# Workflows and key writes of this build: against release 0.11, against another build, and on three nodes against one.

bench() { # RATE_KEY CPU_KEY OPTION...
	"$build/tools/bench/clusterd-bench" --node "$CLUSTERD" --seconds "$seconds" -o json "${@:3}" >bench.json 2>bench.log ||
		fail "$(tail -n 1 bench.log)"
	sed -n "s/.*\"$1\":\([^,]*\),.*\"p99_ms\":\([^,]*\),.*\"$2\":\([^,]*\),.*/\1 \2 \3/p" bench.json
}

bench_puts() { bench puts_per_s server_cpu_us --puts --connections 64 "$@"; }

measure_workflows() { # BUILD NODES
	use_build "$1"
	bench workflows_per_s node_cpu_us --only "$([ "$2" = 1 ] && echo native || echo cluster)/steps-3/64"
}

measure_puts() { # BUILD NODES [leader]
	use_build "$1"
	[ "$2" != 1 ] || { bench_puts && return; }
	start a --expect 3
	for name in b c; do start "$name" --expect 3 --join "$(address_of a)"; done
	wait_for "three nodes form a cluster" agree a b c
	wait_for "all three vote" voters_are 3 a
	local addresses
	addresses=$(address_of a),$(address_of b),$(address_of c)
	[ -z "${3:-}" ] || addresses=$(address_of "$leader")
	CLUSTERD_TOKEN=$(cat a/token) bench_puts --address "$addresses"
}

has_bench() { needs "$1" "build it, or use --build" "$build/tools/bench/clusterd-bench"; }

build_ratios() { # VARIABLE
	local nodes title
	for nodes in 1 3; do
		title="$nodes node$([ "$nodes" = 1 ] || echo s)"
		ratio "$1: workflows/s, $title" rate "workflows build $nodes" "workflows $1 $nodes"
		ratio "$1: puts/s, $title" rate "puts build $nodes" "puts $1 $nodes"
	done
}

plan_baseline() { has_bench baseline && build_ratios baseline; }
plan_release() { has_bench release && has_release && build_ratios release; }

plan_scaling() {
	has_bench scaling || return
	ratio "3 nodes / 1 node: workflows/s" rate "workflows build 3" "workflows build 1"
	ratio "3 nodes / 1 node: puts/s" rate "puts build 3" "puts build 1"
}
