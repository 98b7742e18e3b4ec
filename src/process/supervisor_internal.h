/* What supervised.c (in the daemon) and supervisor.c (the starter and what it forks) agree upon. */
#ifndef CLUSTERD_PROCESS_SUPERVISOR_INTERNAL_H
#define CLUSTERD_PROCESS_SUPERVISOR_INTERNAL_H

#include "process/output_log.h"
#include "process/supervisor.h"

#include <stddef.h>

/* The starter's command line: name, mark, room for what a supervisor is to be known by in a list of processes. */
#define SUPERVISOR_NAME "clusterd-supervisor"
#define SUPERVISOR_MARK "--supervise-1"
#define SUPERVISOR_ROOM 2
#define SUPERVISOR_ROOM_SIZE 160

/* Descriptor of the starter's end of a socket pair that keeps message boundaries. A message is one byte with two descriptors: the order
 * (a file in memory) and the supervisor's end of the connection to the daemon. When it is closed the starter exits. */
#define STARTER_SOCKET 3

/* The settings in an order file (order_file.h). */
struct supervisor_order {
	uint32_t secret_count;
	int stop_signal;
	bool stop_alone;
	bool is_batch;
	bool expendable;
	bool attached; /* SUPERVISOR_STREAMS follows */
	bool terminal;
	uint32_t log_files;
	msec stop_grace;
	msec deadline;
	struct cgroup_limits limits;
	uint64_t log_size;
};

/* Between a supervisor and whichever daemon there is, also one of another version: text, a message each.
 *
 * One that has ended well tells the daemon that has had it started, on the connection that it was given, that it is free: its record is
 * written, nothing is left below it. It waits there for another order, SUPERVISOR_NEXT with one descriptor, for as long as the daemon keeps
 * the connection. A fork, and the pages of it that are copied, cost more than what most small commands do. */
#define SUPERVISOR_CONTROL "control"
#define SUPERVISOR_STOP "stop"
#define SUPERVISOR_KILL "kill"
#define SUPERVISOR_STREAMS "streams" /* with the descriptors of struct supervised_streams */
#define SUPERVISOR_GRACE "grace "   /* and the new stop_grace in milliseconds; a stop that is under way counts from now */
#define SUPERVISOR_EXTEND "extend " /* and the new deadline, in milliseconds of CLOCK_BOOTTIME */
#define SUPERVISOR_MASK "mask"      /* with a file in memory: "NAME=value" and a NUL for every secret, old and new */
#define SUPERVISOR_MASKED "masked " /* the answer, with their number */
#define SUPERVISOR_RUNNING "running" /* "running PID STARTED_MS RAN_MS", at first; older ones do not say the last */
#define SUPERVISOR_FREE "free"
#define SUPERVISOR_NEXT "next"
#define SUPERVISOR_TAKEN "taken"     /* another one is there already */
#define SUPERVISOR_FAILED "failed "  /* and why; nothing was started */
#define SUPERVISOR_REFUSED "refused " /* the same, where the machine may give later what it did not now */
#define SUPERVISOR_MESSAGE_SIZE 400

/* ---- idle_supervisors.c ---- */

struct idle_supervisors;
struct idle_supervisors *idle_supervisors_create(struct loop *loop);
void idle_supervisors_destroy(struct idle_supervisors *idle);
/* The connection of one that has said that it is free. */
void idle_supervisors_add(struct idle_supervisors *idle, int take_connection);
/* Gives the order to one of them. Its connection, the caller's; −1: there is none. Should it be gone, that is seen by its connection. */
int idle_supervisors_take(struct idle_supervisors *idle, int order);

/* ---- supervised_mask.c ---- */

/* How many secrets a supervisor was sent on its present connection, and how many it has confirmed. */
struct masking {
	uint32_t sent;
	uint32_t confirmed;
};
bool masking_ask(struct masking *masking, int connection, const char *const *entries); /* as supervised_mask */

/* ---- exit_record.c ---- */

#define EXIT_RECORD_SIZE 512
#define EXIT_RECORD_FRESH "exit.new"
#define EXIT_RECORD "exit"
/* The text in the record of a task that reached its deadline. It marks the task as lost. */
#define EXIT_RECORD_FENCED "fenced: its node lost contact with the leader"

/* Makes exit.new in `place` (a directory's descriptor, or AT_FDCWD), with its room on the disk, so that a full one does not matter later.
 * Its descriptor, or −1. */
int exit_record_prepare(int place);
/* Fills it and gives it its name. 0 or −1. */
int exit_record_write(int place, int file, const struct supervised_exit *how);

/* ---- supervisor_output.c ---- */

/* Takes what is there, up to a buffer full. False: nothing, or the pipe is at its end. Files are of the current directory. */
bool output_take(struct output *output);
/* Returns the command's end of a pipe to `output`, or -1. */
int output_open(struct output *output, struct output *times, bool standard_error, const struct supervisor_order *order);
/* Unless `path` is NULL, closes that end, and returns a descriptor of the file instead, or -1. */
int output_redirect(int take_end, const char *path);
/* Masks the values of these "NAME=value" entries, and the token unless it is empty, in the outputs from now on. */
void outputs_mask(struct output *outputs, size_t count, char *const *entries, uint32_t entry_count, const char *token);
/* The same for the file of a SUPERVISOR_MASK message. Returns the number of its entries; 0: it cannot be read. */
uint32_t outputs_mask_file(struct output *outputs, size_t count, int file, const char *token);
void output_end(struct output *output); /* writes what the mask has held back */

/* Starts a supervisor for the order, or says on the connection why it cannot. */
void supervisor_fork(int order, int connection, char *room);

/* The name of the control group of what runs in this directory. */
#define SUPERVISOR_GROUP_SIZE 64
int supervisor_group(const char *directory, char ret_name[SUPERVISOR_GROUP_SIZE]);

#endif
