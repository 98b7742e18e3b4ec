/* Finds the topics that lack a partition. Only a service is expected to keep publishing: the publishers of a batch job, or
 * outside any job, finish one after another. */
#include "coordinator/problems/partitions.h"

#include "coordinator/state/jobs/jobs.h"
#include "coordinator/state/topics/topics.h"

static const struct job *publishing_service(const struct machine *machine, const struct topic *topic)
{
	const struct publication *publication;
	TAILQ_FOREACH (publication, &topic->publications, in_topic) {
		const struct job *job = machine_publishing_job(machine, publication);
		if (job != NULL && job_kind(job) != JOB_BATCH && job->state != JOB_STOPPING)
			return job;
	}
	return NULL;
}

void rule_partitions(struct problem_list *list, const struct machine *machine)
{
	for (const struct topic *topic = machine_topics(machine); topic != NULL; topic = topic->hh.next) {
		const struct job *job = topic->publication_count < topic->partitions
		                                ? publishing_service(machine, topic)
		                                : NULL;
		if (job == NULL)
			continue;
		uint32_t first = 0;
		while (topic->parts[first] != NULL)
			first++;
		struct problem *problem = problem_add(
			list, PROBLEM_PARTITION_MISSING, text_slice(topic->name),
			"partition %u has no publisher (%u of %u missing), while job %.*s publishes others", first,
			topic->partitions - topic->publication_count, topic->partitions,
			SLICE_ARGS(job->definition->name));
		problem->job = job->id;
	}
}
