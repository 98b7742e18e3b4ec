# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# Plain tasks, against Celery and BullMQ on Redis. Both sides of a ratio start their tasks in the same way. A durable
# Redis syncs each write, as clusterd always does. Celery stores only the last result of a batch, and the others store all.

celery_python=${CLUSTERD_PYTHON:-python3}

# The third argument is the number of clients that start tasks singly. The latencies are those of a start.
measure_plain_tasks() { # py|mjs clusterd|celery|bullmq CLIENTS|bulk [durable|volatile default|tuned|wide]
	local system=$2 sync=() all worker loaded
	local program=(node "${programs:-}/queues.mjs" "$system")
	[ "$1" = mjs ] || program=("$celery_python" -B "$root/tools/bench/plain_tasks/queues.py" "$system")
	PYTHONPATH=$root/sdk/python:$root/tools/bench/restate
	export PYTHONPATH C_FORCE_ROOT=1 STARTS=$3 STORAGE=${4:-} SETTINGS=${5:-}
	if [ "$system" = clusterd ]; then
		use_build build
		start_node
		export CLUSTERD_DATA_DIR=$data
	else
		[ "$STORAGE" = volatile ] || sync=(--appendonly yes --appendfsync always)
		redis-server --bind 127.0.0.1 "${sync[@]}" >>node.log 2>&1 &
		wait_for "Redis responds" redis-cli ping 2>/dev/null
	fi
	"${program[@]}" worker >>node.log 2>&1 &
	worker_pid=$!
	timeout "$patience" "${program[@]}" 0 >/dev/null || fail "the warm-up fails"
	all=$(servers_cpu_us) worker=$(cpu_us "$worker_pid")
	loaded=$(timeout $((seconds + 2 * patience)) "${program[@]}" "$seconds") || fail "the load fails"
	all=$(($(servers_cpu_us) - all)) worker=$(($(cpu_us "$worker_pid") - worker))
	echo "$loaded" | awk -v all=$all -v worker=$worker '{ print $1, $2, (all - worker) / $4, worker / $4, $3 }'
}

# Both sides have two child processes, and one client.
measure_processes() { # clusterd|celery empty|computing [default|tuned]
	export PROCESSES=2 ROUNDS=0
	[ "$2" = empty ] || ROUNDS=500000
	measure_plain_tasks py "$1" 1 durable "${3:-}"
}

tree_memory() { # PID: prints the proportional set size of the process and of each descendant
	local child children
	grep '^Pss:' "/proc/$1/smaps_rollup"
	children=$(cat /proc/"$1"/task/*/children)
	for child in $children; do tree_memory "$child"; done
}

measure_processes_memory() { # clusterd|celery [default|tuned]
	measure_processes "$1" empty "${2:-}" >/dev/null
	tree_memory "$worker_pid" | awk '{ sum += $2 } END { print 0, 0, 0, 0, 0, sum / 1024 }'
}

peer_series() { # py|mjs CLIENTS|bulk durable|volatile
	case $1 in
	py) with_settings "plain_tasks py celery $2 $3" tuned default wide ;;
	mjs) with_settings "plain_tasks mjs bullmq $2 $3" tuned default ;;
	esac
}

single_start_ratios() { # PEER py|mjs CLIENTS durable|volatile
	local title ours="plain_tasks $2 clusterd $3" theirs
	title="$1, $4, $3 client$([ "$3" = 1 ] || echo s):" theirs=$(peer_series "${@:2}")
	ratios_with_values "$title tasks/s" rate "$ours" "$theirs"
	ratios_with_values "$title p50 ms of a start" latency "$ours" "$theirs"
	ratios_with_values "$title p99 ms of a start" p99 "$ours" "$theirs"
}

has_celery() {
	needs Celery "install redis-server" redis-server || return
	"$celery_python" -c 'import celery, redis' 2>/dev/null ||
		{ echo "Skipping Celery: pip install celery redis" && return 1; }
}

has_bullmq() {
	needs BullMQ "install redis-server" redis-server || return
	[ -d "${BULLMQ_MODULES:-}/bullmq" ] || { echo "Skipping BullMQ: it is missing; set BULLMQ_MODULES" && return 1; }
	prepare_node bullmq || return
	cp "$root/tools/bench/plain_tasks/queues.mjs" "$programs/"
	ln -sfn "$(realpath "$BULLMQ_MODULES/bullmq")" "$programs/node_modules/bullmq"
}

plan_celery() { has_celery && for clients in 1 16; do single_start_ratios Celery py "$clients" durable; done; }
plan_bullmq() { has_bullmq && for clients in 1 16; do single_start_ratios BullMQ mjs "$clients" durable; done; }

plan_processes() {
	local load
	has_celery || return
	for load in empty computing; do
		ratio "Celery, durable, 2 processes, $load: tasks/s" rate "processes clusterd $load" \
			"$(with_settings "processes celery $load" tuned default)"
	done
	ratio "Celery, durable, 2 processes: MiB of the worker" memory "processes_memory clusterd" \
		"$(with_settings "processes_memory celery" tuned default)"
}

plan_volatile() {
	has_celery && single_start_ratios Celery py 1 volatile
	has_bullmq && single_start_ratios BullMQ mjs 1 volatile
}

plan_bulk() {
	local storage
	# Celery sends a message for each task, even for a group.
	ratio "Python, our bulk starts / our single starts: tasks/s" rate "plain_tasks py clusterd "{bulk,1}
	has_bullmq || return
	for storage in durable volatile; do
		ratio "BullMQ, $storage, bulk starts: tasks/s" rate "plain_tasks mjs clusterd bulk" "$(peer_series mjs bulk $storage)"
	done
}
