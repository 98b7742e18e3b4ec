# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# Plain tasks that are started in batches, against Celery and BullMQ on Redis. A durable Redis syncs each write, as
# clusterd always does. Celery stores only the last result of a batch, and the others store all.

measure_plain_tasks() { # py|mjs clusterd|celery|bullmq [durable]
	local program=(node "${programs:-}/queues.mjs" "$2") sync=()
	[ "$1" = mjs ] || program=(/usr/bin/python3 -B "$root/tools/bench/plain_tasks/queues.py" "$2")
	export PYTHONPATH=$root/sdk/python C_FORCE_ROOT=1 DURABLE=$(($# == 3))
	if [ "$2" = clusterd ]; then
		use_build build
		start_node
		export CLUSTERD_DATA_DIR=$data
	else
		[ "$DURABLE" = 0 ] || sync=(--appendonly yes --appendfsync always)
		redis-server --bind 127.0.0.1 "${sync[@]}" >>node.log 2>&1 &
		wait_for "Redis responds" redis-cli ping 2>/dev/null
	fi
	"${program[@]}" worker >>node.log 2>&1 &
	timeout $((seconds + 2 * patience)) "${program[@]}" "$seconds"
}

plain_task_ratios() { # TITLE py|mjs PEER
	ratio "$1, durable: tasks/s" rate "plain_tasks $2 clusterd" "plain_tasks $2 $3 durable"
	ratio "$1, default settings: tasks/s" rate "plain_tasks $2 clusterd" "plain_tasks $2 $3"
}

plan_celery() {
	needs Celery "install redis-server" redis-server || return
	/usr/bin/python3 -c 'import celery, redis' 2>/dev/null ||
		{ echo "Skipping Celery: install python3-celery and python3-redis" && return 1; }
	plain_task_ratios Celery py celery
}

plan_bullmq() {
	needs BullMQ "install redis-server" redis-server || return
	[ -d "${BULLMQ_MODULES:-}/bullmq" ] || { echo "Skipping BullMQ: it is missing; set BULLMQ_MODULES" && return 1; }
	prepare_node bullmq || return
	cp "$root/tools/bench/plain_tasks/queues.mjs" "$programs/"
	ln -sfn "$(realpath "$BULLMQ_MODULES/bullmq")" "$programs/node_modules/bullmq"
	plain_task_ratios BullMQ mjs bullmq
}
