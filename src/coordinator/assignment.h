/* The messages between a node and the executor of its tasks: the assignment of a task, and the report on its state. They are
 * declared here so that the node, which does no I/O, needs no header of the executor. */
#ifndef CLUSTERD_COORDINATOR_ASSIGNMENT_H
#define CLUSTERD_COORDINATOR_ASSIGNMENT_H

#include "base/volume_stamp.h"
#include "workflow/job.h"

/* Whether what a task has printed on stdout is a result, and how it is read (enum stdout_form + 1). */
enum task_output { TASK_OUTPUT_NONE, TASK_OUTPUT_JSON, TASK_OUTPUT_TEXT, TASK_OUTPUT_LINES, TASK_OUTPUT_UNIT };

/* What became of that. */
enum task_outcome {
	TASK_OUTCOME_NONE,
	TASK_OUTCOME_VALUE, /* a JSON value */
	TASK_OUTCOME_FAULT, /* why it is none, for a person */
};

/* The workflow call that a task runs; zeroed if there is none. */
struct allocation_call {
	uint64_t instance;
	uint32_t ref;
	uint32_t attempt;
	struct slice process;
	struct slice result_path;  /* empty: the result is on stdout */
	struct slice result_files; /* a shape of workflow/types/file_value.h */
};

#define ALLOCATION_TEMPLATE_PURPOSE "template" /* of the envelopes below */

struct allocation_template {
	struct slice path;
	struct slice content;
	bool secret; /* the content is an envelope */
};

/* As TaskTemplates in wire.proto. */
struct allocation_templates {
	struct allocation_template files[TEMPLATES_MAX];
	uint32_t count;
	struct slice failure;
	struct slice secrets;
	int signal;
	bool restart;
};

/* What the group has decided. Everything that the node needs is in it: agents have no catalog. Kept in the allocation's directory
 * (file `order`, JSON), so that it is known after a restart. Borrowed during the call. */
struct allocation_prepare {
	struct slice command; /* for a shell; empty: none */
	uint64_t hash;        /* tells two builds with one version apart, as after a restore */
	const uint32_t *kept; /* the versions of the job's builds that may run again */
	uint32_t kept_count;
};

struct allocation_order {
	uint64_t id; /* of the allocation, never given twice */
	uint64_t job;
	struct slice job_name;
	uint32_t version;
	uint32_t task;    /* index, from 0 */
	uint32_t count;   /* tasks of the job */
	uint32_t attempt; /* from 1 on */
	bool begun;       /* the group knows that it has begun: if it is not known here, it is lost */
	const struct slice *argv;
	uint32_t argv_count;
	const struct process_variable *env;
	uint32_t env_count;
	struct slice secrets; /* a bundle of wire/crypto/user_secret.h; empty: none */
	const struct process_file *files;
	uint32_t file_count;
	struct job_program program;
	struct allocation_prepare prepare;
	/* NULL if it has none. */
	const struct allocation_templates *templates;
	const struct slice *hosts; /* HOST:PORT of each task of a group, in order of their indices */
	uint32_t host_count;
	const struct job_port *ports; /* with their numbers */
	uint32_t port_count;
	uint32_t assigned_ports; /* bit i: the scheduler chose the number of ports[i] */
	const struct job_volume *volumes;
	uint32_t volume_count;
	uint32_t created_volumes; /* bit i: volumes[i] has been used, so the task must wait if it is missing */
	struct volume_version volume_versions[JOB_VOLUMES_MAX]; /* in the catalog */
	uint32_t cpu;
	uint32_t cpu_limit;
	bool attached; /* as in struct job_settings */
	uint64_t memory;
	uint64_t processes; /* with their threads; 0: as the node says */
	uint64_t disk;      /* bytes in work/; 0: as the node says */
	struct isolation_settings isolation;
	int stop_signal;
	bool stop_alone; /* as in struct job_settings */
	msec stop_grace;
	msec timeout;  /* 0: none */
	msec deadline; /* on the node's clock: the task is killed then unless this is extended; 0: it is not fenced */
	struct allocation_call call;
	struct job_check check;
	struct job_check serving_check;
	struct slice keys; /* as in struct job_settings */
	uint32_t workers;
	bool serves;             /* it is a task of a worker job */
	bool approved;           /* see INGRESS_APPROVAL */
	enum task_output output; /* of a batch job: reported with the end, when the exit code is 0 */
	uint64_t output_max;     /* bytes of it; what has printed more has failed */
};

enum allocation_state {
	ALLOCATION_STARTING,
	ALLOCATION_RUNNING,
	ALLOCATION_STOPPING,
	ALLOCATION_ENDED,
};

/* The start of the text of a task that is reported as lost without having run, so that it is placed again. The port follows. */
#define ALLOCATION_PORT_IN_USE "not started: another program uses port "

/* Release 0.3 has no field `declined`. In its reports and its log entries, only this text says so. */
static inline bool declined_in_release_0_3(struct slice text)
{
	struct slice prefix = SLICE(ALLOCATION_PORT_IN_USE);
	return text.size >= prefix.size && slice_equal((struct slice){text.data, prefix.size}, prefix);
}

/* Why a task that is reported as starting cannot start yet. Sent in a TaskReport message. */
enum task_wait {
	TASK_WAIT_NONE,
	TASK_WAIT_VOLUME_MISSING,
	TASK_WAIT_VOLUME_OUTDATED,
	TASK_WAIT_VOLUME_EXPORTED,
	TASK_WAIT_VOLUME_STRAY,
	TASK_WAIT_VOLUME_IN_DOUBT,
	TASK_WAITS,
};

/* The start of the text of such a task. The volume's path follows. Release 0.3 sends and understands only these. */
#define ALLOCATION_VOLUME_MISSING "waiting for the missing volume "
#define ALLOCATION_VOLUME_OUTDATED "waiting because a move has outdated the volume "
#define ALLOCATION_VOLUME_EXPORTED "waiting for the export of the volume "
#define ALLOCATION_VOLUME_STRAY "waiting for a task of another data directory to release the volume "
#define ALLOCATION_VOLUME_IN_DOUBT "waiting because the catalog has another stamp than the directory " /* since 0.6 */

/* The result of the check `serves`. Sent in a TaskReport message. */
enum task_serving { TASK_SERVING_UNKNOWN, TASK_SERVING_NO, TASK_SERVING_YES };

struct allocation_report {
	uint64_t id;
	uint64_t job;
	uint32_t task;
	enum allocation_state state;
	enum task_wait wait; /* STARTING */
	bool checked;        /* RUNNING: it has a health check that has answered */
	bool healthy;
	enum task_serving serving; /* RUNNING */
	bool outdated;             /* RUNNING: a template has changed, and it needs a restart */
	bool lost;                 /* ENDED: nobody knows how */
	bool declined;             /* and `lost`: the node gave it back without starting it */
	int exit_code;             /* ENDED; −1: by a signal, or not started */
	int exit_signal;
	bool told;        /* ENDED: it was told to before it did */
	bool backup_stop; /* and `told`: so that a backup could copy its volumes */
	/* ENDED: the reason, for people, such as "out of memory". It may be empty. */
	struct slice text;
	msec started_ms; /* since 1970; 0: it has not */
	msec ended_ms;
	enum task_outcome outcome; /* ENDED with exit code 0, when the order asked for its output */
	struct slice output;
};

#endif
