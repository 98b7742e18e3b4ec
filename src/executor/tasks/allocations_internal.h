/* What the files of allocations share. */
#ifndef CLUSTERD_EXECUTOR_TASKS_ALLOCATIONS_INTERNAL_H
#define CLUSTERD_EXECUTOR_TASKS_ALLOCATIONS_INTERNAL_H

#include "base/arena.h"
#include "executor/calls/complaints.h"
#include "executor/calls/secret_values.h"
#include "executor/tasks/allocations.h"
#include "net/address.h"
#include "process/cgroup.h"
#include "executor/tasks/retention.h"
#include "process/child.h"
#include "process/supervisor.h"

#include <sys/queue.h>
#include <sys/types.h>
#include <uthash.h>

#define ALLOCATION_TEXT_SIZE 400
#define TASK_TOKEN_BYTES 32

struct task;

/* ---- task_record.c ---- */

/* Copies an order that has just arrived, and applies the node's defaults. */
void task_hold_order(struct task *task, const Clusterd__Wire__TaskOrder *given);
/* Keeps only the part of an order that a task needs once it has started, and releases the one that was held. */
void task_keep_order(struct task *task, const Clusterd__Wire__TaskOrder *order);
int task_record_write(const struct task *task, struct error *error); /* as task_files_make_work */
bool task_record_load(struct task *task); /* false: the file is missing or damaged, so the order is empty */

/* ---- task_file.c: the task's directory, and what its command is executed with ---- */

/* Replaces a file of the directory atomically. As task_files_make_work. */
int task_write_file(const char *directory, const char *name, struct slice text, struct error *error);
/* "NAME=value", NULL at the end, in the arena. */
const char **task_environment(const struct task *task, const char *home, struct arena *arena);
bool task_asks_for_dns(const Clusterd__Wire__TaskOrder *order);
const char *const *task_words(const ProtobufCBinaryData *words, size_t count, struct arena *arena);

/* That it was told to end (the file `reason`), and why when that was the daemon's own wish, else "": kept beside it until its end is told.
 * false: it was not told. */
void task_reason_write(const char *directory, const char *text, enum end_cause cause);
void task_reason_load(struct task *task); /* This sets `stopping`, `text` and `end_cause`. */

/* ---- task_starts.c ---- */

struct task_start {
	enum { TASK_START_NONE, TASK_START_WAITS, TASK_START_GOES } place;
	msec since;
	TAILQ_ENTRY(task_start) link;
};
TAILQ_HEAD(task_start_queue, task_start);

struct task_starts;
/* `begin` is called from the loop for one after the other, while less than `limit` (above 0) are being started. */
struct task_starts *task_starts_create(struct loop *loop, uint32_t limit,
                                       void (*begin)(void *context, struct task_start *start), void *context);
void task_starts_destroy(struct task_starts *starts);                       /* nobody waits in it; NULL is fine */
void task_starts_add(struct task_starts *starts, struct task_start *start); /* to the end of the line; again: nothing */
/* It has begun, or need not any more. In no line: nothing. */
void task_starts_done(struct task_starts *starts, struct task_start *start);

/* ---- task_limits.c ---- */

struct task_limit {
	uint64_t id;
	pid_t pid;          /* of its command */
	char *directory;    /* where it works */
	uint64_t processes; /* with their threads, of all that is below its supervisor; 0: no limit */
	uint64_t uncounted; /* processes that belong to its sandbox */
	uint64_t disk;      /* bytes; 0: no limit */
	uint64_t root_disk; /* the same for TASK_ROOT_CHANGES, which lies beside `directory` */
	uint64_t memory;    /* resident bytes of all its processes; 0: no limit */
};

/* If the limit is that of memory, `largest` is the process with the most. It is 0 for other limits. */
typedef void task_limit_exceeded(void *context, uint64_t id, pid_t largest, const char *what, const char *why);

struct task_limits;
/* `directory`: on the file system of all of them. `exceeded` is told again until it is removed; `why` is for a person. ERR_IO. */
int task_limits_create(struct loop *loop, const char *directory, task_limit_exceeded *exceeded, void *context,
                       struct task_limits **ret_limits, struct error *error);
void task_limits_destroy(struct task_limits *limits);                             /* NULL is fine */
void task_limits_add(struct task_limits *limits, const struct task_limit *limit); /* copied */
void task_limits_remove(struct task_limits *limits, uint64_t id); /* NULL, and one that is not there, are fine */

/* ---- task_memory.c ---- */

/* Both are for a personal task that runs. `largest` is 0 if the kernel has killed that process already. */
void task_memory_exceeded(struct task *task, pid_t largest, const char *why);
void task_memory_watch_kernel(struct task *task);

/* ---- task_resources.c ---- */

struct cgroup_limits task_cgroup_limits(const struct task *task);
/* Starts to monitor the limits of a running task that the kernel does not enforce. */
void task_enforce_limits(struct task *task);
/* A port that the scheduler chose for the task but another program holds; 0: there is none. */
uint16_t task_port_in_use(const Clusterd__Wire__TaskOrder *order);

/* ---- task_ids.c: they do nothing for a task without counted resources ---- */

struct variables;
/* Whether the task cannot start yet, because another one still has one of its ids. It then gets another turn later. */
bool task_ids_wait(struct task *task);
void task_ids_release(const struct task *task); /* its processes have exited */
/* Sets up to RESOURCE_IDS_MAX + 1 variables. */
void task_ids_set_variables(const Clusterd__Wire__TaskOrder *order, struct variables *variables);
/* For a task in a sandbox. ERR_DENIED: it has a GPU, but no device. */
int task_ids_check_sandbox(const Clusterd__Wire__TaskOrder *order, const struct isolation_settings *settings,
                           struct error *error);

/* ---- task_isolation.c: they do nothing for a task that is not isolated ---- */

/* Fills in the record. ERR_DENIED: the node's policy forbids the task. Other errors as task_files_make_work. */
int task_isolation_plan(struct task *task, struct error *error);
/* Add the isolation request and the token to the task's command, and to its health check, which also gets its environment. */
void task_isolate(const struct task *task, struct supervised_options *options,
                  struct arena *arena);
void task_isolate_check(const struct task *task, struct child_options *options, struct arena *arena);
/* The settings in an order, as steps have them too. They borrow from the order and the arena. */
struct isolation_settings task_isolation_settings(const Clusterd__Wire__TaskOrder *order, struct arena *arena);
int task_token_derive(struct task *task, struct error *error); /* Sets task->token, if the task gets one. */
void task_token_announce(const struct task *task, bool valid);

/* ---- task_step.c: for a task whose order has `call->is_step` ---- */

#define TASK_TIMEOUT_REASON "timeout" /* for task_stop_because */
struct variables;
void task_step_set_variables(struct variables *variables, const struct task *task, const char *home);
/* Adds the isolation, the standard input and the prepared environment to the command. ERR_IO. */
int task_step_describe(const struct task *task, struct supervised_options *options, struct arena *arena,
                       struct error *error);
void task_step_log_stderr(const struct task *task); /* to the node's log, when it has ended */
/* Why it has ended without exit code 0, into an empty buffer. */
enum task_outcome task_step_failure(const struct task *task, struct buffer *ret_message);

/* ---- task_personal.c ---- */

/* Creates the directory of a task whose order has `personal`, and sets the command, environment and isolation in `how`.
 * ERR_BUSY: the start should be tried again. */
int task_personal_prepare(struct task *task, const char *work, struct supervised_options *how, struct arena *arena,
                          struct error *error);
int task_personal_beside(const struct task *task, struct isolation_request *ret_request, struct error *error);
const char *const *task_personal_environment(const struct task *task, struct arena *arena);
/* The other functions do nothing for a task that is not personal. */
void task_personal_load(struct task *task);       /* This follows task_record_load. */
void task_personal_save(const struct task *task); /* This encrypts the input with the current key. */
/* A personal token has no lease that could end an attached task. So the node stops such a task unless this function is
 * called for it again in time. */
void task_personal_expect_client(struct task *task);
void task_personal_remove(struct task *task);     /* This deletes the input and the copy of the script. */
/* Gives the task back to the leader if a fault of this node has kept it from starting. */
void task_personal_note_exit(struct task *task, const struct runner_exit *how);

/* ---- task_network.c ---- */

/* The node's address or URL as this task has to write it. */
struct slice task_network_node_address(const Clusterd__Wire__TaskOrder *order, const char *address, struct arena *arena);
/* Returns a TCP socket inside a running task of a cluster network, and the task's address; -1 with errno set. */
int task_network_socket(const struct task *task, struct address *ret_address);

/* ---- task_prepare.c ---- */

/* Without `prepare`, the command is that of the order, and the other two do nothing. */
const char *const *task_command(const struct task *task, struct arena *arena);
int task_prepare_install(const struct task *task, struct error *error);
void task_prepare_describe(const struct task *task,
                           struct isolation_request *request, struct arena *arena);
const char *task_prepared_path(const struct task *task, struct arena *arena); /* as a task with `prepare` sees it */
/* Deletes the environments of processes that are no longer used. It does so at most once in PREPARED_CHECK_MS. */
void task_prepared_prune(struct allocations *allocations);

/* ---- volume_reports.c ---- */

struct used_volume {
	const char *path;
	struct volume_version expected;
};
struct volume_reports;
void volume_reports_destroy(struct volume_reports *reports); /* NULL is fine */

/* ---- task_volume_identity.c ---- */

void task_volumes_record_identity(const struct task *task);
void task_volumes_check_identity(struct task *task); /* when it is adopted, and repeatedly with `volumes_elsewhere` */

/* ---- task_volumes.c ---- */

char *task_volume_path(const struct task *task, const Clusterd__Wire__TaskOrder *order, uint32_t index); /* mem_free */
/* Takes the catalog's stamps from an order, also from one that is repeated. */
void task_volumes_expect(struct task *task, const Clusterd__Wire__TaskOrder *order);
void task_volumes_release(const struct task *task); /* its process has exited */
/* Whether the task cannot start yet, because a volume is missing or in use. It then gets another turn later. */
bool task_volumes_wait(struct task *task);
/* host_paths.c. The first takes the stamps that the catalog expects. The second compares them with the disk before the task
 * starts, and returns a path that differs, or NULL. */
void task_host_paths_expect(struct task *task, const Clusterd__Wire__TaskOrder *order);
const char *task_host_paths_check(struct task *task);
/* Creates new volumes, and links all into `work` unless the task has a sandbox. ERR_IO. */
int task_volumes_install(const struct task *task, const char *work,
                         struct error *error);
void task_volumes_describe(const struct task *task,
                           struct isolation_request *request, struct arena *arena);

/* ---- task_secrets.c ---- */

int task_secrets_save(const struct task *task, struct error *error); /* as task_files_make_work */
void task_secrets_load(struct task *task);                           /* after task_record_load */
/* Adds the new values of a running task's templates, given as "VARIABLE=value" and a NUL each. Returns false if only a new task can
 * have one of them, because it is also in the environment or the task has had too many. */
bool task_secrets_add(struct task *task, struct slice entries);
bool task_secrets_are_masked(struct task *task); /* as supervised_mask */
void task_secrets_remove(const struct task *task);
void task_secrets_follow_rotation(struct allocations *allocations);

/* ---- task_templates.c: they do nothing for a task without templates ---- */

int task_templates_install(struct task *task, struct error *error);
void task_templates_describe(const struct task *task, struct isolation_request *request, struct arena *arena);
bool task_templates_outdated(const struct task *task);
void task_templates_remove(const struct task *task); /* deletes the files */
void task_templates_destroy(struct task *task);

/* ---- health.c ---- */

struct health;
struct health_handler {
	void (*changed)(void *context, bool healthy); /* also when it fails for another cause */
	/* It has failed too often; `why`: "GET http://127.0.0.1:4711/up: connection refused". Not called again.
	 * If it is NULL, `changed` is called instead, and not for the failures before. */
	void (*unwell)(void *context, const char *why);
};
/* The addresses on which a task may listen, in the order in which checks try them. Their ports have no meaning. */
struct health_hosts {
	struct address all[2 + ADDRESS_CHOICES];
	size_t count;
};
/* 127.0.0.1, ::1, and the node's own address (HOST:PORT). Blocks if that is a host name. */
void health_find_hosts(const char *node_address, struct health_hosts *ret_hosts);
/* `task` and `check` are held. `since`: when it started, on the loop's clock. The handler's context is the task. */
struct health *health_create(struct task *task, const Clusterd__Wire__TaskCheck *check, msec since,
                             const struct health_handler *handler);
void health_destroy(struct health *health); /* also from inside; NULL is fine */
struct slice health_cause(const struct health *health); /* why it fails, as for `unwell`; empty if it passes or is NULL */

/* ---- task_output.c ---- */

/* What a task that has ended with exit code 0 returns; or what is wrong with it. `dropped`: bytes that the disk did not take. */
enum task_outcome task_output_value(const char *directory, enum task_output output, uint64_t output_max,
                                    uint64_t dropped, struct buffer *ret_value);
/* "exit code 7: the end of stderr", of at most `size` bytes. */
void task_output_complaint(const char *directory, int exit_code, size_t size, struct buffer *ret_text);

/* ---- task_files.c ---- */

/* Starts placing the stored files of the order, if it has any. task_files_moved follows each transfer. */
int task_files_stage(struct task *task, struct error *error);
bool task_files_busy(const struct task *task);
/* Creates the task's directory, and in it the working directory with the stored files.
 * ERR_IO, ERR_NO_SPACE, ERR_BUSY (launch_error) */
int task_files_make_work(struct task *task, const char *work, struct error *error);
bool task_files_were_used(const struct task *task); /* by a start that was refused, so they must be staged again */
int task_files_install(struct task *task, const char *work,
                       struct error *error);
/* As task_output_value, into an empty buffer. TASK_OUTCOME_NONE: its files are still being collected. */
enum task_outcome task_result(struct task *task, struct buffer *ret_value);
/* Calls output_files_begin for a task that has declared outputs. */
int task_files_begin_outputs(struct task *task, const char *work, struct arena *arena, const char **ret_stdout_path,
                             struct error *error);
struct slice task_warnings(const struct task *task); /* These are the warnings of output_files_find in task_result. */
/* Appends a line to the stderr of a task that has ended, unless it is the last one already. */
void task_output_add_line(const char *directory, struct slice line);
void task_files_destroy(struct task *task);
void task_files_moved(struct task *task, const char *failure); /* in task_launch.c */

/* ---- task_states.c ---- */

extern const struct supervised_handler task_supervised_handler;       /* its context is the task */
struct task *task_find(struct allocations *allocations, uint64_t id); /* NULL: unknown */
struct task *task_add(struct allocations *allocations, uint64_t id);
void task_release(struct task *task);       /* its processes keep running */
bool task_is_held(const struct task *task); /* it has an order, and no supervisor yet */
void task_queue_start(struct task *task);   /* if it waits for nothing else */
/* Tries to start it again later, because the machine lacks something. Returns false if it has tried for long enough, or
 * was stopped. */
bool task_retry_start(struct task *task);
void task_set_forgotten(struct task *task, bool forgotten);
void task_stop(struct task *task);
/* Takes the time limit from a repeated order, because that of a personal job can change. */
void task_renew_time_limit(struct task *task, const Clusterd__Wire__TaskOrder *order);
void task_stop_because(struct task *task, const char *what, const char *why);
void task_stop_with_cause(struct task *task, enum end_cause cause, const char *what, const char *why);
void task_exceeded(void *allocations, uint64_t id, pid_t largest, const char *what,
                   const char *why);                                 /* for task_limits_create */
void task_note_usage(struct task *task, struct program_usage usage); /* it has used at least that much */
void task_take_exit(struct task *task, const struct runner_exit *how);
void task_end_unstarted(struct task *task, const char *text);
/* Hands the directory of a task whose end nobody waits for to the retention, and destroys the task. */
void task_retire(struct task *task);
/* task_call_log.c */
void task_call_log_begin(const struct task *task);
void task_call_log_note_outcome(struct task *task, enum task_outcome outcome, struct slice value);
void task_call_log_end(const struct task *task);

/* ---- task_results.c ---- */

bool task_keeps_output(const struct task *task); /* Its output is not rotated, and lasts as long as its job. */
/* Deletes what is not worth keeping of a task that has ended, and says how long the rest is needed. */
struct retention_hold task_results_settle(const struct task *task);

/* ---- task_launch.c ---- */

void task_begin(void *allocations, struct task_start *start); /* for task_starts_create */

/* ---- task_reports.c ---- */

void task_note(struct task *task); /* it is reported soon */
void task_reports_send(void *allocations);
/* Reports a task of which this node has no record as lost. */
void task_report_lost(struct allocations *allocations, uint64_t id, uint64_t job, uint32_t index);
/* Reports a task whose end was already acknowledged. Returns false if its directory is gone. */
bool task_report_kept(struct allocations *allocations, uint64_t id);

/* ---- The state that all of them share ---- */

struct cpu_reading {
	msec time; /* by the loop's clock */
	uint64_t cpu_ms;
};

struct task {
	uint64_t id;
	struct allocations *allocations;
	char *directory;
	struct arena arena;
	/* Its `isolation`, `call`, `program` and checks are never NULL, and a check's `private_port` has the port's number. */
	Clusterd__Wire__TaskOrder *order;
	Clusterd__Wire__TaskRecord record; /* what the node has decided; its `order` is not used */
	struct secret_values *secrets;     /* held; NULL: none */
	bool secrets_lost;                 /* they could not be decrypted after a restart */
	Clusterd__Wire__PersonalInput *personal; /* A personal task keeps its directory, umask and environment here. */
	const char *token;                 /* NULL: it has none */
	const char *dns_address;           /* This is the value of CLUSTERD_DNS, if the task has asked for one. */
	msec deadline;                     /* as for allocations_start, while the order is held */
	enum task_state state;
	/* A value that is set here goes out with each report. task_reports.c fills in those that it derives from other members. */
	Clusterd__Wire__TaskReport report;
	bool holds_order;  /* until it runs; without `supervised` it waits: for its turn, its program, the machine, forgotten ones */
	struct arena hold; /* has the whole order for that long */
	struct task_start start;
	pid_t stray;                      /* the process for which it last waited with TASK_WAIT_VOLUME_STRAY */
	struct used_volume *volumes;      /* after a restart of the daemon, none until its order is repeated */
	uint32_t volume_count;
	struct slice host_paths;          /* as in its latest order */
	const char *absent_path;          /* the host path for which it has last waited, or NULL */
	bool volumes_elsewhere; /* it was found running with other directories than those in the volume-dir */
	struct task_templates *templates; /* NULL: it has none, or no order has come since the daemon started */
	struct task_files *files;         /* NULL: it has none from the store */
	const char *program;              /* where it is, when it has come */
	bool wants;                       /* it has not */
	bool awaits_client;               /* it is `attached`, and lacks nothing else */
	struct loop_timer *memory_timer;  /* This belongs to task_memory.c. It may be NULL. */
	struct loop_timer *client_gone;   /* This stops an attached personal task. It is NULL for other tasks. */
	struct supervised_streams *streams; /* those of its client, until it has started */
	struct supervised *supervised;
	struct health *health;
	struct health *serving_check;
	struct loop_timer *timeout;
	int start_failure; /* The exit record gets this errno value if the task ends without a supervisor. */
	msec running_since; /* This is the time of its start by the loop's clock. */
	msec timeout_after_signal; /* If this is not 0, the timer sends `timeout_signal` first, and is then set to this time. */
	struct loop_timer *again; /* the machine could not give what its start takes; NULL: it always could */
	msec refused;             /* since when; 0: it could */
	bool stopping;            /* wanted, for whatever reason */
	bool adopted;             /* an earlier daemon started it */
	bool forgotten;           /* the group does not want to hear of it */
	bool put_by;              /* its directory is in the retention's hands already */
	bool lost;
	bool failed;          /* it has ended badly, and not because the cluster stopped it */
	bool keeps_directory; /* it is a failed step, whose working directory goes to a step log */
	int pid; /* of its command, while it runs */
	int exit_code;
	int exit_signal;
	uint64_t dropped; /* bytes of its output that the disk did not take */
	struct program_usage usage; /* the most that is known so far */
	struct cpu_reading readings[2]; /* The last two samples, the older first. Its start stands in for missing ones. */
	msec started_ms;
	msec ended_ms;
	char text[ALLOCATION_TEXT_SIZE];
	bool dirty; /* in `dirty` */
	TAILQ_ENTRY(task) link;
	UT_hash_handle hh;
};

static inline uint64_t task_job(const struct task *task)
{
	return task->order->job;
}

static inline struct pool_user task_pool_user(const struct task *task)
{
	return pool_user_named("job", to_slice(task->order->job_name));
}

static inline bool task_is_isolated(const struct task *task)
{
	return task->record.sandbox || task->record.user.len != 0 || task->record.hiding != HIDING_NONE;
}

static inline bool task_checks_by_command(const struct task *task)
{
	return task->order->check->kind == JOB_CHECK_EXEC || task->order->serving_check->kind == JOB_CHECK_EXEC;
}

static inline bool task_has_volumes_of(const struct task *task, struct slice job)
{
	return task->order->n_volumes > 0 && slice_equal(to_slice(task->order->job_name), job);
}

TAILQ_HEAD(task_queue, task);

struct allocations {
	allocations_dns_address *ask_dns_address;
	void *dns_context;
	allocations_http_port *ask_http_port;
	void *http_context;
	struct loop *loop;
	struct allocations_options options; /* defaults filled in; strings are its own */
	struct allocations_handler handler;
	void *context;
	char *directory;
	char *strings[4];
	struct workdirs *workdirs;
	struct workdirs *prepared_trash; /* NULL until task_prepare.c needs it */
	msec prepared_check_at;
	struct attachments *attachments;
	struct runners *runners;
	struct retention *retention;
	struct task_starts *starts;
	struct task_limits *limits;
	struct volume_reports *volume_reports; /* NULL until allocations_volumes_changed */
	struct health_hosts hosts;
	struct complaints_rate step_complaints;
	allocations_token_changed *token_changed;
	char token_key[TASK_TOKEN_BYTES];
	bool has_token_key;
	struct task *tasks;
	uint64_t secret_revision; /* with which the files of secrets are encrypted */
	uint32_t port_conflicts;  /* consecutive starts that found a port in use */
	uint32_t leaving;         /* forgotten ones that have not ended: what is new waits for them */
	struct task_queue dirty;  /* to be reported */
	struct loop_timer *soon;
	struct loop_timer *again;
};

/* allocations_options.c */
void allocations_set_options(struct allocations *allocations, const struct allocations_options *options);

#endif
