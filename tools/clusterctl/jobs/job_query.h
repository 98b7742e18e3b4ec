/* Catalog queries that the job and drain commands share. */
#ifndef CLUSTERCTL_JOB_QUERY_H
#define CLUSTERCTL_JOB_QUERY_H

#include "command.h"

struct job_ref {
	uint64_t id;
	char text[24];  /* the id as a query parameter */
	bool ambiguous; /* several active jobs have the name */
	uint64_t
		newest_own; /* If the name is that of the caller's own submissions, this is the newest job that has it. */
};

/* Whom the cluster takes this command for. The strings last as long as the command. */
struct caller {
	const char *token;
	const char *person; /* This is the Unix user of a personal token, and NULL for any other credential. */
};

/* Asks the cluster only once. Returns 0, or an exit code after printing the error. */
int find_caller(struct context *context, struct caller *ret_caller);

/* Resolves an id, or a name as JOB_OF_OWN_NAME does. Returns 0, or an exit code after printing the error. An id is not
 * looked up. */
int find_job(struct context *context, const char *word, struct job_ref *ret_job);
/* For a request that leaves names to the leader: replaces a name of the caller's own jobs with the id of the newest of
 * them, and keeps any other word. Returns an exit code. */
int prefer_own_job(struct context *context, const char **word);
/* Call this after a command has found no registered job of this name. It says so if the name is a personal job's label. */
void tell_if_personal(struct context *context, const char *name);
/* Gives the Unix user of a personal job, or else NULL. Returns an exit code. */
int find_job_user(struct context *context, const struct job_ref *job, const char **ret_user);

/* Checks --name, --type, --state and --owner. Returns false after printing the error. */
bool check_job_filters(const struct arguments *arguments);
/* Returns `sql` after the definitions of `listed_job` and `shown_job`, in the context's arena. */
const char *with_listed_jobs(struct context *context, const char *sql);
/* job.c: prints a titled table, unless it is empty. The query has one parameter. Returns an exit code. */
int print_part(struct context *context, const char *title, const char *sql, const char *const *parameters);
#define OBSTACLE_MS 2000 /* of waiting, before a command asks why */
/* job.c: tells on stderr what a job waits for, if that is more than room on a node and differs from `told`, which it replaces. */
void tell_obstacle(struct context *context, uint64_t job, struct buffer *told);
/* job.c: the same after a label, and also if it waits for room. Returns true if the job serves, and all that is left
 * waits for absent nodes; then that is what it tells. */
bool tell_any_obstacle(struct context *context, uint64_t job, const char *label, struct buffer *told);
/* job.c: prints why the job's tasks wait, for `job status`. */
void print_waiting(struct context *context, uint64_t id);
/* volume.c: prints the job's volumes for `job status`. */
int print_volumes(struct context *context, const struct job_ref *job);
/* job_schedule.c: asks for an action on one task. `job` and `task` are as the user typed them. Returns an exit code. */
int steer_task(struct context *context, const char *job, const char *task, Clusterd__Wire__ScheduleAction action);
/* job_schedule.c: prints the state of the schedule for `job status`, if the job has one. */
int print_schedule(struct context *context, const struct job_ref *job);
/* job_builds.c: prints the builds for `job status`, if it is a worker job. */
int print_builds(struct context *context, const struct job_ref *job);
/* job_builds.c: replaces a worker job with the job that has had the tasks of one of its builds. Returns an exit code. */
int find_build(struct context *context, const char *build, struct job_ref *job);
/* job_builds.c: the number of a worker job's current build, or 0. */
long long current_build(struct context *context, const struct job_ref *job);
/* job_builds.c: tells on stderr how many instances a revert leaves on a build, and how to move them. */
void tell_left_behind(struct context *context, const struct job_ref *job, long long build);
/* job_signal.c: reads a signal's name or number. Returns false after printing the error. */
bool parse_signal(const char *word, int *ret_number);
int signal_named(const char *word); /* This prints nothing, and returns 0 if there is no such signal. */
/* job_usage.c: prints what the running tasks use for `job status`. */
void print_usage(struct context *context, const struct job_ref *job);
/* job_rollout.c: warns if batch work has made the last rollout of the job with this id stop a task first. */
void warn_of_gap(struct context *context, const char *job);
/* job_rollout.c: prints the rollout for `job status`, if the job has one. */
void print_rollout_summary(struct context *context, const struct job_ref *job);
/* job_rollout.c: prints the rollout, optionally after following it to its end. Returns its result as an exit code. */
int show_rollout(struct context *context, const struct job_ref *job, bool wait);
/* job_rollout.c: the same with `wait`, for a caller that wants a certain version. */
struct awaited;
int follow_rollout(struct context *context, const struct job_ref *job, struct awaited *awaited);

#endif
