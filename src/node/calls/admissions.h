/* The leader's part in steps with resources (coordinator/state/jobs/step_jobs.h). The dispatcher chooses which calls are
 * admitted to the scheduler. These functions propose that, and keep the dispatcher informed about the calls' jobs. For the
 * files of this part. */
#ifndef CLUSTERD_NODE_CALLS_ADMISSIONS_H
#define CLUSTERD_NODE_CALLS_ADMISSIONS_H

#include "coordinator/dispatcher/dispatch.h"
#include "node/calls/sites.h"

struct admissions {
	struct place *place;     /* of the scheduler */
	struct spot spot;        /* it has no site */
	Log__Assignment *chosen; /* in this turn */
	size_t count, capacity;
	bool is_urgent; /* one of them has no job ahead of it that waits for room */
};

void admissions_init(struct node *node);
void admissions_finish(struct node *node);
void admissions_add(struct node *node, struct call_id call);
void admissions_propose(struct node *node);
/* If the call has been admitted, makes sure that the dispatcher knows it, and returns true. */
bool admissions_adopt(struct node *node, const struct call *call);
/* The dispatcher's group for a waiting call of a process with resources. It keeps calls with different `memory` apart. */
const void *admissions_group(const struct call *call);
/* The job behind which a call waits for its admission, or NULL. */
const struct job *admissions_job_ahead(const struct node *node, const struct call *call);

#endif
