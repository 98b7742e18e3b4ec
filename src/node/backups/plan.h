/* Decides how each volume is saved. It is pure, so the run that takes a backup, the leader's search for problems and the
 * HTTP API all come to the same result. Everything that is returned lies in the arena. */
#ifndef CLUSTERD_NODE_BACKUPS_PLAN_H
#define CLUSTERD_NODE_BACKUPS_PLAN_H

#include "base/arena.h"

#include <stdint.h>

struct backup_plan {
	enum backup_method { BACKUP_FILES, BACKUP_STOP, BACKUP_COMMAND, BACKUP_SKIP } method;
	bool live;              /* tasks may run while its files are copied */
	const char *stopped;    /* a JSON array of the names of the jobs whose tasks are stopped */
	struct slice command;   /* the entry in the setting `backup` that has the command; otherwise {} */
	const char *allocation; /* in which the command runs */
	const char *doubt;      /* why the copy may not serve every job; may be NULL */
	bool conflicts;         /* the doubt is that the jobs' methods contradict each other, which fails the run */
	bool any_replica;       /* the copy of one task's volume can be restored for every task */
	bool in_use;            /* an active job mounts it */
};

struct backup_volume {
	const char *job;
	const char *name;
	const char *task;
	const char *node;
	uint64_t node_id;  /* 0: the node is not alive */
	const char *users; /* the jobs that mount it: a JSON array of {name, active, method, allocation} */
	const char *stamp; /* in the catalog; may be NULL */
	const char *label; /* for messages */
	struct backup_plan plan;
	bool is_done; /* for the run: it was dealt with together with another replica */
};

/* `listing` is the result of BACKUP_VOLUMES_SQL. Returns the number of volumes. */
size_t backup_plan_volumes(struct arena *arena, struct slice listing, struct backup_volume **ret_volumes);
/* live, stop, command or skip; "" if the files are copied for want of a method. */
const char *backup_plan_method(const struct backup_plan *plan);

const char *backup_format_in(struct arena *arena, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* A JSON string without its quotes, or the text of any other value. null is "". */
const char *backup_text_in(struct arena *arena, struct slice value);
const char *backup_member_in(struct arena *arena, struct slice object, const char *name);

#endif
