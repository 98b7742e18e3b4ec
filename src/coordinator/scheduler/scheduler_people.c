/* Counts what each owner uses. An owner is a person, with their personal jobs and the steps of their namespace, or any other
 * namespace. Owners take turns (scheduler_queue.c), so a hundred submissions get no more than one array.
 *
 * A shape whose next task would exceed its owner's quota is parked at that owner until enough of the owner's tasks have
 * ended. So a quota costs one comparison for each shape, however many jobs wait. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

#include <assert.h>

static void read_quota(const struct scheduler *scheduler, struct owner *owner)
{
	owner->limits = scheduler->find_quota != NULL && owner->kind != OF_DEFAULT
	                        ? scheduler->find_quota(scheduler->quota_context, slice_of(owner->name))
	                        : NO_QUOTA;
	owner->max_priority = owner->kind == OF_NAMESPACE ? NAMESPACE_PRIORITY : UINT32_MAX;
	if (owner->limits.max_priority > owner->max_priority)
		owner->max_priority = (uint32_t)owner->limits.max_priority;
}

static struct owner *hold_by_name(struct scheduler *scheduler, struct slice name)
{
	struct owner *owner;
	HASH_FIND(hh, scheduler->owners, name.data, name.size, owner);
	if (owner == NULL) {
		owner = mem_zero(sizeof *owner);
		owner->name = mem_format("%.*s", SLICE_ARGS(name));
		owner->kind = scheduler->owners == NULL  ? OF_DEFAULT
		              : owner_is_namespace(name) ? OF_NAMESPACE
		                                         : OF_PERSON;
		owner_init_heaps(owner);
		read_quota(scheduler, owner);
		HASH_ADD_KEYPTR(hh, scheduler->owners, owner->name, name.size, owner);
	}
	owner->references++;
	return owner;
}

void owners_init(struct scheduler *scheduler)
{
	scheduler->default_owner = hold_by_name(scheduler, SLICE(OWNER_NAMESPACE NAMESPACE_DEFAULT));
}

struct owner *owner_hold(struct scheduler *scheduler, const struct job_settings *settings)
{
	char name[OWNER_SIZE];
	if (job_person(settings).size != 0)
		return hold_by_name(scheduler, job_person(settings));
	if (settings->isolation.namespace.size != 0)
		return hold_by_name(scheduler, owner_of_namespace(settings->isolation.namespace, name));
	scheduler->default_owner->references++;
	return scheduler->default_owner;
}

void owner_release(struct scheduler *scheduler, struct owner *owner)
{
	if (owner == NULL || --owner->references > 0)
		return;
	assert(LIST_EMPTY(&owner->parked));
	HASH_DELETE(hh, scheduler->owners, owner);
	heap_finish(&owner->queues[false]);
	heap_finish(&owner->queues[true]);
	mem_free(owner->name);
	mem_free(owner);
}

/* `amounts` may be NULL. */
static int64_t gpus_of(const struct scheduler *scheduler, const struct amounts *amounts)
{
	for (uint32_t i = 0; amounts != NULL && i < amounts->count; i++) {
		if (strcmp(scheduler->resource_names[amounts->items[i].kind], RESOURCE_GPU) == 0)
			return amounts->items[i].number;
	}
	return 0;
}

/* A replacement asks only for what it needs beyond the tasks that it replaces, or an owner at its limit could not update.
 * If those tasks stop first, it must fit as any new task does afterwards. */
static void deduct_replaced(const struct scheduler *scheduler, const struct job *job, struct quota *used,
                            struct quota *asked)
{
	const struct allocation *old = allocation_with_id(scheduler, job->replacement->asked.old);
	if (old == NULL)
		return;
	struct quota *reduced = job->replacement->stops_first ? used : asked;
	int64_t tasks = job->replacement->asked.group_tasks > 0 ? scheduler->jobs[old->job]->live : 1;
	const int64_t each[QUOTA_RESOURCES] = {old->cpu, old->memory, gpus_of(scheduler, old->resources)};
	for (enum quota_resource resource = QUOTA_CPU; resource < QUOTA_RESOURCES; resource++) {
		int64_t rest = reduced->of[resource] - tasks * each[resource];
		reduced->of[resource] = rest > 0 ? rest : 0;
	}
}

static struct quota needs_of(const struct scheduler *scheduler, const struct request *request, int64_t tasks)
{
	int64_t memory = request->memory <= MEMORY_MOST / (tasks + 1) ? tasks * request->memory : MEMORY_MOST;
	return (struct quota){.of = {tasks * request->cpu, memory, tasks * gpus_of(scheduler, &request->resources)}};
}

enum quota_resource owner_exceeded_by(const struct scheduler *scheduler, const struct job *job)
{
	struct quota used = job->owner->used;
	struct quota asked = needs_of(scheduler, job_request(job),
	                              job->replacement != NULL ? job->replacement->tasks : job_least(job));
	if (job->replacement != NULL)
		deduct_replaced(scheduler, job, &used, &asked);
	return quota_exceeded(&job->owner->limits, &used, &asked);
}

bool owner_allows(struct scheduler *scheduler, const struct owner *owner, const struct job_settings *settings,
                  uint32_t tasks)
{
	const struct request request = request_make(scheduler, settings);
	const struct quota asked = needs_of(scheduler, &request, tasks);
	return quota_exceeded(&owner->limits, &owner->used, &asked) == QUOTA_RESOURCES;
}

static void unpark_fitting(struct scheduler *scheduler, const struct owner *owner)
{
	for (struct shape *shape = LIST_FIRST(&owner->parked), *next; shape != NULL; shape = next) {
		next = LIST_NEXT(shape, of_owner);
		if (!job_is_over_quota(scheduler, heap_top(&shape->jobs)))
			queue_unpark(shape);
	}
}

static void count_use(struct owner_use *use, const struct allocation *allocation, int32_t sign)
{
	use->cpu += sign * (int64_t)allocation->cpu;
	use->memory += sign * allocation->memory;
	use->live += (uint32_t)sign;
}

void owner_count(struct scheduler *scheduler, struct owner *owner, const struct allocation *allocation, int32_t sign)
{
	count_use(allocation->lasts ? &owner->lasting : &owner->batch, allocation, sign);
	if (allocation->of_step)
		count_use(&owner->steps, allocation, sign);
	if (owner->kind == OF_DEFAULT)
		return;
	owner->used.of[QUOTA_CPU] += sign * (int64_t)allocation->cpu;
	owner->used.of[QUOTA_MEMORY] += sign * allocation->memory;
	owner->used.of[QUOTA_GPUS] += sign * gpus_of(scheduler, allocation->resources);
	if (sign < 0)
		unpark_fitting(scheduler, owner);
}

/* The owner's tasks may now be preempted, or its jobs may preempt others. */
static void apply_max_priority(struct scheduler *scheduler, const struct owner *owner)
{
	for (uint32_t slot = 0; slot < scheduler->allocation_count; slot++) {
		const struct allocation *allocation = &scheduler->allocations[slot];
		if (allocation->job != NO_SLOT && scheduler->jobs[allocation->job]->owner == owner)
			allocation_set_priority(scheduler, slot, allocation->own_priority);
	}
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		if (scheduler->nodes[slot] != NULL)
			node_gained(scheduler, slot);
	}
}

void scheduler_set_quotas(struct scheduler *scheduler, scheduler_quota_finder *find, void *context)
{
	scheduler->find_quota = find;
	scheduler->quota_context = context;
	for (struct owner *owner = scheduler->owners; owner != NULL; owner = owner->hh.next) {
		uint32_t max_priority = owner->max_priority;
		read_quota(scheduler, owner);
		if (owner->max_priority != max_priority)
			apply_max_priority(scheduler, owner);
		unpark_fitting(scheduler, owner);
		hold_note_quota(scheduler, owner);
	}
}

/* A system job is always in the queue, even if every node has it. */
bool scheduler_is_over_quota(const struct scheduler *scheduler, uint64_t id)
{
	const struct job *job = scheduler_job_find(scheduler, id);
	return job != NULL && job_wants(job) && job_is_over_quota(scheduler, job) &&
	       (!job_is_system(job) || system_waiting(scheduler, job) > 0);
}

struct quota scheduler_used_by(const struct scheduler *scheduler, struct slice name)
{
	const struct owner *owner;
	HASH_FIND(hh, scheduler->owners, name.data, name.size, owner);
	return owner != NULL ? owner->used : (struct quota){0};
}

void scheduler_list_people(const struct scheduler *scheduler, struct buffer *out)
{
	for (const struct owner *owner = scheduler->owners; owner != NULL; owner = owner->hh.next) {
		if (owner->kind == OF_PERSON)
			buffer_append(out, owner->name, strlen(owner->name) + 1);
	}
}
