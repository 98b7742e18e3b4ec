/* Waits for the jobs of a deployment, and decides its exit code. Each command reads and describes its own jobs. */
#ifndef CLUSTERCTL_JOBS_WAITER_H
#define CLUSTERCTL_JOBS_WAITER_H

#include "ask.h"

enum outcome { WAITING, READY, FAILED };

struct awaited {
	enum outcome outcome;
	bool is_under_way;     /* The command has changed it, and no failure holds it back. */
	long long version;     /* the one that the command wants; 0: the first that it sees */
	long long replacement; /* the version that has taken its place, or 0 */
	struct buffer shown;
};

struct waiter {
	struct waiting waiting;
	struct awaited *jobs;
	size_t count;
	int (*look)(struct waiter *waiter);  /* Sets the outcomes, and returns an exit code. */
	int (*pause)(struct waiter *waiter); /* as wait_more */
};

/* Returns an exit code. After a failure it waits only for the jobs that are under way. */
int waiter_run(struct waiter *waiter);
/* Takes the versions of a job and of its rollout, in any order. They differ after an automatic revert, which is no replacement. */
bool waiter_is_replaced(struct awaited *job, long long version, long long other);
enum outcome waiter_outcome(const char *verdict);
/* Whether `text` differs from the last that was given for this job, and so should be printed. */
bool waiter_is_news(struct awaited *job, struct slice text);

#endif
