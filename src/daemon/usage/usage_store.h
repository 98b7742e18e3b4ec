/* A node's samples of CPU, memory and disk, in DIR/usage. They are kept in three tiers: every sample for an hour, one
 * for 5 minutes for a day, and one for 30 minutes for a week. These functions block. */
#ifndef CLUSTERD_DAEMON_USAGE_USAGE_STORE_H
#define CLUSTERD_DAEMON_USAGE_USAGE_STORE_H

#include "base/error.h"
#include "base/time.h"

#include <uthash.h>

#define USAGE_TIERS 3
#define USAGE_STEP_MS 10000
#define USAGE_SPAN_MAX_MS ((msec)7 * 24 * 3600 * 1000)
#define USAGE_FILE_SIZE_MAX 8000000 /* a tier has two files */
#define USAGE_MACHINE ""            /* in place of the name of a job */

/* What was measured in one step of time. Every member but the first three holds the largest value of that step.
 * Kills are never merged with samples: a step has another point for each version that was killed in it. */
struct usage_point {
	uint64_t count;   /* of the samples that it stands for; 0: none */
	uint64_t kills;   /* of tasks, for lack of memory */
	uint64_t cpu_sum; /* of those samples */
	uint64_t cpu;     /* thousandths of a core */
	uint64_t memory;  /* bytes */
	uint64_t disk;
	uint64_t version; /* of the job */
	msec time;        /* the start of the step, or the time of the first kill; since 1970 */
};

/* A table of series is a pointer to the first one, or NULL. hh.next leads to the others. */
struct usage_series {
	UT_hash_handle hh;
	struct usage_point *points; /* at least one, in order of time */
	size_t count, capacity;
	char name[];
};

/* Returns the series' point for that time. Both are added if they are missing. */
struct usage_point *usage_table_at(struct usage_series **table, const char *name, msec time);
void usage_table_finish(struct usage_series **table);
void usage_point_merge(struct usage_point *into, const struct usage_point *point); /* of the same series */

/* Set the first two members, and clear the others. */
struct usage_store {
	const char *directory; /* created when it is needed */
	size_t file_size_max;
	bool loaded;
	msec first[USAGE_TIERS];    /* when each tier's newer file was begun; 0: there is none */
	msec complete[USAGE_TIERS]; /* what is later than this is only in finer tiers */
};

/* Stores a table whose points are of the time `now`. ERR_IO: some are lost, but the store remains usable. */
int usage_store_add(struct usage_store *store, const struct usage_series *table, msec now, struct error *error);
/* Adds the steps that overlap [from, until] to `table`, from the finest tier that reaches back to `from`, and returns
 * the length of a step. `job` selects one job and the machine; NULL: all. */
msec usage_store_read(struct usage_store *store, const char *job, msec from, msec until, msec now,
                      struct usage_series **table);
/* Removes the series whose names have this prefix. ERR_IO. */
int usage_store_forget(struct usage_store *store, const char *prefix, struct error *error);
/* Each personal job has the series NAME#ID, and the name alone selects all of them. */
bool usage_is_of_job(const char *series, const char *job);

#endif
