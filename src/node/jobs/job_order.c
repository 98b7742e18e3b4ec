/* The order in which jobs start. The tasks of a job are not placed until the jobs in its `needs` are ready. A job that
 * stops first or is fenced also waits for the tasks of an earlier job of its name, which must not run beside its own.
 * A pull can take minutes, so the leader also keeps the order of a placed task back until its node has the image, and
 * sends it only while the needs are still met. The allocation stays placed meanwhile, and so uses no attempt.
 * The jobs that wait are polled, because their conditions depend on health, nodes and finished jobs alike. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "catalog/tables/jobs/job_history.h"
#include "coordinator/state/owners.h"
#include "coordinator/state/projects/projects.h"

#include <inttypes.h>

#define POLL_MS 100

struct job_order_state {
	struct ids awaiting;   /* jobs that wait for other jobs */
	struct table withheld; /* For each allocation whose order waits, it has the bits of the needs to check again. */
	msec due;
};

static inline struct job_order_state *state_of(const struct placing *placing)
{
	return placing->states[PART_JOB_ORDER];
}

static const char has_failed[] = "has failed or was stopped; run it again";

/* Whether a project lets its job do without its batch job `name`, which has no completed last run. Either the revision
 * skips that, or the project has already started the job's version: that of a schedule, or an earlier one of a service.
 * The needs of that version were met then, and neither a later release nor a manual run takes that back. */
static bool project_waives(const struct node *node, const struct job *job, struct slice name)
{
	struct name_owner owner = owner_of_name(node->machine, name);
	struct project_service service;
	struct slice project =
		owner.kind == OWNED_BY_COMPOSE
			? job->definition->job->project
			: registry_find(machine_registry(node->machine), job->definition->name, 0)->project;
	if ((owner.kind != OWNED_BY_APPLY && owner.kind != OWNED_BY_COMPOSE) || !slice_equal(owner.name, project))
		return false;
	if (catalog_project_batch_state(node->catalog, name) == PROJECT_BATCH_SKIPPED)
		return true;
	bool is_old_service = job_kind(job) != JOB_BATCH && job->definition->newer != NULL;
	return (job->definition->job->type == JOB_PERIODIC || is_old_service) &&
	       catalog_project_service_read(node->catalog, job->definition->name, &service) == 0 &&
	       job->definition->version <= service.version;
}

/* Why the need is not met, or NULL. A job that is already in service may restart its tasks after the batch job that it
 * needed has expired, or a later one has failed. */
static const char *unmet(const struct node *node, const struct job *job, struct slice name)
{
	const struct job *needed = machine_job_named(node->machine, name);
	const struct definition *newest = registry_find(machine_registry(node->machine), name, 0);
	struct catalog_job_outcome last;
	if (needed != NULL && job_kind(needed) == JOB_PERIODIC)
		return needed->completed > 0 ? NULL : "has not completed a run yet";
	if (needed != NULL && job_kind(needed) == JOB_WORKER)
		return job_as_need(node, needed, false) == NEED_MET ? NULL : "has no current build yet";
	if (needed != NULL)
		return job_as_need(node, needed, false) == NEED_MET             ? NULL
		       : needed->definition->job->serves.kind != JOB_CHECK_NONE ? "has no healthy task that serves"
		                                                                : "has no healthy task";
	if (newest == NULL || newest->kind != DEFINITION_JOB || newest->job->type != JOB_BATCH)
		return "is not running";
	if (catalog_job_newest(node->catalog, name, &last) != 0 || last.active)
		return "has not completed yet";
	if (last.completed || project_waives(node, job, name))
		return NULL;
	if (last.id == 0)
		return job->started_ms != 0 ? NULL : "has not been run";
	return job->started_ms != 0 && !job_is_rolling_out(job) ? NULL : has_failed;
}

/* The same for the condition `started`, which stays met after the needed job has ended. */
static const char *unstarted(const struct node *node, const struct job *job, struct slice name)
{
	const struct job *needed = machine_job_named(node->machine, name);
	struct catalog_job_outcome last;
	if (job->started_ms != 0)
		return NULL;
	if (needed != NULL)
		return needed->started_ms != 0 ? NULL : "has not started yet";
	bool has_run = catalog_job_newest(node->catalog, name, &last) == 0 && last.id != 0;
	return has_run || project_waives(node, job, name) ? NULL : "has not been run";
}

/* Batch jobs of one name may run side by side, so only one that is stopping precedes another. */
static const struct job *predecessor(const struct node *node, const struct job *job)
{
	for (const struct job *other = machine_jobs(node->machine); other != job; other = other->hh.next) {
		if (other->live > 0 && (other->state == JOB_STOPPING || job_kind(job) != JOB_BATCH) &&
		    slice_equal(other->definition->name, job->definition->name))
			return other;
	}
	return NULL;
}

/* In a project, dependencies delay only the start of a new version, and that is the project's step. A version that was
 * run outside the project, as with `job run`, waits here until it has served. */
static bool is_past_its_needs(const struct node *node, const struct job *job)
{
	const struct definition *placed = job_placed_definition(job);
	struct project_service service;
	if (placed->job->need_count == 0)
		return false;
	if (placed->job->project.size == 0)
		return job_serving_definition(job) == placed && job_kind(job) != JOB_BATCH &&
		       owner_of_name(node->machine, placed->name).kind == OWNED_BY_APPLY;
	return job_serving_definition(job) == placed ||
	       (catalog_project_service_read(node->catalog, placed->name, &service) == 0 &&
	        service.job == (job_is_build(job) ? job->parent : job->id) && service.version == placed->version);
}

bool job_awaits_others(const struct node *node, const struct job *job, struct buffer *why)
{
	const struct job_settings *settings = job_placed_definition(job)->job;
	for (uint32_t i = is_past_its_needs(node, job) ? settings->need_count : 0; i < settings->need_count; i++) {
		const char *reason = (settings->started_needs >> i & 1) != 0 ? unstarted(node, job, settings->needs[i])
		                                                             : unmet(node, job, settings->needs[i]);
		if (reason != NULL && why != NULL)
			buffer_format(why, "it needs job %.*s, which %s", SLICE_ARGS(settings->needs[i]), reason);
		if (reason != NULL)
			return true;
	}
	bool is_step = job->call.of.ref != 0;
	bool exclusive = (settings->fence && !is_step) || (job_kind(job) != JOB_BATCH && job_stops_first(settings));
	const struct job *earlier = exclusive ? predecessor(node, job) : NULL;
	if (earlier != NULL && why != NULL)
		buffer_format(why, "the tasks of job %" PRIu64 ", which has the same name, are still stopping",
		              earlier->id);
	return earlier != NULL;
}

struct slice job_failed_need(const struct node *node, const struct job *job)
{
	const struct job_settings *settings = job->definition->job;
	for (uint32_t i = is_past_its_needs(node, job) ? settings->need_count : 0; i < settings->need_count; i++) {
		if ((settings->started_needs >> i & 1) == 0 && unmet(node, job, settings->needs[i]) == has_failed)
			return settings->needs[i];
	}
	return SLICE("");
}

void job_order_poll(struct node *node, uint64_t job)
{
	struct placing *placing = node->placing;
	struct known_job *known = job_known(placing, job);
	if (known == NULL)
		return;
	if (!known->awaits_others)
		ids_add(&state_of(placing)->awaiting, job);
	known->awaits_others = true;
	state_of(placing)->due = msec_earlier(state_of(placing)->due, node->host->clock.now(node->context) + POLL_MS);
}

bool job_order_holds(struct node *node, const struct job *job)
{
	if (!job_awaits_others(node, job, NULL))
		return false;
	job_order_poll(node, job->id);
	return true;
}

/* A project has decided for itself which needs count, so only those that were met are checked again. */
static uint32_t needs_met(const struct node *node, const struct allocation *allocation)
{
	const struct job_settings *settings = allocation->definition->job;
	uint32_t bits = 0;
	for (uint32_t i = 0; i < settings->need_count; i++)
		bits |= (uint32_t)(unmet(node, allocation->job, settings->needs[i]) == NULL) << i;
	return bits & ~settings->started_needs;
}

static bool has_lost_need(const struct node *node, const struct allocation *allocation, uint32_t met,
                          struct buffer *why)
{
	const struct job_settings *settings = allocation->definition->job;
	for (uint32_t i = 0; i < settings->need_count; i++) {
		const char *reason = (met >> i & 1) != 0 ? unmet(node, allocation->job, settings->needs[i]) : NULL;
		if (reason != NULL && why != NULL)
			buffer_format(why, "it needs job %.*s, which %s", SLICE_ARGS(settings->needs[i]), reason);
		if (reason != NULL)
			return true;
	}
	return job_awaits_others(node, allocation->job, why);
}

bool job_order_withholds(struct node *node, const struct allocation *allocation)
{
	struct job_order_state *state = state_of(node->placing);
	const struct job *job = allocation->job;
	if (allocation->phase != ALLOCATION_PLACED || allocation->definition->job->need_count == 0)
		return false;
	bool is_exempt = allocation->definition != job_placed_definition(job) ||
	                 (is_past_its_needs(node, job) && job_serving_definition(job) == allocation->definition);
	uint32_t met = table_get(&state->withheld, allocation->id, needs_met(node, allocation));
	if (is_exempt || (pulls_have_ended(node, allocation) && !has_lost_need(node, allocation, met, NULL))) {
		table_remove(&state->withheld, allocation->id);
		return false;
	}
	table_put(&state->withheld, allocation->id, met);
	state->due = msec_earlier(state->due, node->host->clock.now(node->context) + POLL_MS);
	return true;
}

bool job_order_explain(const struct node *node, const struct job *job, struct buffer *why)
{
	const struct table *withheld = &state_of(node->placing)->withheld;
	for (const struct table_entry *entry = withheld->entries; entry < withheld->entries + withheld->capacity;
	     entry++) {
		const struct allocation *one = entry->used ? machine_allocation(node->machine, entry->key) : NULL;
		if (one != NULL && one->job == job && has_lost_need(node, one, entry->value, why))
			return true;
	}
	return false;
}

static void offer_withheld(struct node *node)
{
	struct table *withheld = &state_of(node->placing)->withheld;
	struct table before = *withheld;
	*withheld = (struct table){};
	for (size_t i = 0; i < before.capacity; i++) {
		const struct table_entry *entry = &before.entries[i];
		const struct allocation *one = entry->used ? machine_allocation(node->machine, entry->key) : NULL;
		if (one == NULL || one->phase != ALLOCATION_PLACED || allocation_is_unwanted(one))
			continue;
		table_put(withheld, one->id, entry->value);
		ids_add(&tenant_of(node->placing, one->node)->orders, one->id);
	}
	table_finish(&before);
}

void job_order_turn(struct node *node)
{
	struct placing *placing = node->placing;
	if (node->host->clock.now(node->context) < state_of(placing)->due)
		return;
	struct ids polled = state_of(placing)->awaiting;
	state_of(placing)->awaiting = (struct ids){0};
	state_of(placing)->due = MSEC_NEVER;
	for (size_t i = 0; i < polled.count; i++) {
		struct known_job *known = job_known(placing, polled.list[i]);
		if (known != NULL)
			known->awaits_others = false;
	}
	for (size_t i = 0; i < polled.count; i++) {
		const struct job *job = machine_job(node->machine, polled.list[i]);
		if (job != NULL)
			job_review_hold(node, job);
		scheduler_job_wake(placing->scheduler, polled.list[i]);
	}
	ids_finish(&polled);
	offer_withheld(node);
}

void *job_order_create(void)
{
	struct job_order_state *state = mem_zero(sizeof *state);
	state->due = MSEC_NEVER;
	return state;
}

msec job_order_deadline(const struct node *node)
{
	return state_of(node->placing)->due;
}

void job_order_clear(struct placing *placing)
{
	ids_finish(&state_of(placing)->awaiting);
	table_finish(&state_of(placing)->withheld);
}

void job_order_wake(struct placing *placing)
{
	state_of(placing)->due = 0;
}
