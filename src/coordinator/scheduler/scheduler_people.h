/* What scheduler_people.c offers to the other parts of the scheduler. Include scheduler_parts.h to get it. */
#include "coordinator/scheduler/scheduler_parts.h" /* It includes this header where it needs it. */

#ifndef CLUSTERD_COORDINATOR_SCHEDULER_PEOPLE_H
#define CLUSTERD_COORDINATOR_SCHEDULER_PEOPLE_H

/* This does nothing unless the job is a person's. */
void person_attach(struct scheduler *scheduler, struct job *job, const struct job_settings *settings);
void person_detach(struct scheduler *scheduler, struct job *job);
void person_count(struct scheduler *scheduler, struct person *person, const struct allocation *allocation,
                  int32_t sign);
enum quota_resource person_exceeded_by(const struct scheduler *scheduler, const struct job *job);

static inline bool job_is_over_quota(const struct scheduler *scheduler, const struct job *job)
{
	return job->person != NULL && person_exceeded_by(scheduler, job) != QUOTA_RESOURCES;
}

#endif
