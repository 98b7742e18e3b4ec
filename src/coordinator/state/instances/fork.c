/* Applies the command that forks an instance. fork.h describes the design. */
#include "coordinator/state/instances/fork.h"

#include "catalog/tables/held.h"
#include "catalog/tables/step_results.h"
#include "coordinator/state/functions/code_events.h"
#include "coordinator/state/instances/unhandled.h"
#include "coordinator/state/jobs/internal.h"
#include "base/utf8.h"
#include "catalog/tables/forks.h"
#include "catalog/tables/jobs/builds.h"
#include "catalog/tables/stored_files.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/deadlines.h"
#include "coordinator/state/instances/declared_queues.h"
#include "coordinator/state/instances/flow_control.h"
#include "coordinator/state/cluster/file_owners.h"
#include "coordinator/state/instances/instance_keys.h"
#include "coordinator/state/instances/retry_versions.h"
#include "coordinator/state/instances/starts.h"
#include "coordinator/state/instances/types.h"
#include "coordinator/state/jobs/job_moves.h"
#include "records/unknown_id.h"

#include <assert.h>
#include <inttypes.h>

#define FORK_CALLS_MAX 100000
#define FORK_BYTES_MAX (64u << 20)
#define LISTED_BYTES_MAX 200 /* of the results that a message names */

static struct slice keep(struct fork *fork, struct slice text)
{
	return (struct slice){text.data != NULL ? arena_string(&fork->arena, text) : NULL, text.size};
}

static bool is_refused(const struct fork *fork)
{
	return fork->answer->code != 0;
}

/* --- the origin --- */

static int read_origin(struct fork *fork, uint64_t id)
{
	struct catalog_instance *row = &fork->origin;
	int code = machine_flush(fork->machine);
	if (code == 0)
		code = catalog_instance_read(fork->machine->catalog, id, row);
	if (code == ERR_NOT_FOUND || (code == 0 && slice_is(row->state, "expired"))) {
		*fork->answer = answer_error(ERR_NOT_FOUND, NO_INSTANCE_STORED(fork->machine->version), id);
		return 0;
	}
	struct slice *texts[] = {&row->key, &row->process, &row->state, &row->args, &row->limits, &row->queue};
	for (size_t i = 0; i < sizeof texts / sizeof texts[0] && code == 0; i++)
		*texts[i] = keep(fork, *texts[i]);
	return code != 0 ? code : journal_round_args(fork->machine, &fork->arena, id, &row->args, &fork->restart);
}

static int check_not_forked(struct fork *fork)
{
	uint64_t earlier = 0;
	int code = catalog_fork_of_line(fork->machine->catalog, fork->origin.id, &earlier);
	if (earlier != 0)
		*fork->answer = answer_error(
			ERR_CONFLICT, "workflow %" PRIu64 " or its parent has already been forked as workflow %" PRIu64,
			fork->origin.id, earlier);
	else if (code == 0)
		code = catalog_fork_in_force(fork->machine->catalog, fork->origin.id, &earlier);
	if (earlier != 0 && !is_refused(fork))
		*fork->answer = answer_error(ERR_CONFLICT,
		                             "workflow %" PRIu64 " has taken over the work of workflow %" PRIu64
		                             " after a fork",
		                             earlier, fork->origin.id);
	return code;
}

/* The steps of a fork have new idempotency keys, so nothing else would keep them from taking effect twice. */
static int check_sole_run(struct fork *fork)
{
	uint64_t other = 0;
	if (fork->machine->version < FEATURE_ROUNDS)
		return 0;
	if (fork->origin.finished_ms == 0)
		*fork->answer = answer_error(ERR_CONFLICT,
		                             "workflow %" PRIu64
		                             " has not finished, so a fork would do its work a second time; to "
		                             "continue it with new code, use `move`, or `retry` if it is blocked; "
		                             "otherwise cancel it first, or use --force to run both",
		                             fork->origin.id);
	int code = catalog_fork_in_force(fork->machine->catalog, fork->origin.id, &other);
	if (other != 0)
		*fork->answer = answer_error(ERR_CONFLICT,
		                             "workflow %" PRIu64 " has taken over the work of workflow %" PRIu64
		                             " after a fork; use --force to do that work again",
		                             other, fork->origin.id);
	return code;
}

static int check_files_kept(struct fork *fork)
{
	int released = catalog_files_are_released(fork->machine->catalog, fork->origin.id);
	if (released == 1)
		*fork->answer = answer_error(ERR_CONFLICT,
		                             "the intermediate files of workflow %" PRIu64
		                             " have been released, so it can be forked only from the beginning",
		                             fork->origin.id);
	return released < 0 ? released : 0;
}

/* The results of a .flow instance fit only its own version. Any other fork gets the newest one that takes its arguments. */
static void choose_workflow(struct fork *fork, struct buffer *args, struct error *why_not_newest)
{
	const struct catalog_instance *origin = &fork->origin;
	const struct definition *own = registry_find(fork->machine->registry, origin->process, origin->version);
	const struct code_command start = {.name = origin->process, .value = origin->args};
	assert(own != NULL);
	if (fork->from == 0 || own->duties != NULL)
		fork->workflow = operation_resolve(fork->machine, &start, own->kind, args, why_not_newest);
	if (fork->workflow != NULL && definition_can_start(fork->workflow) &&
	    (fork->from == 0 ||
	     (fork->workflow->duties != NULL && (fork->workflow->step == NULL) == (own->step == NULL))))
		return;
	fork->workflow = own;
	buffer_clear(args);
	buffer_append_slice(args, origin->args);
}

/* An older version would repeat every step with the code that the user has meant to replace. */
static void check_newest(struct fork *fork, const struct error *why)
{
	if (fork->machine->version >= FEATURE_ROUNDS && why->code != 0 &&
	    fork->workflow != registry_find(fork->machine->registry, fork->workflow->name, 0))
		*fork->answer = answer_error(ERR_CONFLICT,
		                             "the newest version does not accept the arguments of workflow %" PRIu64
		                             ": %s; start a new workflow, or use --force to run the older version %u",
		                             fork->origin.id, why->text, fork->workflow->version);
}

/* Arguments without the value of `limit_by` belong to none of the workflow's queues. */
static void check_limit_by(struct fork *fork, struct slice args)
{
	const struct start_rules *rules = flow_rules(fork->workflow);
	struct error why;
	if (rules != NULL && limit_by_check(fork->machine->version, rules->limits.limit_by, args, &why) != 0)
		*fork->answer = answer_error(ERR_CONFLICT, "the fork would run outside the limits of its workflow: %s",
		                             why.text);
}

static int check_rerun(struct fork *fork, struct slice args)
{
	const struct instance_origin old = {.workflow = fork->workflow, .args = args, .queue = fork->origin.queue};
	if (fork->from != 0)
		retry_versions_check(fork->machine, fork->workflow, fork->answer);
	return is_refused(fork) ? 0 : flow_check_rerun(fork->machine, &old, fork->origin.id, fork->answer);
}

static void refuse_size(struct fork *fork)
{
	*fork->answer = answer_error(ERR_LIMIT,
	                             "a fork can take over at most %d operations and %u MiB of results and chunks; "
	                             "fork workflow %" PRIu64 " from an earlier operation, or from the beginning",
	                             FORK_CALLS_MAX, FORK_BYTES_MAX >> 20, fork->origin.id);
}

bool fork_count_bytes(struct fork *fork, size_t bytes)
{
	fork->bytes += bytes;
	if (fork->bytes > FORK_BYTES_MAX)
		refuse_size(fork);
	return !is_refused(fork);
}

int fork_read_calls(struct fork *fork, uint32_t first)
{
	struct catalog_call last;
	int code = operation_read(fork->machine, &fork->arena, fork->origin.id, fork->from, &last);
	if (code == 0 && last.ref == 0)
		*fork->answer = answer_error(ERR_NOT_FOUND, "workflow %" PRIu64 " has no operation %u", fork->origin.id,
		                             fork->from);
	else if (code == 0 && fork->from - first > FORK_CALLS_MAX)
		refuse_size(fork);
	if (code != 0 || is_refused(fork))
		return code;
	fork->first = first;
	fork->calls = arena_alloc(&fork->arena, (fork->from - first + 1) * sizeof *fork->calls);
	fork_call(fork, fork->from)->row = last;
	for (uint32_t ref = first; ref < fork->from && code == 0 && !is_refused(fork); ref++) {
		struct catalog_call *row = &fork_call(fork, ref)->row;
		code = operation_read(fork->machine, &fork->arena, fork->origin.id, ref, row);
		if (code == 0 && row->ref == 0)
			*fork->answer = answer_error(ERR_CONFLICT,
			                             "operation %u of workflow %" PRIu64
			                             " has expired, so it can be forked only from the beginning",
			                             ref, fork->origin.id);
		else
			fork_count_bytes(fork, row->args.size + row->result.size);
	}
	return code;
}

/* --- results that may have been undone --- */

bool fork_has_effect(struct slice kind, struct slice name)
{
	const struct slice own = SLICE("clusterd:");
	bool of_sdk = name.size >= own.size && memcmp(name.data, own.data, own.size) == 0;
	bool passive = slice_is(kind, "sleep") || slice_is(kind, "signal") || slice_is(kind, "changed") ||
	               slice_is(kind, "identify") || slice_is(kind, "await") || slice_is(kind, "restart");
	return !passive && !of_sdk;
}

static bool had_effect(const struct fork_call *call)
{
	return call->reused && slice_is(call->row.state, "done") && fork_has_effect(call->row.kind, call->row.process);
}

bool fork_list_effect(struct buffer *list, struct slice name, uint32_t ref)
{
	if (list->size >= LISTED_BYTES_MAX)
		return false;
	buffer_format(list, "%s%.*s (%u)", list->size != 0 ? ", " : "", SLICE_ARGS(utf8_cut(name, 40)), ref);
	return true;
}

static void list_effects(const struct fork *fork, struct buffer *out)
{
	uint32_t unlisted = 0;
	for (uint32_t ref = fork->first; ref < fork->from; ref++) {
		const struct fork_call *call = fork_call(fork, ref);
		unlisted += had_effect(call) && !fork_list_effect(out, call->row.process, ref);
	}
	if (unlisted != 0)
		buffer_format(out, " and %u more", unlisted);
}

static int check_not_undone(struct fork *fork)
{
	struct buffer effects = BUFFER_EMPTY;
	int undone = fork->compensated ? 1 : catalog_has_cleaned_up(fork->machine->catalog, fork->origin.id);
	if (undone == 1)
		list_effects(fork, &effects);
	if (effects.size != 0)
		*fork->answer = answer_error(
			ERR_CONFLICT,
			"workflow %" PRIu64
			" has compensated or cleaned up, which may have undone these results: %s; fork "
			"it from the beginning, or use --force to reuse them",
			fork->origin.id, buffer_string(&effects));
	buffer_finish(&effects);
	return undone < 0 ? undone : 0;
}

/* --- results that other code has recorded --- */

struct origin_build {
	struct fork *fork;
	struct slice job; /* no data: a worker outside any job has run it */
	uint32_t number;
};

static void note_origin_build(void *context, const struct catalog_binding *row)
{
	struct origin_build *found = context;
	found->job = keep(found->fork, row->job);
	found->number = row->build;
}

/* The arguments of a restart are a public interface. */
static bool reuses_results(const struct fork *fork)
{
	for (uint32_t ref = fork->first; ref < fork->from; ref++) {
		if (fork_call(fork, ref)->reused && !slice_is(fork_call(fork, ref)->row.kind, "restart"))
			return true;
	}
	return false;
}

/* Appends the reason if the results of a function would reach another build than that of the origin. */
static int explain_other_build(struct fork *fork, struct buffer *out)
{
	struct machine *machine = fork->machine;
	struct origin_build origin = {.fork = fork};
	if (machine->version < FEATURE_FIRST_BUILD || fork->workflow->duties == NULL || !reuses_results(fork))
		return 0;
	int code = instance_builds_flush(machine);
	if (code == 0)
		code = catalog_binding_read(machine->catalog, fork->origin.id, note_origin_build, &origin);
	const struct build *own = instance_build_of(machine, fork->origin.id);
	bool exists = own != NULL && own->promoted != 0;
	if (code != 0 || (exists && build_worker_job(machine, own) != NULL))
		return code;
	if (origin.job.data != NULL && !exists)
		buffer_format(out, "workflow %" PRIu64 " ran on build %u of job %.*s, which has been released",
		              fork->origin.id, origin.number, SLICE_ARGS(origin.job));
	else if (machine_name_owner(machine, fork->workflow->name) != NULL)
		buffer_format(out, "workflow %" PRIu64 " did not run on a build of the job that has its workflow now",
		              fork->origin.id);
	if (out->size != 0)
		buffer_append_string(out, ", so other code gets its results and may misread them");
	return 0;
}

/* --- the new instance --- */

int fork_write_call(struct fork *fork, const struct running *running, struct catalog_call row, bool reused)
{
	msec now = fork->machine->now;
	bool has_timer = row.due_ms != 0 && (slice_is(row.kind, "sleep") || slice_is(row.kind, "signal"));
	/* A wait that is opened again gets its whole time again. */
	row.due_ms = has_timer && !reused ? now + (row.due_ms > row.called_ms ? row.due_ms - row.called_ms : 0) : 0;
	row.instance = running->id;
	row.called_ms = row.returned_ms = now;
	row.started_ms = 0;
	row.attempts = row.lost = row.earlier = row.crashes = 0;
	row.node = (struct slice){NULL, 0};
	if (!reused) {
		row.state = SLICE("cancelled");
		row.result = row.error = (struct slice){NULL, 0};
		row.step = 0;
		row.attempt = 0;
	}
	int code = files_give(fork->machine, running->id, running->workflow->name, row.result);
	if (code == 0 && reused)
		code = catalog_step_result_copy(fork->machine->catalog, fork->origin.id, row.ref, running->id, row.ref);
	return code != 0 ? code : catalog_call_put(fork->machine->catalog, &row);
}

static bool has_given_up(const struct catalog_instance *row)
{
	return row->finished_ms != 0 && !slice_is(row->state, "completed");
}

/* The fork starts children with the same keys, and would otherwise get the old failures as their outcomes. */
static int release_keys(struct fork *fork)
{
	struct buffer ids = BUFFER_EMPTY;
	int code = catalog_failed_descendants(fork->machine->catalog, fork->origin.id, &ids);
	for (size_t at = 0; at < ids.size && code == 0; at += sizeof(uint64_t)) {
		uint64_t id;
		memcpy(&id, ids.data + at, sizeof id);
		code = instance_key_pass_on(fork->machine, id, false);
	}
	buffer_finish(&ids);
	return code == 0 && fork->origin.key.data != NULL ? instance_key_pass_on(fork->machine, fork->origin.id, false)
	                                                  : code;
}

static int insert(struct fork *fork, struct slice args, struct running **ret_running)
{
	struct machine *machine = fork->machine;
	const struct catalog_instance *old = &fork->origin;
	struct buffer labels = BUFFER_EMPTY;
	struct catalog_deadline deadline = {0};
	int releases_files = catalog_started_with_release(machine->catalog, old->id);
	int code = releases_files < 0 ? releases_files : catalog_labels(machine->catalog, old->id, &labels);
	if (code >= 0)
		code = catalog_deadline_read(machine->catalog, old->id, &deadline);
	if (code == 0 && has_given_up(old))
		code = release_keys(fork);
	const struct instance_origin origin = {
		.workflow = fork->workflow,
		.key = has_given_up(old) ? old->key : SLICE(""),
		.args = args,
		.priority = old->priority,
		.started_by = machine->requester,
		.queue = old->queue,
		.labels = buffer_slice(&labels),
		.deadline = deadline.duration,
		.releases_files = releases_files == 1,
		.limits = fork->from != 0 && fork->workflow->duties == NULL ? &fork->limits : NULL,
	};
	if (code == 0)
		code = instance_insert(machine, &origin, ret_running);
	buffer_finish(&labels);
	if (code == 0)
		code = types_copy(machine, (struct value_place){old->id, VALUE_ARGS, fork->restart}, *ret_running,
		                  VALUE_ARGS, 0);
	if (code == 0)
		code = catalog_fork_put(machine->catalog, (*ret_running)->id, old->id);
	if (code == 0)
		code = catalog_note_forked(machine->catalog, old->id, machine->now);
	return code != 0 ? code
	                 : history_format(machine, (*ret_running)->id, "forked", 0,
	                                  "{\"origin\":%" PRIu64 ",\"from\":%u}", old->id, fork->from);
}

static void warn_of_newer_version(const struct fork *fork, struct buffer *warning)
{
	const struct definition *own = fork->workflow;
	const struct definition *newest = registry_find(fork->machine->registry, own->name, 0);
	if (fork->machine->version < FEATURE_OLD_FORK_WARNINGS || fork->from == 0 || own->duties != NULL ||
	    newest == NULL || newest->version <= own->version)
		return;
	buffer_format(warning,
	              "%sthe fork runs version %u of %.*s, as workflow %" PRIu64
	              " did, and not the newest version %u, although it calls the newest processes; to run that "
	              "version and reuse the files of unchanged steps, start "
	              "it with --resume",
	              warning->size != 0 ? "; " : "", own->version, SLICE_ARGS(own->name), fork->origin.id,
	              newest->version);
}

static void warn_of_old_build(const struct fork *fork, const struct running *running, struct buffer *warning)
{
	if (fork->machine->version >= FEATURE_ROUNDS && instance_is_on_old_build(fork->machine, running))
		buffer_format(warning,
		              "%sthe fork begins on build %u, that of its origin, and not on the current one; to run "
		              "the current code, use `workflow move %" PRIu64
		              "`, or `workflow retry` once it has failed",
		              warning->size != 0 ? "; " : "", running->build->version, running->id);
}

static struct text *join_warnings(const struct fork *fork, const struct running *running, struct buffer *warning)
{
	warn_of_newer_version(fork, warning);
	if (fork->from != 0)
		warn_of_old_build(fork, running, warning);
	struct text *of_links = fork_warn_of_links(fork, running->id);
	if (of_links != NULL)
		buffer_format(warning, "%s%.*s", warning->size != 0 ? "; " : "", SLICE_ARGS(text_slice(of_links)));
	text_release(of_links);
	return warning->size != 0 ? text_create(buffer_slice(warning)) : NULL;
}

static int create(struct fork *fork, struct slice args, struct buffer *warning, struct error *error)
{
	struct machine *machine = fork->machine;
	struct running *running = NULL;
	int code = insert(fork, args, &running);
	if (code == 0)
		code = events_fork(machine, fork->origin.id, fork->from, running);
	if (code == 0 && has_given_up(&fork->origin))
		code = unhandled_pass_on(machine, fork->origin.id, buffer_slice(&fork->waits), running, error);
	if (code == 0 && fork->from != 0)
		code = instance_load_build(machine, running, fork->origin.id);
	if (code != 0)
		return code_catalog_error(machine, code, error);
	running->knows_reuse = running->has_no_keys = false; /* Both follow from its origin. */
	*fork->answer = (struct answer){.number = running->id, .text = join_warnings(fork, running, warning)};
	if (fork->from == 0)
		return code_catalog_error(machine, running_begin_in_turn(machine, running), error);
	code = runs_code(running) ? fork_copy_function(fork, running) : fork_copy_flow(fork, running);
	if (code == 0)
		code = fork_copy_streams(fork, running);
	if (code == 0)
		code = running_flush(machine, running);
	if (code == 0)
		code = running_join_queue(machine, running);
	if (code != 0 || running_waits(running))
		return code_catalog_error(machine, code, error);
	running->retry_recorded = true;
	return running_resume_failed(machine, running, error);
}

static int plan(struct fork *fork, bool force, struct buffer *warning, struct error *error)
{
	int code = fork->workflow->duties != NULL ? code_catalog_error(fork->machine, fork_plan_function(fork), error)
	                                          : fork_plan_flow(fork, error);
	if (code == 0 && !is_refused(fork))
		code = code_catalog_error(fork->machine, fork_plan_streams(fork), error);
	if (code == 0 && !is_refused(fork))
		code = code_catalog_error(fork->machine, explain_other_build(fork, warning), error);
	if (code != 0 || is_refused(fork) || force)
		return code;
	code = check_not_undone(fork);
	if (code == 0 && !is_refused(fork) && warning->size != 0)
		*fork->answer = answer_error(ERR_CONFLICT,
		                             "%s; fork it from the beginning, or use --force to reuse them",
		                             buffer_string(warning));
	return code_catalog_error(fork->machine, code, error);
}

int apply_fork(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error)
{
	struct fork fork = {.machine = machine, .from = command->fork->from_ref, .answer = ret_answer};
	struct buffer args = BUFFER_EMPTY;
	struct buffer warning = BUFFER_EMPTY;
	struct error why_not_newest = {0};
	int code = read_origin(&fork, command->fork->instance);
	if (code == 0 && !is_refused(&fork) && command->fork->once)
		code = check_not_forked(&fork);
	if (code == 0 && !is_refused(&fork) && fork.from != 0)
		code = check_files_kept(&fork);
	code = code_catalog_error(machine, code, error);
	if (code == 0 && !is_refused(&fork))
		choose_workflow(&fork, &args, &why_not_newest);
	if (code == 0 && !is_refused(&fork) && fork.from == 0 && !command->fork->force)
		check_newest(&fork, &why_not_newest);
	if (code == 0 && !is_refused(&fork))
		check_limit_by(&fork, buffer_slice(&args));
	if (code == 0 && !is_refused(&fork))
		code = code_catalog_error(machine, check_rerun(&fork, buffer_slice(&args)), error);
	if (code == 0 && !is_refused(&fork) && fork.from != 0)
		code = plan(&fork, command->fork->force, &warning, error);
	if (code == 0 && !is_refused(&fork) && fork.workflow->duties != NULL && !command->fork->force)
		code = code_catalog_error(machine, check_sole_run(&fork), error);
	if (code == 0 && !is_refused(&fork) && fork.workflow->duties != NULL && has_given_up(&fork.origin))
		code = code_catalog_error(machine, fork_plan_round(&fork, command->fork->force, &warning), error);
	if (code == 0 && !is_refused(&fork))
		code = create(&fork, buffer_slice(&args), &warning, error);
	buffer_finish(&warning);
	buffer_finish(&args);
	buffer_finish(&fork.waits);
	arena_finish(&fork.arena);
	return code;
}

int fork_check_retry(struct machine *machine, uint64_t id, struct answer *ret_answer)
{
	uint64_t fork = 0;
	int code = machine->version >= FEATURE_FORKS ? catalog_fork_in_force(machine->catalog, id, &fork) : 0;
	if (fork != 0)
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "workflow %" PRIu64 " cannot be retried, because workflow %" PRIu64
		                           " has taken over its work after a fork; cancel or delete that one first",
		                           id, fork);
	return code;
}
