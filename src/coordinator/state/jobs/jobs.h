/* Jobs and their allocations, as the state machine has them. A job here is one run of a definition (DEFINITION_JOB); an allocation is
 * one attempt of one of its tasks on a node.
 *
 *   A periodic job runs from its beginning on; its runs are batch jobs, of which it is the parent.
 *
 *   job         pending → running → completed | failed
 *               pending, running → stopping → stopped | failed
 *               running → pending: a group that begins anew
 *   allocation  placed → running → completed | failed | stopped | lost,      placed → failed | stopped | lost
 *
 * Which node a task gets, the leader's scheduler decides; COMMAND_PLACE is refused for each task where it does not fit what is written
 * down, so that resources and ports are never given twice (INVARIANTS, 79). A task is given to a node only while no other allocation of
 * it has not ended (INVARIANTS, 79a): the end is reported by its node, or the node was declared dead. The exception is the replacement
 * of a service's task, which starts next to the allocation that it replaces, and takes its place in `job->allocations` when that ends.
 *
 * A job costs what runs of it and what waits for another attempt, not what it has counted: tasks from `next_task` on were never placed. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOBS_H
#define CLUSTERD_COORDINATOR_STATE_JOBS_H

#include "records/volume_stamp.h"
#include "base/text.h"
#include "coordinator/rollout_state.h"
#include "coordinator/state/machine.h"
#include "workflow/jobs/job.h"

#include <sys/queue.h>
#include <uthash.h>

enum job_state { JOB_PENDING, JOB_RUNNING, JOB_STOPPING, JOB_COMPLETED, JOB_FAILED, JOB_STOPPED };
extern const char *const job_state_names[];

enum allocation_phase {
	ALLOCATION_PLACED,
	ALLOCATION_RUNS,
	ALLOCATION_COMPLETED,
	ALLOCATION_FAILED,
	ALLOCATION_STOPPED,
	ALLOCATION_LOST,
};
extern const char *const allocation_phase_names[];

/* A task that was placed before and is to be placed again. Rows of job_task. */
struct job_task {
	uint32_t task;
	uint32_t attempts; /* begun so far */
	uint32_t failures; /* of those that count against `retries` */
	msec window_ms;    /* when the first of them was */
	msec due_ms;       /* not before */
	uint64_t last_node; /* Its last attempt ran there. Not stored, so apply must not read it. */
	UT_hash_handle hh; /* by task, in its job */
};

struct node_use;

struct allocation {
	uint64_t id;
	struct job *job;
	const struct definition *definition; /* the version that it runs */
	uint32_t task;
	uint32_t attempt; /* from 1 on */
	uint32_t failures;
	msec window_ms;
	enum allocation_phase phase;
	bool healthy;    /* it runs, and what checks it says so; true where nothing does */
	bool checked;    /* there was an answer of a check */
	bool serving;    /* its version has `serves`, and that check passes */
	bool registered; /* of a group: it has said that it is there */
	bool stopping;   /* it was told to end: by an update, a drain, its group, to make room */
	uint64_t node;
	uint16_t ports[JOB_PORTS_MAX];
	struct text *resources; /* the ids of its counted resources (workflow/steps/resources.h); NULL: none */
	msec placed_ms;
	msec started_ms; /* 0: not yet */
	msec checked_ms; /* when `healthy` last changed, or when the row was loaded. Not stored, so apply must not read it */
	struct allocation *replacement; /* the newer allocation of the same task; NULL: none */
	struct allocation *replaces;    /* the reverse link; an allocation that has it is not in `job->allocations` */
	uint64_t partner_node; /* The other allocation of its task has ended there, or 0. Not stored, so apply must not read it. */
	bool dirty;
	struct allocation *next_dirty;
	struct node_use *use;
	struct { /* how it ended */
		bool known;
		bool backup_stop;
		enum end_cause cause;
		int code;
		int signal;
		struct text *error;
		msec at;
		uint32_t cpu; /* these three since FEATURE_USAGE; the first two as it asked for them */
		uint64_t memory;
		struct program_usage usage;
	} exit;
	TAILQ_ENTRY(allocation) of_node;
	UT_hash_handle by_task; /* in its job */
	UT_hash_handle hh;      /* by id, in the machine; those that have not ended */
};
TAILQ_HEAD(allocation_list, allocation);

/* The latest rollout of a job: a row of the table rollout. */
struct rollout {
	enum rollout_kind kind;
	enum rollout_state state;
	uint32_t version;                  /* that is rolled out */
	const struct definition *previous; /* the last version not known to be broken; NULL: none */
	struct text *reason;               /* why it failed */
	msec started_ms;
	msec finished_ms;
	bool promoted;
	bool was_unhealthy; /* it was undone with the cause `unhealthy`; since FEATURE_UNDO_CAUSES */
	bool restart;              /* allocations before `first_allocation` are outdated, whatever their version */
	uint64_t first_allocation; /* the first id that was assigned after it started */
	uint64_t revision;         /* the log index of its last change */
};

/* What can be changed of an active periodic job without a new version (job_schedules.c). A batch job uses only the first two. */
struct schedule {
	bool paused;
	bool held_by_admin;    /* An administrator has paused this personal job, so nobody else can resume it. */
	uint64_t backfill_run; /* the newest run that a backfill has started; 0: none */
	msec suspended_ms;     /* since when the leader has lacked the time zone; 0: it has it */
	msec queued;           /* the regular time that waits for a run to end; 0: none */
	msec next_backfill;    /* the first time that waits in a backfill; 0: none */
};

struct job {
	uint64_t id;
	uint64_t parent;                     /* the periodic job that it is a run of; 0: none */
	const struct definition *definition; /* the version that is to run */
	enum job_state state;
	struct rollout rollout;
	struct { /* its row of the table verdict (job_verdicts.h) */
		bool is_stored;
		unsigned cause; /* enum verdict_cause */
		struct text *reason;
		struct text *secrets;
		uint64_t entry;
	} verdict;
	struct schedule schedule;
	struct {                    /* the call that it was begun by (job_calls.c) */
		struct call_key of; /* instance 0: none. ref 0: the job is a periodic run, and started this instance */
		uint64_t attempt;
		enum stdout_form form; /* how what it prints is read */
		struct text *output;   /* JSON, accepted; or why it is none */
		bool good;
		enum failure_cause cause;
		bool fatal; /* Its exit code or its result allows no retry. */
		/* These are for the job of a step with resources (step_jobs.h), in the command that ends it. */
		uint64_t ended_attempt; /* that its last allocation ran; 0: the call's current one */
		bool withdrawn;         /* its call has ended it before it was placed, and is not told */
	} call;
	struct text *args;  /* a JSON object; NULL: none */
	struct text *error; /* why it failed */
	struct text *started_by; /* the name of a token; NULL: unknown */
	uint32_t count;     /* tasks; system jobs: 0, it is one for each node */
	uint32_t next_task;
	uint32_t priority;  /* from `job priority`; 0: that of its definition. Read it with job_priority. */
	uint32_t live;      /* allocations that have not ended */
	uint32_t completed; /* tasks */
	uint32_t failed;    /* allocations, from here on */
	uint32_t lost;
	msec submitted_ms;
	msec started_ms;
	struct job_task *waiting;
	struct allocation *allocations; /* by task; those that have not ended */
	msec finished_ms;
	msec next_ms; /* PERIODIC: when it is due; 0: nobody has computed it, or nothing is */
	bool dirty;
	struct job *next_dirty;
	UT_hash_handle hh;      /* by id; those that have not ended */
	UT_hash_handle by_name; /* services, system and periodic jobs: one of a name */
	LIST_HEAD(, job) runs;  /* PERIODIC, WORKER: its children that have not ended */
	struct job *periodic;   /* its parent; NULL: none */
	LIST_ENTRY(job) of_periodic;
	UT_hash_handle by_call; /* those of calls that have not been told to end */
};

static inline uint32_t job_priority(const struct job *job)
{
	return job->priority != 0 ? job->priority : job->definition->job->priority;
}

/* The form that was in use when the job began, or the instance whose step it runs. */
enum word_form machine_job_word_form(const struct machine *machine, const struct job *job);

#define NODE_OF_BACKUP "?" /* the name of a node that only the allocations in a restored backup refer to */

/* A node as it is written down, and what is taken of it. */
struct node_use {
	uint64_t id;
	uint64_t generation;
	char *name;
	char *host; /* of its address, without the port */
	char *datacenter;
	char *tags; /* a JSON object */
	bool alive;
	bool left;
	uint64_t failures; /* how often it stopped being alive. Not stored, so apply must not read it */
	bool eligible;
	enum drain_state drain; /* not NONE: it gets nothing */
	msec drain_until;       /* so long batch tasks may go on */
	bool drain_awaits_people; /* Personal tasks may go on for longer. */
	uint32_t cpu;           /* thousandths of a processor */
	uint64_t memory;        /* bytes */
	uint16_t port_low, port_high;
	struct text *resources; /* the ids that it declares; NULL: none */
	uint32_t cpu_taken;
	uint64_t memory_taken;
	uint32_t fenced;      /* how many of its allocations are */
	unsigned char *ports; /* a bit for each of 65,536; NULL: none is taken */
	struct allocation_list allocations;
	UT_hash_handle hh;
};

extern const char *const drain_state_names[]; /* "", draining, drained */

const char *job_type_name(enum job_type type); /* "batch", … */
/* ERR_TYPE: not all of its parameters have defaults, so that it cannot be run, only dispatched. ERR_CONFLICT: a job of its name runs, and
 * is of another type. */
int job_check_run(const struct machine *machine, const struct definition *definition, struct error *error);
/* Whether a new build can be checked: ERR_INVALID, ERR_CONFLICT. */
int job_check_build(const struct machine *machine, const struct definition *definition, struct error *error);
/* How many tasks a service has once it is updated to this version: what was scaled stays so, unless it becomes a group. */
uint32_t job_next_count(const struct job *job, const struct definition *definition);
/* Where the volumes of a task are. Bit i stands for the job's volume i. */
struct volume_home {
	char node[256]; /* empty: none is bound to a node */
	uint32_t bound;
	uint32_t created;
	bool split; /* they are on different nodes */
	uint32_t moving;
	char moving_to[256];
	struct volume_version versions[JOB_VOLUMES_MAX];
};
/* Fails only if the catalog does. */
int machine_volume_home(const struct machine *machine, const struct definition *definition, uint32_t task,
                        struct volume_home *ret_home);
/* The unfinished allocation that has the volumes of this task on the node of this name, or on any if that is empty. */
struct allocation *machine_volume_writer(const struct machine *machine, struct slice job, uint32_t task,
                                         const char *node);
struct catalog_volume;
struct catalog_volume definition_volume(const struct definition *definition, uint32_t index, uint32_t task);
bool task_has_volume(const struct definition *definition, uint32_t task, const struct catalog_volume *volume);
msec job_backoff(const struct job_settings *settings, uint32_t failures);
bool allocation_is_up(const struct allocation *allocation); /* it runs, is wanted, and is healthy if it has a check */
/* Whether running the same version again is an update. */
bool job_retries_build(const struct job *job);
/* Whether a periodic job has a queued time whose run may start now. */
bool schedule_may_dequeue(const struct job *job);
/* Appends a warning for each active periodic job that could not start a workflow of this registration. */
void schedules_warn(const struct machine *machine, const struct registration *registration, bool runs_jobs,
                    struct buffer *out);
const struct job *machine_job(const struct machine *machine, uint64_t id);
/* The one that runs the call; NULL: none does. */
struct job *machine_job_of(const struct machine *machine, const struct call *call);
const struct job *machine_job_named(const struct machine *machine, struct slice name);
const struct allocation *machine_allocation(const struct machine *machine, uint64_t id);
/* All that have not ended, in the order of their ids; NULL at the end. */
const struct job *machine_jobs(const struct machine *machine);
/* Services, system and periodic jobs that have not been told to end; in the order in which they began, by `by_name.next`. */
const struct job *machine_jobs_named(const struct machine *machine);
const struct node_use *machine_node(const struct machine *machine, uint64_t id);
const struct node_use *machine_nodes(const struct machine *machine);

/* Whether it has the tasks of one build of a worker job, which is its parent. */
static inline bool job_is_build(const struct job *job)
{
	return job->parent != 0 && job->definition->job->worker.enabled;
}

/* Whether it runs an attempt of a process with resources (step_jobs.h). */
static inline bool job_is_step(const struct job *job)
{
	return job->definition->job->step_of != NULL;
}

/* Returns the index by which users and the catalog know a task. */
static inline uint32_t job_task_index(const struct job *job, uint32_t task)
{
	return job_index_of(&job->definition->job->indexes, task);
}

static inline bool job_is_personal(const struct job *job)
{
	return job->definition->job->owner.size != 0;
}

/* The tasks of such a group need not register. Its first task has the output and the client, and the group ends with it. */
static inline bool job_is_personal_group(const struct job *job)
{
	return job_is_personal(job) && job->definition->job->group;
}

/* The attempt of its job's call that an allocation runs. For a step with resources, each allocation is another one. */
static inline uint64_t allocation_call_attempt(const struct allocation *allocation)
{
	const struct job *job = allocation->job;
	return job->call.attempt + (job_is_step(job) ? allocation->attempt - 1 : 0);
}

/* Whether a lost task fails instead of starting again. By default, the job of a step leaves that to the step's retries. */
static inline bool job_fails_lost(const struct job *job, const struct job_settings *settings)
{
	return settings->fail_lost || (settings->fails_lost_by_default && job->call.of.ref == 0);
}

/* A run of a periodic job is a batch job, and the tasks of a build are a service. */
static inline enum job_type job_kind(const struct job *job)
{
	if (job->parent == 0)
		return job_declared_type(job->definition->job);
	return job_is_build(job) ? JOB_SERVICE : JOB_BATCH;
}

/* A run of a periodic job that starts a workflow. It has no tasks, and ends with its instance. */
static inline bool job_is_workflow_run(const struct job *job)
{
	return job->parent != 0 && job->definition->job->workflow.size != 0;
}

/* Whether the tasks of these two versions of a job are interchangeable. */
bool job_same_tasks(const struct machine *machine, const struct job_settings *one, const struct job_settings *other);

/* The version with which a task is started. While an update has failed or waits for promotion, this is the previous version, so
 * that crashes and node failures do not spread the new one. The tasks of a group cannot mix versions. */
static inline const struct definition *job_placed_definition(const struct job *job)
{
	const struct rollout *rollout = &job->rollout;
	bool held = rollout->kind == ROLLOUT_KIND_UPDATE &&
	            (rollout->state == ROLLOUT_FAILED || rollout->state == ROLLOUT_PAUSED);
	if (!held || rollout->previous == NULL || rollout->previous->job->group || job->definition->job->group)
		return job->definition;
	return rollout->previous;
}

/* Whether an update has neither completed nor been reverted, so that its tasks can have different versions. */
static inline bool job_mixes_versions(const struct job *job)
{
	const struct rollout *rollout = &job->rollout;
	return rollout->kind == ROLLOUT_KIND_UPDATE && rollout->previous != NULL && !rollout->previous->job->group &&
	       !job->definition->job->group && rollout->state != ROLLOUT_COMPLETED && rollout->state <= ROLLOUT_FAILED;
}

/* Whether a running update has placed all its canaries. Further tasks then start with the previous version. */
bool job_has_all_canaries(const struct machine *machine, const struct job *job);

static inline bool job_is_rolling_out(const struct job *job)
{
	return job->rollout.state == ROLLOUT_RUNNING;
}

/* Whether an update with canaries is under way or paused, and has not been promoted. */
static inline bool job_awaits_promotion(const struct job *job)
{
	return job_mixes_versions(job) && job->definition->job->update.canary > 0 && !job->rollout.promoted &&
	       job->rollout.state != ROLLOUT_FAILED;
}

/* Returns the other allocation of its task, or NULL. */
static inline const struct allocation *allocation_partner(const struct allocation *allocation)
{
	return allocation->replaces != NULL ? allocation->replaces : allocation->replacement;
}

/* Iterates from `job->allocations` over all unfinished allocations of a job, including replacements. */
static inline struct allocation *allocation_next(const struct allocation *allocation)
{
	if (allocation->replacement != NULL)
		return allocation->replacement;
	return (allocation->replaces != NULL ? allocation->replaces : allocation)->by_task.next;
}

/* Whether it passes its health check, or has none. The leader uses task_health (node/jobs/verdicts.h) instead. */
static inline bool allocation_passes_check(const struct allocation *allocation)
{
	return allocation->healthy || allocation->definition->job->check.kind == JOB_CHECK_NONE;
}

/* The same, but a worker's polls count as a check. */
static inline bool allocation_passes(const struct allocation *allocation)
{
	return allocation->definition->job->worker.enabled ? allocation->healthy : allocation_passes_check(allocation);
}

/* Whether a rollout has to replace it. */
static inline bool allocation_is_outdated(const struct allocation *allocation)
{
	const struct job *job = allocation->job;
	return allocation->definition != job->definition ||
	       (job->rollout.restart && allocation->id < job->rollout.first_allocation);
}

/* Whether a replacement may start while this allocation still runs. */
static inline bool allocation_may_overlap(const struct allocation *allocation)
{
	const struct job_settings *old = allocation->definition->job;
	const struct job_settings *new = job_placed_definition(allocation->job)->job;
	return job_kind(allocation->job) == JOB_SERVICE && !old->group && !new->group && !old->fence && !new->fence;
}

/* Whether the job's settings require that this allocation has exited before its replacement starts. */
static inline bool allocation_stops_first(const struct allocation *allocation)
{
	const struct job_settings *new = job_placed_definition(allocation->job)->job;
	return job_stops_first(new) ||
	       (new->update.stop_first == JOB_STOP_FIRST_UNSET &&job_stops_first(allocation->definition->job));
}

static inline bool job_is_over(enum job_state state)
{
	return state >= JOB_COMPLETED;
}

static inline bool allocation_is_over(enum allocation_phase phase)
{
	return phase >= ALLOCATION_COMPLETED;
}

/* Whether its node is to end it. */
static inline bool allocation_is_unwanted(const struct allocation *allocation)
{
	const struct job *job = allocation->job;
	return allocation->stopping || job->state == JOB_STOPPING ||
	       (job_kind(job) != JOB_SYSTEM && allocation->task >= job->count);
}

#endif
