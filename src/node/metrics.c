/* Counts the outcomes of workflows, calls and tasks as the leader applies them. */
#include "node/metrics.h"

#include "base/memory.h"
#include "base/utf8.h"
#include "coordinator/state/functions/code.h"
#include "coordinator/state/instances/ended_attempts.h"
#include "coordinator/state/instances/process_facts.h"
#include "node/calls/calls.h"

#include <assert.h>

const char *const workflow_outcomes[METRIC_OUTCOMES] = {"completed", "failed", "cancelled", "stuck"};
const char *const call_outcomes[METRIC_OUTCOMES] = {"succeeded", "failed", "timed_out", "invalid_result"};
const char *const task_outcomes[METRIC_OUTCOMES] = {"completed", "failed", "stopped", "lost"};
const char *const request_outcomes[METRIC_REQUEST_OUTCOMES] = {"replied", "refused", "unanswered"};

/* Before it is ready, a new leader applies entries that its predecessor may have counted. */
static bool counts(const struct node *node)
{
	return node->leader && node->ready;
}

static void count(uint64_t *counters, const char *const *names, const char *outcome)
{
	for (size_t i = 0; i < METRIC_OUTCOMES; i++) {
		if (strcmp(names[i], outcome) == 0) {
			counters[i]++;
			return;
		}
	}
}

/* Takes the entry "(other)" if the name is new and the table is full. */
static struct named_metrics *find_named(struct named_metrics **table, struct slice name)
{
	struct named_metrics *found;
	HASH_FIND(hh, *table, name.data, name.size, found);
	if (found == NULL && HASH_COUNT(*table) >= METRIC_NAMES_MAX) {
		name = SLICE(METRIC_OTHER_NAMES);
		HASH_FIND(hh, *table, name.data, name.size, found);
	}
	if (found == NULL) {
		found = mem_zero(sizeof *found + name.size + 1);
		memcpy(found->name, name.data, name.size);
		HASH_ADD_KEYPTR(hh, *table, found->name, name.size, found);
	}
	return found;
}

static struct named_metrics *find_step(struct node_metrics *metrics, const struct ended_attempt *ended)
{
	if (ended->run == NULL)
		return find_named(&metrics->by_step, ended->process->name);
	char name[512];
	size_t size = ended->process->name.size;
	assert(size < sizeof name / 2);
	struct slice run = utf8_cut(text_slice(ended->run), sizeof name / 2);
	memcpy(name, ended->process->name.data, size);
	name[size++] = '/';
	memcpy(name + size, run.data, run.size);
	return find_named(&metrics->by_run, (struct slice){name, size + run.size});
}

static void count_attempt(struct node_metrics *metrics, const struct ended_attempt *ended, msec started, msec now)
{
	struct named_metrics *named = ended->process != NULL ? find_step(metrics, ended) : NULL;
	metrics->calls[ended->outcome]++;
	if (named != NULL)
		named->outcomes[ended->outcome]++;
	if (started != MSEC_NEVER)
		histogram_add(&metrics->call_duration, (now - started) * 1000);
	if (started != MSEC_NEVER && named != NULL)
		histogram_add(&named->duration, (now - started) * 1000);
}

/* A run that ended within an activation is given the duration of that activation. */
void metrics_count_command(struct node *node, const Log__Entry *command)
{
	if ((command_kind(command) != COMMAND_RESULTS && command_kind(command) != COMMAND_ALLOCATIONS) || !counts(node))
		return;
	const struct dispatch *dispatch = calls_dispatcher(node);
	const struct ended_attempts *ended = machine_ended_attempts(node->machine);
	msec now = node->host->clock.now(node->context);
	msec activated = MSEC_NEVER;
	for (size_t i = 0; command_kind(command) == COMMAND_RESULTS && i < command->results->n_returned; i++) {
		const Log__Returned *returned = command->results->returned[i];
		struct call_id call = {command->results->instance, returned->ref, returned->attempt};
		if (ref_is_activation(returned->ref))
			activated = msec_earlier(activated, dispatch_started(dispatch, call));
	}
	for (const struct ended_attempt *each = ended->all; each < ended->all + ended->count; each++) {
		struct call_id call = {each->instance, each->ref, each->attempt};
		count_attempt(&node->metrics, each, each->attempt != 0 ? dispatch_started(dispatch, call) : activated,
		              now);
	}
}

void metrics_count_effect(struct node *node, const struct effect *effect)
{
	if (effect->kind == EFFECT_FINISHED && counts(node)) {
		struct named_metrics *named = find_named(&node->metrics.by_workflow, effect->workflow->name);
		count(node->metrics.workflows, workflow_outcomes, effect->state);
		count(named->outcomes, workflow_outcomes, effect->state);
		histogram_add(&named->duration, (effect->elapsed > 0 ? effect->elapsed : 0) * 1000);
	} else if (effect->kind == EFFECT_REPLIED && counts(node)) {
		for (size_t i = 0; i < METRIC_REQUEST_OUTCOMES; i++)
			node->metrics.requests[i] += strcmp(request_outcomes[i], effect->state) == 0;
	} else if (effect->kind == EFFECT_ALLOCATION_ENDED && counts(node)) {
		count(node->metrics.tasks, task_outcomes, effect->state);
	}
}

static void free_named(struct named_metrics **table)
{
	struct named_metrics *named = *table;
	HASH_CLEAR(hh, *table);
	while (named != NULL) {
		struct named_metrics *next = named->hh.next;
		mem_free(named);
		named = next;
	}
}

void metrics_finish(struct node_metrics *metrics)
{
	free_named(&metrics->by_workflow);
	free_named(&metrics->by_step);
	free_named(&metrics->by_run);
	free_named(&metrics->by_wait);
	free_named(&metrics->by_backlog);
}

const struct node_metrics *node_metrics(const struct node *node)
{
	return &node->metrics;
}

static void count_waits(void *table, struct slice process, uint64_t calls, msec waited)
{
	struct named_metrics *named = find_named(table, process);
	named->waiting += calls;
	named->longest_wait = waited > named->longest_wait ? waited : named->longest_wait;
}

msec node_measure_waits(struct node *node)
{
	msec longest = 0;
	for (struct named_metrics *named = node->metrics.by_wait; named != NULL; named = named->hh.next) {
		named->waiting = 0;
		named->longest_wait = 0;
	}
	calls_each_wait(node, count_waits, &node->metrics.by_wait);
	for (const struct named_metrics *named = node->metrics.by_wait; named != NULL; named = named->hh.next)
		longest = named->longest_wait > longest ? named->longest_wait : longest;
	return longest;
}

uint64_t node_events_emitted(const struct node *node)
{
	return counts(node) ? machine_last_event(node->machine) : 0;
}

void node_measure_backlogs(struct node *node)
{
	for (struct named_metrics *named = node->metrics.by_backlog; named != NULL; named = named->hh.next)
		named->delayed = named->queued = 0;
	const struct process_facts *facts = counts(node) ? machine_process_facts(node->machine) : NULL;
	for (; facts != NULL; facts = facts->hh.next) {
		if (facts->delayed + facts->queued == 0)
			continue;
		struct named_metrics *named = find_named(&node->metrics.by_backlog, facts->name);
		named->delayed += facts->delayed;
		named->queued += facts->queued;
	}
}

void metrics_forget_namespace(struct node_metrics *metrics, struct slice prefix)
{
	struct named_metrics **const tables[] = {&metrics->by_workflow, &metrics->by_step, &metrics->by_run,
	                                         &metrics->by_wait, &metrics->by_backlog};
	struct named_metrics *one, *next;
	for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
		HASH_ITER (hh, *tables[i], one, next) {
			if (!name_has_prefix(slice_of(one->name), prefix))
				continue;
			HASH_DELETE(hh, *tables[i], one);
			mem_free(one);
		}
	}
}
