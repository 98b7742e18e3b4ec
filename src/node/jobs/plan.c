#include "node/jobs/placing_internal.h"

#include "base/json.h"
#include "base/memory.h"
#include "coordinator/state/instances/paused_processes.h"
#include "coordinator/state/projects/changes.h"
#include "lang/parser.h"
#include "node/calls/calls.h"
#include "node/jobs/verdicts.h"
#include "workflow/jobs/step_job.h"

#include <inttypes.h>

/* What running the jobs of some files would change, and where their tasks would go; and why tasks that wait do. Nothing is changed. */

#define HASH_DIGITS_SHOWN 12
#define TASKS_PLANNED_MAX 1000u /* of one job; of more, these are looked at */

/* --- settings that differ ------------------------------------------------------------------------------------------ */

struct parsed {
	struct source source;
	struct syntax syntax;
	struct diagnostics diagnostics;
	bool whole;
};

static void parse(struct parsed *parsed, struct slice text)
{
	*parsed = (struct parsed){.source = {.text = text}};
	parsed->source.path = SLICE("");
	int code = parser_parse(&parsed->source, 1, &parsed->syntax, &parsed->diagnostics, NULL);
	parsed->whole = code == 0;
	if (code != 0 && code != ERR_INVALID)
		parsed->syntax = (struct syntax){0};
}

static void parsed_finish(struct parsed *parsed)
{
	syntax_finish(&parsed->syntax);
	diagnostics_finish(&parsed->diagnostics);
}

static const struct syntax_settings *settings_of(const struct parsed *parsed)
{
	const struct syntax_file *file = parsed->whole && parsed->syntax.file_count > 0 ? &parsed->syntax.files[0]
	                                                                                : NULL;
	return file != NULL && file->declaration_count > 0 ? file->declarations[0].settings : NULL;
}

static struct slice value_of(const struct syntax_settings *settings, struct slice key)
{
	for (uint32_t i = 0; settings != NULL && i < settings->count; i++) {
		if (slice_equal(settings->entries[i].key.text, key))
			return span_text(settings->entries[i].value->span);
	}
	return SLICE("");
}

static void print_value(struct buffer *out, const char *name, struct slice value)
{
	buffer_format(out, ",\"%s\":", name);
	if (value.size != 0)
		json_quote(out, value);
	else
		buffer_append_string(out, "null");
}

static void print_differences(struct buffer *out, const struct syntax_settings *these,
                              const struct syntax_settings *others, bool these_are_old, const char **comma)
{
	for (uint32_t i = 0; these != NULL && i < these->count; i++) {
		struct slice key = these->entries[i].key.text;
		struct slice mine = span_text(these->entries[i].value->span);
		struct slice other = value_of(others, key);
		if (slice_equal(mine, other) || (these_are_old && other.size != 0))
			continue; /* what both have is told with the new ones */
		buffer_format(out, "%s{\"setting\":", *comma);
		json_quote(out, key);
		print_value(out, "old", these_are_old ? mine : other);
		print_value(out, "new", these_are_old ? other : mine);
		buffer_append_char(out, '}');
		*comma = ",";
	}
}

/* A change of the content behind a name that stays the same. */
static void print_content(struct buffer *out, const char *kind, struct slice name, struct slice old, struct slice new,
                          const char **comma)
{
	if (slice_equal(old, new) || old.size < HASH_DIGITS_SHOWN || new.size < HASH_DIGITS_SHOWN)
		return;
	char *label = mem_format("content of the %s %.*s", kind, SLICE_ARGS(name));
	buffer_format(out, "%s{\"setting\":", *comma);
	json_quote(out, slice_of(label));
	print_value(out, "old", (struct slice){old.data, HASH_DIGITS_SHOWN});
	print_value(out, "new", (struct slice){new.data, HASH_DIGITS_SHOWN});
	buffer_append_char(out, '}');
	*comma = ",";
	mem_free(label);
}

static void print_contents(struct buffer *out, const struct job_settings *old, const struct job_settings *new,
                           const char **comma)
{
	const struct image_settings *image = &new->isolation.image;
	if (image->name.size != 0 && slice_equal(image->name, old->isolation.image.name))
		print_content(out, "image", image->name, image_hash(&old->isolation.image), image_hash(image), comma);
	for (uint32_t i = 0; i < new->templates.count; i++) {
		const struct job_template *template = &new->templates.all[i];
		for (uint32_t k = 0; k < old->templates.count; k++) {
			if (slice_equal(old->templates.all[k].path, template->path))
				print_content(out, "template", template->path, old->templates.all[k].hash,
				              template->hash, comma);
		}
	}
}

static void print_settings(struct buffer *out, const struct definition *before, const struct definition *after)
{
	struct parsed old;
	struct parsed new;
	const char *comma = "";
	parse(&old, before->source);
	parse(&new, after->source);
	print_differences(out, settings_of(&new), settings_of(&old), false, &comma);
	print_differences(out, settings_of(&old), settings_of(&new), true, &comma);
	print_contents(out, before->job, after->job, &comma);
	parsed_finish(&new);
	parsed_finish(&old);
}

/* --- places -------------------------------------------------------------------------------------------------------- */

/* `job`: the one that is updated; NULL: none. */
static void print_places(const struct node *node, const struct job *job, const struct definition *definition,
                         struct buffer *out)
{
	const struct job_settings *settings = definition->job;
	struct scheduler_placement *placements = mem_array(TASKS_PLANNED_MAX, sizeof *placements);
	struct buffer why = BUFFER_EMPTY;
	struct scheduler *scheduler = node->placing->scheduler;
	uint32_t count = job != NULL && job_kind(job) == JOB_SERVICE ? job_next_count(job, definition)
	                                                             : settings->count;
	if (settings->workflow.size != 0)
		count = 0;
	uint32_t tasks = count < TASKS_PLANNED_MAX ? count : TASKS_PLANNED_MAX;
	size_t placed = scheduler != NULL ? homes_plan(node, job != NULL ? job->id : 0, definition, tasks, placements,
	                                               TASKS_PLANNED_MAX, &why)
	                                  : 0;
	bool everywhere = settings->type == JOB_SYSTEM;
	buffer_format(out, ",\"tasks\":%zu,\"unplaced\":%zu,\"placements\":[", everywhere ? placed : (size_t)count,
	              everywhere ? (size_t)0 : tasks - placed);
	for (size_t i = 0; i < placed; i++) {
		const struct node_use *use = machine_node(node->machine, placements[i].node);
		buffer_format(out, "%s{\"task\":%u,\"node\":", i > 0 ? "," : "", placements[i].task);
		json_quote(out, use != NULL ? slice_of(use->name) : SLICE(""));
		buffer_format(out, ",\"evicts\":%zu}", placements[i].victim_count);
	}
	buffer_append_string(out, "],\"why\":");
	json_quote(out, buffer_slice(&why));
	buffer_finish(&why);
	mem_free(placements);
}

static void print_job(const struct node *node, const struct definition *definition, struct buffer *out)
{
	const struct job *job = definition->job->type != JOB_BATCH ? machine_job_named(node->machine, definition->name)
	                                                           : NULL;
	const char *change = job_run_change(node->machine, definition);
	bool same = strcmp(change, "unchanged") == 0;
	buffer_append_string(out, "{\"name\":");
	json_quote(out, definition->name);
	buffer_format(out,
	              ",\"version\":%u,\"type\":\"%s\",\"id\":%" PRIu64 ",\"running_version\":%u,\"change\":\"%s\"",
	              definition->version, job_type_name(job_declared_type(definition->job)), job != NULL ? job->id : 0,
	              job != NULL ? job->definition->version : 0, change);
	if (job != NULL && job_kind(job) == JOB_SERVICE && job_next_count(job, definition) != definition->job->count)
		buffer_format(out, ",\"scaled_to\":%u", job->count);
	buffer_append_string(out, ",\"settings\":[");
	if (job != NULL && !same)
		print_settings(out, job->definition, definition);
	buffer_append_char(out, ']');
	if (!same)
		print_places(node, job, definition, out);
	buffer_append_char(out, '}');
}

int plan_print(const struct node *node, const struct registration *registration, struct slice warnings,
               struct buffer *out, struct error *error)
{
	struct changes changes = {.has_details = true};
	uint32_t count = 0;
	int code = 0;
	buffer_append_string(out, "{\"jobs\":[");
	for (uint32_t i = 0; i < registration->count && code == 0; i++) {
		const struct definition *definition = registration->entries[i].definition;
		const struct definition *before = definition_in_effect(node->machine, definition->name);
		changes_add_version(&changes, before, definition);
		if (definition->kind != DEFINITION_JOB)
			continue;
		changes_add(&changes.jobs, before, definition, job_run_change(node->machine, definition));
		buffer_append_string(out, count++ > 0 ? "," : "");
		print_job(node, definition, out);
		code = job_check_run(node->machine, definition, error);
	}
	buffer_append_string(out, "],\"diagnostics\":");
	json_quote(out, warnings);
	changes_write(node->machine, &changes, &(struct json_writer){.out = out, .comma = true});
	changes_finish(&changes);
	buffer_append_char(out, '}');
	if (code == 0 && count == 0)
		return error_set(error, ERR_NOT_FOUND, "the given files define no job");
	return code;
}

/* --- warnings ----------------------------------------------------------------------------------------------------- */

static void end_warning(struct buffer *out, struct buffer *why)
{
	for (const char *line = buffer_string(why); *(line += strspn(line, "\n ")) != '\0'; line += strcspn(line, "\n"))
		buffer_format(out, "; %.*s", (int)strcspn(line, "\n"), line);
	buffer_append_char(out, '\n');
}

static bool can_ever_fit(const struct node *node, const struct job_settings *settings, uint32_t count,
                         struct buffer *why)
{
	struct scheduler *scheduler = node->placing->scheduler;
	bool runs_together = settings->group || (settings->type == JOB_SERVICE && !settings->worker.enabled);
	if (scheduler == NULL || settings->workflow.size != 0 || (count == 0 && settings->type == JOB_SERVICE))
		return true;
	return scheduler_can_ever_fit(scheduler, settings, runs_together ? count : 1, why);
}

void plan_warn_of_misfit(const struct node *node, const struct definition *definition, uint32_t count,
                         struct buffer *out)
{
	const struct process_settings *process = &definition->settings;
	struct buffer why = BUFFER_EMPTY;
	struct arena arena = {0};
	bool is_job = definition->kind == DEFINITION_JOB;
	bool fits = !is_job || can_ever_fit(node, definition->job, count, &why);
	/* Each attempt of a step may ask for another amount of memory. */
	uint32_t sizes = process->memory_count > 1 ? process->memory_count : 1;
	uint32_t attempt = 0;
	while (fits && !is_job && process_is_scheduled(process) && attempt < sizes && attempt <= process->retries) {
		const struct step_demand demand = step_demand_constant(process, ++attempt);
		fits = can_ever_fit(node, step_job_derive(definition, &demand, &arena)->job, 1, &why);
	}
	if (!fits) {
		buffer_append_string(out, "warning: ");
		if (attempt > 1)
			buffer_format(out, "attempt %u of ", attempt);
		buffer_format(out, "%s %.*s cannot be placed even if nothing else runs", is_job ? "job" : "step",
		              SLICE_ARGS(definition->name));
		end_warning(out, &why);
	}
	arena_finish(&arena);
	buffer_finish(&why);
}

int plan_refuse_misfit(const struct node *node, const struct job_settings *settings, struct error *error)
{
	struct buffer lines = BUFFER_EMPTY, why = BUFFER_EMPTY;
	bool fits = can_ever_fit(node, settings, settings->count, &lines);
	buffer_append_in_one_line(&why, buffer_slice(&lines));
	int code = fits ? 0
	                : error_set(error, ERR_CONFLICT, "no node%s%.*s could ever run the job: %s",
	                            settings->partition.size != 0 ? " of the partition " : "",
	                            SLICE_ARGS(settings->partition), buffer_string(&why));
	buffer_finish(&lines);
	buffer_finish(&why);
	return code;
}

static uint32_t count_to_run(const struct node *node, const struct definition *definition)
{
	const struct job *job = machine_job_named(node->machine, definition->name);
	return job != NULL && job_kind(job) == JOB_SERVICE ? job_next_count(job, definition) : definition->job->count;
}

void plan_warn_of_misfits(const struct node *node, const struct registration *registration, struct buffer *out)
{
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *definition = registration->entries[i].definition;
		uint32_t count = definition->kind == DEFINITION_JOB ? count_to_run(node, definition) : 1;
		plan_warn_of_misfit(node, definition, count, out);
	}
}

bool plan_growth(const struct node *node, uint64_t id, uint32_t count, struct buffer *out)
{
	const struct job *job = machine_job(node->machine, id);
	if (!job->definition->job->group || job->state != JOB_RUNNING || job->live == 0 || count <= job->live ||
	    node->placing->scheduler == NULL)
		return false;
	struct scheduler_placement *places = mem_array(count, sizeof *places);
	struct buffer why = BUFFER_EMPTY;
	bool fits = homes_plan(node, id, job->definition, count, places, count, &why) == count;
	if (!fits)
		buffer_format(out,
		              "warning: the group keeps its present tasks until there is room for %u tasks; see "
		              "`clusterctl job status %" PRIu64 "`\n",
		              count, id);
	buffer_finish(&why);
	mem_free(places);
	return fits;
}

static void warn_if_unplaced(const struct node *node, const struct definition *definition, struct scheduler_placement *places,
                             struct buffer *out)
{
	const struct job *job = machine_job_named(node->machine, definition->name);
	struct buffer why = BUFFER_EMPTY;
	uint32_t count = job != NULL ? job_next_count(job, definition) : definition->job->count;
	/* A job that never fits has its warning already, but that one does not say where its volumes are. */
	bool is_explained = definition->job->volume_count == 0 && !can_ever_fit(node, definition->job, count, &why);
	count = count < TASKS_PLANNED_MAX ? count : TASKS_PLANNED_MAX;
	if (!is_explained &&
	    homes_plan(node, job != NULL ? job->id : 0, definition, count, places, TASKS_PLANNED_MAX, &why) < count) {
		buffer_format(out, "warning: beside what runs now, job %.*s cannot be placed", SLICE_ARGS(definition->name));
		end_warning(out, &why);
	}
	buffer_finish(&why);
}

void plan_warn_of_placement(const struct node *node, const struct registration *registration, struct buffer *out)
{
	struct scheduler_placement *places = mem_array(TASKS_PLANNED_MAX, sizeof *places);
	for (uint32_t i = 0; i < registration->count && node->placing->scheduler != NULL; i++) {
		const struct definition *definition = registration->entries[i].definition;
		if (definition->kind == DEFINITION_JOB &&
		    (job_declared_type(definition->job) == JOB_SERVICE || job_declared_type(definition->job) == JOB_WORKER) &&
		    strcmp(job_run_change(node->machine, definition), "unchanged") != 0)
			warn_if_unplaced(node, definition, places, out);
	}
	mem_free(places);
}

void plan_warn_of_secrets(const struct node *node, const struct registration *registration, struct buffer *out)
{
	struct buffer why = BUFFER_EMPTY;
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *definition = registration->entries[i].definition;
		bool is_job = definition->kind == DEFINITION_JOB;
		buffer_clear(&why);
		if (secrets_obstacle(node, is_job ? definition->job->secrets : definition->settings.secrets, node->id, &why) != NULL)
			buffer_format(out, "warning: %.*s cannot run yet: %s\n", SLICE_ARGS(definition->name), buffer_string(&why));
	}
	buffer_finish(&why);
}

/* Whether the tasks of a job without `access` get a token with the role `write`, unless their node's options differ. */
static bool writes_by_default(const struct job_settings *job)
{
	const struct isolation_settings *isolation = &job->isolation;
	return job->access == ACCESS_UNSET && job->exec_count != 0 && !job->worker.enabled && job->keys.size == 0 &&
	       isolation->user.size == 0 && !isolation_asks_for_sandbox(isolation);
}

void plan_warn_of_access(const struct node *node, const struct registration *registration, struct buffer *out)
{
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *after = registration->entries[i].definition;
		const struct definition *before = definition_in_effect(node->machine, after->name);
		if (after->kind != DEFINITION_JOB || before == nullptr || before->kind != DEFINITION_JOB)
			continue;
		const struct job_settings *old = before->job, *new = after->job;
		bool could = old->access == ACCESS_WRITE || (writes_by_default(old) && !old->has_limited_token);
		if (could && new->has_limited_token && writes_by_default(new) && !new->isolation.trusted)
			buffer_format(out,
			              "warning: the tasks of job %.*s will no longer be able to register definitions or "
			              "change jobs; if they need that, set `access = write`\n",
			              SLICE_ARGS(after->name));
	}
}

/* A worker job is explained by the newest of its builds that lacks a task. */
static uint64_t job_to_explain(const struct node *node, uint64_t id)
{
	const struct job *job = machine_job(node->machine, id);
	const struct job *child = job != NULL && job_kind(job) == JOB_WORKER ? LIST_FIRST(&job->runs) : NULL;
	for (uint32_t version = 0; child != NULL; child = LIST_NEXT(child, of_periodic)) {
		if (child->count > 0 && child->definition->version > version && (job_missing(child) > 0 || child->started_ms == 0)) {
			version = child->definition->version;
			id = child->id;
		}
	}
	return id;
}

static bool explain_batch_work(const struct node *node, const struct job *job, struct buffer *why)
{
	const struct known_job *known = job_known(node->placing, job->id);
	if (known == NULL || (known->step != REPLACE_IS_PATIENT && known->step != REPLACE_AWAITS_BATCH))
		return false;
	buffer_format(why, "batch work has the room for the next task of version %u\n", known->replacement.version->version);
	scheduler_explain_replacement(node->placing->scheduler, job->id, why);
	why->size -= why->data[why->size - 1] == '\n';
	return true;
}

/* A drain keeps a service's task until another node has room for it. One that is being replaced has found room. */
static bool explain_drain(const struct node *node, const struct job *job, struct buffer *why)
{
	struct scheduler *scheduler = node->placing->scheduler;
	const struct job_settings *settings = job_placed_definition(job)->job;
	const struct allocation *held = NULL;
	bool is_moving = false;
	if (job_kind(job) != JOB_SERVICE || settings->volume_count != 0)
		return false;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		held = !one->stopping && one->use->drain == DRAIN_UNDER_WAY ? one : held;
		is_moving |= settings->group ? one->stopping
		                             : one->replaces != NULL && !canary_keeps_old_task(node, one) &&
		                                       !canary_keeps_old_task(node, one->replaces);
	}
	if (held == NULL || is_moving ||
	    (settings->group ? scheduler_can_replace(scheduler, held->id, settings, job->count)
	                     : scheduler_can_move(scheduler, job->id, settings, 1)))
		return false;
	if (explain_batch_work(node, job, why))
		return true;
	buffer_format(why, "task %u cannot leave %s before the drain's deadline, because %s\n", held->task, held->use->name,
	              settings->group ? "the other nodes cannot take the whole group" : "no other node can take it");
	if (!settings->group)
		scheduler_explain_move(scheduler, job->id, settings, why);
	why->size -= why->data[why->size - 1] == '\n';
	return true;
}

/* An old task is stopped only if its replacement will fit. */
static bool explain_update(const struct node *node, const struct job *job, struct buffer *why)
{
	const struct known_job *known = job_known(node->placing, job->id);
	struct scheduler_placement place;
	if (explain_batch_work(node, job, why))
		return true;
	if (known == NULL || !known->lacks_room || (!job_is_rolling_out(job) && !group_is_outgrown(job)))
		return false;
	buffer_format(why, "no node has room for another task of version %u\n", job->definition->version);
	scheduler_plan_update(node->placing->scheduler, job->id, job->definition->job,
	                      job->definition->job->group ? job->count : 1, &place, 1, why);
	return true;
}

const char *plan_why(const struct node *node, const struct job *job, struct buffer *why)
{
	uint32_t waiting = scheduler_waiting(node->placing->scheduler, job->id);
	const char *reason = job_explain_secrets(node, job, why);
	if (reason == NULL && waiting > 0 && machine_settings(node->machine)->paused) {
		reason = "paused";
		buffer_append_string(why, "the cluster is paused; resume it with `clusterctl setting set paused false`");
	}
	if (reason == NULL && waiting > 0 && job->schedule.paused) {
		reason = "paused";
		buffer_format(why, "the job is paused; resume it with `clusterctl job resume %" PRIu64 "`", job->id);
	}
	if (reason == NULL && waiting > 0 && job_is_paused_step(node, job)) {
		reason = "paused";
		bool by_process = job_process_is_paused(node->machine, job) == 1;
		buffer_append_string(why, by_process ? "the process of its step is paused" : "its workflow is paused");
	}
	if (reason == NULL && waiting > 0 && job_is_held_cleanup(node, job)) {
		reason = "stopping";
		buffer_append_string(why, "its workflow waits for cancelled steps to stop");
	}
	bool needed = waiting > 0 || job_is_rolling_out(job);
	if (reason == NULL && needed && (job_after_explain(node, job, why) || job_awaits_others(node, job, why)))
		reason = "other_job";
	if (reason == NULL && job_order_explain(node, job, why))
		reason = "other_job";
	if (reason == NULL && homes_explain(node, job, why))
		reason = "volume";
	if (reason == NULL && waiting == 0 && pulls_explain(node, job, why))
		reason = "pulling";
	if (reason == NULL && waiting == 0 && explain_drain(node, job, why))
		reason = "drain";
	if (reason == NULL && (waiting > 0 || !explain_update(node, job, why)))
		scheduler_explain(node->placing->scheduler, job->id, why);
	if (why->size == 0 && waiting > 0 && job_follows_tasks(job)) {
		reason = "other_job";
		buffer_append_string(
			why, "each task starts after the task with its index has completed in the jobs of `after`");
	}
	if (reason == NULL && scheduler_is_over_quota(node->placing->scheduler, job->id))
		reason = "quota";
	if (reason == NULL && waiting > 0)
		owner_faults_explain(node, job, why);
	if (why->size != 0 && (reason == NULL || strcmp(reason, "volume") == 0))
		ports_name_holders(node, job, why);
	if (why->size != 0 && (reason == NULL || strcmp(reason, "volume") == 0 || strcmp(reason, "drain") == 0))
		batch_work_name(node, job, why);
	return reason == NULL && waiting == 0 && why->size != 0 ? "no_node" : reason; /* a system job */
}

void plan_explain(const struct node *node, uint64_t id, struct buffer *out)
{
	struct buffer why = BUFFER_EMPTY;
	const struct scheduler *scheduler = node->placing->scheduler;
	uint32_t waiting = 0;
	uint32_t delayed = 0;
	id = job_to_explain(node, id);
	const struct job *job = machine_job(node->machine, id);
	const char *reason = NULL;
	if (scheduler != NULL && job != NULL) {
		waiting = scheduler_waiting(scheduler, id);
		delayed = scheduler_delayed(scheduler, id);
		reason = plan_why(node, job, &why);
	}
	buffer_format(out, "{\"waiting\":%u,\"in_backoff\":%u,\"why\":", waiting,
	              delayed < waiting ? delayed : waiting);
	json_quote(out, buffer_slice(&why));
	if (reason != NULL)
		buffer_format(out, ",\"reason\":\"%s\"", reason);
	buffer_clear(&why);
	if (scheduler != NULL && job != NULL && job_awaits_absent_nodes(node, job, &why)) {
		buffer_append_string(out, ",\"left_for_absent_nodes\":");
		json_quote(out, buffer_slice(&why));
	}
	buffer_append_char(out, '}');
	buffer_finish(&why);
}
