/* Applies an action of instance_actions.h to the instances that match a filter. A run goes from the oldest instance to
 * the newest, so that queues and schedules keep their order. It takes each instance at most once, and none that was
 * started after it began. */
#ifndef CLUSTERD_QUERIES_BULK_RUN_H
#define CLUSTERD_QUERIES_BULK_RUN_H

#include "queries/instance_actions.h"
#include "queries/operation.h"

struct action_outcome {
	uint64_t id;
	enum { ACTION_OPEN, ACTION_DONE, ACTION_SKIPPED, ACTION_REFUSED } kind;
	bool asks;              /* The instance runs a function, and gets the signal as a request. */
	uint64_t fork, request; /* Each is 0 unless the action has created one. */
	const char *warning;    /* This and the error may be NULL. */
	const char *error;
};

struct bulk_run {
	struct client_operation operation;
	/* The caller sets these before bulk_run_begin. */
	const struct instance_action *action;
	struct action_options options;
	struct instance_filter filter; /* With its ids and `pass`, a run continues an earlier one. */
	enum action_pass pass;
	bool asks_functions;
	uint32_t page_size;
	uint64_t left; /* The run stops after this many instances. `report` may set it to 0. */
	void (*report)(struct bulk_run *run, const struct action_outcome *outcome);
	void *context;

	bool more; /* The run has stopped although more instances may match. `pass` and `filter` say where. */

	/* The rest is private. */
	enum { FINDS_END, READS_PAGE, COUNTS_AWAITED, ACTS, CHECKS_REFUSAL } step;
	struct action_outcome *page;
	size_t count, sent, handled;
	bool together;
	struct arena page_arena, request_arena;
};

/* At most `together_max` requests are in progress at a time. */
void bulk_run_begin(struct bulk_run *run, size_t together_max);
/* Reports the actions that have taken effect but were not reported before an error, and releases the run's memory. */
void bulk_run_finish(struct bulk_run *run);
/* Reads the response to an action that has taken effect. */
void action_outcome_read(struct action_outcome *outcome, const Clusterd__Wire__Response *response, struct slice payload,
                         struct arena *arena);

#endif
