/* A queue with the limit N gives a turn to its first N unfinished instances. Nothing else is stored about turns, so a
 * lower limit stops nobody: the instances beyond it keep running, and no other begins until fewer than N are ahead. */
#include "coordinator/state/instances/queues.h"

#include "catalog/tables/control.h"
#include "catalog/tables/queue_limits.h"
#include "coordinator/state/instances/declared_queues.h"
#include "coordinator/state/instances/starts.h"

#include <assert.h>

#define QUEUE_LIMITS_MAX 10000 /* The most limits that one namespace can set. */

/* The instances that have a turn. */
struct front {
	uint32_t limit;
	uint32_t count;
	uint64_t ids[QUEUE_CONCURRENCY_MAX];
};

static int read_front(struct machine *machine, struct slice queue, struct front *front)
{
	front->limit = 1;
	front->count = 0;
	int code = machine->version >= FEATURE_QUEUE_LIMITS
	                   ? catalog_queue_concurrency(machine->catalog, queue, &front->limit)
	                   : 0;
	if (code != 0)
		return code;
	assert(front->limit <= QUEUE_CONCURRENCY_MAX);
	if (front->limit == 1) {
		code = catalog_queue_first(machine->catalog, queue, &front->ids[0]);
		front->count = code == 0 && front->ids[0] != 0;
		return code;
	}
	code = catalog_queue_front(machine->catalog, queue, front->limit, front->ids);
	front->count = code > 0 ? (uint32_t)code : 0;
	return code < 0 ? code : 0;
}

int queue_has_turn(struct machine *machine, struct slice queue, uint64_t id, bool *ret_has_turn)
{
	struct front front;
	if (declared_queue_rules(machine, queue) != NULL)
		return declared_queue_has_turn(machine, id, ret_has_turn);
	int code = read_front(machine, queue, &front);
	*ret_has_turn = front.count < front.limit;
	for (uint32_t i = 0; i < front.count && !*ret_has_turn; i++)
		*ret_has_turn = front.ids[i] == id;
	return code;
}

int queue_take_out(struct machine *machine, struct slice queue, uint64_t id, uint64_t *ret_next)
{
	struct front front;
	bool had_turn;
	*ret_next = 0;
	int code = queue_has_turn(machine, queue, id, &had_turn);
	if (code == 0)
		code = catalog_queue_leave(machine->catalog, id);
	const struct start_rules *rules = declared_queue_rules(machine, queue);
	if (code == 0 && rules != NULL)
		return declared_queue_advance(machine, rules, queue, ret_next);
	if (code != 0 || !had_turn)
		return code;
	code = read_front(machine, queue, &front);
	if (front.count == front.limit)
		*ret_next = front.ids[front.count - 1];
	return code;
}

/* --- limits --- */

static int call_up_front(struct machine *machine, struct slice queue)
{
	struct front front;
	const struct start_rules *rules = declared_queue_rules(machine, queue);
	if (rules != NULL)
		return declared_queue_advance(machine, rules, queue, NULL);
	int code = read_front(machine, queue, &front);
	for (uint32_t i = 0; i < front.count && code == 0; i++)
		code = running_give_turn(machine, front.ids[i]);
	return code;
}

static int call_up_prefix(struct machine *machine, struct slice prefix)
{
	struct buffer from = BUFFER_EMPTY;
	struct buffer queue = BUFFER_EMPTY;
	int code;
	buffer_append_slice(&from, prefix);
	while ((code = catalog_queue_from(machine->catalog, buffer_slice(&from), &queue)) == 1) {
		if (queue.size < prefix.size || !slice_equal((struct slice){queue.data, prefix.size}, prefix) ||
		    (code = call_up_front(machine, buffer_slice(&queue))) != 0)
			break;
		buffer_clear(&from);
		buffer_append_slice(&from, buffer_slice(&queue));
		buffer_append_char(&from, '\1'); /* No name contains NUL, so this is the next possible one. */
		buffer_clear(&queue);
	}
	buffer_finish(&from);
	buffer_finish(&queue);
	return code < 0 ? code : 0;
}

int queues_follow_declaration(struct machine *machine, const struct definition *workflow)
{
	struct buffer prefix = BUFFER_EMPTY;
	if (workflow->rules == NULL || !workflow->rules->has_flow)
		return 0;
	buffer_format(&prefix, "%.*s[", SLICE_ARGS(workflow->name));
	int code = call_up_prefix(machine, buffer_slice(&prefix));
	buffer_finish(&prefix);
	return code;
}

int apply_queue_limit(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct slice pattern = to_slice(command->queue_limit->pattern);
	bool is_prefix = pattern.data[pattern.size - 1] == '*';
	struct slice name = {pattern.data, pattern.size - is_prefix};
	if (command->queue_limit->concurrency != 0 && declared_queue_rules(machine, name) != NULL) {
		*ret_answer = answer_error(
			ERR_INVALID, "a workflow declares the limits of the queue \"%.*s\"; change them in its code",
			SLICE_ARGS(name));
		return 0;
	}
	int changed = catalog_queue_limit_set(machine->catalog, name, is_prefix, command->queue_limit->concurrency);
	int count = changed > 0 ? catalog_queue_limit_count(machine->catalog) : changed;
	if (count > QUEUE_LIMITS_MAX && machine->version >= FEATURE_TEAM_LIMITS)
		count = catalog_queue_limit_count_in(machine->catalog, to_slice(command->prefix));
	if (count < 0)
		return count;
	if (changed == 0) {
		*ret_answer = answer_error(ERR_NOT_FOUND, "no limit is set for \"%.*s\"", SLICE_ARGS(pattern));
		return 0;
	}
	if (count > QUEUE_LIMITS_MAX) {
		*ret_answer = answer_error(ERR_LIMIT,
		                           "there can be at most %d limits of queues; set one for a common prefix",
		                           QUEUE_LIMITS_MAX);
		changed = catalog_queue_limit_set(machine->catalog, name, is_prefix, 0);
		return changed < 0 ? changed : 0;
	}
	return is_prefix ? call_up_prefix(machine, name) : call_up_front(machine, name);
}
