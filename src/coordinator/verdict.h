/* The rules that say what a rollout does next, whether its version is ready, and whether it keeps crashing.
 * They are pure functions. This file has their thresholds, except JOB_MONITOR_MS, which Compose files need too.
 *
 * The leader collects the facts (node/jobs/verdicts.c) and records each change of a verdict in the table `verdict`
 * (state/jobs/job_verdicts.c), which clients read. docs/reference/deployments.md describes the result for users. */
#ifndef CLUSTERD_COORDINATOR_VERDICT_H
#define CLUSTERD_COORDINATOR_VERDICT_H

#include "base/buffer.h"
#include "catalog/tables/jobs/verdicts.h"
#include "coordinator/rollout_state.h"
#include "workflow/jobs/job.h"

#define VERDICT_RECOVERY_MS 60000 /* A new service may crash for this long, as many do until their database responds. */
#define VERDICT_STABLE_MS 60000   /* A task that has run for this long shows that its version works. */
#define VERDICT_CRASHES 2         /* Otherwise, this many failures of one task show that it does not. */
#define VERDICT_PORT_MS 15000     /* Another project may hold a port for this long, while it is handed over. */
#define VERDICT_STARTUP_FACTOR 2  /* An update may need this many times as long to start as its predecessor. */
#define VERDICT_REASON_MAX 1500   /* bytes */
#define VERDICT_SECRETS " (changed secrets: %.*s)" /* It follows the reason for a failure. */

enum verdict { VERDICT_WAITING, VERDICT_STARTING, VERDICT_READY, VERDICT_FAILED };

/* Each cause has a name, implies a verdict, and gives the reason its first words. The log stores their positions. */
/* clang-format off */
#define VERDICT_CAUSES(X) \
	X(PENDING, "pending", WAITING, "") \
	X(BLOCKED, "blocked", WAITING, "waiting") \
	X(RUNNING, "running", STARTING, "running") \
	X(UNCHECKED, "not_healthy_yet", STARTING, "running, but not healthy yet") \
	X(RECOVERING, "recovering", STARTING, "recovering") \
	X(COMPLETE, "complete", READY, "ready") \
	X(CANARIES, "canaries", READY, "its canaries wait for `clusterctl job promote`") \
	X(ABSENT_NODES, "absent_nodes", READY, "serves, but is left unfinished until its nodes are back") \
	X(UPDATE_FAILED, "update_failed", FAILED, "the update has failed") \
	X(REVERTING, "reverting", FAILED, "the update has failed") \
	X(FELL_BACK, "fell_back", FAILED, "the update has failed") \
	X(SECRET, "secret", FAILED, "the restart has failed") \
	X(UNHEALTHY, "unhealthy", FAILED, "unhealthy: its healthcheck has not passed within its retries") \
	X(NOT_RECOVERED, "not_recovered", FAILED, "not ready after a minute") \
	X(PORT_TAKEN, "port_taken", FAILED, "cannot start")
#define VERDICT_CAUSE_ID(id, name, verdict, words) BECAUSE_##id,
enum verdict_cause { VERDICT_CAUSES(VERDICT_CAUSE_ID) BECAUSE_END };
/* clang-format on */

enum verdict verdict_of(enum verdict_cause cause);
const char *verdict_name(enum verdict verdict);
const char *verdict_cause_name(enum verdict_cause cause);
enum verdict_cause verdict_cause_named(struct slice name); /* BECAUSE_END if there is none of that name */

/* The tasks of a rollout, as the part of the leader that replaces them counts them. A worker's new build is one task. */
struct rollout_progress {
	uint64_t purpose;     /* The deadline starts again when this changes. */
	uint32_t tasks;       /* that have an allocation */
	uint32_t missing;     /* that have none */
	uint32_t outdated;    /* allocations; after a revert, also replacements */
	uint32_t stranded;    /* of those: tasks of a system job on a node that gets no new ones */
	uint32_t fresh;       /* tasks that have an allocation of the new version */
	uint32_t proven;      /* of those: healthy for verdict_proof_time */
	uint32_t canaries;    /* that must be promoted before the rollout goes on; 0: none */
	bool lacks_tasks;     /* Some wait to be placed, and the rollout waits for them. */
	bool is_moving;       /* An allocation is stopping, or is about to leave a draining node. */
	bool is_excused;      /* The time does not count towards the deadline. */
	const char *awaited;  /* What no task has done if the deadline passes, such as "became healthy". */
	struct slice failure; /* Why it cannot go on; empty: it can. */
};

struct verdict_facts {
	const struct rollout_progress *progress; /* NULL: the tasks were not counted, so it does not advance. */
	const struct definition *version;        /* needed only with `progress` */
	enum rollout_kind kind;
	enum rollout_state rollout;
	bool falls_back;     /* If the rollout fails, this version is not tried again. */
	bool is_tried_again; /* After a failure, new tasks still get this version. */
	bool is_promoted;
	bool is_frozen;                 /* The cluster is paused. */
	bool was_unhealthy;             /* It was undone with the cause `unhealthy`. */
	bool is_crashing;               /* Its crashes repeat, and its restarted task has not lasted yet. */
	msec crash_age;                 /* How long ago the last of those crashes was. */
	bool has_new_secret;            /* The rollout is a restart for a changed secret. */
	bool has_data;                  /* A task has a writable mount. */
	bool is_complete;               /* Every task that the job should have is healthy. */
	bool awaits_restart;            /* A task counts as healthy because it has exited with 0, and will restart. */
	bool runs;                      /* A task of any version runs. */
	bool has_begun;                 /* A task of this version runs. */
	bool is_locked_out;             /* Other projects hold one of its ports on every node that could run it. */
	uint64_t unhealthy;             /* The oldest allocation of this version that fails its health check, or 0. */
	msec unhealthy_age;             /* How long ago that one has started. */
	msec previous_startup;          /* How long the version before this update needed to become healthy, or 0. */
	struct catalog_awaited awaited; /* All of it is 0 unless a command of its project has asked for it. */
	struct slice failure;           /* Why the rollout has failed, or else the last task. */
	struct slice secrets;           /* The names of the changed secrets. */
	struct slice check;             /* Why the health check fails. */
	struct slice obstacle;          /* Why a task cannot start. */
	struct slice absent;            /* What waits for absent nodes, if everything else is done. */
};

struct verdict_deadline {
	uint64_t purpose;
	uint32_t proven; /* the highest number so far */
	msec since;      /* when one of these last changed */
};

/* What the caller keeps between two judgements. It starts as {cause, now}, and starts again with each user's command. */
struct verdict_watch {
	enum verdict_cause cause;
	msec since; /* No task of this version ran before this time. */
	bool is_troubled;
	msec troubled_at;
	bool is_locked_out;
	msec locked_out_at;
	uint64_t unhealthy;
	msec unhealthy_at;
	struct verdict_deadline deadline; /* It outlasts a command that starts no rollout. */
};

enum rollout_step { NEXT_NOTHING, NEXT_COMPLETE, NEXT_PAUSE, NEXT_RESUME, NEXT_FAIL, NEXT_UNDO };

/* Returns the rollout's next step, and sets `watch->cause` to the verdict. It appends one line: why the rollout fails, if
 * that is the step, and otherwise the reason for the verdict. */
enum rollout_step verdict_judge(const struct verdict_facts *facts, struct verdict_watch *watch, msec now,
                                struct buffer *reason);
/* Whether a rollout, or the check of a build, has made no progress within its deadline. Then it appends the reason. */
bool verdict_is_late(const struct definition *version, const struct rollout_progress *progress,
                     struct verdict_deadline *deadline, msec now, struct buffer *reason);
/* Whether it has not ended, or has failed and may still complete. It needs `progress`. */
bool verdict_is_open(const struct verdict_facts *facts);
bool verdict_has_data(const struct job_settings *settings);
/* Whether a failed rollout is about to complete after all, because every task is new and healthy. */
bool verdict_is_recovering(const struct verdict_facts *facts, bool has_outdated);

/* How long a task must stay healthy before a rollout counts it. `replaces` says that it takes the place of a task that
 * worked, with another version or secret, or that further tasks are to be replaced after it. */
msec verdict_proof_time(const struct job_settings *settings, const struct job_update *policy, bool replaces);

/* Whether a version is unfit as the target of a revert. */
bool verdict_keeps_crashing(struct catalog_crash_history history);
/* Whether a task has been restarted after a failure, and has yet to show that it works. */
bool verdict_is_unstable(uint32_t failures, msec uptime);
/* Whether crashes are a problem: there were `count`, with no quiet period since the first. `times` has the newest first. */
bool verdict_crashes_repeat(const msec *times, size_t count, msec quiet, msec now);

#endif
