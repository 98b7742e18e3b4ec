/* The order of a project's steps. A service starts after those that it needs, and stops before them. It waits only for
 * services that got their step from the same command or a later one, so a command can leave dependencies out.
 *
 * Every decision follows from the catalog, so a new leader simply continues. Projects with a waiting step are polled,
 * because their conditions depend on health, nodes and finished jobs alike. */
#include "node/projects/projects.h"

#include "base/memory.h"
#include "catalog/tables/jobs/job_history.h"
#include "coordinator/state/projects/projects.h"
#include "node/jobs/jobs.h"
#include "node/replication/replication.h"

#define POLL_MS 100

/* In rising order: a step gets the highest status of all that it waits for. */
enum step_status { READY, AWAITS_STEP, AWAITS_JOB, FAILED };

/* Whether the job of a service whose step is done has started, or with `ready` is healthy or has completed. */
static enum step_status judge_job(const struct node *node, const struct project_service *service, bool ready)
{
	const struct job *job = machine_job(node->machine, service->job);
	struct catalog_job_outcome last;
	if (job == NULL && (catalog_job_newest(node->catalog, service->job_name, &last) != 0 || last.active))
		return AWAITS_JOB; /* The row of a job that has just ended is written at the next commit. */
	if (job == NULL)
		return !ready || last.completed ? READY : FAILED;
	if (job_kind(job) == JOB_BATCH)
		return !ready && job->started_ms != 0 ? READY : AWAITS_JOB;
	if (job_kind(job) == JOB_PERIODIC)
		return !ready || job->completed > 0 ? READY : AWAITS_JOB;
	if (ready && project_step_updates(service) && job->definition->version != service->target)
		return FAILED; /* It has been reverted. */
	enum need_state need = job_as_need(node, job, service->step != STEP_KEEP && service->step != STEP_START);
	if (!ready)
		return need != NEED_WAITS ? READY : AWAITS_JOB;
	return need == NEED_FAILED ? FAILED : need == NEED_MET ? READY : AWAITS_JOB;
}

/* Whether the run that has completed is not the project's, which it would have become with the right version and
 * arguments (coordinator/state/projects/resume.c). */
static bool has_only_other_run(const struct node *node, const struct project_service *service)
{
	struct catalog_job_outcome last;
	return machine_job(node->machine, service->job) == NULL &&
	       catalog_job_newest(node->catalog, service->job_name, &last) == 0 && last.id != service->job &&
	       catalog_project_batch_state(node->catalog, service->job_name) == PROJECT_BATCH_INCOMPLETE;
}

static enum step_status judge_need(const struct node *node, const struct project *project,
                                   const struct project_service *needed, bool ready, bool updates)
{
	if (needed->state == STEP_WAITING)
		return AWAITS_STEP;
	if (needed->state != STEP_DONE || project_step_stops(needed))
		return FAILED;
	if ((needed->step == STEP_START || needed->step == STEP_RESTART) && needed->target > 0 &&
	    needed->version != needed->target && updates)
		return FAILED; /* Its update has failed, and it has been restarted with its old version since. */
	if (project_skips(project, needed))
		return READY;
	enum step_status status = judge_job(node, needed, ready);
	return status == READY && ready && project->is_applied && has_only_other_run(node, needed) ? FAILED : status;
}

/* A service that is removed goes on serving until the batch jobs that it needs have completed, as it would for an update. */
struct hold {
	bool is_held;
	enum step_status status; /* of those jobs */
	struct slice cause;      /* the one with that status */
	bool goes_first;         /* it is such a job, or one of them needs it */
};

static void mark_needs(const struct node *node, const struct project *project, const struct project_service *service,
                       bool *marks)
{
	if (service == NULL || marks[service - project->services])
		return;
	marks[service - project->services] = true;
	const struct definition *definition = project_step_definition(node->machine, service);
	for (uint32_t i = 0; definition != NULL && i < definition->job->need_count; i++)
		mark_needs(node, project, project_service_of(project, definition->job->needs[i]), marks);
}

/* One for each service. */
static struct hold *find_holds(const struct node *node, struct project *project)
{
	struct hold *holds = arena_alloc(&project->arena, (project->count + 1) * sizeof *holds);
	bool *first = arena_alloc(&project->arena, project->count + 1);
	for (size_t i = 0; i < project->count; i++) {
		const struct project_service *removed = &project->services[i];
		if (removed->step != STEP_REMOVE || machine_job(node->machine, removed->job) == NULL)
			continue;
		bool *needed = arena_alloc(&project->arena, project->count);
		mark_needs(node, project, removed, needed);
		for (size_t k = 0; k < project->count; k++) {
			const struct project_service *batch = &project->services[k];
			const struct definition *definition = project_step_definition(node->machine, batch);
			const struct job *job = machine_job(node->machine, batch->job);
			if (!needed[k] || batch->target == 0 || batch->entry < removed->entry || definition == NULL ||
			    definition->job->type != JOB_BATCH || (job != NULL && job_kind(job) != JOB_BATCH))
				continue;
			enum step_status status = judge_need(node, project, batch, true, true);
			if (status >= holds[i].status)
				holds[i] = (struct hold){true, status, batch->name, false};
			mark_needs(node, project, batch, first);
		}
	}
	for (size_t i = 0; i < project->count; i++)
		holds[i].goes_first = first[i];
	return holds;
}

/* A schedule that keeps its old workflow waits for all the batch jobs, except those that need it. */
static enum step_status judge_batches(const struct node *node, const struct project *project,
                                      const struct project_service *schedule, struct slice *ret_failed)
{
	enum step_status status = READY;
	for (size_t i = 0; i < project->count && status != FAILED; i++) {
		const struct project_service *batch = &project->services[i];
		const struct definition *definition = project_step_definition(node->machine, batch);
		if (batch->target == 0 || definition == NULL || definition->job->type != JOB_BATCH)
			continue;
		bool *needed = mem_zero(project->count);
		mark_needs(node, project, batch, needed);
		enum step_status one = needed[schedule - project->services]
		                               ? READY
		                               : judge_need(node, project, batch, true, true);
		mem_free(needed);
		status = one > status ? one : status;
		*ret_failed = batch->name;
	}
	return status;
}

/* Only a new version is kept from starting by a failure. The services that a command removes end first, because those
 * that replace them may have the same ports and volumes. */
static enum step_status judge_start(const struct node *node, const struct project *project, const struct hold *holds,
                                    const struct project_service *service, struct slice *ret_failed)
{
	const struct definition *definition = project_step_definition(node->machine, service);
	const struct job *earlier = machine_job(node->machine, service->job);
	enum step_status status = earlier != NULL && earlier->state == JOB_STOPPING ? AWAITS_JOB : READY;
	for (const struct project_service *other = project->services; other < project->services + project->count;
	     other++) {
		const struct hold *hold = &holds[other - project->services];
		bool yields = other->entry == service->entry && other->step == STEP_REMOVE &&
		              other->state != STEP_CANCELLED && machine_job(node->machine, other->job) != NULL &&
		              !(hold->is_held && holds[service - project->services].goes_first);
		if (yields && other->state != STEP_BLOCKED)
			status = AWAITS_JOB;
		if (yields && other->state == STEP_BLOCKED && earlier == NULL) { /* It may be the replacement. */
			*ret_failed = hold->is_held ? hold->cause : other->name;
			return FAILED;
		}
		/* Nothing is updated under a migration of an earlier command. */
		if (other->entry == service->entry && other->step == STEP_RECREATE && other->state == STEP_WAITING &&
		    project_batch_is_busy(node->machine, other))
			status = AWAITS_JOB;
	}
	for (uint32_t i = 0; definition != NULL && i < definition->job->need_count && status != FAILED; i++) {
		const struct project_service *needed = project_service_of(project, definition->job->needs[i]);
		if (needed == NULL || needed->entry < service->entry)
			continue;
		enum step_status one = judge_need(node, project, needed, (definition->job->started_needs >> i & 1) == 0,
		                                  project_step_updates(service));
		if (one > status && (one != FAILED || project_step_updates(service)))
			status = one;
		*ret_failed = needed->name;
	}
	if (status == READY && service->workflow_version != 0)
		return judge_batches(node, project, service, ret_failed);
	return status;
}

static bool needs(const struct definition *definition, struct slice job_name)
{
	for (uint32_t i = 0; definition != NULL && i < definition->job->need_count; i++) {
		if (slice_equal(definition->job->needs[i], job_name))
			return true;
	}
	return false;
}

static enum step_status judge_stop(const struct node *node, const struct project *project, const struct hold *holds,
                                   const struct project_service *service, struct slice *ret_failed)
{
	const struct hold *hold = &holds[service - project->services];
	enum step_status status = READY;
	*ret_failed = hold->cause;
	if (hold->status != READY)
		return hold->status;
	for (const struct project_service *other = project->services; other < project->services + project->count;
	     other++) {
		if (other->entry < service->entry || !project_step_stops(other) ||
		    (holds[other - project->services].status != READY && !hold->is_held) ||
		    !needs(project_step_definition(node->machine, other), service->job_name))
			continue;
		if (other->state == STEP_WAITING)
			status = AWAITS_STEP;
		else if (other->state == STEP_DONE && machine_job(node->machine, other->job) != NULL)
			return AWAITS_JOB;
	}
	return status;
}

static bool is_stopping_one_off(const struct node *node, struct slice project)
{
	for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next) {
		if (job->state == JOB_STOPPING && slice_equal(job->definition->job->project, project) &&
		    project_is_one_off(job->definition))
			return true;
	}
	return false;
}

static void advance(struct node *node, struct project *project)
{
	Log__ProjectItem *items = arena_alloc(&project->arena, (project->count + 1) * sizeof *items);
	for (size_t i = 0; i < project->count; i++)
		items[i] = LOG_PROJECT_ITEM();
	Log__ProjectChange change = LOG_PROJECT_CHANGE(.action = PROJECT_ADVANCE, .name = to_bytes(project->name),
	                                               .expected = project->entry,
	                                               .items = LOG_LIST(&project->arena, items, project->count));
	Log__Entry command = ENTRY_REGISTER(.project = &change);
	const struct project_service *first = NULL;
	bool awaits_one_off = is_stopping_one_off(node, project->name);
	bool awaits_job = false;
	const struct hold *holds = find_holds(node, project);
	for (const struct project_service *service = project->services; service < project->services + project->count;
	     service++) {
		struct slice failed = SLICE("");
		if (service->state != STEP_WAITING)
			continue;
		enum step_status status = !project_step_stops(service)
		                                  ? judge_start(node, project, holds, service, &failed)
		                          : awaits_one_off ? AWAITS_JOB
		                                           : judge_stop(node, project, holds, service, &failed);
		first = first != NULL ? first : service;
		awaits_job = awaits_job || status == AWAITS_JOB;
		if (status == FAILED) {
			char *reason = mem_format(PROJECT_NEEDS_FAILED, SLICE_ARGS(failed));
			items[change.n_items].value = bytes_of(arena_string(&project->arena, slice_of(reason)));
			mem_free(reason);
		}
		if (status == READY || status == FAILED)
			items[change.n_items++].name = to_bytes(service->job_name);
	}
	/* Versions from different files can need each other. Such a cycle has no order, and must not wait forever. */
	if (change.n_items == 0 && !awaits_job && first != NULL)
		items[change.n_items++].name = to_bytes(first->job_name);
	if (change.n_items == 0)
		return;
	node_propose(node, &command, true);
	node->projects_awaited = command.stamp;
}

void projects_wake(struct node *node)
{
	node->projects_at = 0;
}

void projects_turn(struct node *node)
{
	struct arena names = {0};
	struct slice name = SLICE("");
	msec now = node->host->clock.now(node->context);
	if (!node->ready || now < node->projects_at)
		return;
	node->projects_at = now + POLL_MS;
	if (machine_last_stamp(node->machine) < node->projects_awaited)
		return;
	int code = catalog_project_next_waiting(node->catalog, &names, &name);
	if (code == 0 && name.data == NULL)
		node->projects_at = MSEC_NEVER;
	while (code == 0 && name.data != NULL && !node->failed) {
		struct project project;
		if ((code = catalog_project_read(node->catalog, name, &project)) == 0)
			advance(node, &project);
		project_finish(&project);
		code = code != 0 ? code : catalog_project_next_waiting(node->catalog, &names, &name);
	}
	arena_finish(&names);
}

msec projects_deadline(const struct node *node)
{
	return node->leader && node->ready && !node->installing ? node->projects_at : MSEC_NEVER;
}
