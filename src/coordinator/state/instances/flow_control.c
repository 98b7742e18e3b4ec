/* Decides whether a start of a workflow with flow control creates an instance. The queue for its value of `limit_by` has
 * all the unfinished instances with that value. The last of them takes the arguments of a debounced start if it has not
 * begun, and otherwise makes the workflow busy.
 *
 * A debounce applies to that value, or to the key if a single start asks for it. Either way, an instance takes the
 * arguments of later starts until it begins, the next one waits for its end, and the table replaced_instance then keeps
 * it from running again.
 *
 * A replacement cancels nothing until a worker has accepted its arguments, which a probe finds out (code_first.c). It
 * then waits in the queue until the cancelled instances have ended. */
#include "coordinator/state/instances/flow_control.h"

#include "base/json.h"
#include "catalog/tables/code.h"
#include "catalog/tables/declared_queues.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/cleanup.h"
#include "coordinator/state/instances/control.h"
#include "coordinator/state/instances/declared_queues.h"
#include "coordinator/state/instances/displaced_starts.h"
#include "coordinator/state/instances/instance_keys.h"

static bool is_queue_of(const struct start_rules *rules, const struct instance_origin *origin, struct slice name)
{
	struct buffer queue = BUFFER_EMPTY;
	declared_queue_name(rules, origin->workflow->name, origin->args, &queue);
	bool is_equal = slice_equal(buffer_slice(&queue), name);
	buffer_finish(&queue);
	return is_equal;
}

static bool has_begun(const struct running *running)
{
	return !running_waits(running) || running->step != 0;
}

bool flow_follows(const struct instance_origin *origin, const struct running *holder)
{
	return origin->debounce != 0 && has_begun(holder);
}

int flow_debounce(struct machine *machine, struct running *holder, const struct instance_origin *origin)
{
	const struct start_rules *rules = flow_rules(origin->workflow);
	if ((origin->queue.size != 0 && !queue_refuses_child(holder, origin->queue)) ||
	    (rules != NULL && holder->queue != NULL && !is_queue_of(rules, origin, text_slice(holder->queue))))
		return 0;
	return running_debounce(machine, holder, origin, origin->debounce, origin->debounce_max);
}

int flow_take_key(struct machine *machine, const struct instance_origin *origin, uint64_t previous)
{
	int code = instance_key_pass_on(machine, previous, origin->has_signal);
	if (code != 0 || origin->debounce == 0 || !debounces_are_serial(machine))
		return code;
	return catalog_replaced_put(machine->catalog, previous, machine->next_instance);
}

int flow_check(const struct machine *machine, const struct instance_origin *origin, struct error *why)
{
	const struct start_rules *rules = flow_rules(origin->workflow);
	struct slice name = origin->workflow->name;
	if (rules == NULL && declared_queue_rules(machine, origin->queue) != NULL)
		return error_set(why, ERR_INVALID,
		                 "the queue \"%.*s\" belongs to the flow control of a workflow; choose another name",
		                 SLICE_ARGS(origin->queue));
	if (rules == NULL)
		return 0;
	if (origin->queue.size != 0)
		return error_set(why, ERR_INVALID,
		                 "%.*s declares flow control, which chooses the queue of each instance; omit the queue",
		                 SLICE_ARGS(name));
	/* These rules act when a start arrives, so a start for tomorrow would displace the work of today. */
	if ((rules->debounce != 0 || rules->when_busy != WHEN_BUSY_WAIT) && origin->due_ms != 0)
		return error_set(why, ERR_INVALID,
		                 "%.*s declares %s, so its start cannot have a time, a delay or its own debounce; "
		                 "start it from a workflow that has the delay",
		                 SLICE_ARGS(name), rules->debounce != 0 ? "a debounce" : "when_busy");
	if (rules->debounce != 0 && origin->key.size != 0)
		return error_set(
			why, ERR_INVALID,
			"%.*s declares a debounce, which merges starts and cannot keep their keys; omit the key",
			SLICE_ARGS(name));
	return limit_by_check(machine->version, rules->limits.limit_by, origin->args, why) != 0 ? ERR_TYPE : 0;
}

int flow_check_ancestors(struct machine *machine, const struct instance_origin *origin, uint64_t parent,
                         uint64_t holder, struct error *why)
{
	const struct start_rules *rules = flow_rules(origin->workflow);
	struct buffer queue = BUFFER_EMPTY;
	uint64_t ancestor = 0;
	/* An instance that has taken a key counts as awaiting the previous one, so this finds a waiting holder too. */
	int code = holder != 0 && origin->debounce != 0 && debounces_are_serial(machine)
	                   ? catalog_is_ancestor(machine->catalog, holder, parent, &ancestor)
	                   : 0;
	if (ancestor != 0)
		error_set(why, ERR_INVALID,
		          "the child could not begin before the instance with the key \"%.*s\", which awaits it, has "
		          "ended; detach the child",
		          SLICE_ARGS(origin->key));
	if (code != 0 || ancestor != 0 || rules == NULL || flow_concurrency(machine, rules) == 0)
		return code;
	declared_queue_name(rules, origin->workflow->name, origin->args, &queue);
	code = catalog_queue_ancestor(machine->catalog, buffer_slice(&queue), parent, 0, &ancestor);
	if (code == 0 && ancestor != 0)
		error_set(
			why, ERR_INVALID,
			"the child could not begin in the queue \"%s\" before workflow %llu, which awaits it, has left "
			"that queue; detach the child",
			buffer_string(&queue), (unsigned long long)ancestor);
	buffer_finish(&queue);
	return code;
}

static int find_last(struct machine *machine, const struct start_rules *rules, const struct instance_origin *origin,
                     struct running **ret_last)
{
	struct buffer queue = BUFFER_EMPTY;
	struct error unused;
	uint64_t id = 0;
	*ret_last = NULL;
	if (rules == NULL || (rules->debounce == 0 && rules->when_busy == WHEN_BUSY_WAIT))
		return 0;
	declared_queue_name(rules, origin->workflow->name, origin->args, &queue);
	int code = catalog_queue_last(machine->catalog, buffer_slice(&queue), &id);
	buffer_finish(&queue);
	return code != 0 || id == 0 ? code : machine_load(machine, id, ret_last, &unused);
}

static struct stand_in stand_in_of(const struct machine *machine, const struct start_rules *rules,
                                   const struct running *last)
{
	if (last != NULL && rules->debounce != 0 && !has_begun(last))
		return (struct stand_in){last->id, false};
	if (last != NULL && rules->when_busy == WHEN_BUSY_SKIP && !running_is_ending(machine, last, SLICE("")))
		return (struct stand_in){last->id, true};
	return (struct stand_in){0};
}

int flow_find(struct machine *machine, const struct instance_origin *origin, struct stand_in *ret_stand_in)
{
	const struct start_rules *rules = flow_rules(origin->workflow);
	struct running *last;
	int code = find_last(machine, rules, origin, &last);
	*ret_stand_in = stand_in_of(machine, rules, last);
	return code;
}

static int cancel_replaced(struct machine *machine, uint64_t id, uint64_t successor, struct error *error)
{
	const Log__Entry cancel = ENTRY_CANCEL(.instance = id);
	struct answer ignored = {0};
	struct running *running;
	int code = machine_load(machine, id, &running, error);
	if (code != 0 || running == NULL || running->phase == PHASE_CANCELLING)
		return code;
	code = history_format(machine, id, "replaced", 0, "{\"instance\":%llu}", (unsigned long long)successor);
	code = code != 0 ? code_catalog_error(machine, code, error) : apply_control(machine, &cancel, &ignored, error);
	text_release(ignored.text);
	return code;
}

/* It goes from the end of the queue to its front, so that no instance gets a turn only to be cancelled. */
static int replace_older(struct machine *machine, uint64_t successor, struct error *error)
{
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, successor, &row);
	if (code != 0)
		return code_catalog_error(machine, code, error);
	struct text *queue = text_create(row.queue);
	for (uint64_t id = successor, position = 0; code == 0 && id != 0;) {
		code = declared_queue_older(machine, text_slice(queue), successor, &position, &id);
		code = code_catalog_error(machine, code, error);
		if (code == 0 && id != 0)
			code = cancel_replaced(machine, id, successor, error);
	}
	text_release(queue);
	return code;
}

/* Returns NULL unless the instance is in a queue of its workflow's present flow control. */
static const struct start_rules *own_rules(const struct machine *machine, const struct running *running)
{
	const struct start_rules *rules = running->queue != NULL ? flow_rules(running->workflow) : NULL;
	return rules != NULL && declared_queue_rules(machine, text_slice(running->queue)) == rules ? rules : NULL;
}

static bool replaces(const struct machine *machine, const struct running *running)
{
	const struct start_rules *rules = own_rules(machine, running);
	return rules != NULL && rules->when_busy == WHEN_BUSY_REPLACE;
}

/* Whether a later start keeps the earlier instances of its value from running again. */
static bool supersedes(const struct machine *machine, const struct start_rules *rules)
{
	return rules != NULL && (rules->when_busy == WHEN_BUSY_REPLACE || flow_is_serial(machine, rules));
}

int flow_accepted(struct machine *machine, struct running *running)
{
	if (replaces(machine, running))
		code_defer(machine, replace_older, running->id);
	return running_begin_in_turn(machine, running);
}

int flow_replace(struct machine *machine, struct running *running, bool *ret_replaces)
{
	uint64_t older = 0;
	int code = replaces(machine, running) ? declared_queue_older(machine, text_slice(running->queue), running->id,
	                                                             &(uint64_t){0}, &older)
	                                      : 0;
	*ret_replaces = older != 0;
	if (code != 0 || older == 0)
		return code;
	/* The instance is stored as begun, so that the catalog no longer shows it as delayed. */
	running->step = 1;
	if ((code = running_flush(machine, running)) != 0 || (code = declared_queue_announce(machine, running)) != 0)
		return code;
	running->step = 0;
	/* A start can name an earlier version that is not a function, and that has no activations. */
	bool is_function = runs_code(running) && running->workflow->step == NULL;
	return is_function ? code_probe(machine, running) : flow_accepted(machine, running);
}

/* Retention may delete this instance before the older ones, so the fact is stored with those. */
int flow_finished(struct machine *machine, struct running *running)
{
	int code = displaced_forget(machine, running);
	if (code != 0 || running->rejected || !supersedes(machine, own_rules(machine, running)))
		return code;
	return catalog_replace_older(machine->catalog, text_slice(running->queue), running->id);
}

struct text *flow_queue_of_retry(const struct machine *machine, const struct instance_origin *old,
                                 struct answer *ret_answer)
{
	const struct start_rules *rules = flow_rules(old->workflow);
	struct buffer queue = BUFFER_EMPTY;
	struct error why;
	if (rules == NULL || declared_queue_rules(machine, old->queue) != NULL)
		return NULL;
	if (limit_by_check(machine->version, rules->limits.limit_by, old->args, &why) != 0) {
		*ret_answer = answer_error(ERR_CONFLICT, "a retry would run outside the limits of its workflow: %s",
		                           why.text);
		return NULL;
	}
	declared_queue_name(rules, old->workflow->name, old->args, &queue);
	struct text *name = text_create(buffer_slice(&queue));
	buffer_finish(&queue);
	return name;
}

int flow_check_rerun(struct machine *machine, const struct instance_origin *old, uint64_t id, struct answer *ret_answer)
{
	const struct definition *workflow = old->workflow;
	const struct start_rules *rules = flow_rules(workflow);
	struct slice queue = old->queue;
	uint64_t successor = 0, unfinished = 0;
	bool by_queue = supersedes(machine, rules);
	/* A single start can ask for a debounce unless the workflow declares `when_busy`. */
	bool by_key = debounces_are_serial(machine) && (rules == NULL || rules->when_busy == WHEN_BUSY_WAIT);
	if (!by_queue && !by_key)
		return 0;
	if (by_queue && !is_queue_of(rules, old, queue)) {
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "workflow %llu was started before %.*s had its present flow control, so it "
		                           "could overwrite newer work; start the workflow again",
		                           (unsigned long long)id, SLICE_ARGS(workflow->name));
		return 0;
	}
	int code = catalog_replaced_read(machine->catalog, id, &successor);
	if (code == 0 && successor == 0 && by_queue)
		code = catalog_queue_newer(machine->catalog, queue, id, &unfinished);
	/* Release 0.11 has recorded no successors for a debounce. */
	if (code == 0 && successor == 0 && unfinished == 0 && by_queue && debounces_are_serial(machine))
		code = catalog_queue_completed(machine->catalog, queue, id, &successor);
	if (successor != 0 || unfinished != 0)
		*ret_answer = answer_error(
			ERR_CONFLICT,
			"workflow %llu cannot run again, because workflow %llu %s, and it could overwrite "
			"newer work; start %.*s again with the arguments that it should have now",
			(unsigned long long)id, (unsigned long long)(successor != 0 ? successor : unfinished),
			successor != 0 ? "has replaced it" : "is newer and has not finished",
			SLICE_ARGS(workflow->name));
	return code;
}

int flow_admit(struct machine *machine, struct instance_origin *origin, struct stand_in *ret_stand_in)
{
	const struct start_rules *rules = flow_rules(origin->workflow);
	struct running *last;
	int code = find_last(machine, rules, origin, &last);
	*ret_stand_in = stand_in_of(machine, rules, last);
	if (code == 0 &&
	    ret_stand_in->id != 0) /* Its parent must not cancel what is now also the work of this start. */
		code = catalog_links_disown(machine->catalog, ret_stand_in->id);
	if (code != 0 || rules == NULL)
		return code;
	if (ret_stand_in->skipped)
		return displaced_remember(machine, last, origin, true);
	if (ret_stand_in->id != 0)
		return running_debounce(machine, last, origin, rules->debounce, rules->debounce_max);
	if (rules->debounce != 0)
		origin->due_ms = machine->now + rules->debounce;
	return 0;
}

int flow_start(struct machine *machine, struct instance_origin *origin, struct stand_in *ret_stand_in)
{
	uint64_t id;
	int code = flow_admit(machine, origin, ret_stand_in);
	return code != 0 || ret_stand_in->id != 0 ? code : machine_start_instance(machine, origin, &id);
}
