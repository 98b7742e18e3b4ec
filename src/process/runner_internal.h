/* What the daemon's side (runners.c, child.c and supervised.c) and the runner's side (runner*.c) agree upon. */
#ifndef CLUSTERD_PROCESS_RUNNER_INTERNAL_H
#define CLUSTERD_PROCESS_RUNNER_INTERNAL_H

#include "process/command_processes.h"
#include "process/order_file.h"
#include "process/output_log.h"
#include "process/script_copy.h"
#include "process/supervisor.h"

/* The command line of the starter and of every runner has a name, a mark, and room for the end of a task's directory. The
 * daemon finds the runners of earlier releases by the same words (strays.c). */
#define SUPERVISOR_NAME "clusterd-supervisor"
#define SUPERVISOR_MARK "--supervise-1"
#define SUPERVISOR_ROOM_SIZE 160

/* The starter has a socket to the daemon at this descriptor. It forks a runner for each connection that it receives there. */
constexpr int STARTER_SOCKET = 3;

/* These are the settings in an order file. Only a task has those after `is_task`. */
struct runner_settings {
	bool attached; /* The standard streams come with the order. Otherwise the runner logs the output. */
	bool terminal;
	bool expendable;
	bool has_secrets;
	bool without_group;
	bool is_task;
	bool stop_alone;
	bool is_batch;
	int stop_signal;
	uint32_t secret_count;
	uint32_t log_files;
	uint64_t log_size;
	msec stop_grace;
	msec deadline;
	struct cgroup_limits limits;
};

/* A connection keeps the boundaries of messages. The following ones also pass through a task's control socket, where the
 * other side may be of any release, so they must not change. */
#define SUPERVISOR_CONTROL "control"
#define SUPERVISOR_STOP "stop"
#define SUPERVISOR_KILL "kill"
#define SUPERVISOR_GRACE "grace "    /* The new stop_grace follows. A stop that is under way counts from now. */
#define SUPERVISOR_EXTEND "extend "  /* The new deadline follows, in milliseconds of CLOCK_BOOTTIME. */
#define SUPERVISOR_MASK "mask"       /* A file comes with it, which has "NAME=value" and a NUL for every secret. */
#define SUPERVISOR_MASKED "masked "  /* This is the answer, and the number of the secrets follows. */
#define SUPERVISOR_RUNNING "running" /* "PID STARTED_MS RAN_MS" follows. Old releases omit the last number. */

/* The other messages pass only between a runner and the daemon that has created it. This one comes with an order file, and
 * with the standard streams if the command is attached. */
#define RUNNER_RUN "run"

enum runner_news : char { RUNNER_IS_ALIVE = 1, RUNNER_IS_FREE, RUNNER_EXITS };

/* The first byte tells this message from a text. */
struct runner_report {
	enum runner_news news;
	pid_t pid;
	bool has_cgroup; /* The runner has a cgroup of cgroup_create, which the daemon removes if it is killed. */
	struct runner_exit exit; /* It is zero if the news is RUNNER_IS_ALIVE. */
};

/* ---- runners.c ---- */

/* This is the daemon's connection to one runner. It calls the handler only from the loop. */
struct runner_link;

struct runner_handler {
	void (*message)(void *context, const char *text);
	/* The link is gone when this is called. `how` is null if the runner has closed the connection without a report. */
	void (*ended)(void *context, const struct runner_exit *how);
};

/* Gives the order to an idle runner or to a new one. `streams` may be null. Returns null with errno set. */
struct runner_link *runner_link_start(struct runners *runners, const struct order_contents *order, const int *streams,
                                      const struct runner_handler *handler, void *context);
/* Takes a connection to the control socket of a task. */
struct runner_link *runner_link_adopt(struct runners *runners, int take_connection,
                                      const struct runner_handler *handler, void *context);
/* The next three accept a null link. `file` may be -1. Returns whether the message was sent. */
bool runner_link_send(const struct runner_link *link, const char *text, int file);
pid_t runner_link_pid(const struct runner_link *link); /* This returns 0 until the runner has reported its id. */
void runner_link_release(struct runner_link *link);    /* A task runs on, and any other command is killed. */
struct runner_exit runner_exit_without_process(int failure);
struct loop *runners_loop(const struct runners *runners);
struct jobs *runners_jobs(const struct runners *runners);

/* ---- runner.c ---- */

constexpr size_t RUNNER_TOKEN_SIZE_MAX = 255;

enum { RUNNER_STDOUT, RUNNER_STDERR, RUNNER_OUTPUTS };

/* This is all that a runner knows of its present command. */
struct runner_command {
	struct order_file order; /* The runner erases this as soon as the command has started. */
	struct runner_settings settings;
	int streams[3]; /* These are the command's ends, and -1 where the runner has none. */
	struct command_processes processes;
	struct runner_exit exit;
	bool enters_sandbox;
	bool has_image;
	bool is_last; /* Something of this command could reach another, so the runner exits after it. */
	bool is_stopping;
	bool is_signalled; /* A signal to the runner has begun the stop. */
	msec since;        /* The command started at this time of the monotonic clock. */
	msec kill_at;
	int deadline_timer; /* The timeout of poll would not count the time in suspend. */
	int listener;
	int record;
	char token[RUNNER_TOKEN_SIZE_MAX + 1];
	char script[SCRIPT_COPY_PATH_SIZE]; /* A personal task runs this copy. It is empty for other commands. */
	struct output outputs[RUNNER_OUTPUTS];
	struct output times[RUNNER_OUTPUTS];
};

/* Makes a new child of the starter a runner. `room` is the last word of its command line. */
[[noreturn]] void runner_serve(int connection, char *room);
/* Notes that the command was not started. `failure` is the errno value of the cause, or 0. Returns false. */
[[gnu::format(printf, 3, 4)]] bool runner_not_started(struct runner_command *command, int failure, const char *format,
                                                      ...);

/* ---- runner_task.c ---- */

/* Enters the task's directory, and becomes its only supervisor. After a failure, the command is marked as not started, unless
 * the directory has had a supervisor before. */
bool runner_task_claim(struct runner_command *command);
void runner_task_open_logs(struct runner_command *command); /* This sets the streams, or leaves -1 and errno. */
void runner_task_end_logs(struct runner_command *command);
int runner_task_accept(const struct runner_command *command); /* This returns a daemon's connection, or -1. */
bool runner_task_write_record(struct runner_command *command);

/* ---- exit_record.c ---- */

#define EXIT_RECORD_SIZE 512
#define EXIT_RECORD_FRESH "exit.new"
#define EXIT_RECORD "exit"
/* The text in the record of a task that reached its deadline. It marks the task as lost. */
#define EXIT_RECORD_FENCED "fenced: its node lost contact with the leader"

/* Creates exit.new in `place` (a directory's descriptor, or AT_FDCWD), and reserves its space in case the disk
 * fills up later. Returns the file's descriptor, or -1. */
int exit_record_prepare(int place);
/* Writes the record to that file, and gives the file its final name. Returns 0 or -1. */
int exit_record_write(int place, int file, const struct runner_exit *how);

/* ---- supervisor_output.c ---- */

/* Logs up to one buffer from the pipe, in the current directory. Returns false if the pipe is empty or has ended. */
bool output_take(struct output *output);
/* Returns the command's end of a pipe to `output`, or -1. */
int output_open(struct output *output, struct output *times, bool standard_error, const struct runner_settings *order);
/* Unless `path` is NULL, closes that end, and returns a descriptor of the file instead, or -1. */
int output_redirect(int take_end, const char *path);
/* Masks the values of these "NAME=value" entries, and the token unless it is empty, in the outputs from now on. */
void outputs_mask(struct output *outputs, size_t count, char *const *entries, uint32_t entry_count, const char *token);
/* Masks the entries in the file of a SUPERVISOR_MASK message. Returns their number, or 0 if the file is unreadable. */
uint32_t outputs_mask_file(struct output *outputs, size_t count, int file, const char *token);
void output_end(struct output *output); /* writes what the mask has held back */

/* ---- supervised.c ---- */

/* The name of the control group of what runs in this directory. */
#define SUPERVISOR_GROUP_SIZE 64
int supervisor_group(const char *directory, char ret_name[SUPERVISOR_GROUP_SIZE]);

#endif
