/* What a node measures about its work, beyond the fields of `status`. Only the leader counts, so the sum over all nodes
 * counts each event at most once. */
#ifndef CLUSTERD_NODE_METRICS_H
#define CLUSTERD_NODE_METRICS_H

#include "coordinator/command.h"
#include "base/histogram.h"
#include "base/slice.h"
#include "base/time.h"
#include "records/problem_row.h"

#include <uthash.h>

#define METRIC_OUTCOMES 4
#define METRIC_REQUEST_OUTCOMES 3
#define METRIC_NAMES_MAX 200 /* in each table */
#define METRIC_OTHER_NAMES "(other)"

struct effect;
struct node;

/* The names of the elements of the arrays below. */
extern const char *const workflow_outcomes[METRIC_OUTCOMES];
extern const char *const call_outcomes[METRIC_OUTCOMES];
extern const char *const task_outcomes[METRIC_OUTCOMES];
extern const char *const request_outcomes[METRIC_REQUEST_OUTCOMES];

/* The counts for one name. hh.next leads through a table in the order of first use. */
struct named_metrics {
	UT_hash_handle hh;
	uint64_t outcomes[METRIC_OUTCOMES];
	struct histogram duration;
	uint64_t waiting; /* these two are only for by_wait */
	msec longest_wait;
	uint64_t delayed, queued; /* These count instances, and are only for by_backlog. */
	char name[];
};

struct node_metrics {
	uint64_t workflows[METRIC_OUTCOMES];
	uint64_t calls[METRIC_OUTCOMES];
	uint64_t tasks[METRIC_OUTCOMES];
	uint64_t requests[METRIC_REQUEST_OUTCOMES];
	struct histogram call_duration;
	struct histogram problem_looks;
	struct named_metrics *by_workflow;
	struct named_metrics *by_step;
	/* "WORKFLOW/NAME". Programs can compute these names, so they must not use up the table of steps. */
	struct named_metrics *by_run;
	struct named_metrics *by_wait;    /* A name stays when none of its calls waits any more. */
	struct named_metrics *by_backlog; /* A name stays here too. */
};

const struct node_metrics *node_metrics(const struct node *node);
/* Updates `by_wait`, and returns the longest wait in it. Only the leader has waiting calls. */
msec node_measure_waits(struct node *node);
/* Updates `by_backlog`, at a cost that depends only on the number of workflows. Only the leader has backlogs. */
void node_measure_backlogs(struct node *node);
/* The number of events that the cluster has ever logged. Only the leader reports any. */
uint64_t node_events_emitted(const struct node *node);
/* How long ago the oldest batch job was submitted that has not started and runs no step; 0 if there is none. */
msec node_longest_job_wait(const struct node *node);

struct job_metrics {
	struct slice name;
	bool periodic;
	uint32_t desired; /* tasks; not of a periodic job */
	uint32_t healthy;
	uint32_t failures;
	bool last_failed; /* of a periodic job */
	msec last_success_ms;
};

/* Fills in at most `limit`, and returns the number of active services, system jobs and periodic jobs. Only the leader
 * has any. */
size_t node_job_metrics(const struct node *node, struct job_metrics *ret_jobs, size_t limit);

/* Visits the rows of problem_record, if this node is a server that is ready. Returns whether it is. */
bool node_visit_problems(const struct node *node, void (*each)(void *context, const struct problem_row *row),
                         void *context);

/* For node.c, apply.c and effects.c. */
void metrics_finish(struct node_metrics *metrics);
void metrics_count_command(struct node *node, const Log__Entry *command);
void metrics_count_effect(struct node *node, const struct effect *effect);
void metrics_forget_namespace(struct node_metrics *metrics, struct slice prefix);

#endif
