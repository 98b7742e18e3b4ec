/* The state machine's support for operating workflows: pausing, resuming, terminating and deleting an instance,
 * repeated starts, and the record of attempts.
 *
 * A paused instance still accepts results, timers and signals, and opens the calls that follow from them. Those calls
 * stay ready: the dispatcher holds them, and no job is started for them. */
#include "coordinator/state/instances/control.h"

#include "base/json_reader.h"
#include "catalog/tables/code.h"
#include "catalog/tables/forks.h"
#include "catalog/tables/held.h"
#include "catalog/tables/remembered_keys.h"
#include "coordinator/state/functions/code_hooks.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/instances/keeping.h"
#include "coordinator/state/instances/reuse.h"
#include "coordinator/state/instances/unhandled.h"
#include "coordinator/state/jobs/internal.h"
#include "base/json_writer.h"
#include "catalog/tables/control.h"
#include "catalog/tables/stored_files.h"
#include "coordinator/state/cluster/stored_files.h"
#include "coordinator/state/instances/call_limits.h"
#include "coordinator/state/instances/deadlines.h"
#include "coordinator/state/instances/labels.h"
#include "coordinator/limit_value.h"
#include "records/start_warning.h"
#include "coordinator/state/jobs/step_jobs.h"
#include "workflow/compiler/operation.h"

#include <inttypes.h>

static int catalog_failed(const struct machine *machine, int code, struct error *error)
{
	return code == 0 ? 0 : error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog));
}

static int set_paused(struct machine *machine, struct running *running, bool paused)
{
	if (running->paused == paused)
		return 0;
	running->paused = paused;
	if (!paused && running->code != NULL)
		code_unpaused(machine, running);
	effect_add(machine, EFFECT_PAUSE_CHANGED, running->id);
	int code = catalog_instance_pause(machine->catalog, running->id, paused);
	if (code == 0)
		code = history(machine, running->id, paused ? "paused" : "resumed", 0, SLICE("{}"));
	for (struct call *call = running->calls; call != NULL && code == 0; call = call->next) {
		call->entry.ready_ms = machine->now;
		if (call->state == CALL_READY && call_has_job(call) && !paused && reuse_is_wanted(machine, call))
			effect_add(machine, EFFECT_CALL_READY, running->id)->ref = call->ref;
		else if (call->state == CALL_READY && call_has_job(call) && !paused)
			code = job_call_begin(machine, call);
		else if (call->state == CALL_RUNNING && call_has_job(call))
			code = job_call_pause_changed(machine, call);
		else if (paused)
			code = step_job_requeue(machine, call);
	}
	return code;
}

/* Returns 1 if the instance has failed, or else 0 or an error. */
static int has_failed(struct machine *machine, uint64_t id)
{
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, id, &row);
	return code == 0 ? slice_is(row.state, "failed") : code == ERR_NOT_FOUND ? 0 : code;
}

/* Changes the state of an instance that has failed, and leaves any other. It has ended already, so no code runs. */
static int mark_cancelled(struct machine *machine, uint64_t id)
{
	struct catalog_instance old;
	int code = catalog_instance_read(machine->catalog, id, &old);
	if (code != 0 || !slice_is(old.state, "failed"))
		return code;
	const struct catalog_instance row = {.id = id,
	                                     .state = SLICE("cancelled"),
	                                     .error = SLICE("cancelled"),
	                                     .finished_ms = machine->now,
	                                     .step = old.step};
	code = unhandled_cancel_failed(machine, id);
	if (code == 0)
		code = catalog_instance_update(machine->catalog, &row);
	if (code == 0)
		code = history(machine, id, "cancelled", 0, SLICE("{\"message\":\"cancelled\"}"));
	if (code == 0)
		code = catalog_unhold(machine->catalog, id);
	return code != 0 ? code : catalog_release_descendants(machine->catalog, id);
}

static void note_parent(void *ret_parent, const struct catalog_link *link)
{
	if (link->started && !link->detached)
		*(uint64_t *)ret_parent = link->parent;
}

/* Cancels a failed instance and its failed children. It is refused if the work would go on through another instance. */
static int cancel_failed(struct machine *machine, uint64_t id, struct answer *ret_answer)
{
	uint64_t fork = 0, parent = 0;
	int code = catalog_fork_in_force(machine->catalog, id, &fork);
	if (code == 0)
		code = catalog_links_of_child(machine->catalog, id, note_parent, &parent);
	if (code != 0 || (code = has_failed(machine, parent)) < 0)
		return code;
	if (fork != 0 || code == 1) {
		*ret_answer = answer_error(
			ERR_CONFLICT, "workflow %" PRIu64 " has failed, and workflow %" PRIu64 " %s", id,
			fork != 0 ? fork : parent,
			fork != 0
				? "has taken over its work after a fork; cancel that one first, unless it has completed"
				: "would start it again in a retry; cancel that parent instead");
		return 0;
	}
	struct buffer ids = BUFFER_EMPTY;
	buffer_append(&ids, &id, sizeof id);
	code = catalog_incomplete_descendants(machine->catalog, id, 0, &ids);
	for (size_t at = 0; at < ids.size && code == 0; at += sizeof id) {
		memcpy(&id, ids.data + at, sizeof id);
		code = mark_cancelled(machine, id);
	}
	buffer_finish(&ids);
	return code;
}

/* A cancelled instance may have steps left to undo, which must not wait for a resume. */
static int cancel(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error)
{
	uint64_t id = command->cancel->instance;
	int code = machine->version >= FEATURE_ROUNDS ? has_failed(machine, id) : 0;
	if (code == 1 && (code = machine_flush(machine)) == 0) /* It may have failed a moment ago. */
		return catalog_failed(machine, cancel_failed(machine, id, ret_answer), error);
	if (code != 0)
		return catalog_failed(machine, code, error);
	code = apply_cancel(machine, command, ret_answer, error);
	struct running *running = machine_find(machine, id);
	if (code != 0 || (running == NULL && (ret_answer->code != 0 || machine->version < FEATURE_CANCEL_WARNINGS)))
		return code;
	if (command->cancel->warning.len != 0) {
		struct json_writer json = {.out = &machine->scratch};
		buffer_clear(json.out);
		json_begin_object(&json, NULL);
		json_write_slice(&json, "warning", to_slice(command->cancel->warning));
		json_end_object(&json);
		ret_answer->text = text_create(buffer_slice(json.out));
	}
	return running == NULL ? 0 : catalog_failed(machine, set_paused(machine, running, false), error);
}

static int delete_finished(struct machine *machine, uint64_t id, struct answer *ret_answer)
{
	struct catalog_instance row;
	int code = machine_flush(machine); /* A row that was written afterwards would stay forever. */
	if (code == 0)
		code = catalog_instance_read(machine->catalog, id, &row);
	if (code == ERR_NOT_FOUND && (code = catalog_key_forget(machine->catalog, id)) == 0)
		return refuse_finished(machine, id, ret_answer);
	if (code != 0)
		return code < 0 ? code : 0;
	if (row.finished_ms == 0) {
		*ret_answer = answer_error(
			ERR_CONFLICT,
			"workflow %" PRIu64 " has not finished; cancel or terminate it before you delete it", id);
		return 0;
	}
	code = keeping_check_delete(machine, id, ret_answer);
	return code != 0 || ret_answer->code != 0 ? code : retention_delete(machine, id);
}

static int control_unfinished(struct machine *machine, const Log__Entry *command, struct answer *ret_answer,
                              struct error *error)
{
	struct running *running;
	int code = machine_load(machine, command->control->instance, &running, error);
	if (code != 0)
		return code;
	if (running == NULL)
		code = refuse_finished(machine, command->control->instance, ret_answer);
	else if (command->control->action == CONTROL_CANCEL_UNSEEN)
		code = code_cancel_unseen(machine, running);
	else if (command->control->action == CONTROL_TERMINATE)
		code = running_finish(machine, running, "cancelled", "terminated", NULL,
		                      text_create(SLICE("terminated")));
	else
		code = set_paused(machine, running, command->control->action == CONTROL_PAUSE);
	return catalog_failed(machine, code, error);
}

/* The switch has no default, so the compiler refuses a new action that has no case. */
int apply_control(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error)
{
	if (command_kind(command) == COMMAND_CANCEL)
		return cancel(machine, command, ret_answer, error);
	uint64_t id = command->control->instance;
	enum control_action action = command->control->action;
	switch (action) {
	case CONTROL_PAUSE:
	case CONTROL_RESUME:
	case CONTROL_TERMINATE:
	case CONTROL_CANCEL_UNSEEN:
		return control_unfinished(machine, command, ret_answer, error);
	case CONTROL_DELETE:
		return catalog_failed(machine, delete_finished(machine, id, ret_answer), error);
	case CONTROL_RELEASE_FILES:
		return catalog_failed(machine, release_files(machine, id, ret_answer), error);
	case CONTROL_KEEP:
	case CONTROL_UNKEEP:
		return catalog_failed(machine, keeping_apply(machine, id, action == CONTROL_KEEP, ret_answer), error);
	case CONTROL_END:
		break;
	}
	abort(); /* The decoder refuses any other action. */
}

bool same_value(struct slice left, struct slice right)
{
	struct buffer forms[2] = {BUFFER_EMPTY, BUFFER_EMPTY};
	if (slice_equal(left, right))
		return true;
	operation_canonical(left, &forms[0]);
	operation_canonical(right, &forms[1]);
	bool same = slice_equal(buffer_slice(&forms[0]), buffer_slice(&forms[1]));
	buffer_finish(&forms[0]);
	buffer_finish(&forms[1]);
	return same;
}

uint64_t value_hash(struct slice value)
{
	struct buffer form = BUFFER_EMPTY;
	operation_canonical(value, &form);
	uint64_t hash = limit_hash(0, buffer_slice(&form)) & INT64_MAX;
	buffer_finish(&form);
	return hash;
}

static void warn_of_other_arguments(struct machine *machine, struct slice key, const char *what, struct answer *answer)
{
	buffer_clear(&machine->scratch);
	buffer_format(&machine->scratch,
	              "the key \"%.*s\" already started %s %" PRIu64
	              " with different arguments; the new arguments were ignored",
	              SLICE_ARGS(key), what, answer->number);
	answer->text = text_create(buffer_slice(&machine->scratch));
}

static void warn_of_other_queue(struct machine *machine, const Log__Entry *command, struct answer *answer)
{
	buffer_clear(&machine->scratch);
	buffer_format(&machine->scratch,
	              "the key \"%.*s\" already started workflow %" PRIu64 ", which is not in the queue \"%.*s\"",
	              SLICE_ARGS(to_slice(command->start->key)), answer->number,
	              SLICE_ARGS(to_slice(command->start->queue)));
	answer->text = text_create(buffer_slice(&machine->scratch));
}

/* An option that the repeated start leaves out asks for nothing. */
static const char *other_option(const Log__Entry *command, const struct catalog_instance *row)
{
	if (command->start->priority != 0 && command->start->priority != row->priority)
		return "priority";
	if (command->start->delay_ms != 0)
		return row->due_ms != row->started_ms + command->start->delay_ms ? "delay" : NULL;
	return command->start->at_ms != 0 && command->start->at_ms != row->due_ms ? "start time" : NULL;
}

static void warn_of_other_option(struct machine *machine, struct slice key, const char *option, struct answer *answer)
{
	buffer_clear(&machine->scratch);
	buffer_format(&machine->scratch,
	              START_OPTION_IGNORED "the key \"%.*s\" already started workflow %" PRIu64 " with a different %s",
	              SLICE_ARGS(key), answer->number, option);
	answer->text = text_create(buffer_slice(&machine->scratch));
}

static int compare_stored_options(struct machine *machine, const Log__Entry *command, struct answer *answer)
{
	struct catalog_deadline deadline = {0};
	bool has_labels = true;
	int code = labels_compare(machine, answer->number, to_slice(command->start->labels), &has_labels);
	if (code == 0 && command->start->deadline_ms != 0)
		code = catalog_deadline_read(machine->catalog, answer->number, &deadline);
	if (code == 0 && (!has_labels || deadline.duration != command->start->deadline_ms))
		warn_of_other_option(machine, to_slice(command->start->key), has_labels ? "deadline" : "label", answer);
	if (code == 0 && answer->text == NULL && command->start->reuse.len != 0) {
		buffer_clear(&machine->scratch);
		code = catalog_reuse_options(machine->catalog, answer->number, &machine->scratch);
		if (json_get_bool(buffer_slice(&machine->scratch), "keep_failed") !=
		    json_get_bool(to_slice(command->start->reuse), "keep_failed"))
			warn_of_other_option(machine, to_slice(command->start->key),
			                     "choice about keeping failed steps", answer);
		else if (json_get_bool(buffer_slice(&machine->scratch), "keep_going") !=
		         json_get_bool(to_slice(command->start->reuse), "keep_going"))
			warn_of_other_option(machine, to_slice(command->start->key),
			                     "choice about continuing after a failure", answer);
		else if (!slice_equal(buffer_slice(&machine->scratch), to_slice(command->start->reuse)))
			warn_of_other_option(machine, to_slice(command->start->key), "choice about reusing results",
			                     answer);
	}
	if (code != 0 || answer->text != NULL || !command->start->release_files)
		return code;
	int releases = catalog_has_file_release(machine->catalog, answer->number);
	if (releases == 0 && machine->version >= FEATURE_KEPT_FILES) /* A kept instance has no row in file_release. */
		releases = catalog_started_with_release(machine->catalog, answer->number);
	if (releases == 0)
		warn_of_other_option(machine, to_slice(command->start->key), "choice about releasing its files",
		                     answer);
	return releases < 0 ? releases : 0;
}

int start_find_remembered(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct slice key = to_slice(command->start->key), name = to_slice(command->start->process);
	uint64_t id = 0, hash = 0;
	const char *state;
	int code = catalog_remembered_by_key(machine->catalog, key, name, &id);
	if (!answer_known(machine, code, key, id, "started another workflow", name, ret_answer))
		return code == ERR_NOT_FOUND ? 0 : code;
	if (code == 0 && (code = catalog_remembered_read(machine->catalog, id, &hash, &state)) < 0)
		return code;
	if (code == 1 && hash != value_hash(to_slice(command->start->args)))
		warn_of_other_arguments(machine, key, "workflow", ret_answer);
	return 1;
}

int start_compare_arguments(struct machine *machine, const Log__Entry *command, struct answer *answer)
{
	struct catalog_instance row;
	if (machine->version < FEATURE_ARGUMENT_WARNINGS || answer->code != 0)
		return 0;
	int code = catalog_instance_read(machine->catalog, answer->number, &row);
	if (code == 0 && !same_value(row.args, to_slice(command->start->args)))
		warn_of_other_arguments(machine, to_slice(command->start->key), "workflow", answer);
	else if (code == 0 && command->start->queue.len != 0 &&
	         !slice_equal(row.queue, to_slice(command->start->queue)))
		warn_of_other_queue(machine, command, answer);
	else if (code == 0 && machine->version >= FEATURE_QUEUES && other_option(command, &row) != NULL)
		warn_of_other_option(machine, to_slice(command->start->key), other_option(command, &row), answer);
	else if (code == 0)
		code = compare_stored_options(machine, command, answer);
	return code;
}

int dispatch_compare_arguments(struct machine *machine, const Log__Entry *command, struct answer *answer)
{
	struct buffer args = BUFFER_EMPTY;
	if (machine->version < FEATURE_ARGUMENT_WARNINGS || answer->code != 0)
		return 0;
	int code = catalog_job_args(machine->catalog, answer->number, &args);
	if (args.size != 0 && !same_value(buffer_slice(&args), to_slice(command->dispatch_job->args)))
		warn_of_other_arguments(machine, to_slice(command->dispatch_job->key), "job", answer);
	buffer_finish(&args);
	return code;
}

int attempt_record(struct machine *machine, struct call *call, const Log__Assignment *assignment)
{
	if (machine->version < FEATURE_CALL_LIMITS || call == NULL || call->kind != INSTANCE_CALL_PROCESS ||
	    assignment->attempt <= call->attempt)
		return 0;
	const struct process_settings *settings = &call->process->settings;
	if (machine->version >= FEATURE_LIMIT_BY)
		settings = &machine_limiting_version(machine, call->process)->settings;
	struct run_limits run;
	struct slice member;
	int code = 0;
	if (call_run_limits(call, &run) && run.settings.rate_count != 0)
		code = catalog_rate_add(machine->catalog, slice_of(run.group), run.value, machine->now,
		                        run.settings.rate_period);
	else if (settings->rate_count != 0)
		/* In the logs of earlier versions, a `limit_by` with a dot is not a path. */
		code = catalog_rate_add(machine->catalog, call->name,
		                        machine->version >= FEATURE_START_RULES ||
		                                        json_member(text_slice(call->args), settings->limit_by, &member)
		                                ? limit_value(settings, text_slice(call->args))
		                                : 0,
		                        machine->now, settings->rate_period);
	/* While the call backs off, it is the new attempt that is lost: a late failure of its predecessor overtook it. */
	bool replaces = call->state == CALL_RUNNING && !assignment->after_refusal;
	if (code != 0 || !(replaces || call->state == CALL_BACKOFF))
		return code;
	call->attempts++;
	call->lost++;
	call_dirty(machine, call);
	struct json_writer json = {.out = &machine->scratch};
	buffer_clear(json.out);
	json_begin_object(&json, NULL);
	if (machine->version >= FEATURE_ATTEMPT_NUMBERS)
		json_write_uint(&json, "attempt", attempt_number(replaces ? call->attempt : assignment->attempt));
	else
		json_write_uint(&json, "attempt", call->attempts - replaces);
	if (replaces && call->node != NULL) {
		json_write_slice(&json, "node", text_slice(call->node));
		json_write_int(&json, "started_ms", call->started_ms);
	}
	json_end_object(&json);
	return history(machine, call->owner->id, "attempt_lost", call->ref, buffer_slice(json.out));
}
