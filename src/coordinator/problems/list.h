/* The kinds of problems, and the list of those that the leader sees at one moment.
 *
 * About once a second the leader fills such a list (node/problems.c), mostly by the rules of rules.h. tracker.h compares
 * it with the table problem_record and decides which problems begin and end, and notice.h tells of them. The command
 * line, the web UI and the metrics only read the table. */
#ifndef CLUSTERD_COORDINATOR_PROBLEMS_LIST_H
#define CLUSTERD_COORDINATOR_PROBLEMS_LIST_H

#include "base/arena.h"
#include "records/problem_row.h"

#include <uthash.h>

#define PROBLEMS_OF_KIND_MAX 100
#define PROBLEM_OTHERS "(others)" /* the subject that stands for all beyond that limit */
#define PROBLEM_SUMMARY_MAX 330   /* A cause quotes at most this many bytes of an error. */
#define PROBLEM_CAUSE_MAX 400     /* bytes; a longer cause is cut */

enum problem_kind {
	PROBLEM_WORKFLOW_BLOCKED,
	PROBLEM_WORKFLOW_FAILING,
	PROBLEM_KEYS_EXPIRING,
	PROBLEM_FAILURES_KEPT,
	PROBLEM_SIGNAL_UNHANDLED,
	PROBLEM_CHILD_ABANDONED,
	PROBLEM_NO_WORKER,
	PROBLEM_STEP_UNPLACEABLE,
	PROBLEM_STEP_WAITING,
	PROBLEM_STEP_FAILING,
	PROBLEM_SCHEDULE_FAILING,
	PROBLEM_SCHEDULE_OVERDUE,
	PROBLEM_JOB_FAILED,
	PROBLEM_JOB_FAILING,
	PROBLEM_JOB_UNPLACEABLE,
	PROBLEM_JOB_WAITING,
	PROBLEM_JOB_STARVING,
	PROBLEM_HOLD_STALLED,
	PROBLEM_SERVICE_UNHEALTHY,
	PROBLEM_SERVICE_CRASHING,
	PROBLEM_SERVICE_FAILED,
	PROBLEM_REPLICAS_TOGETHER,
	PROBLEM_PARTITION_MISSING,
	PROBLEM_ROLLOUT_FAILED,
	PROBLEM_ROLLOUT_PAUSED,
	PROBLEM_PROJECT_BLOCKED,
	PROBLEM_NODE_UNREACHABLE,
	PROBLEM_LINK_BROKEN,
	PROBLEM_TASK_UNREACHABLE,
	PROBLEM_NODE_FAILING,
	PROBLEM_NODE_DAMAGED,
	PROBLEM_NODE_REPAIRED,
	PROBLEM_NODE_REFUSED,
	PROBLEM_VOTER_STALLED,
	PROBLEM_SERVER_LAGGING,
	PROBLEM_ANCESTOR_RUNNING,
	PROBLEM_OTHER_CLUSTER,
	PROBLEM_SECRETS_UNREADABLE,
	PROBLEM_NETWORK_FAILING,
	PROBLEM_ADDRESS_CHANGED,
	PROBLEM_DISK_LOW,
	PROBLEM_DISK_FULL,
	PROBLEM_DISK_SLOW,
	PROBLEM_DISK_HUNG,
	PROBLEM_JOB_FILES_LARGE,
	PROBLEM_POOL_FULL,
	PROBLEM_FILES_MISSING,
	PROBLEM_FILES_AT_RISK,
	PROBLEM_REPLICA_LOST,
	PROBLEM_CLOCK_WRONG,
	PROBLEM_CERTIFICATE,
	PROBLEM_TOKEN_EXPIRING,
	PROBLEM_NOT_ISOLATED,
	PROBLEM_CLUSTER_PAUSED,
	PROBLEM_BACKUP_MISSING,
	PROBLEM_BACKUP_FAILED,
	PROBLEM_BACKUP_OVERDUE,
	PROBLEM_REPOSITORY_DAMAGED,
	PROBLEM_VOLUME_UNPROTECTED,
	PROBLEM_VOLUME_IN_DOUBT,
	PROBLEM_SNAPSHOT_FAILING,
	PROBLEM_LOG_FORWARDING,
	PROBLEM_NOTICES_FAILING,
	PROBLEM_EXTENSION_FAILING,
	PROBLEM_OUTBOX_UNDELIVERED,
	PROBLEM_KIND_COUNT
};

const char *problem_kind_name(enum problem_kind kind);

struct problem {
	enum problem_kind kind;
	struct slice subject, cause;
	struct slice remedy;    /* empty: that of its kind */
	uint64_t instance, job; /* one that is affected, for the remedy; 0: none */
	bool certain;           /* it does not pass by itself, so it begins without waiting for `problem_after` */
	UT_hash_handle hh;
};

/* All zero is empty. */
struct problem_list {
	struct arena arena;
	struct problem *of_kind[PROBLEM_KIND_COUNT]; /* by subject */
};

/* Returns the problem, which lasts as long as the list. If it is there already, the first cause stays. Only the first
 * line of the cause is kept. */
struct problem *problem_add(struct problem_list *list, enum problem_kind kind, struct slice subject, const char *format,
                            ...) __attribute__((format(printf, 4, 5)));
/* Replaces the remedy of the problem's kind, unless that was done already. If a command ends the problem, the remedy
 * ends with "run: " or "Run: " and that command. */
void problem_remedy(struct problem_list *list, struct problem *problem, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
struct problem *problem_find(const struct problem_list *list, enum problem_kind kind, struct slice subject);
/* The row of a problem, without its times. It refers to the list. */
struct problem_row problem_describe(struct problem_list *list, const struct problem *problem);
void problem_list_finish(struct problem_list *list);

#endif
