/* Counts the outcomes of workflows, calls and tasks as the leader applies them. */
#include "node/metrics.h"

#include "coordinator/state/code.h"
#include "node/calls/calls.h"

const char *const workflow_outcomes[METRIC_OUTCOMES] = {"completed", "failed", "cancelled", "stuck"};
const char *const call_outcomes[METRIC_OUTCOMES] = {"succeeded", "failed", "timed_out", "invalid_result"};
const char *const task_outcomes[METRIC_OUTCOMES] = {"completed", "failed", "stopped", "lost"};

/* Before it is ready, a new leader applies entries that its predecessor may have counted. */
static bool counts(const struct node *node)
{
	return node->leader && node->ready;
}

static void count(uint64_t *counters, const char *const *names, const char *outcome)
{
	for (size_t i = 0; i < METRIC_OUTCOMES; i++)
		counters[i] += strcmp(names[i], outcome) == 0;
}

static const char *outcome_of(const struct command_returned *returned)
{
	if (!returned->failed)
		return "succeeded";
	if (returned->cause == CAUSE_TIMEOUT)
		return "timed_out";
	return returned->cause == CAUSE_TYPE || returned->cause == CAUSE_LIMIT ? "invalid_result" : "failed";
}

/* Each is given the duration of the activation in which it ran. */
static void count_quick(struct node *node, struct quick_attempts quick, msec started, msec now)
{
	const uint32_t attempts[METRIC_OUTCOMES] = {quick.succeeded, quick.failed, quick.timed_out, quick.too_large};
	for (size_t i = 0; i < METRIC_OUTCOMES; i++) {
		node->metrics.calls[i] += attempts[i];
		for (uint32_t n = 0; n < attempts[i] && started != MSEC_NEVER; n++)
			histogram_add(&node->metrics.call_duration, (now - started) * 1000);
	}
}

void metrics_count_command(struct node *node, const struct command *command)
{
	struct quick_attempts quick = machine_take_quick_attempts(node->machine);
	if (command->kind != COMMAND_RESULTS || !counts(node))
		return;
	msec now = node->host->clock.now(node->context);
	msec activated = MSEC_NEVER;
	for (size_t i = 0; i < command->results.count; i++) {
		const struct command_returned *returned = &command->results.returned[i];
		struct call_id call = {command->results.instance, returned->ref, returned->attempt};
		msec started = dispatch_started(calls_dispatcher(node), call);
		if (ref_is_activation(returned->ref)) {
			activated = msec_earlier(activated, started);
			continue;
		}
		count(node->metrics.calls, call_outcomes, outcome_of(returned));
		if (started != MSEC_NEVER)
			histogram_add(&node->metrics.call_duration, (now - started) * 1000);
	}
	count_quick(node, quick, activated, now);
}

void metrics_count_effect(struct node *node, const struct effect *effect)
{
	if (effect->kind == EFFECT_FINISHED && counts(node))
		count(node->metrics.workflows, workflow_outcomes, effect->state);
	else if (effect->kind == EFFECT_ALLOCATION_ENDED && counts(node))
		count(node->metrics.tasks, task_outcomes, effect->state);
}

const struct node_metrics *node_metrics(const struct node *node)
{
	return &node->metrics;
}

msec node_longest_wait(const struct node *node)
{
	msec queued = dispatch_oldest_queued(calls_dispatcher(node));
	return queued != MSEC_NEVER ? node->host->clock.now(node->context) - queued : 0;
}
