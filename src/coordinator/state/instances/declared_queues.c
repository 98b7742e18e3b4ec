/* A workflow with flow control has a queue for each value of `limit_by`. Such a queue uses the table queue_entry like any
 * other. But an instance with a higher priority overtakes only those that wait, and a rate can withhold a turn, so the
 * position of an entry records its turn. The positions form three ranges:
 *
 *   below WAITING   The instance has a turn. The position is its id.
 *   below DELAYED   It waits. The position orders it by its priority, and then by its arrival.
 *   the rest        It is delayed or probed (flow_control.c), and will then wait like a new arrival.
 *
 * While the rate withholds a turn, the first waiting instance has a timer for the time at which that ends. */
#include "coordinator/state/instances/declared_queues.h"

#include "base/json.h"
#include "catalog/tables/control.h"
#include "catalog/tables/declared_queues.h"
#include "coordinator/limit_value.h"
#include "coordinator/state/instances/call_limits.h"
#include "coordinator/state/instances/starts.h"
#include "workflow/compiler/operation.h"

#include <assert.h>
#include <inttypes.h>

#define WAITING (UINT64_C(1) << 50)
#define DELAYED (UINT64_C(1) << 62)
#define PRIORITY_MAX 1000
#define SHOWN_VALUE_MAX 64

static bool has_flow(const struct definition *workflow)
{
	return workflow != NULL && workflow->rules != NULL && workflow->rules->has_flow;
}

const struct start_rules *flow_rules(const struct definition *workflow)
{
	while (workflow->newer != NULL)
		workflow = workflow->newer;
	return has_flow(workflow) ? workflow->rules : NULL;
}

uint32_t flow_concurrency(const struct machine *machine, const struct start_rules *rules)
{
	return rules->limits.concurrency == 0 && flow_is_serial(machine, rules) ? 1 : rules->limits.concurrency;
}

void declared_queue_name(const struct start_rules *rules, struct slice workflow, struct slice args, struct buffer *out)
{
	struct buffer canonical = BUFFER_EMPTY;
	struct slice value = SLICE("\"\"");
	if (rules->limits.limit_by.size != 0)
		limit_by_find(rules->limits.limit_by, args, &value);
	operation_canonical(value, &canonical);
	struct slice shown = buffer_slice(&canonical);
	if (json_kind(shown) == JSON_STRING)
		shown = (struct slice){shown.data + 1, shown.size - 2};
	if (shown.size <= SHOWN_VALUE_MAX && json_kind(value) != JSON_OBJECT && json_kind(value) != JSON_ARRAY)
		buffer_format(out, "%.*s[%.*s]", SLICE_ARGS(workflow), SLICE_ARGS(shown));
	else
		buffer_format(out, "%.*s[#%016" PRIx64 "]", SLICE_ARGS(workflow), limit_value(&rules->limits, args));
	buffer_finish(&canonical);
}

/* This is the name up to and including its bracket. It is empty if the name does not have that form. */
static struct slice group_of(struct slice queue)
{
	const char *bracket = queue.size != 0 && queue.data[queue.size - 1] == ']' ? memchr(queue.data, '[', queue.size)
	                                                                           : NULL;
	return (struct slice){queue.data, bracket != NULL ? (size_t)(bracket - queue.data) + 1 : 0};
}

/* When a workflow gives up its flow control, the instances that are queued keep the last limits. */
const struct start_rules *declared_queue_rules(const struct machine *machine, struct slice queue)
{
	struct slice name = group_of(queue);
	if (name.size-- == 0)
		return NULL;
	const struct definition *workflow = registry_find(machine->registry, name, 0);
	while (workflow != NULL && !has_flow(workflow))
		workflow = workflow->version > 1 ? registry_find(machine->registry, name, workflow->version - 1) : NULL;
	return workflow != NULL ? workflow->rules : NULL;
}

uint64_t call_tenant(const struct machine *machine, const struct call *call)
{
	const struct text *queue = call != NULL ? call->owner->queue : NULL;
	const struct start_rules *rules = queue != NULL ? declared_queue_rules(machine, text_slice(queue)) : NULL;
	return rules != NULL && rules->limits.limit_by.size != 0 ? limit_hash(0, text_slice(queue)) : 0;
}

int declared_queue_announce(struct machine *machine, const struct running *running)
{
	return catalog_queue_place(machine->catalog, text_slice(running->queue), running->id, DELAYED + running->id);
}

int declared_queue_older(struct machine *machine, struct slice queue, uint64_t id, uint64_t *position,
                         uint64_t *ret_older)
{
	int code = catalog_queue_older(machine->catalog, queue, id, *position != 0 ? *position : DELAYED + id,
	                               ret_older);
	return code != 0 || *ret_older == 0 ? code : catalog_queue_position(machine->catalog, *ret_older, position);
}

int declared_queue_join(struct machine *machine, const struct start_rules *rules, const struct running *running)
{
	assert(running->priority >= -PRIORITY_MAX && running->priority <= PRIORITY_MAX);
	/* A debounced start must not overtake a retry, which would then overwrite its work. */
	int32_t priority = flow_is_serial(machine, rules) ? 0 : running->priority;
	uint64_t rank = (uint64_t)(PRIORITY_MAX + 1 - priority);
	int code = catalog_queue_place(machine->catalog, text_slice(running->queue), running->id,
	                               rank * WAITING + machine->history_seq);
	return code != 0 ? code : declared_queue_advance(machine, rules, text_slice(running->queue), NULL);
}

/* A retry that has waited for the other runs of its schedule has no entry yet. */
int declared_queue_wake(struct machine *machine, const struct start_rules *rules, const struct running *running)
{
	uint64_t position = 0;
	int code = catalog_queue_position(machine->catalog, running->id, &position);
	if (code != 0 || position == 0)
		return code != 0 ? code : declared_queue_join(machine, rules, running);
	return declared_queue_advance(machine, rules, text_slice(running->queue), NULL);
}

int declared_queue_has_turn(struct machine *machine, uint64_t id, bool *ret_has_turn)
{
	uint64_t position = 0;
	int code = catalog_queue_position(machine->catalog, id, &position);
	*ret_has_turn = position < WAITING;
	return code;
}

/* Counts a start against the rate, or else sets the time at which the rate allows one. */
static int take_from_rate(struct machine *machine, const struct process_settings *limits, struct slice queue,
                          msec *ret_due)
{
	uint64_t value = limit_hash(0, queue), first = 0;
	int code = catalog_queue_rate(machine->catalog, group_of(queue), value, machine->now - limits->rate_period,
	                              limits->rate_count, &first);
	*ret_due = first != 0 ? (msec)first + limits->rate_period : 0;
	if (code != 0 || first != 0)
		return code;
	return catalog_rate_add(machine->catalog, group_of(queue), value, machine->now, limits->rate_period);
}

int declared_queue_advance(struct machine *machine, const struct start_rules *rules, struct slice queue,
                           uint64_t *ret_first)
{
	const struct process_settings *limits = &rules->limits;
	uint32_t concurrency = flow_concurrency(machine, rules);
	uint64_t turns = 0;
	int code = concurrency != 0 ? catalog_queue_count(machine->catalog, queue, WAITING, &turns) : 0;
	for (; code == 0 && (limits->concurrency == 0 || turns < limits->concurrency); turns++) {
		uint64_t next = 0;
		msec due = 0;
		code = catalog_queue_next(machine->catalog, queue, WAITING, DELAYED, &next);
		/* Under release 0.11, a debounced run could await the next one. That one cannot wait for its end. */
		if (code == 0 && next != 0 && concurrency != 0 && turns >= concurrency) {
			uint64_t ancestor = 0;
			if ((code = catalog_queue_ancestor(machine->catalog, queue, next, next, &ancestor)) != 0 ||
			    ancestor == 0)
				return code;
		}
		if (code == 0 && next != 0 && limits->rate_count != 0)
			code = take_from_rate(machine, limits, queue, &due);
		if (code != 0 || next == 0)
			return code;
		if (due != 0)
			return running_set_own_timer(machine, next, due);
		if (ret_first != NULL && *ret_first == 0)
			*ret_first = next;
		code = catalog_queue_place(machine->catalog, queue, next, next);
		if (code == 0)
			code = running_give_turn(machine, next);
	}
	return code;
}
