/* A notice tells of the problems that have begun or ended since the previous one, and reminds of those that last. It is
 * the argument of a workflow, which one command starts while it marks those problems as announced. So a change of the
 * leader neither loses nor repeats a notice, and the workflow's own retries deliver it.
 *
 * The steps of that workflow have a slot of their own on each node (ready_options.urgent). */
#ifndef CLUSTERD_COORDINATOR_PROBLEMS_NOTICE_H
#define CLUSTERD_COORDINATOR_PROBLEMS_NOTICE_H

#include "base/buffer.h"
#include "coordinator/problems/tracker.h"

#define NOTICE_QUEUE "clusterd_notices"
#define NOTICE_TEST_QUEUE "clusterd_notice_tests"
#define HEARTBEAT_JOB "clusterd_heartbeat"
#define NOTICE_TEXT_MAX 2000 /* bytes with &, < and > escaped. Discord takes 2,000 characters. */

/* When a problem is told again. All zero: never. */
struct notice_reminders {
	msec now;     /* the cluster's time */
	msec every;   /* a critical one */
	msec probing; /* notices_failing, whose reminder finds out whether the receiver works again */
};

bool notice_is_wanted(const struct problem_rows *stored, struct notice_reminders reminders);
/* Appends the arguments of the workflow to `args`, and to the empty `changes` what is to be written when it starts.
 * Returns whether news is left for another notice. */
bool notice_write(const struct problem_rows *stored, struct notice_reminders reminders, struct buffer *args,
                  struct problem_rows *changes);
/* Whether the row is the lasting problem notices_failing. */
bool notice_row_is_failure(const struct problem_row *row);
/* Whether this is a definition of the built-in webhook (queries/own_jobs.h), which decides where notices go. */
bool notice_owns_name(struct slice name);

#endif
