/* The table of job settings. Include workflow/jobs/job.h to get it.
 *
 * A scalar setting is one row, and all of these come from it: its member in struct job_settings, which has the setting's
 * name, its default, its check, its conversion from a Compose file, its row in the catalog, and its way to the task. A test
 * compares docs/reference/job-settings.md with the table.
 *
 *   SCALAR(name, kind, least, most, default, first version, job types, more members of struct setting_rule)
 *   TASK(the same)    also sets the field `name` of TaskOrder (`name_ms` for a duration), and keeps the job off nodes that
 *                     are older than the first version unless the value is the default, which must be 0 in a new row,
 *                     because that is what an older leader sends
 *   OTHER(name, function that checks it, first version, job types, more members)
 *
 * The first version is that of the state machine (version.h); 0 is any. Settings are applied in the order of the rows, so a
 * function may rely on those above it. The order is also part of the hash that tells whether tasks must be replaced: add rows
 * at the end, and never move one. */
#ifndef CLUSTERD_WORKFLOW_JOBS_JOB_TABLE_H
#define CLUSTERD_WORKFLOW_JOBS_JOB_TABLE_H

#include "base/slice.h"
#include "base/time.h"
#include "records/version.h"

/* clang-format off */
#define JOB_SETTINGS(SCALAR, TASK, OTHER) \
	OTHER(type, job_type_setting, 0, ANY_JOB, .flags = YAML_WORDS | NOT_FOR_RUN) \
	OTHER(parameters, job_parameters, 0, BATCH_JOBS("only dispatched batch jobs take arguments")) \
	OTHER(exec, job_exec, 0, ANY_JOB) \
	OTHER(command, job_command, FEATURE_IMAGES, ANY_JOB) \
	OTHER(files, job_files, 0, ANY_JOB, .flags = MERGES_LIST) \
	OTHER(program, job_program, 0, ANY_JOB) \
	OTHER(env, job_env, 0, ANY_JOB, .flags = MERGES_OBJECT) \
	OTHER(count, job_count, 0, PLACED_JOBS, .flags = YAML_SCALARS | NOT_FOR_RUN | FOR_PEOPLE) \
	OTHER(placement, job_placement, 0, PLACED_JOBS, .flags = YAML_WORDS | FOR_PEOPLE) \
	OTHER(nodes, job_nodes, 0, ANY_JOB, .flags = FOR_PEOPLE) \
	OTHER(on, job_on, 0, ANY_JOB, .flags = FOR_PEOPLE) \
	SCALAR(max_per_node, INTEGER, 1, JOB_COUNT_MAX, 0, FEATURE_REPLICAS, PLACED_JOBS, .flags = IN_CATALOG | FOR_PEOPLE) \
	OTHER(secrets, job_secrets, FEATURE_SECRETS, ANY_JOB, .flags = MERGES_OBJECT) \
	OTHER(datacenter, job_datacenter, 0, ANY_JOB, .flags = FOR_PEOPLE) \
	SCALAR(priority, INTEGER, 1, JOB_PRIORITY_MAX, 50, 0, ANY_JOB, .flags = FOR_PEOPLE) \
	TASK(cpu, CORES, 0, JOB_CPU_MAX, 0, 0, ANY_JOB, .flags = FOR_PEOPLE) \
	TASK(cpu_limit, CORES, JOB_CPU_LIMIT_MIN, JOB_CPU_MAX, 0, FEATURE_ATTACHED_JOBS, ANY_JOB, .flags = FOR_PEOPLE) \
	TASK(memory, SIZE, 0, 0, 0, 0, ANY_JOB, .zero = "no limit", .flags = FOR_PEOPLE) \
	TASK(processes, INTEGER, 0, 1000000, 0, 0, ANY_JOB, .flags = FOR_PEOPLE) \
	TASK(disk, SIZE, 0, 0, 0, 0, ANY_JOB, .zero = "the node's default") \
	OTHER(user, setting_isolation, FEATURE_ISOLATION, ANY_JOB) \
	OTHER(sandbox, setting_isolation, FEATURE_ISOLATION, ANY_JOB, .flags = YAML_SCALARS) \
	OTHER(read_only, setting_isolation, FEATURE_ISOLATION, ANY_JOB) \
	OTHER(writable, setting_isolation, FEATURE_ISOLATION, ANY_JOB) \
	OTHER(image, setting_image, FEATURE_IMAGES, ANY_JOB) \
	OTHER(image_secret, setting_image_secret, FEATURE_IMAGES, ANY_JOB) \
	OTHER(ports, job_ports, 0, ANY_JOB, .flags = YAML_SCALARS | MERGES_OBJECT | NOT_FOR_RUN | FOR_PEOPLE) \
	OTHER(network, job_network, FEATURE_NETWORKS, ANY_JOB) \
	OTHER(aliases, job_aliases, FEATURE_NETWORKS, ANY_JOB, .flags = KEEPS_TASKS | MERGES_LIST | NOT_FOR_RUN) \
	OTHER(outbound, job_outbound, FEATURE_ATTACHED_JOBS, ANY_JOB, .flags = YAML_SCALARS) \
	OTHER(route, job_target, FEATURE_TEMPLATES, SERVING_JOBS, .flags = KEEPS_TASKS | NOT_FOR_RUN) \
	OTHER(metrics, job_target, FEATURE_TEMPLATES, ANY_JOB, .flags = KEEPS_TASKS | NOT_FOR_RUN) \
	OTHER(retries, job_retries, 0, ANY_JOB, .flags = YAML_SCALARS | YAML_WORDS | NOT_FOR_RUN | FOR_PEOPLE) \
	SCALAR(retries_within, DURATION, 1, JOB_DELAY_MAX, 0, 0, LASTING_JOBS("all attempts of a task count"), \
	       .flags = NOT_FOR_RUN) \
	SCALAR(backoff, DURATION, 0, JOB_DELAY_MAX, 1000, 0, ANY_JOB, .flags = FOR_PEOPLE) \
	SCALAR(backoff_max, DURATION, 0, JOB_DELAY_MAX, 60000, 0, ANY_JOB, .flags = FOR_PEOPLE) \
	TASK(timeout, DURATION, 1, DURATION_MAX_MS, 0, 0, \
	     BATCH_JOBS("it runs until it is stopped; use `health` to detect a hung task"), .flags = FOR_PEOPLE) \
	OTHER(stop_signal, job_stop_signal, 0, ANY_JOB, .flags = FOR_PEOPLE) \
	TASK(stop_grace, DURATION, 0, JOB_DELAY_MAX, 10000, 0, ANY_JOB, .flags = FOR_PEOPLE) \
	OTHER(health, job_health, 0, LASTING_JOBS("it runs to completion; use `timeout` to stop a hung attempt"), \
	      .flags = YAML_SCALARS | YAML_IMAGE | NOT_FOR_RUN) \
	OTHER(serves, job_serves, FEATURE_REPLICAS, SERVING_JOBS, .flags = YAML_SCALARS | NOT_FOR_RUN) \
	OTHER(group, job_group, 0, COUNTED_JOBS("its nodes change over time, but the tasks of a group start together"), \
	      .flags = YAML_WORDS | FOR_PEOPLE) \
	SCALAR(register_timeout, DURATION, 1, JOB_DELAY_MAX, 30000, 0, COUNTED_JOBS("only a `group` registers")) \
	TASK(workers, INTEGER, 1, JOB_WORKERS_MAX, 1, 0, ANY_JOB, .flags = FOR_PEOPLE) \
	OTHER(schedule, job_schedule, 0, SCHEDULED_JOBS, .flags = NOT_FOR_RUN) \
	OTHER(timezone, job_timezone, 0, SCHEDULED_JOBS, .flags = NOT_FOR_RUN) \
	OTHER(overlap, job_overlap, 0, SCHEDULED_JOBS, .flags = YAML_WORDS | NOT_FOR_RUN) \
	SCALAR(catch_up, BOOLEAN, 0, 1, true, FEATURE_SCHEDULE_CONTROL, SCHEDULED_JOBS, .flags = NOT_FOR_RUN) \
	OTHER(workflow, job_workflow, 3, PERIODIC_JOBS("only a periodic job starts a workflow")) \
	OTHER(args, job_args, 3, PERIODIC_JOBS("only a periodic job starts a workflow")) \
	OTHER(update, job_update_policy, 3, LASTING_JOBS("only services and system jobs are updated while they run"), \
	      .flags = KEEPS_TASKS | YAML_SCALARS | MERGES_OBJECT | NOT_FOR_RUN) \
	SCALAR(lost_after, DURATION, 0, JOB_DELAY_MAX, JOB_LOST_AFTER_UNSET, FEATURE_LOST_TASKS, ANY_JOB, .flags = FOR_PEOPLE) \
	OTHER(on_lost, job_on_lost, FEATURE_LOST_TASKS, ANY_JOB, .flags = YAML_WORDS | NOT_FOR_RUN | FOR_PEOPLE) \
	SCALAR(fence, BOOLEAN, 0, 1, false, FEATURE_LOST_TASKS, ANY_JOB, .apply = job_fence) \
	OTHER(needs, job_needs, FEATURE_STOP_FIRST, ANY_JOB, .flags = KEEPS_TASKS | YAML_WORDS) \
	OTHER(volumes, job_volumes, FEATURE_VOLUMES, ANY_JOB) \
	OTHER(templates, job_templates, FEATURE_TEMPLATES, ANY_JOB, .flags = MERGES_OBJECT) \
	OTHER(on_change, job_on_change, FEATURE_TEMPLATES, ANY_JOB, .flags = NOT_FOR_RUN) \
	OTHER(prepare, job_worker_prepare, FEATURE_BUILDS, ANY_JOB, .flags = NOT_FOR_RUN) \
	OTHER(move, job_worker_move, FEATURE_FIRST_BUILD, ANY_JOB, .flags = YAML_WORDS | NOT_FOR_RUN) \
	OTHER(idle, job_worker_idle, FEATURE_BUILDS, ANY_JOB, .flags = NOT_FOR_RUN) \
	OTHER(workflows, job_worker_workflows, FEATURE_BUILDS, ANY_JOB, .flags = NOT_FOR_RUN) \
	OTHER(init, job_init, FEATURE_CONTAINERS, ANY_JOB, .flags = YAML_SCALARS) \
	OTHER(stop_children, job_stop_children, FEATURE_CONTAINERS, ANY_JOB, .flags = YAML_SCALARS | FOR_PEOPLE) \
	OTHER(root_disk, job_root_disk, FEATURE_CONTAINERS, ANY_JOB, .flags = YAML_SCALARS) \
	OTHER(read_only_root, job_read_only_root, FEATURE_CONTAINERS, ANY_JOB, .flags = YAML_SCALARS) \
	OTHER(directory, job_directory, FEATURE_CONTAINERS, ANY_JOB, .flags = YAML_IMAGE) \
	OTHER(host_name, job_host_name, FEATURE_CONTAINERS, ANY_JOB) \
	OTHER(hosts, job_hosts, FEATURE_CONTAINERS, ANY_JOB) \
	OTHER(project, job_project, FEATURE_CONTAINERS, ANY_JOB) \
	TASK(attached, BOOLEAN, 0, 1, false, FEATURE_ATTACHED_JOBS, \
	     ONLY_JOBS(1U << JOB_BATCH, "a client attaches to a single command"), .flags = FOR_PEOPLE) \
	SCALAR(end_alone, BOOLEAN, 0, 1, false, FEATURE_ATTACHED_JOBS, \
	       ONLY_JOBS(1U << JOB_SERVICE, "only the tasks of a service can"), .apply = job_end_alone, .flags = NOT_FOR_RUN) \
	SCALAR(restart_on_success, BOOLEAN, 0, 1, true, FEATURE_CONTAINERS, \
	       ONLY_JOBS(1U << JOB_SERVICE, "only a service with one task can end in that way"), \
	       .apply = job_restart_on_success, .flags = NOT_FOR_RUN) \
	OTHER(file_modes, job_file_modes, FEATURE_CONTAINERS, ANY_JOB, .flags = MERGES_OBJECT) \
	OTHER(mounts, job_mounts, FEATURE_CONTAINERS, ANY_JOB, .flags = MERGES_OBJECT) \
	OTHER(backup, job_backup, FEATURE_CONTAINERS, ANY_JOB, .flags = KEEPS_TASKS | YAML_WORDS | NOT_FOR_RUN) \
	OTHER(capabilities, job_capabilities, FEATURE_CONTAINERS, ANY_JOB) \
	OTHER(allow_calls, job_allow_calls, FEATURE_ALLOW_CALLS, ANY_JOB) \
	OTHER(ulimits, job_ulimits, FEATURE_CONTAINERS, ANY_JOB, .flags = YAML_SCALARS | YAML_WORDS) \
	OTHER(sysctls, job_sysctls, FEATURE_CONTAINERS, ANY_JOB) \
	OTHER(keys, job_keys, FEATURE_REPLICAS, ANY_JOB, .flags = YAML_SCALARS | NOT_FOR_RUN) \
	OTHER(gpus, job_gpus, FEATURE_RESOURCES, ANY_JOB, .flags = YAML_SCALARS | FOR_PEOPLE) \
	OTHER(resources, job_resources, FEATURE_RESOURCES, ANY_JOB, .flags = YAML_SCALARS | FOR_PEOPLE) \
	SCALAR(max_failures, INTEGER, 0, JOB_FAILURES_MAX, 0, FEATURE_ARRAYS, \
	       BATCH_JOBS("its tasks are restarted; see `retries` and `end_alone`"), .apply = job_max_failures, \
	       .flags = NOT_FOR_RUN | FOR_PEOPLE) \
	OTHER(timeout_signal, job_timeout_signal, FEATURE_PEOPLE, BATCH_JOBS("it has no `timeout`"), .flags = FOR_PEOPLE) \
	OTHER(indexes, job_indexes_setting, FEATURE_PEOPLE, BATCH_JOBS("its tasks are numbered from 0"), \
	      .flags = NOT_FOR_RUN | FOR_PEOPLE) \
	SCALAR(max_running, INTEGER, 1, JOB_COUNT_MAX, 0, FEATURE_PEOPLE, BATCH_JOBS("all its tasks run"), \
	       .apply = job_max_running, .flags = NOT_FOR_RUN | FOR_PEOPLE) \
	OTHER(after, job_after, FEATURE_PEOPLE, ONLY_JOBS(1U << JOB_BATCH, "use `needs`"), \
	      .flags = YAML_SCALARS | NOT_FOR_RUN | FOR_PEOPLE) \
	SCALAR(paused, BOOLEAN, 0, 1, false, FEATURE_PEOPLE, ONLY_JOBS(1U << JOB_BATCH, "only a batch job can begin paused"), \
	       .flags = NOT_FOR_RUN | FOR_PEOPLE) \
	SCALAR(serial, BOOLEAN, 0, 1, false, FEATURE_PEOPLE, ONLY_JOBS(1U << JOB_BATCH, "only batch jobs share a name"), \
	       .flags = NOT_FOR_RUN | FOR_PEOPLE) \
	SCALAR(requeue, BOOLEAN, 0, 1, true, FEATURE_PEOPLE, BATCH_JOBS("its tasks always start again"), \
	       .apply = job_requeue, .flags = NOT_FOR_RUN | FOR_PEOPLE) \
	OTHER(trusted, setting_trusted, FEATURE_DEFAULT_ISOLATION, ANY_JOB, .flags = YAML_SCALARS) \
	OTHER(access, job_access, FEATURE_DEFAULT_ISOLATION, ANY_JOB, .flags = YAML_WORDS) \
	OTHER(script, job_script, FEATURE_SCRIPTS, ANY_JOB) \
	SCALAR(delay, DURATION, 0, DURATION_MAX_MS, 0, FEATURE_BATCH_STARTS, \
	       ONLY_JOBS(1U << JOB_BATCH, "only a batch job can begin later"), .flags = NOT_FOR_RUN | FOR_PEOPLE) \
	SCALAR(task_ids, BOOLEAN, 0, 1, false, FEATURE_BATCH_STARTS, \
	       ONLY_JOBS(1U << JOB_BATCH, "only the tasks of an array can have ids"), .flags = NOT_FOR_RUN | FOR_PEOPLE)

#define SETTING_SKIP(...)

/* The job types that may have a setting, and why the others may not. */
#define ANY_JOB .types = 0
#define ONLY_JOBS(bits, reason) .types = (bits), .why = (reason)
#define BATCH_JOBS(reason) ONLY_JOBS(1U << JOB_BATCH | 1U << JOB_PERIODIC, reason)
#define LASTING_JOBS(reason) ONLY_JOBS(1U << JOB_SERVICE | 1U << JOB_SYSTEM, reason)
#define COUNTED_JOBS(reason) ONLY_JOBS(~(1U << JOB_SYSTEM), reason)
#define PERIODIC_JOBS(reason) ONLY_JOBS(1U << JOB_PERIODIC, reason)
#define PLACED_JOBS COUNTED_JOBS("it runs one task on every matching node")
#define SERVING_JOBS LASTING_JOBS("only services and system jobs receive traffic")
#define SCHEDULED_JOBS PERIODIC_JOBS("only a periodic job runs on a schedule")

/* The kinds of scalars, with the type of the member and the name of the field in TaskOrder. */
enum setting_kind { SETTING_OTHER, SETTING_BOOLEAN, SETTING_INTEGER, SETTING_CORES, SETTING_SIZE, SETTING_DURATION };
#define SETTING_BOOLEAN_TYPE bool
#define SETTING_BOOLEAN_FIELD(name) name
#define SETTING_INTEGER_TYPE uint32_t
#define SETTING_INTEGER_FIELD(name) name
#define SETTING_CORES_TYPE uint32_t /* in thousandths */
#define SETTING_CORES_FIELD(name) name
#define SETTING_SIZE_TYPE uint64_t /* in bytes; every size is 0 or from 1 MiB to 1024 TiB, so the row has no range */
#define SETTING_SIZE_FIELD(name) name
#define SETTING_DURATION_TYPE msec
#define SETTING_DURATION_FIELD(name) name##_ms
/* clang-format on */

enum setting_flag {
	KEEPS_TASKS = 1, /* changing it replaces no task */
	IN_CATALOG = 2,  /* a scalar that the table job_setting shows unless it has its default */
	NOT_STRICT = 4,  /* a TASK that a node with sandbox-strict refuses unless it has its default */
	/* These say how `x-clusterd` of a Compose file is converted. */
	YAML_SCALARS = 8,   /* a text that looks like a number or a Boolean is one; implied for scalars */
	YAML_WORDS = 16,    /* a text in lower case is a word */
	YAML_IMAGE = 32,    /* only the text "image" is */
	MERGES_OBJECT = 64, /* an object is added to what the service's other keys give */
	MERGES_LIST = 128,  /* a list is */
	NOT_FOR_RUN = 256,  /* the job of `compose run` does not get it */
	/* A personal job may have it. It must give no rights, files or secrets that the job's owner lacks. */
	FOR_PEOPLE = 512,
};

struct setting_context;
struct syntax_setting;

/* A row of this table, or of that of processes. */
struct setting_rule {
	const char *name;
	/* Checks and stores the value. A scalar needs one only to check more, after its value was stored. */
	void (*apply)(struct setting_context *context, const struct syntax_setting *setting);
	unsigned since;  /* the state machine version that introduced it; 0: the first */
	unsigned types;  /* of jobs that it fits: 1 << JOB_…; 0: all */
	const char *why; /* it fits no others */
	unsigned flags;
	enum setting_kind kind;
	bool for_task;
	size_t offset; /* of a scalar's member */
	int64_t least;
	int64_t most;
	int64_t preset;
	const char *zero; /* what a size of 0 means */
};

extern const struct setting_rule job_rules[];
extern const size_t job_rule_count;

/* The flags of a setting, with those that its kind implies; 0 if there is no such setting. */
unsigned job_setting_flags(const char *name);
/* The value of a scalar in a struct job_settings or struct process_settings. */
int64_t setting_scalar(const struct setting_rule *rule, const void *settings);

#endif
