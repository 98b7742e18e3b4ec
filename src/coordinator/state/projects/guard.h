/* The leader's check of what a registration takes away from the running cluster. It refuses to remove the last mount of a
 * written volume, and to add a route that another job has. The check is a dry run of the command before it is proposed.
 * It cannot be a part of the state machine, because only a volume's node knows whether the volume is written. */
#ifndef CLUSTERD_COORDINATOR_STATE_PROJECTS_GUARD_H
#define CLUSTERD_COORDINATOR_STATE_PROJECTS_GUARD_H

#include "base/name_map.h"
#include "catalog/tables/jobs/job_volumes.h"
#include "coordinator/state/jobs/jobs.h"

struct guard_names {
	char *const *all;
	size_t count;
};

struct guard {
	const struct machine *machine;
	/* Returns whether the volume may have data that no import has brought. If this is NULL, no volume is checked. */
	bool (*is_written)(void *context, const struct catalog_volume *volume, const char *node);
	void *context;
	struct guard_names abandoned, renewed, dropped; /* See VolumeCheck in wire.proto. */
	bool is_dry_run;                                /* The user has asked for a plan, which lists the refusals. */

	/* This is the result, and is empty if the command may be proposed. A last line without a line end sums the others up. */
	struct buffer refusal;

	/* The other members belong to guard.c. */
	bool is_up;
	struct name_map changed; /* This has the names of the jobs that the command changes or removes. */
	struct name_map
		resting;      /* This has the definitions of the project's services that count, even without a job. */
	struct name_map left; /* This has the names of the volumes that are left behind, written or not. */
	struct name_map refused; /* This has "JOB VOLUME" for each written one, and each name that the advice has. */
	struct buffer details, options;
};

/* Checks a registration outside any project, whose files were compiled into `trial`. project_plan checks the others. */
void guard_registration(struct guard *guard, const struct registration *trial, bool runs_jobs,
                        struct buffer *diagnostics);
void guard_finish(struct guard *guard);

#endif
