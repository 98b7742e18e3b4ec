/* The processes of one command, as its parent sees them: which of them get a signal, and which must end before the
 * command counts as ended. Steps, tasks, the init of a sandbox and the commands of clusterctl all use these rules.
 *
 * A process group is not the command. `timeout`, `setsid` and shells with job control move processes out of the group
 * in which the command was started. The parent must be a subreaper with SIGCHLD blocked, as descendants.h describes. */
#ifndef CLUSTERD_PROCESS_COMMAND_PROCESSES_H
#define CLUSTERD_PROCESS_COMMAND_PROCESSES_H

#include "base/slice.h"
#include "base/time.h"

#include <stdbool.h>
#include <sys/types.h>

#define COMMAND_NAMES_SIZE 256
#define COMMAND_READERS_MS 30000

/* This selects the processes that must end besides the command's own. */
enum command_awaited {
	AWAITS_NOTHING,
	AWAITS_WRITERS, /* After a success, the writers of the step's outputs must end (writers.h). */
	/* This is for batch tasks. After `exec > >(gzip >log.gz)`, a reader of a pipe still has work when the command ends,
	 * so such processes get COMMAND_READERS_MS. All others are killed, so that each pipe ends. */
	AWAITS_READERS,
	AWAITS_GROUP,   /* The group in which the command was started must end. */
	AWAITS_SESSION, /* All descendants must end, except those that have a session of their own. */
	AWAITS_ALL,
};

enum command_recipients {
	TO_COMMAND, /* Only the command's own process gets the signal. */
	/* The signal goes to the group in which the command was started, and to the group that it has joined. */
	TO_GROUPS,
	TO_JOINED_GROUP, /* The signal goes only to the joined group, because the first group has had it. */
	TO_OUTSIDERS,    /* The signal goes to the processes of the session that TO_GROUPS does not reach. */
	TO_REST, /* The signal goes to the session, except for the command and the servers that have had SIGTERM. */
};

/* A server is a process that can read the requests, from the standard input of a service's command or through a
 * pipeline. */
struct command_server {
	pid_t pid;
	bool is_urgent; /* It handles SIGTERM, so it gets that signal right after the command. */
	bool is_signalled;
};

/* A zeroed structure has no processes. The caller may read `pid`, `first_pid`, `status`, `has_children` and
 * `awaited`. */
struct command_processes {
	pid_t pid; /* This is 0 once the command's process has been collected. */
	pid_t first_pid;
	int status;        /* This is the status from waitpid, once the command has been collected. */
	bool has_children; /* The calling process had children at the last update. */
	pid_t group;
	pid_t session;
	enum command_awaited awaited;
	bool others_remain;
	bool is_waiting; /* An update has reported the wait for writers. */
	struct writers *writers;
	msec readers_until; /* This is 0 until the wait for readers begins. */
	struct command_server *servers;
	size_t server_count;
	size_t server_capacity;
	char notice[COMMAND_NAMES_SIZE + 160];
};

/* `group` and `session` are those in which the command starts. Each is `pid` if the command is its leader. */
void command_processes_init(struct command_processes *command, pid_t pid, pid_t group, pid_t session);
void command_processes_finish(struct command_processes *command);
/* Sets AWAITS_WRITERS. The arguments are those of writers_create. */
void command_processes_await_writers(struct command_processes *command, const char *directory, struct slice outputs,
                                     int take_stdout);
void command_processes_await(struct command_processes *command, enum command_awaited awaited);

/* Collects the children that have ended, and looks for awaited processes. Call it after SIGCHLD, and whenever the
 * timeout is not -1. Returns text for the step's log, or NULL. Under AWAITS_WRITERS, that text names the processes for
 * which the wait begins, or the others, which the caller then kills. If a writer has failed, the text names it, and the
 * status becomes the writer's. */
const char *command_processes_update(struct command_processes *command);
/* Returns the milliseconds until the next update, or -1. No signal reports that a process has left a group or closed a
 * file. */
int command_processes_timeout(const struct command_processes *command);
/* Returns whether the command or an awaited process was running at the last update. */
bool command_processes_remain(const struct command_processes *command);
/* Returns whether a process that TO_GROUPS reaches is running. */
bool command_processes_groups_remain(const struct command_processes *command);
/* Lists the processes, of any session, that TO_GROUPS does not reach. Returns false if there are none. */
bool command_processes_name_outsiders(const struct command_processes *command, char ret_names[COMMAND_NAMES_SIZE]);

/* Notes the servers below the command. `requests` is the caller's descriptor of the pipe that carries the requests. Call
 * this before that pipe is closed, while a pipeline is still whole, and before the command is signalled, so that a
 * process which the command starts for its clean-up does not count. */
void command_processes_find_servers(struct command_processes *command, int requests);
/* Sends SIGTERM once to each urgent server, and after the command's exit to each that is not the child of another.
 * Returns whether the command or a server is running. */
bool command_processes_stop_servers(struct command_processes *command);

/* Returns whether the signal had a recipient. Any signal ends AWAITS_WRITERS. If that wait was under way, the outputs
 * may be incomplete, so the status becomes that of SIGKILL. */
bool command_processes_signal(struct command_processes *command, int number, enum command_recipients recipients);
/* Sends the stop signal of a task, to the command `alone` or to its groups. Every recipient is then awaited, because a
 * wrapper such as npm exits at once. Under AWAITS_READERS, all descendants take the place of the groups. */
void command_processes_stop(struct command_processes *command, int number, bool alone);
/* Kills all processes below this one, and counts as a signal. Returns false if some have not died in time. */
bool command_processes_kill(struct command_processes *command);
/* Waits for all processes below this one to end by themselves. Returns false if `patience_ms` ends first. */
bool command_processes_wait(struct command_processes *command, int patience_ms);

#endif
