/* Gives a worker job the instances that were begun without it, by workers that were started elsewhere or by another job that
 * is now stopped. Such an instance has no build to stay on, so it cannot wait for its next activation: by then a later build
 * may be current that cannot replay it. After each promotion the leader therefore tries to move them all. A new leader
 * looks at them again. */
#include "node/calls/internal.h"

#include "catalog/tables/jobs/builds.h"

#define PAGE_SIZE 64 /* instances; a page is also read only while fewer trials are open */

static bool is_adoptable(void *context, struct slice workflow, uint32_t version, struct slice job)
{
	const struct node *node = context;
	const struct build_name *owner = machine_name_owner(node->machine, workflow);
	return owner != NULL && owner->build->state == BUILD_CURRENT &&
	       !slice_equal(job, owner->build->definition->name) &&
	       definition_is_function(registry_find(machine_registry(node->machine), workflow, version));
}

/* An instance that has not begun has no journal, so the state machine moves it if its arguments fit. */
static void adopt(struct node *node, const struct running *running)
{
	const struct build *target = instance_trial_build(node->machine, running);
	Log__Entry command = ENTRY_JOB_CONTROL(.action = JOB_ACTION_MOVE_INSTANCE, .instance = running->id);
	if (running->code == NULL && definition_is_function(running->workflow))
		node_propose(node, &command, true);
	else if (target != NULL && !trial_is_open(node, running->id, TRIAL_REF_MOVE))
		trial_begin(node, running, TRIAL_REF_MOVE, target);
}

void adoptions_review(struct node *node)
{
	struct adoption *adoption = &node->calls->builds.adoption;
	for (const struct build *build = machine_builds(node->machine); build != NULL; build = build->hh.next) {
		if (build->promoted <= adoption->promoted)
			continue;
		buffer_finish(&adoption->group);
		*adoption = (struct adoption){.promoted = build->promoted, .open = true};
	}
}

bool adoptions_are_due(const struct node *node)
{
	return node->calls->builds.adoption.open && node->ready && trials_count(node) < PAGE_SIZE &&
	       !catalog_committing(node->catalog);
}

void adoptions_turn(struct node *node)
{
	struct adoption *adoption = &node->calls->builds.adoption;
	uint64_t ids[PAGE_SIZE] = {0};
	struct error error = {0};
	if (!adoptions_are_due(node))
		return;
	int count = adoption->after != 0 ? 1
	                                 : catalog_next_open_group(node->catalog, &adoption->group, is_adoptable, node);
	adoption->open = count == 1;
	if (adoption->open)
		count = catalog_open_in_group(node->catalog, buffer_slice(&adoption->group), adoption->after, ids,
		                              PAGE_SIZE);
	adoption->after = count == PAGE_SIZE ? ids[count - 1] : 0;
	for (int i = 0; calls_catalog_ok(node, count) && i < count; i++) {
		struct running *running;
		if (machine_load(node->machine, ids[i], &running, &error) != 0)
			node_fail(node, &error);
		else if (running != NULL)
			adopt(node, running);
	}
	machine_trim(node->machine);
}
