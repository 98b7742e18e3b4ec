/* Applies a user's command to a project. Everything that can refuse it comes first, and changes only the project in
 * memory. After that nothing can be refused, so the command takes effect whole or not at all. */
#include "coordinator/state/projects/internal.h"

#include "base/memory.h"
#include "coordinator/state/jobs/conflicts.h"
#include "coordinator/state/projects/guard.h"

#include <inttypes.h>
#include <stdlib.h>

bool command_is_apply(const Log__Entry *command)
{
	return command_kind(command) == COMMAND_REGISTER && command->register_->project != NULL &&
	       command->register_->project->action == PROJECT_APPLY;
}

int project_check_size(const Log__Entry *command, const struct registration *trial, struct error *error)
{
	bool applies = command_is_apply(command);
	unsigned limit = applies ? PROJECT_DEFINITIONS_MAX : PROJECT_SERVICES_MAX;
	if (trial->count <= limit)
		return 0;
	return error_set(error, ERR_LIMIT, "a project can have at most %u %s", limit,
	                 applies ? "definitions" : "services");
}

static int save(struct plan *plan, struct slice adopted, struct slice before, struct slice newest)
{
	static const char *const actions[PROJECT_ACTION_END] = {
		[PROJECT_UP] = "up", [PROJECT_DOWN] = "down", [PROJECT_REVERT] = "revert"};
	struct machine *machine = plan->machine;
	struct project *project = plan->project;
	struct slice after = project_print_targets(project);
	int code = adopted.data != NULL
	                   ? catalog_project_revision_put(machine->catalog, project, "adopt", machine->now, adopted)
	                   : 0;
	bool is_release = actions[plan->change->action] != NULL && (!plan_is_for_run(plan) || project->revision == 0);
	if (code == 0 && is_release &&
	    (plan->secrets_change || !slice_equal(before, after) || !slice_equal(newest, after))) {
		project->revision++;
		code = catalog_project_revision_put(machine->catalog, project, actions[plan->change->action],
		                                    machine->now, after);
	}
	project->entry = machine->applied_index;
	return code != 0 || project->count == 0 ? code : catalog_project_put(machine->catalog, project);
}

static void warn_of_conflicts(const struct plan *plan, struct buffer *diagnostics)
{
	struct job_intent *intents = arena_alloc(&plan->project->arena, (plan->project->count + 1) * sizeof *intents);
	size_t count = 0;
	EACH_SERVICE (service, plan->project) {
		const struct definition *definition = project_step_definition(plan->machine, service);
		if (definition != NULL && (plan_has_step(plan, service) || service->state == STEP_WAITING))
			intents[count++] = (struct job_intent){definition, project_step_stops(service),
			                                       project_continued_job(plan->machine, service)};
	}
	jobs_warn_of_conflicts(plan->machine, intents, count, diagnostics);
}

static bool has_other_kind(struct plan *plan)
{
	const struct project *project = plan->project;
	if ((project->count == 0 && project->revision == 0) || project->is_applied == command_is_apply(plan->command))
		return false;
	error_set(&plan->refusal, ERR_CONFLICT,
	          project->is_applied
	                  ? "the project %.*s consists of .flow files; use `clusterctl apply` and `clusterctl "
	                    "project`, or choose another name"
	                  : "the project %.*s is a Compose project; use `clusterctl compose`, or choose another name",
	          SLICE_ARGS(project->name));
	return true;
}

static int change_project(struct plan *plan, struct buffer *diagnostics)
{
	const Log__ProjectChange *change = plan->change;
	struct project *project = plan->project;
	if (has_other_kind(plan))
		return 0;
	if (change->conditional && change->expected > project->revision && plan->machine->version >= FEATURE_APPLY) {
		error_set(&plan->refusal, ERR_CONFLICT,
		          "the project %.*s is only at revision %" PRIu64 ", and not at the expected %" PRIu64,
		          SLICE_ARGS(project->name), project->revision, change->expected);
		return 0;
	}
	if (change->conditional && change->expected != project->revision) {
		error_set(&plan->refusal, ERR_CONFLICT,
		          "another command has changed the project %.*s from revision %" PRIu64 " to %" PRIu64
		          ", so this one has changed nothing; repeat it if it still applies",
		          SLICE_ARGS(project->name), change->expected, project->revision);
		return 0;
	}
	int code = plan->trial == NULL ? jobs_flush(plan->machine) : 0;
	code = code != 0 ? code : project_adopt(plan->machine, project);
	if (has_other_kind(plan)) /* A project of release 0.4 has only its jobs. */
		return code;
	struct slice before = project_print_targets(project);
	struct slice adopted = project->revision == 0 && !slice_is(before, "[]") ? before : (struct slice){0};
	project->revision += adopted.size != 0;
	struct slice newest = before; /* They differ once `run` has changed a version. */
	if (code == 0 && project->revision > 0 && adopted.size == 0)
		code = catalog_project_revision_read(plan->machine->catalog, project, project->revision, &newest);
	struct slice crashing = {0};
	int is_rolled_out = code != 0 || plan->trial != NULL || !slice_equal(newest, before)
	                            ? code
	                            : project_is_rolled_out(plan->machine, project, &crashing);
	if (is_rolled_out < 0)
		return is_rolled_out;
	if (change->action == PROJECT_APPLY)
		code = plan_apply(plan, diagnostics);
	else if (change->action == PROJECT_UP)
		code = plan_up(plan, diagnostics);
	else if (change->action == PROJECT_REVERT && project->revision > 0)
		code = plan_revert(plan, adopted, diagnostics);
	else if (change->action == PROJECT_DOWN || (project->count > 0 && change->action != PROJECT_REVERT))
		code = plan_control(plan);
	else
		error_set(&plan->refusal, ERR_NOT_FOUND, "there is no project %.*s", SLICE_ARGS(project->name));
	if (code != 0 || plan->refusal.code != 0 || plan->trial != NULL)
		return code;
	warn_of_conflicts(plan, diagnostics);
	code = is_rolled_out ? catalog_project_mark_rolled_out(plan->machine->catalog, project, crashing) : 0;
	if (code == 0 && plan->reverted_to != 0)
		code = project_note_reverted(plan->machine, project, before);
	if (project->is_applied)
		return code != 0 ? code : plan_save_apply(plan);
	code = code != 0 ? code : project_note_awaited(plan->machine, project, change);
	return code != 0 ? code : save(plan, adopted, before, newest);
}

/* Runs the command, or with `trial` only decides. It writes the response, except for the members that end it. */
static int run(struct plan *plan, struct buffer *diagnostics)
{
	struct project project;
	const Log__ProjectChange *change = plan->change = plan->command->register_->project;
	plan->project = &project;
	plan->entry = plan->trial != NULL ? UINT64_MAX : plan->machine->applied_index;
	plan->changes.resets_scales = change->action != PROJECT_APPLY;
	int code = catalog_project_read(plan->machine->catalog, to_slice(change->name), &project);
	plan->is_strict = change->action == PROJECT_REVERT ? project.is_strict : change->strict;
	plan->ends_strictness = change->action == PROJECT_UP && project.is_strict && !change->strict;
	plan->changes.refuses_routes = change->action == PROJECT_APPLY || plan->is_strict || plan->guard != NULL;
	json_begin_object(&plan->json, NULL);
	json_begin_array(&plan->json, "services");
	if (code == 0)
		code = change->action == PROJECT_ADVANCE ? project_advance(plan->machine, &project, change)
		                                         : change_project(plan, diagnostics);
	json_end_array(&plan->json);
	json_write_uint(&plan->json, "revision", project.revision);
	if (plan->reverted_to != 0)
		json_write_uint(&plan->json, "reverted_to", plan->reverted_to);
	if (code == 0 && plan->guard != NULL)
		guard_note_project(plan);
	project_finish(&project);
	buffer_finish(&plan->summary);
	plan->project = NULL;
	return code;
}

static void end_response(struct plan *plan, struct buffer *diagnostics)
{
	if (plan->ends_strictness)
		buffer_append_string(diagnostics,
		                     "warning: the project is no longer strict, because this `up` lacks that option\n");
	json_write_slice(&plan->json, "diagnostics", buffer_slice(diagnostics));
	json_end_object(&plan->json);
	changes_finish(&plan->changes);
}

/* The state machine of release 0.11 has its own rule for `apply`, which the stored entries of that release need. */
static bool judges_apply(const struct plan *plan)
{
	return command_is_apply(plan->command) && plan->machine->version < FEATURE_LEFT_VOLUMES;
}

static void judge_left_volume(void *context, const struct planned *job, const struct job_volume *mount)
{
	struct plan *plan = context;
	const Log__ProjectChange *change = plan->change;
	struct slice volume = mount->name;
	if (plan->guard != NULL)
		guard_judge(plan->guard, job, mount);
	char *fact = mem_format("job %.*s leaves its volume %.*s behind, with its data", SLICE_ARGS(job->before->name),
	                        SLICE_ARGS(volume));
	if (change->action == PROJECT_REVERT && plan->is_strict && change->revert_to == 0)
		changes_refuse(&plan->changes, "in that revision, %s; to go on, run `revert %" PRIu64 "`", fact,
		               plan->reverted_to);
	else if (change->action == PROJECT_REVERT)
		buffer_format(plan->volume_warnings, "warning: %s\n", fact);
	else if (judges_apply(plan) && CHANGE_NAMES(change, remove, volume))
		plan->abandoned++;
	else if (judges_apply(plan) && job->after != NULL)
		changes_refuse(&plan->changes, "%s; keep that name, or add --abandon-volume %.*s", fact,
		               SLICE_ARGS(volume));
	mem_free(fact);
}

static void write_plan(struct plan *plan, struct buffer *diagnostics, struct json_writer *json)
{
	plan->volume_warnings = diagnostics;
	plan->changes.leaves_volume = judge_left_volume;
	plan->changes.context = plan;
	changes_write(plan->machine, &plan->changes, json);
	if (judges_apply(plan) && plan->abandoned < plan->command->register_->project->n_remove)
		buffer_append_string(diagnostics, "warning: --abandon-volume names a volume that is not left behind\n");
}

static void conclude(void *context)
{
	struct plan *plan = context;
	guard_conclude(plan->guard, &plan->changes, plan->guard_warnings);
}

int project_plan(struct machine *machine, const Log__Entry *command, const struct registration *trial,
                 struct guard *guard, struct buffer *diagnostics, struct buffer *out, struct error *error)
{
	struct buffer unused = BUFFER_EMPTY;
	struct buffer repeated = BUFFER_EMPTY; /* The real run gives these warnings again. */
	struct buffer *notes = out != NULL ? diagnostics : &repeated;
	struct plan plan = {machine,
	                    command,
	                    .trial = trial,
	                    .guard = guard,
	                    .changes.has_details = out != NULL,
	                    .json.out = out != NULL ? out : &unused};
	int code = run(&plan, notes);
	plan.changes.conclude = conclude;
	plan.guard_warnings = diagnostics;
	write_plan(&plan, notes, &plan.json);
	end_response(&plan, notes);
	buffer_finish(&repeated);
	buffer_finish(&unused);
	*error = plan.refusal;
	return code != 0 ? error_set(error, code, "%s", catalog_error(machine->catalog)) : error->code;
}

/* A dry run before the real one. It either refuses the command, or writes its plan as further members of the response. */
static int plan_first(struct machine *machine, const Log__Entry *command, struct buffer *diagnostics,
                      struct buffer *members, struct answer *ret_answer)
{
	struct registration trial = {0};
	struct buffer unused = BUFFER_EMPTY;
	struct plan plan = {machine, command, .trial = &trial, .json.out = &unused};
	int code = jobs_flush(machine);
	if (code == 0 && register_command(machine, command, true, &trial, NULL, &plan.refusal) == 0 &&
	    project_check_size(command, &trial, &plan.refusal) == 0)
		code = run(&plan, diagnostics);
	if (!command_is_apply(command))
		buffer_clear(diagnostics); /* The real run repeats these. */
	write_plan(&plan, diagnostics, &(struct json_writer){.out = members, .comma = true});
	if (plan.refusal.code != 0)
		*ret_answer = answer_error(plan.refusal.code, "%s", plan.refusal.text);
	else if (plan.changes.refusal_count > 0)
		*ret_answer = (struct answer){.code = ERR_CONFLICT,
		                              .text = text_create(buffer_slice(&plan.changes.refusals))};
	changes_finish(&plan.changes);
	registration_finish(&trial);
	buffer_finish(&unused);
	return code;
}

int apply_project(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	const Log__ProjectChange *change = command->register_->project;
	struct buffer response = BUFFER_EMPTY;
	struct buffer diagnostics = BUFFER_EMPTY;
	struct buffer planned = BUFFER_EMPTY;
	struct plan plan = {machine, command, .json.out = &response};
	int code = 0;
	*ret_answer = (struct answer){0};
	if (change->action == PROJECT_APPLY || (change->action == PROJECT_UP && change->strict) ||
	    (change->action == PROJECT_REVERT && machine->version >= FEATURE_APPLY))
		code = plan_first(machine, command, &diagnostics, &planned, ret_answer);
	if (code == 0 && ret_answer->code == 0) {
		code = run(&plan, &diagnostics);
		buffer_append_slice(&response, buffer_slice(&planned));
		end_response(&plan, &diagnostics);
		*ret_answer = plan.refusal.code != 0 ? answer_error(plan.refusal.code, "%s", plan.refusal.text)
		                                     : (struct answer){.text = text_create(buffer_slice(&response))};
	}
	effect_add(machine, EFFECT_PROJECT_CHANGED, 0);
	buffer_finish(&response);
	buffer_finish(&diagnostics);
	buffer_finish(&planned);
	return code;
}

static int compare_names(const void *left, const void *right)
{
	return slice_compare(*(const struct slice *)left, *(const struct slice *)right);
}

void projects_warn_of_size(const struct registration *registration, struct buffer *warnings)
{
	struct slice *projects = mem_array(registration->count + 1, sizeof *projects);
	size_t count = 0;
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *definition = registration->entries[i].definition;
		if (definition->kind == DEFINITION_JOB && definition->job->project.size != 0)
			projects[count++] = definition->job->project;
	}
	qsort(projects, count, sizeof *projects, compare_names);
	for (size_t i = 0, first = 0; i < count; i++) {
		if (!slice_equal(projects[i], projects[first]))
			first = i;
		if (i - first == PROJECT_SERVICES_MAX)
			buffer_format(warnings,
			              "warning: project %.*s has more than %u services, which `compose up` refuses; "
			              "split it\n",
			              SLICE_ARGS(projects[i]), PROJECT_SERVICES_MAX);
	}
	mem_free(projects);
}
