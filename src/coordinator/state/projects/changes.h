/* The plan of a command. The functions that carry a command out record their decisions here, and a dry run calls the same
 * functions without their writes. changes.c derives the consequences, and writes all of it as JSON. */
#ifndef CLUSTERD_COORDINATOR_STATE_PROJECTS_CHANGES_H
#define CLUSTERD_COORDINATOR_STATE_PROJECTS_CHANGES_H

#include "base/json_writer.h"
#include "coordinator/state/jobs/jobs.h"

struct planned {
	const struct definition *before; /* or NULL */
	const struct definition *after;  /* NULL: it is removed or stopped */
	const char *word;                /* the member `change` of the plan */
};

struct change_list {
	struct planned *all;
	size_t count, capacity;
};

struct changes {
	struct change_list definitions; /* only those that change */
	struct change_list jobs;        /* also those that stay unchanged */
	struct change_list departed;    /* the services that `down` has stopped, and that `up` now drops */
	struct buffer secrets;          /* the names of those that change, one on each line */
	struct buffer refusals;         /* one on each line */
	unsigned refusal_count;
	bool resets_scales;
	bool refuses_routes; /* that other jobs have */
	/* If not NULL, this is told of each volume that a job leaves behind. It may add a refusal. */
	void (*leaves_volume)(void *context, const struct planned *job, const struct job_volume *volume);
	void (*conclude)(void *context); /* If not NULL, this may add refusals after all others. */
	void *context;
	bool has_details; /* diffs and attachments */
};

/* The version that is in effect: that of the active job of this name, or else the newest. NULL: there is none. */
const struct definition *definition_in_effect(const struct machine *machine, struct slice name);
void changes_add(struct change_list *list, const struct definition *before, const struct definition *after,
                 const char *word);
/* Adds a definition as added or changed, unless the two are the same. */
void changes_add_version(struct changes *changes, const struct definition *before, const struct definition *after);
void changes_refuse(struct changes *changes, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Returns the other volume that `after` mounts at this one's path, or NULL. The job then loses sight of this volume, even if
 * it is still mounted elsewhere. */
const struct job_volume *volume_successor(const struct job_volume *volume, const struct definition *after);
/* Writes the members `plan` and `changes`. This may add refusals. */
void changes_write(const struct machine *machine, struct changes *changes, struct json_writer *json);
void changes_finish(struct changes *changes);

/* change_details.c: writes the members that say how two versions differ. */
void change_write_details(const struct planned *change, struct json_writer *json);
/* jobs/jobs.c: what `job run` does with this version: "started", "updated" or "unchanged". */
const char *job_run_change(const struct machine *machine, const struct definition *definition);

#endif
