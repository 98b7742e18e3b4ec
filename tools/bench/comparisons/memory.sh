# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# The resident memory of a node, without workflows and with 100,000 that wait for a timer.

measure_memory() { # empty|sleepers-100k
	use_build build
	"$build/tools/bench/clusterd-bench" --node "$CLUSTERD" --seconds 1 -o json --only "idle/$1" >bench.json 2>bench.log ||
		fail "$(tail -n 1 bench.log)"
	sed -n 's/.*"resident_mib":\([^,]*\),.*/0 0 0 0 0 \1/p' bench.json
}

plan_memory() {
	has_bench memory || return
	ratio "Resident MiB of an idle node" memory "memory empty" ""
	ratio "Resident MiB with 100,000 waiting workflows" memory "memory sleepers-100k" ""
}
