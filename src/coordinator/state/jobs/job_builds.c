/* The builds of worker jobs: their rows, their promotion, the jobs that have their tasks, and their release.
 * job_builds.h describes the design. */
#include "coordinator/state/jobs/internal.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/jobs/builds.h"
#include "coordinator/state/jobs/good_versions.h"

#include <assert.h>

static const char *const state_names[] = {"candidate", "current", "old", "released"};
static const char *const check_names[] = {"", "running", "done", "failed"};
static const char *const move_names[] = {"", "automatic", "never"};

/* --- finding --- */

struct build *build_find(const struct machine *machine, const struct definition *definition)
{
	struct build *build;
	HASH_FIND_PTR(machine->builds.all, &definition, build);
	return build;
}

const struct build *machine_build(const struct machine *machine, const struct definition *definition)
{
	return build_find(machine, definition);
}

const struct build *machine_builds(const struct machine *machine)
{
	return machine->builds.all;
}

uint64_t machine_builds_revision(const struct machine *machine)
{
	return machine->builds.revision;
}

/* The build of a job in this state that was promoted last. */
static struct build *latest_build(const struct machine *machine, struct slice job, enum build_state state)
{
	struct build *latest = NULL;
	for (struct build *build = machine->builds.all; build != NULL; build = build->hh.next) {
		if (build->state == state && slice_equal(build->definition->name, job) &&
		    (latest == NULL || build->promoted > latest->promoted))
			latest = build;
	}
	return latest;
}

const struct build *machine_current_build(const struct machine *machine, struct slice job)
{
	return latest_build(machine, job, BUILD_CURRENT);
}

const struct job *build_worker_job(const struct machine *machine, const struct build *build)
{
	const struct job *job = machine_job_named(machine, build->definition->name);
	return job != NULL && job_kind(job) == JOB_WORKER ? job : NULL;
}

const struct job *build_child_job(const struct machine *machine, const struct build *build)
{
	const struct job *child = job_find(machine, build->child);
	return child != NULL && child->state != JOB_STOPPING ? child : NULL;
}

/* A job that has never had a current build goes on trying, like a service that has never worked. The current
 * build of a job that was stopped must start again before the job runs. */
bool build_is_rolling_out(const struct machine *machine, const struct build *build)
{
	const struct job *job = build_worker_job(machine, build);
	if (job == NULL || job->definition != build->definition)
		return false;
	if (build->state == BUILD_CURRENT)
		return job->state == JOB_PENDING;
	return job->rollout.state != ROLLOUT_FAILED || machine_current_build(machine, build->definition->name) == NULL;
}

/* How many of the job's good builds were promoted later than this one, or BUILDS_KEPT if it is not good itself. */
static uint32_t rank_among_good(const struct machine *machine, const struct build *build)
{
	uint32_t rank = build_is_good(build) ? 0 : BUILDS_KEPT;
	for (const struct build *other = machine->builds.all; other != NULL && rank < BUILDS_KEPT;
	     other = other->hh.next)
		rank += build_is_good(other) && other->promoted > build->promoted &&
		        slice_equal(other->definition->name, build->definition->name);
	return rank;
}

/* The child of a stopped job may still be stopping when the job is run again, so there can be several. */
static bool has_tasks(const struct machine *machine, const struct build *build)
{
	const struct job *child = build_child_job(machine, build);
	if (child != NULL && (child->count > 0 || child->live > 0))
		return true;
	for (const struct job *job = machine->jobs; job != NULL; job = job->hh.next) {
		if (job->definition == build->definition && job->live > 0)
			return true;
	}
	return false;
}

bool build_is_dispensable(const struct machine *machine, const struct build *build)
{
	if (machine->version >= FEATURE_BUILD_REPAIRS && rank_among_good(machine, build) < BUILDS_KEPT)
		return false;
	return build->state != BUILD_CURRENT && build->check != BUILD_CHECK_RUNNING &&
	       !build_is_rolling_out(machine, build) &&
	       build != latest_build(machine, build->definition->name, BUILD_OLD) && !has_tasks(machine, build);
}

/* --- rows --- */

static struct build *build_add(struct machine *machine, const struct definition *definition)
{
	struct build *build = mem_zero(sizeof *build);
	build->definition = definition;
	HASH_ADD_PTR(machine->builds.all, definition, build);
	return build;
}

static void build_destroy(struct machine *machine, struct build *build)
{
	build_disown_names(machine, build);
	HASH_DELETE(hh, machine->builds.all, build);
	build_declaration_destroy(build->declaration);
	text_release(build->check_report);
	text_release(build->commit);
	text_release(build->author);
	text_release(build->env);
	mem_free(build);
}

void builds_release(struct machine *machine)
{
	struct build *build;
	struct build *next;
	HASH_ITER (hh, machine->builds.all, build, next)
		build_destroy(machine, build);
	instance_builds_release(machine);
}

void builds_forget_namespace(struct machine *machine, struct slice prefix)
{
	struct build *build, *next;
	HASH_ITER (hh, machine->builds.all, build, next) {
		if (!name_has_prefix(build->definition->name, prefix))
			continue;
		build_destroy(machine, build);
		machine->builds.revision++;
	}
}

static struct slice column_of(const struct text *text)
{
	return text != NULL ? text_slice(text) : (struct slice){0};
}

static struct text *text_of(struct slice column)
{
	return column.size != 0 ? text_create(column) : NULL;
}

int build_save(struct machine *machine, const struct build *build)
{
	const struct slice none = {0};
	bool declared = build->declaration != NULL && build->state != BUILD_RELEASED;
	const struct catalog_build row = {
		.job = build->definition->name,
		.build = build->definition->version,
		.state = slice_of(state_names[build->state]),
		.created_ms = build->created_ms,
		.promoted_ms = build->promoted_ms,
		.promoted = build->promoted,
		.checked = build->checked,
		.check_state = build->check != BUILD_CHECK_NONE ? slice_of(check_names[build->check]) : none,
		.check_report = column_of(build->check_report),
		.declaration = declared ? build->declaration->text : none,
		.commit_id = column_of(build->commit),
		.author = column_of(build->author),
		.move = build->move != JOB_MOVE_UNSTATED ? slice_of(move_names[build->move]) : none,
		.env = build->state != BUILD_RELEASED ? column_of(build->env) : none,
		.reverted = build->reverted,
		.crashed = build->crashed,
	};
	struct job *job = job_named(machine, build->definition->name);
	if (job != NULL)
		job_changed(machine, job);
	return catalog_build_put(machine->catalog, &row);
}

static int build_loaded(void *context, const struct catalog_build *row)
{
	struct machine *machine = context;
	const struct definition *definition = registry_find(machine->registry, row->job, row->build);
	int state = job_name_index(state_names, BUILD_RELEASED, row->state);
	int check = row->check_state.data != NULL
	                    ? job_name_index(check_names, BUILD_CHECK_FAILED + 1, row->check_state)
	                    : BUILD_CHECK_NONE;
	int move = row->move.data != NULL ? job_name_index(move_names, JOB_MOVE_NEVER + 1, row->move)
	                                  : JOB_MOVE_UNSTATED;
	struct error ignored;
	if (definition == NULL || definition->kind != DEFINITION_JOB || state < 0 || check < 0 || move < 0)
		return ERR_CORRUPT;
	struct build *build = build_add(machine, definition);
	build->state = (enum build_state)state;
	build->created_ms = row->created_ms;
	build->promoted_ms = row->promoted_ms;
	build->promoted = row->promoted;
	build->checked = row->checked;
	build->check = (enum build_check)check;
	build->check_report = row->check_report.data != NULL ? text_create(row->check_report) : NULL;
	build->commit = text_of(row->commit_id);
	build->author = text_of(row->author);
	build->env = text_of(row->env);
	build->move = (enum job_move)move;
	build->reverted = row->reverted;
	build->crashed = row->crashed;
	if (row->declaration.data == NULL)
		return build->promoted == 0 ? 0 : ERR_CORRUPT;
	if (build_declaration_read(build, MACHINE_VERSION, row->declaration, &build->declaration, &ignored) != 0)
		return ERR_CORRUPT;
	if (build->promoted != 0)
		build_own_names(machine, build);
	return 0;
}

int builds_load(struct machine *machine)
{
	int code = catalog_builds(machine->catalog, build_loaded, machine);
	for (const struct job *job = machine->jobs; job != NULL && code == 0; job = job->hh.next) {
		struct build *build = job_is_build(job) ? build_find(machine, job->definition) : NULL;
		if (build != NULL)
			build->child = job->id;
	}
	return code;
}

int build_open(struct machine *machine, const struct definition *definition)
{
	machine->builds.revision++; /* The job may have been stopped until now. */
	if (build_find(machine, definition) != NULL)
		return 0;
	struct build *build = build_add(machine, definition);
	build->created_ms = machine->now;
	return build_save(machine, build);
}

/* The first deployment that a promotion follows is the origin of a build. Running the current build again has no
 * promotion, so its `move` takes effect here. */
int build_deployed(struct machine *machine, const struct definition *definition, const Log__Entry *command,
                   struct buffer *warnings)
{
	struct build *build = build_find(machine, definition);
	const struct build *current = machine_current_build(machine, definition->name);
	enum job_move move = definition->job->worker.move;
	if (build == NULL || machine->version < FEATURE_BUILD_REPAIRS)
		return 0;
	if (build->promoted == 0) {
		text_release(build->commit);
		text_release(build->author);
		build->commit = text_of(to_slice(command->register_->commit));
		build->author = text_of(command_audit_token(command));
	}
	if (build == current && move != JOB_MOVE_UNSTATED && !command->register_->check_build)
		build->move = move;
	if (current != NULL && current->move == JOB_MOVE_UNSTATED && move == JOB_MOVE_UNSTATED)
		buffer_format(
			warnings,
			"warning: job %.*s moves waiting instances to each new build, whose code may then misread the "
			"results that the old code recorded. Deploy once with `--move never` (the setting `move = "
			"never`) to keep them on their builds, or with `--move automatic` to accept that risk\n",
			SLICE_ARGS(definition->name));
	if (build->env != NULL)
		buffer_format(
			warnings,
			"warning: build %u of job %.*s keeps the corrections that `job env` made to its environment\n",
			definition->version, SLICE_ARGS(definition->name));
	return build_save(machine, build);
}

/* --- promotion --- */

/* The job's policy passes from one current build to the next. Only a deployment changes it; a revert does not. */
static void take_over(const struct job *job, struct build *build, struct build *before)
{
	const struct rollout *rollout = &job->rollout;
	bool deployed = rollout->kind <= ROLLOUT_KIND_UPDATE && rollout->version == job->definition->version;
	enum job_move stated = deployed ? build->definition->job->worker.move : JOB_MOVE_UNSTATED;
	build->move = stated != JOB_MOVE_UNSTATED ? stated : before != NULL ? before->move : JOB_MOVE_NEVER;
	build->reverted = build->crashed = false;
	if (before != NULL && before != build)
		before->reverted = rollout->kind == ROLLOUT_KIND_REVERT;
}

/* The schedule of a workflow follows its newest version, so nothing else would end that of one that is gone. */
static int stop_dropped_schedules(struct machine *machine, const struct build *before, const struct build *now)
{
	struct buffer name = BUFFER_EMPTY;
	int code = 0;
	for (const struct build_name *old = before->declaration->names; old != NULL && code == 0; old = old->hh.next) {
		buffer_clear(&name);
		buffer_format(&name, "%.*s.schedule", SLICE_ARGS(old->declared->name));
		struct job *schedule = job_named(machine, buffer_slice(&name));
		const struct build_name *owner = machine_name_owner(machine, old->declared->name);
		if (schedule != NULL && build_name(now, old->declared->name) == NULL && owner == old)
			code = job_stop(machine, schedule, NULL);
	}
	buffer_finish(&name);
	return code;
}

int build_promote(struct machine *machine, struct job *job, struct error *refusal)
{
	struct build *build = build_find(machine, job->definition);
	struct build *before = latest_build(machine, job->definition->name, BUILD_CURRENT);
	int code = 0;
	if (build == NULL || build->declaration == NULL) {
		error_set(refusal, ERR_CONFLICT, "it has not declared its steps and workflows");
		return 0;
	}
	if (job->state == JOB_PENDING || build != before)
		code = build_register(machine, build, refusal);
	if (code != 0 || refusal->code != 0)
		return code;
	if (job->state == JOB_PENDING) {
		job->state = JOB_RUNNING;
		job->started_ms = machine->now;
	}
	if (machine->version >= FEATURE_FIRST_BUILD)
		take_over(job, build, before);
	build_disown_names(machine, build);
	build->state = BUILD_CURRENT;
	build->promoted = machine->applied_index;
	build->promoted_ms = build != before ? machine->now : build->promoted_ms;
	build_own_names(machine, build);
	machine->builds.revision++;
	if (before != NULL && before != build) {
		before->state = BUILD_OLD;
		code = build_note_crashes(machine, before);
		code = code != 0 ? code : build_save(machine, before);
		if (code == 0)
			code = stop_dropped_schedules(machine, before, build);
	}
	code = code != 0 ? code : builds_record_plain_tasks(machine);
	return code != 0 ? code : build_save(machine, build);
}

/* --- checks --- */

int build_begin_check(struct machine *machine, const struct definition *definition)
{
	int code = build_open(machine, definition);
	struct build *build = build_find(machine, definition);
	build->check = BUILD_CHECK_RUNNING;
	build->checked = machine->applied_index;
	text_release(build->check_report);
	build->check_report = NULL;
	return code != 0 ? code : build_save(machine, build);
}

static int end_check(struct machine *machine, struct build *build, enum build_check check, struct slice report)
{
	assert(build->check == BUILD_CHECK_RUNNING && build->check_report == NULL);
	build->check = check;
	build->check_report = text_create(report);
	return build_save(machine, build);
}

static int fail_check(struct machine *machine, struct build *build, struct slice reason)
{
	struct buffer report = BUFFER_EMPTY;
	struct json_writer json = {.out = &report};
	json_begin_object(&json, NULL);
	json_write_slice(&json, "error", reason);
	json_end_object(&json);
	int code = end_check(machine, build, BUILD_CHECK_FAILED, buffer_slice(&report));
	buffer_finish(&report);
	return code;
}

int build_task_failed(struct machine *machine, const struct allocation *ended, struct slice reason)
{
	struct build *build = build_find(machine, ended->definition);
	return build != NULL && build->check == BUILD_CHECK_RUNNING ? fail_check(machine, build, reason) : 0;
}

/* --- the leader's decisions --- */

static int scale(struct machine *machine, struct build *build, uint32_t count)
{
	const struct job *parent = build_worker_job(machine, build);
	if (parent == NULL || count > JOB_COUNT_MAX)
		return 0;
	if (build_child_job(machine, build) == NULL) {
		struct job *created;
		int code = job_create(machine, build->definition, &(struct job_origin){.parent = parent->id}, &created);
		job_run_link(job_find(machine, parent->id), created);
		build->child = created->id;
		if (code != 0)
			return code;
	}
	struct job *child = job_find(machine, build->child);
	job_changed(machine, child);
	return job_resize(machine, child, count);
}

static int release(struct machine *machine, struct build *build)
{
	const struct definition *definition = build->definition;
	if (!build_is_dispensable(machine, build))
		return 0;
	int code = instance_builds_flush(machine);
	if (code == 0)
		code = catalog_build_is_used(machine->catalog, definition->name, definition->version);
	if (code != 0)
		return code < 0 ? code : 0;
	if (build_child_job(machine, build) != NULL)
		code = job_stop(machine, job_find(machine, build->child), NULL);
	build->state = BUILD_RELEASED;
	if (code == 0)
		code = build_save(machine, build);
	build_destroy(machine, build);
	machine->builds.revision++;
	code = code != 0 ? code : builds_record_plain_tasks(machine);
	return code != 0 ? code : version_release_files(machine, definition);
}

int build_control(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer)
{
	struct build *build = build_find(machine,
	                                 registry_find(machine->registry, to_slice(control->job_name), control->build));
	if (build == NULL) {
		*ret_answer = answer_error(ERR_NOT_FOUND, "build %u of job %.*s has been released", control->build,
		                           SLICE_ARGS(to_slice(control->job_name)));
		return 0;
	}
	bool is_of_check = build->check == BUILD_CHECK_RUNNING && build->checked == control->position;
	switch ((enum job_action)control->action) {
	case JOB_ACTION_DECLARE_BUILD:
		return build_declare(machine, build, to_slice(control->text), ret_answer);
	case JOB_ACTION_SCALE_BUILD:
		return scale(machine, build, control->task);
	case JOB_ACTION_END_CHECK:
		return is_of_check ? end_check(machine, build, BUILD_CHECK_DONE, to_slice(control->text)) : 0;
	case JOB_ACTION_FAIL_CHECK:
		return is_of_check ? fail_check(machine, build, to_slice(control->text)) : 0;
	default:
		assert(control->action == JOB_ACTION_RELEASE_BUILD);
		return release(machine, build);
	}
}
