# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# Batch work against HyperQueue and Snakemake: an array of empty tasks, and chains of three steps that pass a small file.
# Each task asks for one CPU. The latency is that of the whole load, without the start of the servers.

batch_tasks=1000 batch_chains=200 batch_waiting=1000000
# shellcheck disable=SC2016 # expanded by the step's shell
batch_step='cat $0 >$1; echo $2 >>$1; echo $1' # No two files are equal, so the store must keep each.

write_batch_flows() {
	echo start >first
	echo "job array { count = $batch_tasks  cpu = 1  exec = [\"/bin/true\"] }" >array.flow
	cat >chains.flow <<-END
		import File
		process Add(file: File, n: Number) -> File {
		  exec = ["sh", "-ec", "$batch_step", file, "out", n]  stdout = text  cpu = 1
		}
		workflow Main(file: File, count: Number) -> [File] {
		  each n in range(count) { Add(Add(Add(file, n), n), n) }
		}
	END
}

run_batch_clusterd() { # array|chains
	[ "$1" = chains ] || { ctl job run --wait array.flow && return; }
	[ "$(ctl run chains.flow first "$batch_chains" | grep -oE '[0-9a-f]{64}' | sort -u | wc -l)" = "$batch_chains" ]
}

run_batch_snakemake() { # array|chains COUNT
	STEP=$batch_step snakemake "$1" --snakefile "$root/tools/bench/batch/Snakefile" --config "count=$2" --quiet all \
		--cores "$(nproc)" --scheduler greedy --max-jobs-per-timespan 100000/1s
}

measure_batch() { # array|chains clusterd|hyperqueue|snakemake
	local count=$batch_tasks steps=$batch_tasks started cpu='' ms
	[ "$1" = array ] || count=$batch_chains steps=$((3 * batch_chains))
	write_batch_flows
	[ "$2" != clusterd ] || { use_build build && start_node_of_user && cpu=$(servers_cpu_us); }
	sync -f .
	started=$(now_ms)
	case $2 in
	clusterd) run_batch_clusterd "$1" >log 2>&1 ;;
	snakemake) XDG_CACHE_HOME=$PWD run_batch_snakemake "$1" "$count" >log 2>&1 ;;
	hyperqueue) python3 -B "$root/tools/bench/batch/hq.py" "$1" "$count" "$batch_step" >log 2>&1 && ms=$(<ms) ;;
	esac || fail "$(tail -n 1 log)"
	ms=${ms:-$(($(now_ms) - started))}
	echo "$((steps * 1000 / ms)) $ms ${cpu:+$((($(servers_cpu_us) - cpu) / steps))}"
}

# Runs chains whose results all exist. Snakemake's files are only created, so it has no metadata to read, which favors it.
measure_resumed() { # clusterd|snakemake STEPS
	local count=$(($2 / 3)) started stage ms
	write_batch_flows
	if [ "$1" = clusterd ]; then
		sed -i 's/  cpu = 1$//' chains.flow
		use_build build
		start_node
		{ ctl setting set value_max 8388608 && "$CLUSTERCTL" --data-dir "$data" run chains.flow first "$count"; } >log 2>&1 ||
			fail "$(tail -n 1 log)"
	else
		for stage in 0 1 2; do seq -f "%.0f.stage$stage" 0 $((count - 1)) | xargs touch; done
	fi
	sync -f .
	started=$(now_ms)
	case $1 in
	clusterd) ctl run chains.flow first "$count" --resume ;;
	snakemake) XDG_CACHE_HOME=$PWD run_batch_snakemake chains "$count" ;;
	esac >log 2>&1 || fail "$(tail -n 1 log)"
	ms=$(($(now_ms) - started))
	case $1 in
	clusterd) [ "$(sql 'SELECT count(*) FROM reused_call')" = "$2" ] ;;
	snakemake) [ -z "$(find . -maxdepth 1 -name '*.stage?' -size +0)" ] ;;
	esac || fail "some steps have run"
	echo "$(($2 * 1000 / ms)) $ms"
}

# One instance for each step. A service has reserved the node's CPUs, so all of them wait.
measure_waiting_steps() {
	use_build build
	start_node
	cat >waiting.flow <<-END
		job busy { type = service  cpu = $(nproc)  exec = ["sleep", "infinity"] }
		process Work(n: Number) -> () { exec = ["true"]  cpu = 1 }
		workflow Sample(n: Number) -> () { Work(n) }
	END
	{ ctl process register waiting.flow && ctl job start busy; } >log 2>&1 || fail "$(tail -n 1 log)"
	seq -f '{"n": %.0f}' "$batch_waiting" | split --lines 50000 - part-
	for part in part-*; do ctl workflow start Sample --each "$part" >/dev/null 2>log || fail "$(tail -n 1 log)"; done
	[ "$(sql "SELECT count(*) FROM pi_call WHERE state = 'ready'")" = "$batch_waiting" ] || fail "not all steps wait"
	awk '$1 == "VmHWM:" { print "0 0 0 0 0", $2 / 1024 }' "/proc/$node/status"
}

plan_batch_against() { # NAME
	ratio "$1: ms for $batch_tasks tasks" latency "batch array clusterd" "batch array ${1,,}"
	ratio "$1: ms for $((3 * batch_chains)) dependent steps" latency "batch chains clusterd" "batch chains ${1,,}"
}

plan_hyperqueue() {
	python3 -c 'import hyperqueue' 2>/dev/null || { echo "Skipping hyperqueue: pip install hyperqueue" && return; }
	plan_batch_against HyperQueue
}

plan_snakemake() { needs snakemake "pip install snakemake" snakemake && plan_batch_against Snakemake; }
plan_waiting() { ratio "Peak MiB with $batch_waiting steps that wait for a CPU" memory waiting_steps ""; }

plan_resume() {
	needs resume "pip install snakemake" snakemake || return 0
	ratio "Snakemake: ms to resume 3000 finished steps" latency "resumed clusterd 3000" "resumed snakemake 3000"
	ratio "ms to resume 30000 steps, against 3000" latency "resumed clusterd 30000" "resumed clusterd 3000"
}
