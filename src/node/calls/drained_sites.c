/* What a drain means for `exec` and `pool` steps. The dispatcher gives a drained node only those that no other node can
 * run, and those that it has already go on. Workers are not affected, because they need not run on their node.
 * A step with resources is drained as a job. */
#include "node/calls/internal.h"

#include "base/json_writer.h"
#include "coordinator/state/jobs/jobs.h"

void sites_review_drain(struct node *node, uint64_t member)
{
	struct site *site = site_of(node, member);
	const struct node_use *use = machine_node(node->machine, member);
	bool drained = use != NULL && use->drain != DRAIN_NONE;
	if (site == NULL || site->exec == NULL || site->on.drained == drained)
		return;
	site->on.drained = drained;
	site_review_places(node, site);
}

struct listing {
	const struct node *node;
	const struct site *site;
	struct json_writer *json;
};

static bool can_run(const struct site *site, const struct definition *process)
{
	return site->reported && !process_is_scheduled(&process->settings) && dispatch_site_suits(&site->on, process) &&
	       ((process->settings.exec_count > 0 && site->exec_slots > 0) ||
	        (process->settings.pool_count > 0 && site->pool_calls > 0));
}

static bool runs_only_here(const struct listing *listing, const struct definition *process)
{
	const struct site *other;
	TAILQ_FOREACH (other, &listing->node->calls->sites.all, link) {
		if (other != listing->site && !other->on.drained && can_run(other, process))
			return false;
	}
	return can_run(listing->site, process);
}

static void write_step(void *context, struct call_id call, const struct definition *process)
{
	const struct listing *listing = context;
	json_begin_object(listing->json, NULL);
	json_write_slice(listing->json, "process", process->name);
	json_write_uint(listing->json, "instance", call.instance);
	json_write_uint(listing->json, "ref", call.ref);
	json_write_bool(listing->json, "only_here", runs_only_here(listing, process));
	json_end_object(listing->json);
}

static void write_if_only_here(void *context, const struct definition *process)
{
	const struct listing *listing = context;
	if (process->kind == DEFINITION_PROCESS && runs_only_here(listing, process))
		json_write_slice(listing->json, NULL, process->name);
}

void sites_write_steps(const struct node *node, uint64_t member, struct json_writer *json)
{
	const struct site *site = site_of(node, member);
	struct listing listing = {node, site, json};
	bool reported = site != NULL && site->reported;
	json_write_bool(json, "steps_known", reported || site == NULL || site->dead);
	json_begin_array(json, "steps");
	if (reported)
		dispatch_place_calls(site->exec, write_step, &listing);
	for (const struct site_pool *pool = reported ? site->pools : NULL; pool != NULL; pool = pool->next)
		dispatch_place_calls(pool->place, write_step, &listing);
	json_end_array(json);
	json_begin_array(json, "only_here");
	if (reported)
		registry_each_newest(machine_registry(node->machine), write_if_only_here, &listing);
	json_end_array(json);
}
