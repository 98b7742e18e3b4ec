/* Worker jobs and their builds, as the state machine has them.
 *
 * Each version of a worker job is a build. The job itself has no tasks. Those of a build belong to a child job, an ordinary
 * service that the leader scales (node/jobs/builds.c), so placement, restarts and drains need nothing new. The job's
 * rollout ends with a promotion, which registers what the build has declared and makes it the current one.
 *
 *   candidate → current ⇄ old        a candidate or an old build is released when nothing needs it
 *
 * An instance belongs to the build that answered its last activation, so that build can always replay its journal. It
 * stays there, because a matching replay does not show that the new code understands the old results. It moves only if
 * its journal is empty, or if the user has asked for that (job_moves.c), and then only when the leader reports that the
 * current build has replayed it in a trial (node/calls/trials.c).
 *
 *   job_builds.c        builds, their promotion, tasks and release
 *   job_declarations.c  what a build declares, and which job owns a name
 *   job_instances.c     the build of an instance
 *   job_tasks.c         the build of a plain task
 *   job_moves.c         which instances may move, and their moves
 *   job_corrections.c   corrections of a build's environment
 *   job_callers.c       the callers outside a job that need an old build
 *   job_files.c         the files of released versions */
#ifndef CLUSTERD_COORDINATOR_STATE_JOB_BUILDS_H
#define CLUSTERD_COORDINATOR_STATE_JOB_BUILDS_H

#include "base/arena.h"
#include "coordinator/state/jobs/jobs.h"

#define BUILD_REFUSAL_MAX 1024 /* bytes */
#define BUILD_COMMIT_MAX 128   /* bytes */
#define BUILD_ENV_MAX 65536    /* bytes of a build's corrections, as JSON */
#define BUILDS_KEPT 5          /* good builds besides the current one, for `job revert` */

/* A trial is a call that only the leader knows, with a reference that no activation reaches. */
#define TRIAL_REF_CHECK 0xFFFFFFFEu
#define TRIAL_REF_MOVE 0xFFFFFFFFu

static inline bool ref_is_trial(uint32_t ref)
{
	return ref >= TRIAL_REF_CHECK;
}

enum build_state { BUILD_CANDIDATE, BUILD_CURRENT, BUILD_OLD, BUILD_RELEASED };
enum build_check { BUILD_CHECK_NONE, BUILD_CHECK_RUNNING, BUILD_CHECK_DONE, BUILD_CHECK_FAILED };

/* A step or workflow that a build has declared. */
struct build_name {
	const struct definition *declared;   /* it has no version */
	const struct definition *registered; /* the first version that equals it; NULL before the promotion */
	bool pinned;
	enum job_move move;         /* a workflow's own option */
	struct slice result_digest; /* of the result's type in the worker's language; empty: unknown */
	const struct build *build;
	struct build_name *older; /* the same name in the build that was promoted before */
	UT_hash_handle hh;        /* in its declaration */
	UT_hash_handle by_owner;  /* in the machine, if no build with this name was promoted later */
};

struct build_declaration {
	struct slice text;       /* as the worker sent it */
	struct slice registered; /* what a promotion registers */
	struct slice scope;      /* the patterns of what its functions may use; no data: everything */
	struct build_name *names;
	bool states_moves; /* it has the member `move` */
	struct arena arena;
};

struct build {
	const struct definition
		*definition; /* the key. It outlives the build, so others keep this instead of a pointer. */
	enum build_state state;
	msec created_ms;
	msec promoted_ms;
	uint64_t promoted; /* the log index of its last promotion; 0: none */
	uint64_t checked;  /* the log index at which its last check began */
	enum build_check check;
	struct text *check_report;
	struct text *commit; /* NULL: unknown */
	struct text *author; /* the name of the token that deployed it; NULL: unknown */
	struct text *env;    /* a JSON object of strings that override its variables; NULL: none */
	enum job_move move;  /* the job's policy while it is current. Unstated: automatic, as it was in release 0.4 */
	bool reverted;       /* a revert has replaced it, so it is not a good build */
	bool crashed;        /* it kept crashing until it was replaced, so it is not a good build */
	struct build_declaration *declaration; /* NULL: no task has declared yet */
	uint64_t child;                        /* the id of the job that has had its tasks last */
	UT_hash_handle hh;
};

/* job_builds.c. Released builds are not in memory. */
const struct build *machine_builds(const struct machine *machine); /* continue with hh.next */
const struct build *machine_build(const struct machine *machine, const struct definition *definition);
const struct build *machine_current_build(const struct machine *machine, struct slice job);
/* It changes whenever calls may have to go to another build. */
uint64_t machine_builds_revision(const struct machine *machine);
const struct job *build_worker_job(const struct machine *machine, const struct build *build); /* NULL: it is stopped */
const struct job *build_child_job(const struct machine *machine, const struct build *build);  /* NULL: none */
/* Whether the job's rollout is trying to make it the current one. */
bool build_is_rolling_out(const struct machine *machine, const struct build *build);
/* Whether only instances can keep it from being released. */
bool build_is_dispensable(const struct machine *machine, const struct build *build);

/* job_declarations.c */
const struct build_name *build_name(const struct build *build, struct slice name); /* NULL: it lacks the name */
/* The name in the build that was promoted last, among those whose job is active. NULL: no worker job owns it. */
const struct build_name *machine_name_owner(const struct machine *machine, struct slice name);
/* Whether the name is the job's. It stays so while the job stops, unless another job has taken it over. */
bool job_has_deployed(const struct machine *machine, struct slice job, struct slice name);
void job_print_deployed(const struct machine *machine, struct slice job, struct buffer *out); /* with commas */
/* Checks what a task of the build declares, and appends the response. Sets `ret_is_new` if it has to be recorded. */
int build_check_declaration(const struct machine *machine, const struct build *build, struct slice text,
                            struct buffer *out, bool *ret_is_new, struct error *error);
/* Whether that refusal ends the build's rollout, so that the declaration has to be applied anyway. */
bool build_refusal_is_final(const struct machine *machine, const struct build *build, const struct error *refusal);
/* Whether its last declaration was refused in that way, and its rollout has yet to fail. */
bool build_is_refused(const struct machine *machine, const struct build *build);
/* ERR_CONFLICT if a worker that was started elsewhere would change a name that a worker job owns. */
int builds_check_registration(const struct machine *machine, const struct registration *registration,
                              struct error *error);

/* job_callers.c. Only for the leader. It is also true if the catalog fails. */
bool build_has_outside_callers(const struct machine *machine, const struct build *build);

/* job_instances.c */
/* The build whose tasks get the call. NULL: it is not for a worker job. */
const struct build *call_build(const struct machine *machine, const struct call *call);

/* job_tasks.c */
/* The build that will run a plain task. NULL: no active worker job has it. */
const struct build *plain_task_build(const struct machine *machine, const struct running *running);

/* job_moves.c */
enum move_obstacle {
	MOVE_POSSIBLE,
	MOVE_MISSING, /* the build does not declare the workflow */
	MOVE_PINNED,
	MOVE_SIGNATURE, /* an open step has other parameters there, or it or an awaited workflow has another result */
	MOVE_AWAITED,   /* it has another result there than a workflow that awaits it expects */
	MOVE_QUEUED,    /* signals are queued, and only the waits that will take them know their types */
	MOVE_TASK_SIGNATURE, /* a plain task has parameters there that do not take its arguments, or another result */
	MOVE_BUSY,           /* a run is in progress, whose result the build may not be able to decode */
};
/* What keeps an instance from moving to a build, apart from its journal. It reads the catalog. */
enum move_obstacle instance_move_obstacle(const struct machine *machine, const struct running *running,
                                          const struct build *to);
/* The reason of an obstacle other than MOVE_POSSIBLE, as a check reports it, and its explanation. */
const char *move_obstacle_reason(enum move_obstacle obstacle);
const char *move_obstacle_message(enum move_obstacle obstacle);
/* The current build if it should replay the instance before the instance does anything else, or NULL. */
const struct build *instance_trial_build(const struct machine *machine, const struct running *running);
/* The positions that a trial replays: the function has answered up to `after`, and the journal ends at `until`. */
void instance_trial_range(const struct running *running, uint64_t *ret_after, uint64_t *ret_until);
/* Whether the user has retried it or forced a move, and it has not gone on since. */
bool instance_move_is_forced(const struct running *running);

#endif
