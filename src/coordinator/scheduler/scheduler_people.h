/* What scheduler_people.c offers to the other parts of the scheduler. Include scheduler_parts.h to get it. */
#include "coordinator/scheduler/scheduler_parts.h" /* It includes this header where it needs it. */

#ifndef CLUSTERD_COORDINATOR_SCHEDULER_PEOPLE_H
#define CLUSTERD_COORDINATOR_SCHEDULER_PEOPLE_H

/* A person, or a namespace. Owners take turns, and each has a queue of its own. */
struct owner {
	char *name; /* This is its name in the table of quotas. */
	enum { OF_DEFAULT, OF_NAMESPACE, OF_PERSON } kind;
	uint32_t references;
	struct quota used, limits;
	uint32_t max_priority; /* Against other owners, a priority counts as at most this. */
	struct heap queues[2]; /* These have its shapes, by their `of_steps`. */
	LIST_HEAD(, shape) parked;
	/* Lasting work counts apart, or an owner with many services would never get a turn for its batch work. */
	struct owner_use {
		int64_t cpu, memory;
		uint32_t live;
	} batch, lasting, steps; /* The steps with resources also count as batch work. */
	uint64_t turn;           /* This says when it last got a placement. */
	UT_hash_handle hh;
};

/* A priority, and whose it is. */
struct priority {
	const struct owner *owner;
	uint32_t value;
};

void owners_init(struct scheduler *scheduler);
/* Returns a reference to the owner of the jobs with these settings. */
struct owner *owner_hold(struct scheduler *scheduler, const struct job_settings *settings);
void owner_release(struct scheduler *scheduler, struct owner *owner); /* `owner` may be NULL. */
void owner_count(struct scheduler *scheduler, struct owner *owner, const struct allocation *allocation, int32_t sign);
enum quota_resource owner_exceeded_by(const struct scheduler *scheduler, const struct job *job);
/* Whether the owner's quota has room for this many further tasks. */
bool owner_allows(struct scheduler *scheduler, const struct owner *owner, const struct job_settings *settings,
                  uint32_t tasks);

static inline bool job_is_over_quota(const struct scheduler *scheduler, const struct job *job)
{
	return job->owner->kind != OF_DEFAULT && owner_exceeded_by(scheduler, job) != QUOTA_RESOURCES;
}

static inline uint32_t priority_against_others(const struct owner *owner, uint32_t priority)
{
	return priority < owner->max_priority ? priority : owner->max_priority;
}

static inline bool priority_exceeds(struct priority one, struct priority other)
{
	if (one.owner == other.owner)
		return one.value > other.value;
	return priority_against_others(one.owner, one.value) > priority_against_others(other.owner, other.value);
}

static inline uint32_t job_rank_against_others(const struct job *job)
{
	return priority_against_others(job->owner, job_rank(job));
}

#endif
