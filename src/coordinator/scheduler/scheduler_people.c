/* Counts what the personal jobs of each owner use. In the queue, all those jobs have their owner's share, so a hundred
 * submissions get no more than one array. Each owner has shapes of their own, so a change of a share reorders only shapes.
 *
 * A shape whose next task would exceed its owner's quota is parked at that owner until enough of the owner's tasks have
 * ended. So a quota costs one comparison for each shape, however many jobs wait. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

#include <assert.h>

static void read_quota(const struct scheduler *scheduler, struct person *person)
{
	person->limits = scheduler->find_quota != NULL
	                         ? scheduler->find_quota(scheduler->quota_context, slice_of(person->name))
	                         : NO_QUOTA;
}

void person_attach(struct scheduler *scheduler, struct job *job, const struct job_settings *settings)
{
	struct person *person;
	if (job->person != NULL || job_person(settings).size == 0)
		return;
	HASH_FIND(hh, scheduler->people, job_person(settings).data, job_person(settings).size, person);
	if (person == NULL) {
		person = mem_zero(sizeof *person);
		person->name = mem_format("%.*s", SLICE_ARGS(job_person(settings)));
		read_quota(scheduler, person);
		HASH_ADD_KEYPTR(hh, scheduler->people, person->name, job_person(settings).size, person);
	}
	person->jobs++;
	job->person = person;
}

void person_detach(struct scheduler *scheduler, struct job *job)
{
	struct person *person = job->person;
	job->person = NULL;
	if (person == NULL || --person->jobs > 0)
		return;
	assert(LIST_EMPTY(&person->parked));
	HASH_DELETE(hh, scheduler->people, person);
	mem_free(person->name);
	mem_free(person);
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

enum quota_resource person_exceeded_by(const struct scheduler *scheduler, const struct job *job)
{
	const struct request *request = job_request(job);
	int64_t tasks = job_least(job), memory = MEMORY_MOST;
	if (request->memory <= MEMORY_MOST / (tasks + 1))
		memory = tasks * request->memory;
	const struct quota asked = {{tasks * request->cpu, memory, tasks * gpus_of(scheduler, &request->resources)}};
	return quota_exceeded(&job->person->limits, &job->person->used, &asked);
}

static void unpark_fitting(struct scheduler *scheduler, const struct person *person)
{
	for (struct shape *shape = LIST_FIRST(&person->parked), *next; shape != NULL; shape = next) {
		next = LIST_NEXT(shape, of_person);
		if (!job_is_over_quota(scheduler, heap_top(&shape->jobs)))
			queue_unpark(scheduler, shape);
	}
}

void person_count(struct scheduler *scheduler, struct person *person, const struct allocation *allocation, int32_t sign)
{
	person->used.of[QUOTA_CPU] += sign * (int64_t)allocation->cpu;
	person->used.of[QUOTA_MEMORY] += sign * allocation->memory;
	person->used.of[QUOTA_GPUS] += sign * gpus_of(scheduler, allocation->resources);
	person->live += (uint32_t)sign;
	scheduler->people_changed = true;
	if (sign < 0)
		unpark_fitting(scheduler, person);
}

void scheduler_set_quotas(struct scheduler *scheduler, scheduler_quota_finder *find, void *context)
{
	scheduler->find_quota = find;
	scheduler->quota_context = context;
	for (struct person *person = scheduler->people; person != NULL; person = person->hh.next) {
		read_quota(scheduler, person);
		unpark_fitting(scheduler, person);
		hold_note_quota(scheduler, person);
	}
}

bool scheduler_is_over_quota(const struct scheduler *scheduler, uint64_t id)
{
	const struct job *job = scheduler_job_find(scheduler, id);
	return job != NULL && job_wants(job) && job_is_over_quota(scheduler, job);
}

struct quota scheduler_used_by(const struct scheduler *scheduler, struct slice owner)
{
	const struct person *person;
	HASH_FIND(hh, scheduler->people, owner.data, owner.size, person);
	return person != NULL ? person->used : (struct quota){{0}};
}

void scheduler_list_people(const struct scheduler *scheduler, struct buffer *out)
{
	for (const struct person *person = scheduler->people; person != NULL; person = person->hh.next)
		buffer_append(out, person->name, strlen(person->name) + 1);
}
