/* An event becomes a start for each workflow that declares it, and a row of the log, from which waits get it
 * (functions/code_events.c). One command does all of that and wakes the open waits. It finds and checks every receiver
 * before it changes anything. */
#include "coordinator/state/instances/emitting.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/event_log.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/declared_queues.h"
#include "coordinator/state/instances/flow_control.h"
#include "coordinator/state/instances/listeners.h"
#include "coordinator/state/instances/signals.h"
#include "coordinator/state/jobs/job_builds.h"
#include "records/events.h"
#include "workflow/code/start_rules.h"

#define EVENT_LABEL "clusterd/event"

struct subscriber {
	const struct definition *workflow;
};

struct emission {
	struct machine *machine;
	const Log__Entry *command;
	struct slice prefix, name, key;
	struct buffer signal, offered, args, labels;
	struct subscriber *subscribers;
	size_t subscriber_count, subscriber_capacity;
	uint64_t *waits; /* This has the instance of each wait. */
	size_t wait_count;
	uint64_t id;     /* This is 0 if the cluster has no log of events yet. */
	uint64_t sender; /* This is the instance that emits the event, or 0. */
	uint32_t started, woken;
	int code; /* This keeps the catalog's error while the subscribers are being listed. */
};

static struct event_address address_of(const struct emission *event)
{
	return (struct event_address){event->prefix, buffer_slice(&event->signal), event->key};
}

/* A workflow that its program, or the current build of its job, has dropped gets no more events. */
static void note_subscriber(void *context, const struct definition *workflow)
{
	struct emission *event = context;
	bool declares = false;
	for (uint32_t i = 0; workflow->rules != NULL && i < workflow->rules->event_count; i++)
		declares = declares || slice_equal(workflow->rules->events[i], event->name);
	if (!declares || !slice_equal(name_prefix(workflow->name), event->prefix))
		return;
	const struct build_name *owner = machine_name_owner(event->machine, workflow->name);
	int dropped = catalog_subscriber_dropped(event->machine->catalog, workflow->name);
	event->code = dropped < 0 ? dropped : event->code;
	if (dropped != 0 || (owner != NULL && owner->build->state == BUILD_OLD))
		return;
	mem_grow(event->subscribers, event->subscriber_capacity, event->subscriber_count + 1);
	event->subscribers[event->subscriber_count++].workflow = workflow;
}

static int find_receivers(struct emission *event)
{
	struct json_writer json = {.out = &event->offered};
	json_begin_object(&json, NULL);
	json_write_slice(&json, "event", event->name);
	json_write_raw(&json, "key", event->key);
	json_write_raw(&json, "value", to_slice(event->command->emit->value));
	json_end_object(&json);
	buffer_format(&event->signal, EVENT_WAIT_PREFIX "%.*s", SLICE_ARGS(event->name));
	buffer_format(&event->labels, "{\"" EVENT_LABEL "\":\"%.*s\"}", SLICE_ARGS(event->name));
	registry_each_newest(event->machine->registry, note_subscriber, event);
	event->waits = mem_array(EVENT_RECEIVERS_MAX + 1, sizeof *event->waits);
	int count = event->code != 0 ? event->code : machine_flush_calls(event->machine);
	if (count == 0)
		count = catalog_event_waits(event->machine->catalog, address_of(event), EVENT_RECEIVERS_MAX + 1,
		                            event->waits);
	event->wait_count = count > 0 ? (size_t)count : 0;
	return count < 0 ? count : 0;
}

static bool expects_payload_in_event(const struct definition *workflow)
{
	for (uint32_t i = 0; i < workflow->param_count; i++) {
		const struct param *param = &workflow->params[i];
		if (slice_is(param->name, "event") &&
		    (param->type->kind == TYPE_RECORD || param->type->kind == TYPE_LIST))
			return true;
	}
	return false;
}

/* The instance has begun, so that it can be retried like any other. It takes no turn in the workflow's queue. */
static int start_failed(struct machine *machine, const struct instance_origin *origin, struct error *why)
{
	struct running *running;
	if (machine->version >= FEATURE_EVENT_LOG && expects_payload_in_event(origin->workflow))
		error_prefix(why, "`event` is the event's name, and its payload is in `value`");
	error_prefix(why, "type: the event does not fit %.*s", SLICE_ARGS(name_short(origin->workflow->name)));
	int code = instance_insert(machine, origin, &running);
	if (code == 0)
		code = running_begin(machine, running);
	if (code != 0 || running->finished)
		return code;
	running->rejected = true;
	return running_finish(machine, running, "failed", "failed", NULL, text_create(slice_of(why->text)));
}

void misfit_check_retry(const struct machine *machine, const struct definition *workflow, struct slice queue,
                        struct slice args, struct answer *ret_answer)
{
	const struct start_rules *own = workflow->rules, *newest = flow_rules(workflow);
	bool names_no_value = queue.size == workflow->name.size + strlen("[]");
	struct error why;
	if (own != NULL && newest != NULL && newest->limits.limit_by.size != 0 && names_no_value &&
	    limit_by_check(machine->version, own->limits.limit_by, args, &why) != 0)
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "a retry would run outside the limits of its workflow, so emit a corrected "
		                           "event, or change `limit_by` and fork the instance: %s",
		                           why.text);
}

/* A workflow that the event does not fit gets a failed instance, so that it neither loses the event nor stops others. */
static int start(struct emission *event, const struct definition *workflow)
{
	struct machine *machine = event->machine;
	struct error why;
	bool fits = start_rules_select_args(machine->version, workflow, buffer_slice(&event->offered), &event->args,
	                                    &why) == 0;
	struct instance_origin origin = {
		.workflow = workflow,
		.args = buffer_slice(&event->args),
		.args_types = to_slice(event->command->emit->args_types),
		.started_by = to_slice(event->command->started_by),
		.traceparent = to_slice(event->command->traceparent),
		.labels = buffer_slice(&event->labels),
	};
	fits = fits && value_check_size(machine, "the arguments", origin.args, &why) == 0 &&
	       flow_check(machine, &origin, &why) == 0;
	struct event_receipt receipt = {machine->next_instance, .role = EVENT_STARTED, .event = event->id};
	struct stand_in stand_in = {};
	int code = fits ? flow_start(machine, &origin, &stand_in) : start_failed(machine, &origin, &why);
	event->started += stand_in.id == 0;
	if (stand_in.id != 0) {
		receipt.instance = stand_in.id;
		receipt.role = stand_in.skipped ? EVENT_SKIPPED : EVENT_MERGED;
	}
	return code != 0 || event->id == 0 ? code : catalog_receipt_put(machine->catalog, receipt);
}

static int check_receivers(struct emission *event, struct error *why)
{
	const Log__Emit *body = event->command->emit;
	size_t count = event->subscriber_count + event->wait_count;
	if (count > EVENT_RECEIVERS_MAX)
		return error_set(why, ERR_LIMIT,
		                 "the event has more than %d receivers, so it was not emitted; divide the waits among "
		                 "several keys",
		                 EVENT_RECEIVERS_MAX);
	if (count * (body->value.len + body->types.len) > EVENT_BYTES_MAX)
		return error_set(
			why, ERR_LIMIT,
			"the %zu receivers of the event would get more than %u MiB in all, so it was not emitted; "
			"send a smaller value",
			count, EVENT_BYTES_MAX >> 20);
	return 0;
}

static int log_and_wake(struct emission *event, struct error *error)
{
	struct machine *machine = event->machine;
	const Log__Emit *body = event->command->emit;
	const struct catalog_event row = {
		.id = event->id = ++machine->last_event,
		.name = to_slice(body->name),
		.key = event->key,
		.value = to_slice(body->value),
		.types = to_slice(body->types),
		.args_types = to_slice(body->args_types),
		.traceparent = to_slice(event->command->traceparent),
		.sender = to_slice(event->command->started_by),
		.sender_instance = event->sender,
		.time_ms = machine->now,
		.position = machine->history_seq,
		.next_instance = machine->next_instance,
	};
	int code = code_catalog_error(machine, catalog_event_insert(machine->catalog, &row), error);
	for (size_t i = 0; i < event->wait_count && code == 0; i++) {
		struct running *running = nullptr;
		if (i == 0 || event->waits[i] != event->waits[i - 1])
			code = machine_load(machine, event->waits[i], &running, error);
		if (code != 0 || running == nullptr || running->code == nullptr)
			continue;
		code = message_event_arrived(machine, running, buffer_slice(&event->signal), event->key, &event->woken);
		code = code_catalog_error(machine, code, error);
	}
	return code;
}

static int deliver(struct emission *event, struct error *error)
{
	const struct copied_event copied = {event->machine, event->command,    address_of(event),
	                                    event->waits,   event->wait_count, event->subscriber_count};
	int code = event->machine->version >= FEATURE_EVENT_LOG ? log_and_wake(event, error)
	                                                        : listeners_deliver(&copied, &event->woken, error);
	for (size_t i = 0; i < event->subscriber_count && code == 0; i++)
		code = code_catalog_error(event->machine, start(event, event->subscribers[i].workflow), error);
	return code;
}

static int check_event(const struct machine *machine, const Log__Emit *body, struct error *why)
{
	if (event_name_check(name_short(to_slice(body->name)), why) != 0)
		return why->code;
	if (json_check(to_slice(body->key), why) != 0)
		return error_prefix(why, "the key is not valid JSON (strings need \"quotes\")");
	if (json_check(to_slice(body->value), why) != 0)
		return error_prefix(why, "the value is not valid JSON (strings need \"quotes\")");
	if (body->key.len > EVENT_KEY_MAX)
		return error_set(why, ERR_LIMIT, "the key of an event can have at most %d bytes", EVENT_KEY_MAX);
	return value_check_size(machine, "the value", to_slice(body->value), why);
}

int event_emit(struct machine *machine, const Log__Entry *command, uint64_t sender, struct answer *ret_answer,
               struct error *error)
{
	struct slice name = to_slice(command->emit->name);
	struct emission event = {.machine = machine,
	                         .command = command,
	                         .prefix = name_prefix(name),
	                         .name = name_short(name),
	                         .sender = sender};
	struct buffer key = BUFFER_EMPTY;
	struct error why = {0};
	int code = 0;
	if (check_event(machine, command->emit, &why) == 0) {
		event.key = signal_key(machine, json_trim(to_slice(command->emit->key)), &key);
		code = code_catalog_error(machine, find_receivers(&event), error);
	}
	if (code == 0 && why.code == 0 && check_receivers(&event, &why) == 0)
		code = deliver(&event, error);
	buffer_clear(&key);
	buffer_format(&key, "{\"started\":%u,\"woken\":%u}", event.started, event.woken);
	/* With `existed`, an idempotency key keeps the text. */
	*ret_answer = why.code != 0 ? answer_error(why.code, "%s", why.text)
	                            : (struct answer){.existed = true, .text = text_create(buffer_slice(&key))};
	struct buffer *buffers[] = {&key, &event.signal, &event.offered, &event.args, &event.labels};
	for (size_t i = 0; i < sizeof buffers / sizeof *buffers; i++)
		buffer_finish(buffers[i]);
	mem_free(event.subscribers);
	mem_free(event.waits);
	return code;
}

/* The leader does not put the stored value into a new command, because that would seal its links a second time. */
int apply_emit(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error)
{
	struct arena arena = {};
	struct catalog_event row;
	const Log__Emit *body = command->emit;
	if (body->again == 0)
		return event_emit(machine, command, 0, ret_answer, error);
	int code = code_catalog_error(machine, catalog_event_read(machine->catalog, body->again, &arena, &row), error);
	if (code == 0 && (row.id == 0 || !slice_equal(row.name, to_slice(body->name)))) {
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no event %llu named %.*s, or it has expired",
		                           (unsigned long long)body->again,
		                           SLICE_ARGS(name_short(to_slice(body->name))));
	} else if (code == 0) {
		const Log__Entry copy = LOG_ENTRY(
			BODY_EMIT(.name = body->name, .key = to_bytes(row.key), .value = to_bytes(row.value),
		                  .types = to_bytes(row.types), .args_types = to_bytes(row.args_types)),
			.started_by = command->started_by, .traceparent = command->traceparent);
		code = event_emit(machine, &copy, 0, ret_answer, error);
	}
	arena_finish(&arena);
	return code;
}
