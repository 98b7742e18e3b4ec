/* Names the batch work that keeps a waiting job out, for the reason that `job status` and `workload` show. The text has no
 * counts of tasks, because a verdict that quotes it is written to the log whenever it changes. */
#include "node/jobs/placing_internal.h"

#include <inttypes.h>

#define NAMES_MAX 3

/* The oldest jobs in the way, by rising id. Jobs of one name, such as the steps of a process, count as one. */
struct batch_work {
	const struct machine *machine;
	const struct job *jobs[NAMES_MAX + 1];
	size_t count;
};

static void note_job(void *context, uint64_t id)
{
	struct batch_work *work = context;
	const struct job *job = machine_job(work->machine, id);
	size_t at = 0;
	if (job == NULL)
		return;
	while (at < work->count && !slice_equal(work->jobs[at]->definition->name, job->definition->name))
		at++;
	if (at == work->count && work->count <= NAMES_MAX)
		work->jobs[work->count++] = job;
	at = at < NAMES_MAX ? at : NAMES_MAX;
	if (job->id < work->jobs[at]->id)
		work->jobs[at] = job;
	for (; at > 0 && work->jobs[at]->id < work->jobs[at - 1]->id; at--) {
		const struct job *later = work->jobs[at - 1];
		work->jobs[at - 1] = work->jobs[at];
		work->jobs[at] = later;
	}
}

void batch_work_name(const struct node *node, const struct job *job, struct buffer *why)
{
	struct batch_work work = {.machine = node->machine};
	scheduler_each_in_the_way(node->placing->scheduler, job->id, note_job, &work);
	if (work.count == 0)
		return;
	bool ends_line = why->data[why->size - 1] == '\n';
	buffer_append_string(why, ends_line ? "Batch work in the way: " : "\nBatch work in the way: ");
	for (size_t i = 0; i < work.count && i < NAMES_MAX; i++) {
		const struct job *other = work.jobs[i];
		buffer_append_string(why, i > 0 ? ", " : "");
		if (!names_share_namespace(other->definition->name, job->definition->name) && !job_is_personal(other))
			buffer_append_string(why, "work of another namespace");
		else if (job_is_step(other))
			buffer_format(why, "steps of %.*s", SLICE_ARGS(other->definition->name));
		else
			buffer_format(why, "%.*s (job %" PRIu64 ")", SLICE_ARGS(other->definition->name), other->id);
	}
	buffer_format(why, "%s.%s", work.count > NAMES_MAX ? ", and more" : "", ends_line ? "\n" : "");
}
