/* Finds the jobs that hold the fixed ports for which another job waits. */
#include "node/jobs/verdicts.h"

#include "catalog/tables/jobs/projects.h"
#include "coordinator/state/owners.h"
#include "node/jobs/placing_internal.h"
#include "records/namespace.h"

#define HOLDERS_NAMED 3

static const struct allocation *find_holder(const struct node_use *use, const struct job *job, uint16_t *ret_port)
{
	const struct job_settings *settings = job_placed_definition(job)->job;
	const struct allocation *one;
	for (uint32_t i = 0; i < settings->port_count; i++) {
		if ((*ret_port = settings->ports[i].number) == 0)
			continue;
		TAILQ_FOREACH (one, &use->allocations, of_node) {
			for (uint32_t k = 0; one->job != job && k < one->definition->job->port_count; k++) {
				if (one->ports[k] == *ret_port)
					return one;
			}
		}
	}
	return NULL;
}

static struct slice project_of(const struct node *node, const struct definition *job)
{
	struct name_owner owner = owner_of_name(node->machine, job->name);
	return owner.kind == OWNED_BY_APPLY ? owner.name : job->job->project;
}

/* A holder may release the port if it is stopping, is about to be changed, or can be preempted. */
static bool keeps_port(const struct node *node, const struct allocation *holder, const struct definition *wanted)
{
	const struct job_settings *settings = holder->definition->job;
	struct project_service service;
	struct slice project = project_of(node, holder->definition);
	return project.size != 0 && !slice_equal(project, project_of(node, wanted)) &&
	       job_kind(holder->job) != JOB_BATCH && !allocation_is_unwanted(holder) &&
	       (!allocation_is_outdated(holder) || holder->job->rollout.state == ROLLOUT_FAILED) &&
	       settings->priority >= wanted->job->priority &&
	       catalog_project_service_read(node->catalog, holder->definition->name, &service) == 0 &&
	       service.state != STEP_WAITING;
}

/* Whoever may read the waiting job gets this text, so it names nothing of another namespace. */
static void name_holder(const struct node *node, const struct definition *holder, const struct definition *waiting,
                        struct buffer *out)
{
	if (!names_share_namespace(holder->name, waiting->name)) {
		buffer_append_string(out, "a job of another namespace");
		return;
	}
	buffer_format(out, "job %.*s", SLICE_ARGS(holder->name));
	if (project_of(node, holder).size != 0)
		buffer_format(out, " of the project %.*s", SLICE_ARGS(project_of(node, holder)));
}

bool ports_name_holders(const struct node *node, const struct job *job, struct buffer *out)
{
	const struct definition *definition = job_placed_definition(job);
	struct volume_home home = {0};
	unsigned holders = 0;
	bool are_all_kept = true;
	if (definition->job->port_count == 0 ||
	    (job->count == 1 && machine_volume_home(node->machine, definition, 0, &home) != 0))
		return false;
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		uint16_t port = 0;
		if (use->left || !use->eligible || use->drain != DRAIN_NONE || use->cpu < definition->job->cpu ||
		    use->memory < definition->job->memory || (home.bound != 0 && strcmp(home.node, use->name) != 0) ||
		    !scheduler_node_matches(node->placing->scheduler, use->id, definition->job))
			continue;
		const struct allocation *holder = find_holder(use, job, &port);
		are_all_kept = are_all_kept && holder != NULL && keeps_port(node, holder, definition);
		if (holder == NULL || holders++ >= HOLDERS_NAMED)
			continue;
		buffer_format(out, "%sport %u on %s is held by ",
		              out->size > 0 && out->data[out->size - 1] != '\n' ? "\n" : "", port, use->name);
		name_holder(node, holder->definition, definition, out);
		buffer_append_char(out, '\n');
	}
	return holders > 0 && are_all_kept;
}
