/* The operations of a workflow function on other instances: starting children, awaiting and cancelling them.
 *
 * What the end of one instance does to another is queued as news and applied at the end of the command. An instance is
 * thus never changed from within its own change, and a deep tree of children needs no deep recursion. */
#include "coordinator/state/functions/code_internal.h"

#include "catalog/tables/remembered_keys.h"
#include "coordinator/state/instances/keeping.h"
#include "coordinator/state/instances/reuse.h"
#include "coordinator/state/jobs/internal.h"
#include "records/labels.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/code.h"
#include "catalog/tables/forks.h"
#include "catalog/tables/requests.h"
#include "coordinator/state/instances/cleanup.h"
#include "coordinator/state/instances/control.h"
#include "coordinator/state/instances/declared_queues.h"
#include "coordinator/state/instances/flow_control.h"
#include "coordinator/state/instances/instance_keys.h"
#include "coordinator/state/instances/requests.h"
#include "records/start_warning.h"
#include "coordinator/state/instances/starts.h"
#include "coordinator/state/workload.h"
#include "records/unknown_id.h"
#include "workflow/code/child_options.h"

#include <inttypes.h>

#define CHILD_KEY_MAX 256 /* of a key, and of the name of a queue */

enum news_kind { NEWS_ENDED, NEWS_CANCEL, NEWS_TERMINATE, NEWS_DEFERRED };

struct code_news {
	enum news_kind kind;
	struct catalog_link link;
	bool cancelled;      /* NEWS_ENDED */
	struct text *result; /* NEWS_ENDED: one of these two */
	struct text *error;
	int (*settle)(struct machine *, uint64_t id, struct error *); /* NEWS_DEFERRED */
	uint64_t id;
	struct code_news *next;
};

static struct code_news *news_add(struct machine *machine, enum news_kind kind, const struct catalog_link *link)
{
	struct code_shared *shared = &machine->code;
	struct code_news *news = mem_zero(sizeof *news);
	news->kind = kind;
	news->link = *link;
	*(shared->news != NULL ? &shared->last_news->next : &shared->news) = news;
	shared->last_news = news;
	return news;
}

void code_defer(struct machine *machine, int (*settle)(struct machine *, uint64_t id, struct error *), uint64_t id)
{
	struct code_news *news = news_add(machine, NEWS_DEFERRED, &(struct catalog_link){0});
	news->settle = settle;
	news->id = id;
}

static void news_remove_first(struct machine *machine)
{
	struct code_news *news = machine->code.news;
	machine->code.news = news->next;
	text_release(news->result);
	text_release(news->error);
	mem_free(news);
}

void code_news_release(struct machine *machine)
{
	while (machine->code.news != NULL)
		news_remove_first(machine);
}

/* --- starting --- */

static int link_child(struct machine *machine, const struct call *call, const struct catalog_link *link)
{
	machine->code.links = LINKS_SOME;
	int code = catalog_link_put(machine->catalog, link);
	return code != 0 ? code
	                 : history_format(machine, link->parent, "child", call->ref, "{\"instance\":%" PRIu64 "}",
	                                  link->child);
}

/* If the child has finished already, its end becomes news now. */
static int await_existing(struct machine *machine, const struct catalog_link *link)
{
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, link->child, &row);
	if (code != 0 || row.finished_ms == 0)
		return code;
	struct code_news *news = news_add(machine, NEWS_ENDED, link);
	news->cancelled = slice_is(row.state, "cancelled");
	if (slice_is(row.state, "completed"))
		news->result = text_create(row.result);
	else
		news->error = text_create(row.error.data != NULL ? row.error : row.state);
	return 0;
}

static int check_start(const struct running *parent, const struct code_command *command, struct error *why)
{
	if (command->key.size > CHILD_KEY_MAX || command->queue.size > CHILD_KEY_MAX)
		return error_set(why, ERR_LIMIT, "a key or a queue can have at most %d bytes", CHILD_KEY_MAX);
	if (!command->detached && command->queue.size != 0 && queue_refuses_child(parent, command->queue))
		return error_set(why, ERR_INVALID,
		                 "the child could not begin in the queue \"%.*s\" before its parent has left it; use "
		                 "another queue, or detach the child",
		                 SLICE_ARGS(command->queue));
	return command->labels.size != 0 ? labels_check(command->labels, why) : 0;
}

static int warn_of_other_arguments(struct machine *machine, const struct catalog_link *link, struct slice args)
{
	struct catalog_instance row;
	if (machine->version < FEATURE_ORDERED_RETRIES || machine->version >= FEATURE_SETTLED_ENDS)
		return 0;
	int code = catalog_instance_read(machine->catalog, link->child, &row);
	if (code != 0 || same_value(row.args, args))
		return code;
	return history_format(machine, link->parent, "child_warning", link->ref,
	                      "{\"message\":\"the key of operation %u had already started workflow %" PRIu64
	                      " with different arguments; the new arguments were ignored\"}",
	                      link->ref, link->child);
}

/* Sets `why` if the instance with the key is not what the operation asks for. */
static int compare_with_holder(struct machine *machine, const struct instance_origin *origin, uint64_t holder,
                               struct error *why)
{
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, holder, &row);
	if (code == 0 && (!same_value(row.args, origin->args) ||
	                  (origin->queue.size != 0 && !slice_equal(row.queue, origin->queue))))
		error_set(why, ERR_CONFLICT,
		          "the key \"%.*s\" already started workflow %" PRIu64
		          " with other arguments or in another queue",
		          SLICE_ARGS(origin->key), holder);
	return code;
}

static int join(struct machine *machine, struct call *call, const struct catalog_link *link)
{
	int code = link_child(machine, call, link);
	return code != 0 ? code : await_existing(machine, link);
}

/* `previous` is the instance whose key the new one takes, or 0. */
static int start_new(struct machine *machine, struct call *call, struct catalog_link link,
                     struct instance_origin *origin, const struct child_options *options, uint64_t previous)
{
	struct stand_in stand_in;
	struct error why;
	int code = flow_find(machine, origin, &stand_in);
	if (code == 0 && stand_in.id == link.parent) {
		error_set(&why, ERR_CONFLICT, START_SKIPPED_FORMAT, link.parent);
		return operation_refuse(machine, call, &why);
	}
	if (code == 0)
		code = flow_admit(machine, origin, &stand_in);
	if (code == 0 && stand_in.skipped)
		code = history_format(machine, link.parent, "child_warning", link.ref,
		                      "{\"message\":\"" START_SKIPPED_FORMAT "\"}", stand_in.id);
	link.started = stand_in.id == 0;
	link.child = link.started ? machine->next_instance : stand_in.id;
	if (code == 0 && link.started && previous != 0)
		code = flow_take_key(machine, origin, previous);
	if (code != 0 || !link.started)
		return code != 0 ? code : join(machine, call, &link);
	code = link_child(machine, call, &link); /* The link comes first, since the child may finish at once. */
	if (code == 0)
		code = machine_start_instance(machine, origin, &link.child);
	if (code == 0 && options->at_ms != 0)
		code = clock_note_date(machine, link.child, 0, options->at_ms);
	return code != 0 ? code : keeping_inherit(machine, link.parent, link.child);
}

/* `link` names the instance that has the key. */
static int meet_holder(struct machine *machine, struct call *call, struct catalog_link link,
                       struct instance_origin *origin, const struct child_options *options)
{
	struct error why = {0};
	int code = 0;
	if (options->reuse_key || options->debounce != 0) {
		struct running *holder;
		struct error unused;
		if ((code = machine_load(machine, link.child, &holder, &unused)) != 0)
			return code;
		if (holder == NULL || running_is_ending(machine, holder, SLICE("")) || flow_follows(origin, holder))
			return start_new(machine, call, link, origin, options, link.child);
		if (options->debounce != 0)
			code = flow_debounce(machine, holder, origin);
	}
	if (code == 0 && machine->version >= FEATURE_SETTLED_ENDS)
		code = compare_with_holder(machine, origin, link.child, &why);
	if (code != 0 || why.code != 0)
		return code != 0 ? code : operation_refuse(machine, call, &why);
	code = link_child(machine, call, &link);
	if (code == 0)
		code = warn_of_other_arguments(machine, &link, origin->args);
	return code != 0 ? code : await_existing(machine, &link);
}

static int start_or_join(struct machine *machine, struct call *call, const struct code_command *command,
                         struct instance_origin *origin, const struct child_options *options)
{
	struct catalog_link link = {.parent = call->owner->id, .ref = call->ref, .detached = command->detached};
	struct error why = {0};
	int code = origin->key.size != 0
	                   ? catalog_instance_by_key(machine->catalog, origin->key, command->name, &link.child)
	                   : ERR_NOT_FOUND;
	int checked = link.detached ? 0 : flow_check_ancestors(machine, origin, link.parent, link.child, &why);
	if (checked != 0 || why.code != 0)
		return checked != 0 ? checked : operation_refuse(machine, call, &why);
	bool may_follow_itself = origin->debounce != 0 && debounces_are_serial(machine);
	if (code == ERR_CONFLICT || (code == 0 && link.child == link.parent && !may_follow_itself)) {
		error_set(&why, ERR_CONFLICT, "the key \"%.*s\" belongs to %s", SLICE_ARGS(origin->key),
		          code == 0 ? "this instance itself" : "an instance of another workflow");
		return operation_refuse(machine, call, &why);
	}
	if (code == ERR_NOT_FOUND && origin->key.size != 0 && !options->reuse_key && options->debounce == 0 &&
	    ((code = catalog_remembered_by_key(machine->catalog, origin->key, command->name, &link.child)) == 0 ||
	     code == ERR_CONFLICT)) {
		error_set(&why, ERR_CONFLICT,
		          "the key \"%.*s\" already started workflow %" PRIu64
		          ", whose result `retention_count` has deleted",
		          SLICE_ARGS(origin->key), link.child);
		return operation_refuse(machine, call, &why);
	}
	if (code == ERR_NOT_FOUND)
		return start_new(machine, call, link, origin, options, 0);
	return code != 0 ? code : meet_holder(machine, call, link, origin, options);
}

/* An attached child begins on its parent's build, which has made its arguments and expects its result. */
static void resolve_child(struct machine *machine, const struct running *parent, const struct code_command *command,
                          struct instance_origin *origin, struct buffer *args, struct error *why)
{
	bool on_current = command->detached && machine->version >= FEATURE_FIRST_BUILD;
	origin->workflow = on_current ? NULL : instance_own_child(machine, parent, command->name);
	if (origin->workflow != NULL &&
	    definition_accept_sent_args(machine->version, origin->workflow, command->value, args, why) == 0 &&
	    value_check_size(machine, "the arguments", buffer_slice(args), why) == 0) {
		origin->build = parent->build;
		return;
	}
	buffer_clear(args);
	origin->workflow = operation_resolve(machine, command, DEFINITION_WORKFLOW, args, why);
}

static void resolve_version(struct machine *machine, const struct code_command *command, uint32_t version,
                            struct instance_origin *origin, struct buffer *args, struct error *why)
{
	const struct definition *workflow = registry_find(machine->registry, command->name, version);
	if (workflow == NULL || workflow->kind != DEFINITION_WORKFLOW)
		error_set(why, ERR_NOT_FOUND, "there is no version %u of a workflow %.*s", version,
		          SLICE_ARGS(command->name));
	else if (definition_accept_sent_args(machine->version, workflow, command->value, args, why) == 0 &&
	         value_check_size(machine, "the arguments", buffer_slice(args), why) == 0)
		origin->workflow = workflow;
}

/* A child's own options about reuse take the place of those that it would inherit. */
static int apply_options(struct machine *machine, const struct child_options *options, struct instance_origin *origin,
                         struct buffer *reuse, struct error *why)
{
	origin->releases_files = options->release_files;
	origin->debounce = options->debounce;
	origin->debounce_max = options->debounce_max;
	if (options->at_ms != 0 || options->debounce != 0)
		origin->due_ms = options->at_ms != 0 ? options->at_ms : machine->now + options->debounce;
	if (options->resume || options->no_cache || options->rerun[0] != '\0') {
		struct buffer warning = BUFFER_EMPTY;
		const struct reuse_request request = {
			.resume = options->resume, .no_cache = options->no_cache, .rerun = options->rerun};
		int code = reuse_options_write(machine->registry, origin->workflow, request, reuse, &warning, why);
		buffer_finish(&warning);
		if (code != 0)
			return code;
		origin->reuse = buffer_slice(reuse);
		origin->reuse_since = 0;
	}
	return flow_check(machine, origin, why);
}

static int start_child(struct machine *machine, struct call *call, const struct code_command *command)
{
	struct buffer args = BUFFER_EMPTY, reuse = BUFFER_EMPTY;
	struct arena arena = {0};
	struct child_options options;
	struct error why;
	struct instance_origin origin = {
		.key = command->key,
		.args_types = command->args_types,
		.traceparent = operation_traceparent(machine, call, command),
		.queue = command->queue,
		.labels = command->labels,
		.deadline = command->deadline,
		.reuse = reuse_options_of(machine, call->owner),
		.reuse_since = call->owner->started_ms,
		.priority = command->priority != 0 ? command->priority : call->owner->priority,
		.started_by = started_by_slice(call->owner->started_by),
		.due_ms = command->ms > 0 ? machine->now + command->ms : 0,
	};
	bool is_valid = child_options_read(&arena, command, &options, &why) == 0 &&
	                check_start(call->owner, command, &why) == 0;
	if (is_valid && options.version != 0)
		resolve_version(machine, command, (uint32_t)options.version, &origin, &args, &why);
	else if (is_valid)
		resolve_child(machine, call->owner, command, &origin, &args, &why);
	origin.args = buffer_slice(&args);
	is_valid = origin.workflow != NULL && apply_options(machine, &options, &origin, &reuse, &why) == 0;
	int code = is_valid ? start_or_join(machine, call, command, &origin, &options)
	                    : operation_refuse(machine, call, &why);
	buffer_finish(&args);
	buffer_finish(&reuse);
	arena_finish(&arena);
	return code;
}

/* --- the other operations --- */

static int return_null(struct machine *machine, struct call *call)
{
	return code_call_returned(machine, call, text_create(SLICE("null")), SLICE(""));
}

int operation_target(struct machine *machine, const struct call *call, const struct code_command *command,
                     uint64_t *ret_id)
{
	struct catalog_link link = {.child = command->instance};
	int code = 0;
	if (command->child != 0)
		code = catalog_link_of_parent(machine->catalog, call->owner->id, command->child, &link);
	else if (command->instance_key.size != 0)
		code = catalog_instance_by_key(machine->catalog, command->instance_key, SLICE(""), &link.child);
	*ret_id = code == ERR_NOT_FOUND ? 0 : link.child;
	return code == ERR_NOT_FOUND || code == ERR_CONFLICT ? 0 : code;
}

static int await_instance(struct machine *machine, struct call *call, uint64_t id)
{
	const struct catalog_link link = {.child = id, .parent = call->owner->id, .ref = call->ref};
	struct catalog_instance row;
	struct error why = {0};
	int code = catalog_instance_read(machine->catalog, id, &row);
	if (code == ERR_NOT_FOUND || (code == 0 && slice_is(row.state, "expired")))
		error_set(&why, ERR_NOT_FOUND, NO_INSTANCE_STORED(machine->version), id);
	else if (id == link.parent)
		error_set(&why, ERR_INVALID, "an instance cannot await itself");
	if (why.code != 0)
		return operation_refuse(machine, call, &why);
	if (code == 0)
		code = link_child(machine, call, &link);
	return code != 0 ? code : await_existing(machine, &link);
}

/* Sets `why` if the command can reach no instance. */
static void check_target(const struct code_command *command, uint64_t id, struct error *why)
{
	if (command->instance_key.size > CHILD_KEY_MAX)
		error_set(why, ERR_LIMIT, "a key can have at most %d bytes", CHILD_KEY_MAX);
	else if (id == 0 && command->child != 0)
		error_set(why, ERR_NOT_FOUND, "operation %u has started no child, or the child has expired",
		          command->child);
	else if (id == 0 && command->workflow.size == 0)
		error_set(why, ERR_NOT_FOUND, NO_SUCH_KEY, SLICE_ARGS(command->instance_key));
}

int child_operation_begin(struct machine *machine, struct call *call, const struct code_command *command,
                          struct error *error)
{
	struct catalog_link link = {0};
	struct error why = {0};
	if (command->op == CODE_START)
		return code_catalog_error(machine, start_child(machine, call, command), error);
	if (command_emits(command))
		return emit_begin(machine, call, command, error);
	int code = operation_target(machine, call, command, &link.child);
	if (code != 0)
		return code_catalog_error(machine, code, error);
	check_target(command, link.child, &why);
	if (why.code != 0) {
		code = operation_refuse(machine, call, &why);
	} else if (command->op == CODE_SEND || command->op == CODE_ASK) {
		return send_begin(machine, call, command, link.child, error);
	} else if (command->op == CODE_AWAIT) {
		code = await_instance(machine, call, link.child);
	} else if (command->op == CODE_STOP) {
		news_add(machine, NEWS_CANCEL, &link);
		code = return_null(machine, call);
	} else {
		buffer_clear(&machine->scratch);
		buffer_append_decimal(&machine->scratch, (int64_t)link.child);
		code = code_call_returned(machine, call, text_create(buffer_slice(&machine->scratch)), SLICE(""));
	}
	return code_catalog_error(machine, code, error);
}

int child_abandon(struct machine *machine, const struct call *call, bool terminate)
{
	struct catalog_link link;
	int code = catalog_link_of_parent(machine->catalog, call->owner->id, call->ref, &link);
	if (code == 0 && link.started && !link.detached)
		news_add(machine, terminate ? NEWS_TERMINATE : NEWS_CANCEL, &link);
	return code;
}

static int report_abandoned(struct machine *machine, struct running *running, uint32_t ref, char *take_message)
{
	struct json_writer json = {.out = &machine->scratch};
	msec since = machine_time_before(machine, machine->now, machine->settings.problem_quiet);
	buffer_clear(json.out);
	json_begin_object(&json, NULL);
	json_write_string(&json, "message", take_message);
	json_end_object(&json);
	mem_free(take_message);
	int code = catalog_abandoned_put(machine->catalog, running->workflow->name, running->id, machine->now, since);
	return code != 0 ? code : history(machine, running->id, "child_warning", ref, buffer_slice(json.out));
}

int child_drop(struct machine *machine, struct running *running, uint32_t ref)
{
	const struct call *call = machine_call(machine, running->id, ref);
	struct catalog_link link = {0};
	int code = 0;
	if (call != NULL && call->kind == INSTANCE_CALL_CHILD && call->state < CALL_DONE)
		code = catalog_link_of_parent(machine->catalog, running->id, ref, &link);
	if (code == 0 && link.started && !link.detached)
		code = report_abandoned(machine, running, ref,
		                        mem_format("the function ended without awaiting workflow %" PRIu64
		                                   ", which is therefore cancelled",
		                                   link.child));
	return code != 0 ? code : operation_cancel(machine, running, ref);
}

int step_drop(struct machine *machine, struct running *running, struct slice name)
{
	return report_abandoned(machine, running, 0,
	                        mem_format("the function ended without awaiting a task, so its step %.*s did not run",
	                                   SLICE_ARGS(name)));
}

int child_leave_detached(struct machine *machine, struct call *call)
{
	struct catalog_link link = {0};
	if (machine->version < FEATURE_SETTLED_ENDS || call->kind != INSTANCE_CALL_CHILD || call->state >= CALL_DONE)
		return 0;
	int code = catalog_link_of_parent(machine->catalog, call->owner->id, call->ref, &link);
	if (link.detached) {
		call->state = CALL_DONE;
		call->returned_ms = machine->now;
		call_dirty(machine, call);
	}
	return code;
}

/* A key is passed on only to an instance that will exist. */
static bool can_start(struct machine *machine, const struct code_command *command)
{
	struct buffer args = BUFFER_EMPTY;
	struct error ignored;
	bool can = operation_resolve(machine, command, DEFINITION_WORKFLOW, &args, &ignored) != NULL;
	buffer_finish(&args);
	return can;
}

/* A failed child is retried rather than replaced, so that it repeats none of its results either. */
/* A new child would repeat the work of a fork that has taken over from the previous one. */
static int await_fork(struct machine *machine, struct catalog_link link, bool *ret_done)
{
	if (machine->version < FEATURE_FORKS)
		return 0;
	int code = catalog_fork_in_force(machine->catalog, link.child, &link.child);
	if (code != 0 || link.child == 0)
		return code;
	*ret_done = true;
	link.started = false;
	code = catalog_link_put(machine->catalog, &link);
	return code != 0 ? code : await_existing(machine, &link);
}

static int pass_on_own_key(struct machine *machine, uint64_t child)
{
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, child, &row);
	return code != 0 || row.key.data == NULL ? code : instance_key_pass_on(machine, child, false);
}

int child_resume(struct machine *machine, struct call *call, const struct code_command *command, bool *ret_done,
                 struct error *error)
{
	struct catalog_link link;
	struct catalog_instance row;
	struct answer answer = {0};
	int code = catalog_link_of_parent(machine->catalog, call->owner->id, call->ref, &link);
	if (code == 0 && link.child != 0)
		code = catalog_instance_read(machine->catalog, link.child, &row);
	if (code != 0 || link.child == 0)
		return code_catalog_error(machine, code == ERR_NOT_FOUND ? 0 : code, error);
	bool owned = link.started && !link.detached;
	bool was_cancelled = slice_is(row.state, "cancelled") || slice_is(row.phase, "cancelling");
	if (link.started && ((code = await_fork(machine, link, ret_done)) != 0 || *ret_done))
		return code_catalog_error(machine, code, error);
	if (slice_is(row.state, "failed") && link.started) {
		Log__Entry retry = ENTRY_RETRY(.instance = link.child, .renew = true);
		bool stays = !call->owner->renewed || (owned && instance_stays_behind(machine, call->owner));
		code = instance_retry(machine, &retry, stays, &answer, error);
		text_release(answer.text);
		*ret_done = answer.code == 0;
		/* A new child replaces one that has compensated, and needs its key. */
		if (code == 0 && !*ret_done && command->key.size != 0 && machine->version >= FEATURE_SETTLED_ENDS &&
		    can_start(machine, command))
			code = code_catalog_error(machine, pass_on_own_key(machine, link.child), error);
		return code;
	}
	if (owned && was_cancelled)
		return row.key.data != NULL &&
		                       (machine->version < FEATURE_ORDERED_RETRIES || can_start(machine, command))
		               ? code_catalog_error(machine, instance_key_pass_on(machine, link.child, false), error)
		               : 0;
	*ret_done = true;
	return code_catalog_error(machine, await_existing(machine, &link), error);
}

/* --- the end of an instance --- */

struct ending {
	struct machine *machine;
	const struct effect *finished;
};

static void tell_parent(void *context, const struct catalog_link *link)
{
	const struct ending *ending = context;
	struct code_news *news = news_add(ending->machine, NEWS_ENDED, link);
	news->cancelled = strcmp(ending->finished->state, "cancelled") == 0;
	news->result = text_hold(ending->finished->result);
	news->error = text_hold(ending->finished->error);
}

static int tell_relatives(struct machine *machine, struct running *running, const struct effect *finished,
                          bool terminated)
{
	int code = 0;
	if (machine->code.links == LINKS_UNKNOWN) {
		if ((code = catalog_has_links(machine->catalog)) < 0)
			return code;
		machine->code.links = code == 1 ? LINKS_SOME : LINKS_NONE;
	}
	code = machine->code.links == LINKS_SOME ? catalog_links_of_child(machine->catalog, running->id, tell_parent,
	                                                                  &(struct ending){machine, finished})
	                                         : 0;
	if (code != 0 || running->code == NULL)
		return code;
	bool has_failed = strcmp(finished->state, "failed") == 0; /* A retry goes on waiting for a detached child. */
	for (struct call *call = running->calls; call != NULL && code == 0; call = call->next) {
		code = has_failed ? 0 : child_leave_detached(machine, call);
		if (code == 0 && call->kind == INSTANCE_CALL_CHILD && call->state < CALL_DONE)
			code = child_abandon(machine, call, terminated);
	}
	return code != 0 ? code : code_save_finished(machine, running->code, has_failed);
}

int code_finishing(struct machine *machine, struct running *running, const struct effect *finished, bool terminated)
{
	const char *state = finished->state; /* Further effects move `finished`. */
	int code = tell_relatives(machine, running, finished, terminated);
	return code != 0 ? code : requests_end(machine, running, state);
}

/* The parent gets the type, the message and the traceback of a child's exception apart, like those of a step. */
static int child_failed(struct machine *machine, struct call *call, const struct code_news *news)
{
	struct code_numbers child = {0};
	struct buffer metadata = BUFFER_EMPTY;
	struct buffer exception = BUFFER_EMPTY;
	struct slice summary = text_slice(news->error);
	int found = news->cancelled ? 0 : code_read_numbers(machine, news->link.child, &child);
	if (found == 1)
		found = code_read_exception(machine, news->link.child, &exception);
	if (found < 0)
		return found;
	if (child.summary_size != 0 && child.summary_size <= summary.size) {
		size_t skip = child.summary_size + (child.summary_size < summary.size);
		struct code_error parts = {.type = {summary.data, child.type_size},
		                           .traceback = {summary.data + skip, summary.size - skip}};
		code_error_read_details(buffer_slice(&exception), &parts);
		code_error_write(parts, &(struct json_writer){.out = &metadata});
		summary.size = child.summary_size;
	}
	int code = code_call_failed(machine, call, news->cancelled ? "cancelled" : "error", summary,
	                            buffer_slice(&metadata));
	buffer_finish(&metadata);
	buffer_finish(&exception);
	return code;
}

static int settle_ended(struct machine *machine, const struct code_news *news, struct error *error)
{
	struct running *parent;
	struct catalog_link current;
	int code = machine_load(machine, news->link.parent, &parent, error);
	struct call *call = machine_call(machine, news->link.parent, news->link.ref);
	if (code != 0 || parent == NULL || call == NULL || call->state >= CALL_DONE)
		return code;
	code = catalog_link_of_parent(machine->catalog, parent->id, call->ref, &current);
	if (code != 0 || current.child != news->link.child) /* A retry has replaced that child. */
		return code_catalog_error(machine, code, error);
	if (news->result != NULL)
		code = journal_pass_on(machine, call, text_hold(news->result),
		                       (struct value_place){news->link.child, VALUE_RESULT, 0});
	else
		code = child_failed(machine, call, news);
	return code_catalog_error(machine, code != 0 ? code : code_continue(machine, parent), error);
}

static int settle_stop(struct machine *machine, const struct code_news *news, struct error *error)
{
	const Log__Entry cancel = ENTRY_CANCEL(.instance = news->link.child);
	const Log__Entry terminate = ENTRY_CONTROL(.instance = news->link.child, .action = CONTROL_TERMINATE);
	struct answer ignored = {0};
	int code = apply_control(machine, news->kind == NEWS_CANCEL ? &cancel : &terminate, &ignored, error);
	text_release(ignored.text);
	return code;
}

int code_settle(struct machine *machine, struct error *error)
{
	int code;
	while ((code = job_calls_settle(machine, error)) == 0 && machine->code.news != NULL) {
		const struct code_news *news = machine->code.news;
		code = news->kind == NEWS_DEFERRED ? news->settle(machine, news->id, error)
		       : news->kind == NEWS_ENDED  ? settle_ended(machine, news, error)
		                                   : settle_stop(machine, news, error);
		news_remove_first(machine);
		if (code != 0)
			break;
	}
	return code;
}
