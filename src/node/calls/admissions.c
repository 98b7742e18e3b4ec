/* See admissions.h. */
#include "node/calls/internal.h"

#include "base/memory.h"
#include "coordinator/state/jobs/jobs.h"

void admissions_init(struct node *node)
{
	struct admissions *admissions = &node->calls->admissions;
	admissions->place = dispatch_place_add(node->calls->dispatch, PLACE_SCHEDULER, UINT32_MAX, &admissions->spot,
	                                       NULL, NULL);
}

void admissions_finish(struct node *node)
{
	mem_free(node->calls->admissions.chosen);
}

void admissions_add(struct node *node, struct call_id call)
{
	struct admissions *admissions = &node->calls->admissions;
	const struct call *chosen = machine_call(node->machine, call.instance, call.ref);
	admissions->is_urgent = admissions->is_urgent || chosen == NULL || admissions_job_ahead(node, chosen) == NULL;
	mem_grow(admissions->chosen, admissions->capacity, admissions->count + 1);
	admissions->chosen[admissions->count++] = LOG_ASSIGNMENT(.instance = call.instance, .ref = call.ref,
	                                                         .attempt = call.attempt);
}

void admissions_propose(struct node *node)
{
	struct admissions *admissions = &node->calls->admissions;
	for (size_t i = 0; i < admissions->count; i += PLACEMENTS_MAX) {
		Log__Assignment *calls[PLACEMENTS_MAX];
		size_t count = 0;
		for (; count < PLACEMENTS_MAX && i + count < admissions->count; count++)
			calls[count] = &admissions->chosen[i + count];
		Log__Entry command = ENTRY_ASSIGNED(.calls = calls, .n_calls = count);
		if (admissions->is_urgent)
			node_propose(node, &command, true);
		else
			calls_propose_soon(node, &command);
	}
	admissions->count = 0;
	admissions->is_urgent = false;
}

/* A group is only compared with others, so any distinct address will do. */
static const void *group_of(const struct definition *process, uint32_t memory_index)
{
	return memory_index != 0 ? (const char *)&process->settings + memory_index : NULL;
}

const void *admissions_group(const struct call *call)
{
	return group_of(call->process, call_memory_index(call));
}

const struct job *admissions_job_ahead(const struct node *node, const struct call *call)
{
	if (!process_is_scheduled(&call->process->settings))
		return NULL;
	struct call_id id = dispatch_oldest_unplaced(node->calls->dispatch, call->process, admissions_group(call));
	const struct call *ahead = machine_call(node->machine, id.instance, id.ref);
	return ahead != NULL ? machine_job_of(node->machine, ahead) : NULL;
}

bool admissions_adopt(struct node *node, const struct call *call)
{
	const struct job *job = process_is_scheduled(&call->process->settings) ? machine_job_of(node->machine, call)
	                                                                       : NULL;
	if (job == NULL)
		return false;
	uint32_t memory_index = process_memory_index(&call->process->settings, attempt_number(job->call.attempt));
	const struct ready_options options = {.priority = call->owner->priority,
	                                      .group = group_of(call->process, memory_index)};
	machine_set_offered(node->machine, call, call->state == CALL_READY);
	dispatch_admitted(node->calls->dispatch, node->host->clock.now(node->context),
	                  (struct call_id){call->owner->id, call->ref, job->call.attempt}, call->process,
	                  node->calls->admissions.place, options, job->live > 0);
	return true;
}

void calls_task_changed(struct node *node, uint64_t job_id)
{
	const struct job *job = node->ready && node->leader ? machine_job(node->machine, job_id) : NULL;
	if (job == NULL || !job_is_step(job))
		return;
	const struct call *call = node_calls_look(node, job->call.of.instance, (uint32_t)job->call.of.ref);
	if (call != NULL && admissions_adopt(node, call) && job->live == 0 && call_is_unwanted(call))
		node_calls_failing(node, call->owner->id);
}
