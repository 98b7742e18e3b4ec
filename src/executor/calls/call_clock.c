/* The time limits of calls. The executor enforces `timeout` and `heartbeat` itself, because only it knows when a child
 * has received a call and what the child has written to stderr. While it has a call, it keeps renewing the leader's
 * deadline, which therefore expires only when the node cannot be reached. */
#include "executor/calls/call.h"
#include "executor/calls/output.h"

#define RENEWAL_MIN_MS 10
#define LIMIT_MAX_MS ((msec)1 << 53)

static bool is_earlier(const void *left, const void *right)
{
	const struct call *a = left;
	const struct call *b = right;
	return a->clock.due != b->clock.due ? a->clock.due < b->clock.due : a < b;
}

static void note_index(void *item, size_t index)
{
	((struct call *)item)->clock.index = index;
}

void call_clocks_init(struct executor *executor)
{
	executor->clocks = (struct heap){.before = is_earlier, .moved = note_index};
}

/* The call is checked more often than its shorter limit, so these changes need not move it in the heap. */
void call_started(struct call *call, struct piped *child)
{
	call->running_in = child;
	call->clock.started = call->clock.heard = loop_now(call->executor->loop);
}

void call_clock_stop(struct call *call)
{
	if (call->clock.index != HEAP_OUT)
		heap_remove(&call->executor->clocks, call->clock.index);
}

static msec deadline_of(const struct call *call)
{
	if (call->running_in == NULL)
		return MSEC_NEVER;
	msec silent = call->clock.heartbeat > 0 ? call->clock.heard + call->clock.heartbeat : MSEC_NEVER;
	return msec_earlier(call->clock.started + call->clock.timeout, silent);
}

static msec next_check(const struct call *call, msec now)
{
	msec heartbeat = call->clock.heartbeat > 0 ? call->clock.heartbeat : MSEC_NEVER;
	/* If the timeout is computed, the leader's deadline is the default timeout. */
	msec period = msec_earlier(msec_earlier(call->clock.timeout, PROCESS_TIMEOUT_DEFAULT), heartbeat) / 3;
	return msec_earlier(deadline_of(call), now + (period > RENEWAL_MIN_MS ? period : RENEWAL_MIN_MS));
}

void executor_limit(struct executor *executor, struct executor_key key, msec timeout, msec heartbeat)
{
	struct call *call = call_find(executor, key);
	if (call == NULL || call->clock.index != HEAP_OUT || timeout <= 0)
		return;
	call->clock.timeout = msec_earlier(timeout, LIMIT_MAX_MS);
	call->clock.heartbeat = msec_earlier(heartbeat, LIMIT_MAX_MS);
	call->clock.due = next_check(call, loop_now(executor->loop));
	heap_insert(&executor->clocks, call);
	executor_wake_by(executor, call->clock.due);
}

static void time_out(struct call *call, msec now)
{
	struct executor *executor = call->executor;
	struct buffer message = BUFFER_EMPTY;
	struct executor_result result = {.key = call->key, .failed = true, .timed_out = true};
	if (now >= call->clock.started + call->clock.timeout)
		buffer_format(&message, "it did not finish within its timeout of %lld ms",
		              (long long)call->clock.timeout);
	else
		buffer_format(&message, "no heartbeat came for %lld ms", (long long)call->clock.heartbeat);
	output_stderr(&message, piped_complaints(call->running_in));
	result.value = buffer_slice(&message);
	call->failed = true;
	executor_abandon(executor, result.key);
	executor->handler.finished(executor->context, &result);
	buffer_finish(&message);
}

msec call_clocks_tick(struct executor *executor, msec now)
{
	struct call *call;
	while ((call = heap_top(&executor->clocks)) != NULL && call->clock.due <= now) {
		if (deadline_of(call) <= now) {
			time_out(call, now);
			continue;
		}
		call->clock.due = next_check(call, now);
		heap_fix(&executor->clocks, call->clock.index);
		executor->handler.renew(executor->context, call->key);
	}
	return call != NULL ? call->clock.due : MSEC_NEVER;
}
