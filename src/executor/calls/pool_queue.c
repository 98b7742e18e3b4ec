/* The adaptive queue in front of a pool's children.
 *
 * The leader sends a pool its next call only after the previous result is committed, so a pool that accepts one call
 * for each child spends most of its time waiting for the disk. While calls are short, the pool therefore asks for more,
 * and keeps them here. Each child still receives one call at a time, because a program may depend on that, and because
 * a line cannot be taken back once it is written. A queued call has not started: its timeouts do not run, a crash does
 * not affect it, and it goes to the first child that is free.
 *
 * If the queue stalls, the pool returns the extra calls to the leader, which can send them to another node. */
#include "executor/calls/pool.h"

#include "base/memory.h"

#define DEPTH_MAX 64
#define QUEUE_TARGET_US 20000 /* the amount of work to keep for each child */
#define STALL_MS 200
#define SAMPLE_MAX_MS 100 /* one longer call empties the queue just the same, and is forgotten sooner */
#define AVERAGE_OF 8

/* A call counts against `rate` and `concurrency`, and has met its `start_timeout`, once it is dispatched. Calls with
 * these settings must not wait here. Calls with files would hold disk space while they wait. */
static bool may_queue(const struct definition *process)
{
	const struct process_settings *settings = &process->settings;
	return settings->rate_count == 0 && settings->concurrency == 0 && settings->start_timeout == 0 &&
	       process->argument_files.size == 0 && process->result_files.size == 0;
}

void pool_queue_init(struct pool *pool, const struct definition *process)
{
	TAILQ_INIT(&pool->waiting);
	pool->depth = pool->executor->options.pool_queues && may_queue(process) ? 1 : 0;
}

void pool_queue_add(struct pool *pool, struct pool_call *call)
{
	call->queued_at = loop_now(pool->executor->loop);
	TAILQ_INSERT_TAIL(&pool->waiting, &call->call, waiting);
	pool->waiting_count++;
	if (pool->depth != 0)
		executor_wake_by(pool->executor, call->queued_at + STALL_MS);
}

static uint32_t credit_of(const struct pool *pool)
{
	return pool->depth * pool->executor->options.pool_children;
}

/* The clock counts milliseconds, so most short calls measure 0 and a few 1. Their average is still right. */
void pool_queue_observe(struct pool *pool, struct pool_call *call)
{
	if (pool->depth == 0)
		return;
	msec took = msec_earlier(loop_now(pool->executor->loop) - call->call.clock.started, SAMPLE_MAX_MS);
	pool->call_us = (pool->call_us * (AVERAGE_OF - 1) + (uint32_t)took * 1000) / AVERAGE_OF;
	uint32_t fitting = QUEUE_TARGET_US / (pool->call_us + 1);
	if (pool->depth > fitting)
		pool->depth = fitting > 0 ? fitting : 1;
	else if (pool->depth < fitting && pool->depth < DEPTH_MAX)
		pool->depth++;
	call->call.pool_calls = credit_of(pool);
}

/* The number of calls that would not be here if the depth were 1. */
static uint32_t count_extra(const struct pool *pool)
{
	uint32_t children = pool->executor->options.pool_children;
	uint32_t calls = pool->waiting_count;
	const struct pool_child *child;
	TAILQ_FOREACH (child, &pool->children, link)
		calls += pool_child_load(child) - child->abandoned_count;
	uint32_t extra = calls > children ? calls - children : 0;
	return extra < pool->waiting_count ? extra : pool->waiting_count;
}

msec pool_queue_tick(struct pool *pool, msec now)
{
	if (pool->depth == 0 || count_extra(pool) == 0)
		return MSEC_NEVER;
	msec stalls_at = ((struct pool_call *)TAILQ_FIRST(&pool->waiting))->queued_at + STALL_MS;
	if (now < stalls_at)
		return stalls_at;
	pool->depth = 1;
	for (uint32_t extra = count_extra(pool); extra > 0 && !TAILQ_EMPTY(&pool->waiting); extra--) {
		struct call *call = TAILQ_LAST(&pool->waiting, call_queue);
		TAILQ_REMOVE(&pool->waiting, call, waiting);
		pool->waiting_count--;
		call->pool_calls = credit_of(pool);
		call_requeue(call);
		mem_free(call);
	}
	return MSEC_NEVER;
}
