# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# Plain tasks, against Celery and BullMQ on Redis. Both sides of a ratio start their tasks in the same way. A durable
# Redis syncs each write, as clusterd always does. Celery stores only one result in 500, and the others store all.

measure_plain_tasks() { # py|mjs clusterd|celery|bullmq single|bulk [durable|volatile default|tuned|wide]
	local program=(node "${programs:-}/queues.mjs" "$2") sync=()
	[ "$1" = mjs ] || program=(/usr/bin/python3 -B "$root/tools/bench/plain_tasks/queues.py" "$2")
	export PYTHONPATH=$root/sdk/python C_FORCE_ROOT=1 STARTS=$3 STORAGE=${4:-} SETTINGS=${5:-}
	if [ "$2" = clusterd ]; then
		use_build build
		start_node
		export CLUSTERD_DATA_DIR=$data
	else
		[ "$STORAGE" = volatile ] || sync=(--appendonly yes --appendfsync always)
		redis-server --bind 127.0.0.1 "${sync[@]}" >>node.log 2>&1 &
		wait_for "Redis responds" redis-cli ping 2>/dev/null
	fi
	"${program[@]}" worker >>node.log 2>&1 &
	timeout $((seconds + 2 * patience)) "${program[@]}" "$seconds"
}

plain_task_ratios() { # TITLE py|mjs PEER single|bulk [MORE_SETTINGS]
	local storage peer
	for storage in durable volatile; do
		peer="plain_tasks $2 $3 $4 $storage"
		ratio "$1, $storage, $4 starts: tasks/s" rate "plain_tasks $2 clusterd $4" \
			"$peer default,$peer tuned${5:+,$peer $5}"
	done
}

plan_celery() {
	needs Celery "install redis-server" redis-server || return
	/usr/bin/python3 -c 'import celery, redis' 2>/dev/null ||
		{ echo "Skipping Celery: install python3-celery and python3-redis" && return 1; }
	plain_task_ratios Celery py celery single wide
	# Celery sends a message for each task, even for a group.
	ratio "Python, our bulk starts / our single starts: tasks/s" rate "plain_tasks py clusterd "{bulk,single}
}

plan_bullmq() {
	needs BullMQ "install redis-server" redis-server || return
	[ -d "${BULLMQ_MODULES:-}/bullmq" ] || { echo "Skipping BullMQ: it is missing; set BULLMQ_MODULES" && return 1; }
	prepare_node bullmq || return
	cp "$root/tools/bench/plain_tasks/queues.mjs" "$programs/"
	ln -sfn "$(realpath "$BULLMQ_MODULES/bullmq")" "$programs/node_modules/bullmq"
	plain_task_ratios BullMQ mjs bullmq single
	plain_task_ratios BullMQ mjs bullmq bulk
}
