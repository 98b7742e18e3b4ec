/* Starts instances, and holds them back while they are delayed or queued.
 *
 * A waiting instance is a row without open calls. The table queue_entry has the unfinished instances of each queue in
 * order, and only those with a turn (queues.c) make steps, so an idle queue takes no space anywhere. When one finishes,
 * the next one gets a timer that is due immediately. It does not begin in the same command, because it might finish in
 * its first step too, and one command would then run a whole queue.
 *
 * An instance is queued in the same way while the previous one with its key cleans up (instance_keys.c), and while a
 * retry waits for other runs of its schedule (job_schedules.c). */
#include "coordinator/state/instances/starts.h"

#include "coordinator/state/instances/internal.h"
#include "coordinator/state/instances/reuse.h"
#include "coordinator/state/jobs/internal.h"
#include "base/json_reader.h"
#include "base/json_writer.h"
#include "records/scoped_key.h"
#include "catalog/tables/control.h"
#include "catalog/tables/event_log.h"
#include "catalog/tables/retention.h"
#include "catalog/tables/stored_files.h"
#include "coordinator/state/cluster/access.h"
#include "coordinator/state/instances/cleanup.h"
#include "coordinator/state/instances/control.h"
#include "coordinator/state/instances/deadlines.h"
#include "coordinator/state/instances/declared_queues.h"
#include "coordinator/state/instances/displaced_starts.h"
#include "coordinator/state/instances/flow_control.h"
#include "coordinator/state/cluster/file_owners.h"
#include "coordinator/state/instances/instance_keys.h"
#include "coordinator/state/instances/labels.h"
#include "coordinator/state/instances/process_facts.h"
#include "coordinator/state/instances/queues.h"
#include "coordinator/state/instances/requests.h"
#include "coordinator/state/instances/signals.h"
#include "records/start_warning.h"
#include "coordinator/state/instances/types.h"
#include "coordinator/state/workload.h"
#include "workflow/registry/owners.h"

#include <inttypes.h>

#define OWN_TIMER 0 /* in place of the reference of a call */

static int catalog_failed(const struct machine *machine, int code, struct error *error)
{
	return code == 0 ? 0
	                 : error_set(error, code, "the catalog cannot be written: %s", catalog_error(machine->catalog));
}

int running_set_own_timer(struct machine *machine, uint64_t instance, msec due)
{
	effect_add(machine, EFFECT_TIMERS_CHANGED, instance);
	return catalog_timer_insert(machine->catalog, due, instance, OWN_TIMER);
}

/* --- queues --- */

static const struct start_rules *rules_of_queue(const struct machine *machine, const struct running *running)
{
	return running->queue != NULL ? declared_queue_rules(machine, text_slice(running->queue)) : NULL;
}

bool queue_refuses_child(const struct running *parent, struct slice queue)
{
	return parent->queue != NULL && slice_equal(text_slice(parent->queue), queue);
}

static int stay_queued(struct machine *machine, struct running *running)
{
	running_set_phase(machine, running, PHASE_QUEUED);
	return running_flush(machine, running);
}

int running_hold(struct machine *machine, struct running *running)
{
	int code = history(machine, running->id, "queued", 0, SLICE("{}"));
	return code != 0 ? code : stay_queued(machine, running);
}

int running_join_queue(struct machine *machine, struct running *running)
{
	bool has_turn = true;
	uint64_t predecessor = 0;
	running_set_phase(machine, running, PHASE_NONE);
	int code = instance_key_predecessor(machine, running->id, &predecessor);
	if (code != 0 || (running->queue == NULL && predecessor == 0))
		return code;
	/* The event's sequence number is the position. */
	code = predecessor != 0
	               ? history_format(machine, running->id, "queued", 0, "{\"after\":%" PRIu64 "}", predecessor)
	               : history(machine, running->id, "queued", 0, SLICE("{}"));
	const struct start_rules *rules = rules_of_queue(machine, running);
	if (code == 0 && rules != NULL)
		code = declared_queue_join(machine, rules, running);
	else if (code == 0 && running->queue != NULL)
		code = catalog_queue_join(machine->catalog, text_slice(running->queue), running->id,
		                          machine->history_seq);
	if (code == 0 && running->queue != NULL)
		code = queue_has_turn(machine, text_slice(running->queue), running->id, &has_turn);
	if (code != 0 || (has_turn && predecessor == 0))
		return code != 0 ? code : history(machine, running->id, "begin", 0, SLICE("{}"));
	return stay_queued(machine, running);
}

static int call_up(struct machine *machine, uint64_t id, bool check_queue)
{
	struct catalog_instance row;
	bool has_turn = true;
	uint64_t predecessor = 0;
	int code = catalog_instance_read(machine->catalog, id, &row);
	if (code != 0 || !slice_equal(row.phase, phase_name(PHASE_QUEUED)))
		return code;
	if (check_queue && row.queue.data != NULL)
		code = queue_has_turn(machine, row.queue, id, &has_turn);
	if (code == 0)
		code = instance_key_predecessor(machine, id, &predecessor);
	return code == 0 && has_turn && predecessor == 0 ? running_set_own_timer(machine, id, machine->now) : code;
}

int running_call_up(struct machine *machine, uint64_t id)
{
	return call_up(machine, id, true);
}

int running_give_turn(struct machine *machine, uint64_t id)
{
	return call_up(machine, id, false);
}

int running_leave_queue(struct machine *machine, struct running *running, bool leaves_work)
{
	uint64_t next = 0;
	if (running->phase == PHASE_DELAYED) {
		effect_add(machine, EFFECT_TIMERS_CHANGED, running->id);
		int code = rules_of_queue(machine, running) != NULL ? catalog_queue_leave(machine->catalog, running->id)
		                                                    : 0;
		return code != 0 ? code
		                 : catalog_timer_delete(machine->catalog, running->due_ms, running->id, OWN_TIMER);
	}
	int code = running->queue != NULL ? queue_take_out(machine, text_slice(running->queue), running->id, &next) : 0;
	if (code == 0 && next != 0 && leaves_work && machine->version >= FEATURE_QUEUE_WARNINGS)
		code = history_format(
			machine, running->id, "queue_warning", 0,
			"{\"message\":\"workflow %" PRIu64
			" gets its turn in the queue while steps or children of this one may still be stopping\"}",
			next);
	return code == 0 && next != 0 ? running_give_turn(machine, next) : code;
}

/* When the limit of a queue changes, an instance can get a second timer, or lose its turn before its timer fires. */
static int check_timer(struct machine *machine, const struct running *running, bool *ret_valid)
{
	*ret_valid = machine->version < FEATURE_QUEUE_LIMITS || running_waits(running);
	if (machine->version < FEATURE_QUEUE_LIMITS || running->phase != PHASE_QUEUED || running->queue == NULL)
		return 0;
	const struct start_rules *rules = rules_of_queue(machine, running);
	if (rules == NULL)
		return queue_has_turn(machine, text_slice(running->queue), running->id, ret_valid);
	/* The timer may be that of the rate, which does not know whether the previous instance with the key has ended. */
	uint64_t predecessor = 0;
	int code = declared_queue_wake(machine, rules, running);
	if (code == 0)
		code = instance_key_predecessor(machine, running->id, &predecessor);
	if (code == 0)
		code = declared_queue_has_turn(machine, running->id, ret_valid);
	*ret_valid = *ret_valid && predecessor == 0;
	return code;
}

int running_wake(struct machine *machine, struct running *running, struct error *error)
{
	bool valid;
	int code = check_timer(machine, running, &valid);
	if (code != 0 || !valid)
		return catalog_failed(machine, code, error);
	bool delayed = running->phase == PHASE_DELAYED, replaces = false;
	running_set_phase(machine, running, PHASE_NONE);
	if (delayed && ((code = flow_replace(machine, running, &replaces)) != 0 || replaces))
		return catalog_failed(machine, code, error);
	code = delayed ? running_join_queue(machine, running) : 0;
	if (code == 0 && !running_waits(running) && !(delayed && running->queue != NULL))
		code = history(machine, running->id, "begin", 0, SLICE("{}"));
	if (code != 0 || running_waits(running))
		return catalog_failed(machine, code, error);
	if (running->step != 0) {
		running->retry_recorded = true;
		code = catalog_failed(machine, running_flush(machine, running), error);
		return code != 0 ? code : running_resume_failed(machine, running, error);
	}
	/* The row of an instance that has begun counts the first step. */
	const struct catalog_instance row = {.id = running->id, .state = SLICE("running"), .step = 1};
	code = catalog_instance_update(machine->catalog, &row);
	return catalog_failed(machine, code != 0 ? code : running_begin(machine, running), error);
}

/* --- new instances --- */

static struct slice or_null(struct slice text)
{
	return text.size != 0 ? text : (struct slice){NULL, 0};
}

/* Flow control also decides the queue of a fork and of a notice. */
static struct text *choose_queue(struct machine *machine, const struct instance_origin *origin)
{
	const struct start_rules *rules = flow_rules(origin->workflow);
	if (rules == NULL)
		return origin->queue.size != 0 ? text_create(origin->queue) : NULL;
	buffer_clear(&machine->scratch);
	declared_queue_name(rules, origin->workflow->name, origin->args, &machine->scratch);
	return text_create(buffer_slice(&machine->scratch));
}

int instance_insert(struct machine *machine, const struct instance_origin *origin, struct running **ret_running)
{
	const struct definition *workflow = origin->workflow;
	struct text *args = text_create(origin->args);
	struct running *running = *ret_running = running_create(machine, machine->next_instance++, workflow, args);
	text_release(args);
	running->limits = origin->limits != NULL ? *origin->limits : machine_limits(machine);
	if (machine->version >= FEATURE_KEEP_GOING && origin->reuse.size != 0 &&
	    json_get_bool(origin->reuse, "keep_going"))
		running->limits.keep_going = true;
	running->renewed = origin->limits != NULL;
	instance_bind(machine, running, origin->build);
	running->priority = origin->priority;
	running->started_by = started_by_text(origin->started_by);
	running->queue = choose_queue(machine, origin);
	running->due_ms = origin->due_ms;
	running->reuse = origin->reuse.size != 0 ? text_create(origin->reuse) : NULL;
	running->knows_reuse = running->has_no_types = running->has_no_displaced = true;
	/* An instance that releases files must check on completion whether it is kept. */
	running->has_no_keys = !origin->releases_files;
	buffer_clear(&machine->scratch);
	limits_print(&running->limits, running->renewed, &machine->scratch);
	const struct catalog_instance row = {
		.id = running->id,
		.key = or_null(origin->key),
		.process = workflow->name,
		.version = workflow->version,
		.state = SLICE("running"),
		.args = text_slice(running->args),
		.started_ms = machine->now,
		.step = 1,
		.priority = running->priority,
		.started_by = or_null(origin->started_by),
		.limits = buffer_slice(&machine->scratch),
		.queue = running->queue != NULL ? text_slice(running->queue) : (struct slice){NULL, 0},
		.due_ms = origin->due_ms,
	};
	int code = catalog_instance_insert(machine->catalog, &row);
	if (code == 0)
		code = types_put(machine, running, VALUE_ARGS, 0, origin->args_types);
	if (code == 0)
		code = labels_put(machine, running->id, origin->labels);
	if (code == 0)
		code = files_give(machine, running->id, workflow->name, origin->args);
	if (code == 0)
		code = deadline_set(machine, running, origin->deadline);
	if (code == 0 && running->reuse != NULL)
		code = reuse_outdate(machine, running, origin->reuse_since != 0 ? origin->reuse_since : machine->now);
	if (code == 0 && origin->releases_files)
		code = catalog_file_release_put(machine->catalog, running->id);
	if (code == 0)
		code = activity_count(machine, running, ACTIVITY_STARTED);
	if (code != 0)
		return code;
	process_detail(machine, workflow->name, workflow->version);
	/* The row loses its key when a later instance takes it. */
	if (origin->key.size != 0 && machine->version >= FEATURE_START_KEYS) {
		struct json_writer json = {.out = &machine->detail, .comma = true};
		machine->detail.size--; /* the closing brace */
		json_write_slice(&json, "key", origin->key);
		json_end_object(&json);
	}
	/* For its forks. The table file_release does not tell this from a release afterwards. */
	if (origin->releases_files) {
		machine->detail.size--;
		buffer_append_string(&machine->detail, ",\"release_files\":true}");
	}
	if (origin->expires) {
		machine->detail.size--;
		buffer_append_string(&machine->detail, ",\"expires\":true}");
	}
	if (origin->reuse.size != 0) {
		machine->detail.size--;
		buffer_format(&machine->detail, ",\"reuse\":%.*s}", SLICE_ARGS(origin->reuse));
	}
	return history(machine, running->id, "start", 0,
	               requests_begin(machine, running, origin->traceparent, &machine->detail));
}

int running_begin_in_turn(struct machine *machine, struct running *running)
{
	int code = running_join_queue(machine, running);
	return code != 0 || running_waits(running) ? code : running_begin(machine, running);
}

int running_begin_or_wait(struct machine *machine, struct running *running)
{
	if (running->due_ms <= machine->now) {
		bool replaces;
		int code = flow_replace(machine, running, &replaces);
		return code != 0 || replaces ? code : running_begin_in_turn(machine, running);
	}
	running_set_phase(machine, running, PHASE_DELAYED);
	int code = history_format(machine, running->id, "delayed", 0, "{\"due_ms\":%" PRId64 "}", running->due_ms);
	if (code == 0)
		code = running_set_own_timer(machine, running->id, running->due_ms);
	if (code == 0 && rules_of_queue(machine, running) != NULL)
		code = declared_queue_announce(machine, running);
	return code != 0 ? code : running_flush(machine, running);
}

int machine_start_instance(struct machine *machine, const struct instance_origin *origin, uint64_t *ret_id)
{
	struct running *running;
	int code = instance_insert(machine, origin, &running);
	*ret_id = running->id;
	return code != 0 ? code : running_begin_or_wait(machine, running);
}

/* --- the start command --- */

/* The signal of a start. The leader has checked it too, but could not be sure which version would get it. */
struct first_signal {
	struct signal_source source;
	struct buffer key, value;
};

static bool accept_signal(struct machine *machine, const Log__Entry *start, const struct definition *workflow,
                          struct first_signal *signal, struct answer *ret_answer)
{
	struct error refusal = {0};
	struct slice name = to_slice(start->start->signal);
	if (signal_accept(machine, workflow, name, to_slice(start->start->signal_key),
	                  to_slice(start->start->signal_value), &signal->key, &signal->value, &refusal) != 0) {
		*ret_answer = answer_error(refusal.code, "%s", refusal.text);
		return false;
	}
	return true;
}

static int send_signal(struct machine *machine, const Log__Entry *start, const struct first_signal *signal,
                       uint64_t instance, struct answer *ret_answer, struct error *error)
{
	const Log__Entry command = LOG_ENTRY(
		BODY_SIGNAL(.instance = instance, .name = start->start->signal,
	                    .key = to_bytes(buffer_slice(&signal->key)),
	                    .value = to_bytes(buffer_slice(&signal->value)), .types = start->start->signal_types),
		.wants_reply = start->wants_reply, .redeliver = start->redeliver, .traceparent = start->traceparent);
	return apply_signal(machine, &command, signal->source, ret_answer, error);
}

static struct instance_origin origin_of(const struct machine *machine, const Log__Entry *command)
{
	struct instance_origin origin = {
		.workflow = registry_find(machine->registry, to_slice(command->start->process),
	                                  command->start->version),
		.key = to_slice(command->start->key),
		.args = to_slice(command->start->args),
		.args_types = to_slice(command->start->args_types),
		.traceparent = to_slice(command->traceparent),
		.priority = command->start->priority,
		.started_by = to_slice(command->started_by),
		.queue = to_slice(command->start->queue),
		.labels = to_slice(command->start->labels),
		.debounce = command->start->debounce_ms,
		.debounce_max = command->start->debounce_max_ms,
		.deadline = command->start->deadline_ms,
		.releases_files = command->start->release_files,
		.expires = command->start->expires,
		.has_signal = command->start->signal.len != 0,
		.reuse = to_slice(command->start->reuse),
		.due_ms = command->start->delay_ms != 0 ? machine->now + command->start->delay_ms
	                                                : command->start->at_ms,
	};
	if (command->start->debounce_ms != 0)
		origin.due_ms = machine->now + command->start->debounce_ms;
	return origin;
}

static int answer_with_stand_in(struct machine *machine, const Log__Entry *command, struct stand_in stand_in,
                                const struct first_signal *signal, struct answer *ret_answer, struct error *error)
{
	*ret_answer = (struct answer){.number = stand_in.id, .existed = true};
	if (command->start->signal.len != 0)
		return send_signal(machine, command, signal, stand_in.id, ret_answer, error);
	if (stand_in.skipped) {
		buffer_clear(&machine->scratch);
		buffer_format(&machine->scratch, START_SKIPPED_FORMAT, stand_in.id);
		ret_answer->text = text_create(buffer_slice(&machine->scratch));
	}
	return 0;
}

/* `previous` is the finished or ending instance whose key the new one takes, or 0. */
static int start_new(struct machine *machine, const Log__Entry *command, uint64_t previous, struct first_signal *signal,
                     struct answer *ret_answer, struct error *error)
{
	struct slice name = to_slice(command->start->process);
	struct instance_origin origin = origin_of(machine, command);
	if (origin.workflow == NULL) {
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no workflow %.*s", SLICE_ARGS(name));
		return 0;
	}
	struct error why;
	if (definition_check_unpruned(registry_find(machine->registry, name, 0), &why) != 0 ||
	    flow_check(machine, &origin, &why) != 0) {
		*ret_answer = answer_error(why.code, "%s", why.text);
		return 0;
	}
	if (!definition_can_start(origin.workflow) ||
	    (origin.workflow->kind == DEFINITION_PROCESS && machine->version < FEATURE_LONE_STEPS)) {
		*ret_answer = answer_error(ERR_INVALID, "%.*s is a %s; only a workflow can be started",
		                           SLICE_ARGS(name), definition_kind_name(origin.workflow->kind));
		return 0;
	}
	if (command->start->signal.len != 0 && !accept_signal(machine, command, origin.workflow, signal, ret_answer))
		return 0;
	struct running *running = NULL;
	struct stand_in stand_in;
	int code = flow_admit(machine, &origin, &stand_in);
	if (code == 0 && stand_in.id != 0)
		return answer_with_stand_in(machine, command, stand_in, signal, ret_answer, error);
	if (code == 0 && previous != 0)
		code = flow_take_key(machine, &origin, previous);
	if (code == 0)
		code = instance_insert(machine, &origin, &running);
	if (code == 0 && machine->version >= FEATURE_KEPT_INSTANCES &&
	    scoped_key_mark_size(to_slice(command->fingerprint)) != 0)
		code = catalog_set_scoped_key(machine->catalog, running->id);
	if (code == 0 && command->start->delay_ms == 0)
		code = clock_note_date(machine, running->id, OWN_TIMER, command->start->at_ms);
	if (code != 0)
		return catalog_failed(machine, code, error);
	*ret_answer = (struct answer){.number = running->id};
	if (command->start->warning.len != 0)
		ret_answer->text = text_create(to_slice(command->start->warning));
	/* Before the first step, so that the signal is there for the first wait. */
	signal->source.began = true;
	if (command->start->signal.len != 0 &&
	    (code = send_signal(machine, command, signal, running->id, ret_answer, error)) != 0)
		return code;
	return catalog_failed(machine, running_begin_or_wait(machine, running), error);
}

/* The deadline counts from the end of the delay, so it moves too. */
static int delay_again(struct machine *machine, struct running *running, msec debounce, msec debounce_max)
{
	bool exceeded;
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, running->id, &row);
	if (code != 0)
		return code;
	msec due = msec_earlier(machine->now + debounce, row.started_ms + debounce_max);
	code = catalog_timer_delete(machine->catalog, running->due_ms, running->id, OWN_TIMER);
	running->due_ms = due > machine->now ? due : machine->now;
	if (code == 0)
		code = running_set_own_timer(machine, running->id, running->due_ms);
	if (code == 0)
		code = deadline_finish(machine, running, &exceeded);
	return code != 0 ? code : deadline_restart(machine, running);
}

int running_take_arguments(struct machine *machine, struct running *running, const struct instance_origin *origin)
{
	const struct definition *workflow = origin->workflow;
	if (workflow != running->workflow) {
		running->workflow = workflow;
		if (running->build != NULL)
			instance_set_build(machine, running, NULL, 0, SLICE(""));
		instance_bind(machine, running, origin->build);
	}
	text_release(running->args);
	running->args = text_create(origin->args);
	const struct catalog_instance row = {
		.id = running->id, .version = workflow->version, .args = origin->args, .due_ms = running->due_ms};
	int code = catalog_instance_replace(machine->catalog, &row);
	if (code == 0)
		code = types_put(machine, running, VALUE_ARGS, 0, origin->args_types);
	return code != 0 ? code : files_give(machine, running->id, workflow->name, origin->args);
}

/* An instance that is queued already keeps its place, so that at most one instance waits for the one that runs. */
int running_debounce(struct machine *machine, struct running *running, const struct instance_origin *origin,
                     msec debounce, msec debounce_max)
{
	int code = running->phase == PHASE_DELAYED ? delay_again(machine, running, debounce, debounce_max) : 0;
	if (code == 0)
		code = displaced_remember(machine, running, origin, false);
	if (code == 0)
		code = running_take_arguments(machine, running, origin);
	if (code == 0 && machine->last_event != 0 && definition_is_function(running->workflow))
		code = catalog_merge_put(machine->catalog, running->id, machine->last_event + 1);
	return code != 0 ? code
	                 : history_format(machine, running->id, "debounced", 0, "{\"due_ms\":%" PRId64 "}",
	                                  running->due_ms);
}

static int start_or_find(struct machine *machine, const Log__Entry *command, struct first_signal *signal,
                         struct answer *ret_answer, struct error *error)
{
	struct slice name = to_slice(command->start->process);
	struct slice key = to_slice(command->start->key);
	struct running *holder = NULL;
	uint64_t id = 0;
	int found = key.size != 0 ? catalog_instance_by_key(machine->catalog, key, name, &id) : ERR_NOT_FOUND;
	if (found == ERR_NOT_FOUND) {
		bool repeats = key.size != 0 && !command->start->reuse_key && command->start->debounce_ms == 0;
		int known = repeats ? start_find_remembered(machine, command, ret_answer) : 0;
		if (known != 0)
			return catalog_failed(machine, known < 0 ? known : 0, error);
		return start_new(machine, command, 0, signal, ret_answer, error);
	}
	if (found != 0 && found != ERR_CONFLICT)
		return catalog_failed(machine, found, error);
	if (command->start->reuse_key || command->start->debounce_ms != 0) {
		int code = machine_load(machine, id, &holder, error);
		if (code != 0 || holder == NULL || running_is_ending(machine, holder, to_slice(command->start->signal)))
			return code != 0 ? code : start_new(machine, command, id, signal, ret_answer, error);
	}
	if (command->start->debounce_ms != 0 && found == 0) {
		const struct instance_origin origin = origin_of(machine, command);
		if (flow_follows(&origin, holder))
			return start_new(machine, command, id, signal, ret_answer, error);
		struct error why;
		if (flow_check(machine, &origin, &why) != 0) {
			*ret_answer = answer_error(why.code, "%s", why.text);
			return 0;
		}
		/* Another queue makes it a different request, which is reported below. */
		int code = flow_debounce(machine, holder, &origin);
		if (code != 0)
			return catalog_failed(machine, code, error);
	}
	answer_known(machine, found, key, id, "started another workflow", name, ret_answer);
	if (found != 0 || holder == NULL || command->start->signal.len == 0)
		return catalog_failed(machine, start_compare_arguments(machine, command, ret_answer), error);
	if (!accept_signal(machine, command, holder->workflow, signal, ret_answer))
		return 0;
	return send_signal(machine, command, signal, id, ret_answer, error);
}

int apply_start(struct machine *machine, const Log__Entry *command, struct signal_source source,
                struct answer *ret_answer, struct error *error)
{
	struct first_signal signal = {source, BUFFER_EMPTY, BUFFER_EMPTY};
	signal.source.start = command;
	int code = start_or_find(machine, command, &signal, ret_answer, error);
	buffer_finish(&signal.key);
	buffer_finish(&signal.value);
	return code;
}

/* --- many starts in one command --- */

static void write_answer(struct json_writer *json, const struct answer *answer)
{
	bool refused = answer->code != 0 ||
	               (answer->existed && answer->text != NULL && start_warning_is_conflict(answer->text->data));
	json_begin_object(json, NULL);
	if (!refused)
		json_write_uint(json, "id", answer->number);
	if (!refused && answer->text != NULL && start_warning_is_skip(answer->text->data))
		json_write_bool(json, "skipped", true);
	if (answer->text != NULL)
		json_write_slice(json, refused ? "error" : "warning", text_slice(answer->text));
	json_end_object(json);
}

static int start_for_client(struct machine *machine, const Log__Entry *command, struct answer *ret_answer,
                            struct error *error)
{
	return apply_start(machine, command, FROM_CLIENT, ret_answer, error);
}

int apply_starts(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error)
{
	if (!command->start->many)
		return apply_in_scope(machine, command, start_for_client, ret_answer, error);
	Log__Start start = *command->start;
	Log__Entry one = *command;
	one.start = &start;
	struct buffer key = BUFFER_EMPTY;
	struct buffer answers = BUFFER_EMPTY;
	struct json_writer json = {.out = &answers};
	int code = 0;
	json_begin_object(&json, NULL);
	json_begin_array(&json, "items");
	JSON_EACH (item, to_slice(command->start->args)) {
		struct answer answer = {0};
		json_get_text(item, "key", &key);
		start.key = to_bytes(buffer_slice(&key));
		start.args = to_bytes(json_get(item, "args"));
		start.args_types = to_bytes(json_get(item, "args_types"));
		if (code == 0)
			code = apply_in_scope(machine, &one, start_for_client, &answer, error);
		write_answer(&json, &answer);
		text_release(answer.text);
		start.warning = BYTES(""); /* Only the first start carries the warning. */
	}
	json_end_array(&json);
	json_end_object(&json);
	/* With `existed`, an idempotency key keeps the text. */
	*ret_answer = (struct answer){.existed = true, .text = text_create(buffer_slice(&answers))};
	buffer_finish(&key);
	buffer_finish(&answers);
	return code;
}
