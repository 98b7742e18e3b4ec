/* Gives a worker job the instances that were begun without it, by workers that were started elsewhere or by another job that
 * is now stopped. Such an instance has no build to stay on, so it cannot wait for its next activation: by then a later build
 * may be current that cannot replay it. After each promotion the leader therefore tries to move them all. A new leader
 * looks at them again. */
#include "node/calls/internal.h"

#include "catalog/tables/jobs/builds.h"

#define PAGE_SIZE 64 /* instances; a page is also read only while fewer trials are open */

struct page {
	struct node *node;
	uint64_t ids[PAGE_SIZE];
	size_t count;
};

static void note_instance(void *context, const struct catalog_binding *row)
{
	struct page *page = context;
	const struct build_name *owner = machine_name_owner(page->node->machine, row->workflow);
	page->node->calls->builds.adoption.after = row->instance;
	if (owner != NULL && owner->build->state == BUILD_CURRENT &&
	    (row->job.data == NULL || !slice_equal(row->job, owner->build->definition->name)))
		page->ids[page->count++] = row->instance;
}

/* An instance that has not begun has no journal, so the state machine moves it if its arguments fit. */
static void adopt(struct node *node, const struct running *running)
{
	const struct build *target = instance_trial_build(node->machine, running);
	struct command command = {.kind = COMMAND_JOB_CONTROL};
	command.job_control = (struct job_control){.action = JOB_ACTION_MOVE_INSTANCE, .instance = running->id};
	if (running->code == NULL && definition_is_function(running->workflow))
		node_propose(node, &command, true);
	else if (target != NULL && !trial_is_open(node, running->id, TRIAL_REF_MOVE))
		trial_begin(node, running, TRIAL_REF_MOVE, target);
}

void adoptions_review(struct node *node)
{
	struct adoption *adoption = &node->calls->builds.adoption;
	for (const struct build *build = machine_builds(node->machine); build != NULL; build = build->hh.next) {
		if (build->promoted > adoption->promoted)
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
	struct page page = {.node = node};
	struct error error = {0};
	if (!adoptions_are_due(node))
		return;
	int code = catalog_bindings_open(node->catalog, adoption->after, PAGE_SIZE, note_instance, &page);
	adoption->open = code == PAGE_SIZE;
	if (code < 0)
		error_set(&error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
	for (size_t i = 0; i < page.count && code >= 0; i++) {
		struct running *running;
		code = machine_load(node->machine, page.ids[i], &running, &error);
		if (code == 0 && running != NULL)
			adopt(node, running);
	}
	if (code < 0)
		node_fail(node, &error);
	machine_trim(node->machine);
}
