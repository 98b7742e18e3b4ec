/* Tells the scheduler which nodes a step with resources avoids. The dispatcher ranks the nodes, as for any other step.
 * Disks, failures and the nodes that could fit a step all change while it waits, so the choice is repeated. */
#include "base/memory.h"
#include "node/jobs/placing_internal.h"

#define REVIEW_MS 1000

struct ranking {
	const struct node *node;
	struct ready_options needs;
	struct slice process;
};

static msec *review_time(const struct node *node)
{
	return node->placing->states[PART_AVOIDED_NODES];
}

static void review_later(const struct node *node)
{
	*review_time(node) = msec_earlier(*review_time(node), node->host->clock.now(node->context) + REVIEW_MS);
}

static unsigned rank(void *context, uint64_t member)
{
	const struct ranking *ranking = context;
	return dispatch_site_rank(calls_site(ranking->node, member), &ranking->needs, ranking->process);
}

/* Returns false if the step must fail. */
static bool choose(struct node *node, const struct job *job, const struct call *call)
{
	struct ranking ranking = {node, calls_site_needs(node, call), job->definition->name};
	if (ranking.needs.input_bytes == 0 && call->attempts == 0)
		return true;
	review_later(node);
	return scheduler_avoid_nodes(node->placing->scheduler, job->id, rank, &ranking) ||
	       dispatch_site_rank(ranking.needs.before, &ranking.needs, ranking.process) != RANK_FORBIDDEN;
}

void avoided_nodes_tell(struct node *node, const struct job *job)
{
	if (!job_is_step(job))
		return;
	const struct call *call = machine_call(node->machine, job->call.of.instance, (uint32_t)job->call.of.ref);
	if (call == NULL || !choose(node, job, call))
		*review_time(node) = 0;
}

void avoided_nodes_turn(struct node *node)
{
	if (node->host->clock.now(node->context) < *review_time(node))
		return;
	*review_time(node) = MSEC_NEVER;
	for (const struct job *job = machine_jobs(node->machine); job != NULL && !node->failed; job = job->hh.next) {
		if (job_is_step(job) && job->live > 0) /* It waits again if its task is lost. */
			review_later(node);
		if (!job_is_step(job) || job->live > 0)
			continue;
		const struct call *call = node_calls_look(node, job->call.of.instance, (uint32_t)job->call.of.ref);
		if (call != NULL && !choose(node, job, call))
			calls_fail_for_disk(node, call, job->call.attempt);
	}
}

msec avoided_nodes_deadline(const struct node *node)
{
	return *review_time(node);
}

void *avoided_nodes_create(void)
{
	return mem_zero(sizeof(msec));
}
