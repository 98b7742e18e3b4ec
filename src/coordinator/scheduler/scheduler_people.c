/* Counts what the personal jobs of each owner use. In the queue, all those jobs have their owner's share, so a hundred
 * submissions get no more than one array. Each owner has shapes of their own, so a change of a share reorders only shapes. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

void person_attach(struct scheduler *scheduler, struct job *job, const struct job_settings *settings)
{
	struct person *person;
	if (job->person != NULL || job_person(settings).size == 0)
		return;
	HASH_FIND(hh, scheduler->people, job_person(settings).data, job_person(settings).size, person);
	if (person == NULL) {
		person = mem_zero(sizeof *person);
		person->name = mem_copy(job_person(settings).data, job_person(settings).size);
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
	HASH_DELETE(hh, scheduler->people, person);
	mem_free(person->name);
	mem_free(person);
}

void person_count(struct scheduler *scheduler, struct person *person, const struct allocation *allocation, int32_t sign)
{
	person->cpu += sign * (int64_t)allocation->cpu;
	person->memory += sign * allocation->memory;
	person->live += (uint32_t)sign;
	scheduler->people_changed = true;
}
