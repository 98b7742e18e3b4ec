/* What a job declares: `job NAME { … }`, checked, with its defaults filled in. Part of a definition (DEFINITION_JOB); lives as long
 * as its unit. Defaults that a setting of the cluster may change one day are filled in when the job is registered, never later, so
 * that a version of a job means the same for ever. */
#ifndef CLUSTERD_WORKFLOW_JOB_H
#define CLUSTERD_WORKFLOW_JOB_H

#include "base/slice.h"
#include "base/time.h"
#include "workflow/definitions/definition.h"
#include "workflow/jobs/job_indexes.h"
#include "workflow/jobs/job_networks.h"
#include "workflow/jobs/job_table.h"
#include "workflow/jobs/template.h"
#include "workflow/steps/resources.h"

#define PROJECT_TEXT_SIZE_MAX 256 /* of the name of a project or service */
#define JOB_COUNT_MAX 1000000u /* allocations of one job */
#define JOB_FAILURES_MAX 100000U /* `job retry` writes a row for each of them in one command */
#define JOB_PORTS_MAX 16u      /* of one allocation */
#define JOB_NODES_MAX 256u     /* that one job is pinned to */
#define JOB_CONSTRAINTS_MAX 32u
#define JOB_NEEDS_MAX 32u
#define JOB_AFTER_MAX 2000u
#define JOB_PREEMPTION_DISTANCE 10u /* A job preempts tasks whose priority is lower by at least this. */
#define JOB_VOLUMES_MAX 16u       /* of one task */
#define JOB_VOLUME_TASKS_MAX 256u /* of a job that has volumes */
#define VOLUME_NAME_SIZE_MAX 128u
#define JOB_PRIORITY_MAX 100u
#define JOB_CPU_MAX 1000000u /* thousandths of a processor */
#define JOB_MEMORY_MIN (UINT64_C(1) << 20) /* bytes */
#define JOB_MEMORY_MAX (UINT64_C(1) << 50)
#define JOB_DELAY_MAX (24 * 3600 * 1000)
#define JOB_CHECK_INTERVAL_MIN 100
#define JOB_CHECK_FAILURES_MAX 1000u
#define JOB_WORKERS_MAX 4096u /* threads of one process */
#define JOB_NAME_SIZE_MAX 64u /* of a port, a node, a tag, a datacenter, a zone */
#define JOB_SCHEDULE_SIZE_MAX 256u
#define JOB_PROGRAM_SIZE_MAX UINT32_MAX /* bytes; a node may take less (program-max) */
#define JOB_PROGRAM_HASH_SIZE 64u       /* hex digits of SHA-256 */
#define JOB_PROGRAM_NODES_MAX 16u

enum job_type {
	JOB_BATCH,    /* each of its `count` tasks runs to an exit code of 0, once */
	JOB_SERVICE,  /* `count` of it run all the time */
	JOB_SYSTEM,   /* one on every node that fits */
	JOB_PERIODIC, /* a batch job that is begun by its schedule */
	JOB_WORKER,   /* only from job_declared_type and job_kind: its settings have the type JOB_SERVICE */
};

enum job_placement {
	JOB_SPREAD, /* the default of services: where the fewest of this job are, then where most is free */
	JOB_PACK,   /* the default of batch jobs: where the least is left */
	JOB_RANDOM, /* on so many nodes that are not the same one, drawn evenly; as many as there are tasks, or it is refused */
	JOB_PINNED, /* task i on the i-th of `nodes` */
};

/* It is time, and the last one still runs. */
enum job_overlap {
	JOB_OVERLAP_SKIP, /* the default */
	JOB_OVERLAP_ALLOW,
	JOB_OVERLAP_REPLACE,
};

/* One process of a group has ended before its time. */
enum job_group_policy {
	JOB_GROUP_RESTART, /* all of the group are ended, and begun again together, as `retries` says */
	JOB_GROUP_STOP,    /* all of the group are ended, and the job has failed */
};

enum job_stop_first { JOB_STOP_FIRST_UNSET, JOB_STOP_FIRST_ON, JOB_STOP_FIRST_OFF };

#define JOB_DRAIN_UNSET (-1)
#define JOB_DRAIN_DEFAULT_MS 2000 /* of a service with ports */

/* How a new version replaces the tasks of a service or system job: `update = {…}`. */
struct job_update {
	uint32_t max_parallel; /* tasks that are replaced concurrently; default 1 */
	msec min_healthy;      /* how long a new task must be healthy before it counts; default 10 s */
	msec deadline;         /* the rollout fails after this long without progress; default 5 min */
	bool auto_revert;      /* a failed update returns to the previous version */
	uint32_t canary;       /* new tasks to start before waiting for `job promote`; default 0 */
	enum job_stop_first stop_first;
	msec drain;            /* from leaving the endpoints to the stop signal; or JOB_DRAIN_UNSET */
};

#define JOB_MONITOR_MS 5000 /* replaces a min_healthy of 0 in an update of a project's service without a check */
#define JOB_LOST_AFTER_UNSET (-1)
#define JOB_FENCE_DEFAULT_MS 20000
#define JOB_FENCE_MIN_MS 1000
#define JOB_CPU_LIMIT_MIN 10u /* the kernel's least quota, in thousandths of a processor */
#define JOB_ATTACHED_KEY "clusterd/compose/" /* followed by its name: an `attached` job is stopped when this key is deleted */
#define JOB_OPTIONS_KEY "clusterd/options/" /* followed by its name: the options of the command that has made the job */
#define JOB_KEYS_PREFIX "clusterd/jobs/" /* followed by its name and a slash: the keys of a job with `keys` */

/* The node turns a JOB_CHECK_IMAGE into a JOB_CHECK_EXEC. Until then, 0 in one of its numbers stands for the image's. */
enum job_check_kind { JOB_CHECK_NONE, JOB_CHECK_EXEC, JOB_CHECK_TCP, JOB_CHECK_HTTP, JOB_CHECK_IMAGE };

struct job_port {
	struct slice name; /* lower case; CLUSTERD_PORT_<NAME> in the environment */
	uint16_t number;   /* 0: a free one of the node's range */
};

struct job_volume {
	struct slice name;
	struct slice path; /* absolute in a sandbox, or relative to the working directory */
	bool shared;       /* by all tasks of all jobs that mount a shared volume of this name */
	bool read_only;
	bool copy;         /* while it is empty, it is filled from the image */
	struct slice seed; /* the file or directory in `files` with which it starts; empty: none */
	bool has_import;   /* the mount has `import`, which may be empty */
	struct slice import;  /* the upload that the volume gets before the task starts (process/volume_import.h) */
	struct slice subpath; /* the part of the volume that is mounted; empty: all */
};

#define VOLUME_IMPORT_SIZE_MAX 63U
bool volume_import_is_valid(struct slice name);

/* A volume is identified by a job's name, its own name and a task's number. A shared one has this in place of the job's
 * name, which no job can have, and the number 0. */
#define SHARED_VOLUME_JOB "all-jobs"
/* Compose mounts an empty volume at this path only to keep services on one node. */
#define COMPOSE_ANCHOR_PATH "/.compose-node"

static inline struct slice volume_job_name(const struct job_volume *volume, struct slice job)
{
	return volume->shared ? SLICE(SHARED_VOLUME_JOB) : job;
}

static inline uint32_t volume_task(const struct job_volume *volume, uint32_t task)
{
	return volume->shared ? 0 : task;
}

/* Whether the name of a volume, or of its job, can be part of a path. */
bool volume_name_is_valid(struct slice name);
bool volume_path_is_valid(struct slice path);

struct job_check {
	enum job_check_kind kind;
	struct command_word *exec; /* EXEC; literals */
	uint32_t exec_count;
	uint32_t port;     /* TCP, HTTP: its index in `ports` */
	uint16_t private_port; /* instead: its number, for a job in a network; 0: `port` applies */
	struct slice path; /* HTTP: begins with "/"; a status of 200 to 399 is well */
	msec interval;     /* default 10 s, at least 100 ms */
	msec timeout;      /* default 2 s */
	uint32_t failures; /* in a row, until it is unwell and is restarted; default 3 */
	bool no_restart;   /* `restart: false`: failures only make it unhealthy */
	msec grace;        /* after its start, failures do not count so long; default 10 s */
};

struct job_tag {           /* on = ["gpu", "zone=b", "!old"] */
	struct slice text; /* as the node has it: "gpu" or "zone=b" */
	bool without;      /* nodes must not have it */
};

/* One that was submitted: kept by its hash on the nodes that need it, beside the log, not in it. */
struct job_program {
	struct slice path;  /* the name of the file in the working directory; empty: there is none */
	struct slice hash;  /* SHA-256 of its bytes, in hex */
	uint64_t size;      /* bytes */
	struct slice *at;   /* nodes that had it first */
	uint32_t at_count;
};

#define WORKER_TASKS_MAX 10000u /* of one build */
#define WORKER_BUILD_VARIABLE "CLUSTERD_BUILD"
#define WORKER_EXIT_REPLACE 79 /* the exit code with which a task of a worker job asks to be replaced */

/* Whether instances of old builds move to the current one without being asked. */
enum job_move { JOB_MOVE_UNSTATED, JOB_MOVE_AUTOMATIC, JOB_MOVE_NEVER };

/* What `type = worker` adds to a service. Its `count` is the least number of tasks. */
struct job_worker {
	bool enabled;
	uint32_t max;
	msec idle;
	enum job_move move;
	struct slice workflows; /* records/name_patterns.h; no data: its functions may use everything */
	struct slice prepare;   /* a shell command that runs once for each build on each node; empty: none */
};

/* A job that was stopped has failed. With AFTER_EACH, each task waits for the success of the task that has its index. */
enum job_outcome { AFTER_SUCCESS, AFTER_FAILURE, AFTER_END, AFTER_EACH };

/* One condition of the setting `after`. */
struct job_condition {
	uint64_t job;
	enum job_outcome outcome;
};

/* The role of a task's token. The numbers are sent in TaskOrder. */
enum job_access { ACCESS_UNSET, ACCESS_NONE, ACCESS_VIEW, ACCESS_READ, ACCESS_WORK, ACCESS_WRITE };

struct job_settings {
#define MEMBER(name, kind, ...) SETTING_##kind##_TYPE name;
	JOB_SETTINGS(MEMBER, MEMBER, SETTING_SKIP)
#undef MEMBER
	enum job_type type;
	struct job_worker worker;
	const struct definition *step_of; /* the process whose attempt it runs (workflow/jobs/step_job.h); else NULL */
	struct slice owner; /* A personal job runs as this Unix user (personal_settings.h). It is empty for other jobs. */
	bool is_confined;   /* See struct personal_job for these two. */
	bool by_writer;
	struct slice partition; /* Only a personal job or a person's step has one. Its tag is then in `on`. */
	struct slice refusal;   /* If the policy refuses a person's step, its task fails with this text. */
	bool starts_once;       /* A task that is preempted or drained fails, instead of starting again. */
	enum job_access access;
	/* The job has no `access`, and is no older than FEATURE_TASK_LIMITS. If its node gives a task the role `write`,
	 * node/api/access.c therefore refuses the requests that could get that task another secret. */
	bool has_limited_token;
	struct command_word *exec; /* at least one word; a parameter's name stands for its value */
	uint32_t exec_count;
	struct process_file *files;
	uint32_t file_count;
	struct job_program program;
	struct process_variable *env;
	uint32_t env_count;
	struct secret_uses secrets;
	struct job_templates templates;
	struct job_target *routes;
	uint32_t route_count;
	struct job_target metrics;
	uint32_t count; /* tasks; SYSTEM: 1, on each node. default 1 */

	enum job_placement placement;
	struct slice *nodes; /* names, ids or hosts; none twice. PINNED: all of them; else only these may be taken */
	uint32_t node_count;
	struct job_tag *on;
	uint32_t on_count;
	struct slice datacenter; /* empty: any */
	struct isolation_settings isolation;
	struct job_port *ports;
	uint32_t port_count;
	uint32_t port_addresses[JOB_PORTS_MAX]; /* the IPv4 address on which each is published; 0: the default */
	struct job_networks networks;
	struct resource_request resources; /* `gpus` and `resources` */

	/* BATCH, PERIODIC: further attempts of a task; default 2. SERVICE, SYSTEM: restarts within `retries_within`; default
	 * JOB_UNLIMITED. */
	uint32_t retries;
	int timeout_signal; /* The command gets this signal before its timeout. 0: it gets none. */
	msec timeout_signal_before;
	int stop_signal;        /* `stop_signal = "TERM"`; default SIGTERM */
	bool stop_alone;        /* `stop_children = false`: the signal goes to the command, not to its process group */
	struct job_check check; /* `health = {tcp: "http", interval: 5s}`; SERVICE, SYSTEM */
	struct job_check serves; /* unless its kind is NONE, it alone selects the tasks that the job's name leads to */
	struct slice keys;       /* the prefix of the keys that its tasks get a token for; empty: none */

	/* `group = restart | stop`: its tasks are one group (Strymon's worker groups): all are placed and begun together, and the
	 * job runs when all of them have registered. */
	bool group;
	enum job_group_policy group_policy;

	struct slice schedule; /* PERIODIC: five fields, as cron(5) has them, or "@hourly" … */
	struct slice timezone; /* "Europe/Vienna"; default "UTC" */
	enum job_overlap overlap;
	struct slice workflow; /* PERIODIC: the workflow that each run starts instead of tasks; empty: none */
	struct slice args;     /* its arguments, a JSON object */

	bool fail_lost;  /* `on_lost = fail` */
	bool fails_lost_by_default; /* It has `retries = 0`, and no `on_lost`. See job_fails_lost. */
	struct job_update update;
	struct slice *needs; /* names of jobs that must be ready before a task is placed */
	uint32_t need_count;
	struct job_condition *after;
	uint32_t after_count;
	struct job_indexes indexes;
	uint32_t started_needs; /* bit N: it is enough that job N has started */
	struct slice project;   /* `project = {name: …, service: …}`; both are empty without it */
	struct slice project_service;
	struct slice backup; /* the method of each volume as a JSON object; empty without the setting */
	struct job_volume *volumes; /* they imply `update.stop_first` */
	uint32_t volume_count;
	uint64_t task_hash; /* see job_same_tasks */
	struct slice key_settings; /* BATCH: those with KEY_ROLE_SETTING (step_key.h), as text */
};
#define JOB_UNLIMITED UINT32_MAX

static inline enum job_type job_declared_type(const struct job_settings *settings)
{
	return settings->worker.enabled ? JOB_WORKER : settings->type;
}

/* The Unix user whose share the job counts towards: that of a personal job, or of a step in a person's namespace. */
static inline struct slice job_person(const struct job_settings *settings)
{
	return settings->isolation.is_of_person ? settings->isolation.user : settings->owner;
}

/* Whether an old task must have exited before its replacement starts, because both would write the same files. */
static inline bool job_stops_first(const struct job_settings *settings)
{
	return settings->update.stop_first == JOB_STOP_FIRST_ON ||
	       (settings->update.stop_first == JOB_STOP_FIRST_UNSET && settings->isolation.writable_count > 0);
}

/* Whether the tasks stay on the nodes where they have written to host paths. node/jobs/host_paths.c has the exceptions. */
static inline bool job_stays_with_paths(const struct job_settings *settings)
{
	const struct container_settings *container = &settings->isolation.container;
	bool writes = settings->isolation.writable_count > 0;
	for (uint32_t i = 0; i < container->mount_count; i++)
		writes = writes || (container->mounts[i].from == MOUNT_FROM_HOST && !container->mounts[i].read_only);
	return writes && settings->type == JOB_SERVICE && !settings->group && settings->placement != JOB_RANDOM;
}

/* Whether a task may have data that ties it to one node. */
static inline bool job_may_have_data(const struct job_settings *settings)
{
	return settings->volume_count > 0 || job_stays_with_paths(settings);
}

/* Whether a task returns to the node on which it ran before. */
static inline bool job_has_homes(const struct job_settings *settings)
{
	if (job_may_have_data(settings))
		return true;
	return settings->type == JOB_SERVICE && !settings->group && settings->placement != JOB_RANDOM &&
	       (settings->fence || job_stops_first(settings));
}

/* Its name is empty if the definition has no image. */
static inline const struct image_settings *definition_image(const struct definition *definition)
{
	return definition->kind == DEFINITION_JOB ? &definition->job->isolation.image : &definition->settings.isolation.image;
}

/* The tag that the leader gives to nodes older than this version of the state machine, which would ignore its settings. */
struct slice job_tag_before(unsigned version);
#define TAG_BEFORE "clusterd.before-" /* Each such tag begins with this. */
/* Returns a copy of the job's `on` with one more entry, which excludes the tag. */
struct job_tag *job_tags_without(const struct job_settings *job, struct slice tag, struct arena *arena);

/* Fills in the defaults for the job's type. */
void job_set_defaults(struct job_settings *job);
bool job_is_zone_name(struct slice name);

/* The index of the port with this name, or with this CLUSTERD_PORT_ variable; -1 if there is none. */
int job_port_named(const struct job_settings *settings, struct slice name);
int job_port_of_variable(const struct job_settings *settings, struct slice variable);
bool job_routes_to(const struct job_settings *settings, struct slice port_name);

/* Appends the arguments with which a periodic job starts `workflow` for the time `due`. ERR_TYPE: they do not fit. */
int job_workflow_args(uint64_t version, const struct job_settings *settings, const struct definition *workflow, msec due,
                      struct buffer *out, struct error *error);

#endif
