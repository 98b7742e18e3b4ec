/* The one way in which the daemon and clusterctl call an outside program, such as skopeo, nft, tar or restic. It passes on
 * the program's messages as they come, ends a program that hangs, retries temporary errors within a bound, and reports the
 * cause of a failure in whole sentences (program_cause.c). Users' own commands run under child.h or supervised.h instead.
 *
 * program_run blocks. A caller that must not block, or that streams to or from the program, uses program_start and calls
 * program_wait from time to time. Messages collect in a file in memory, so the program never waits for the caller.
 * Use a program from one thread, which must outlive it. What it leaves in its own process group ends with it. */
#ifndef CLUSTERD_PROCESS_PROGRAM_H
#define CLUSTERD_PROCESS_PROGRAM_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/time.h"

#include <sys/types.h>

#define PROGRAM_ARGV(...) ((const char *const[]){__VA_ARGS__, NULL})
#define PROGRAM_OUTPUT_MAX (64 << 20)

/* What a message of a program means. Of the rules that match any message, the first one counts. The caller's rules come
 * before those for the errors of the system and the network, which every program has. */
struct program_rule {
	const char *text;    /* a part of the message, in any case; NULL ends a list */
	int code;            /* the ERR_ code to return */
	bool temporary;      /* another attempt may succeed */
	bool stops;          /* the program is ended at once, because it would keep trying */
	const char *meaning; /* put before that message, which is then the only one reported; may be NULL */
};

/* Only `argv` is required. The call is copied, but what it points to must last until the program is finished. */
struct program_call {
	const char *const *argv; /* ends with NULL; argv[0] is a path, or is looked up as by program_find */
	const char *const *env;  /* NULL: that of this process */
	const char *directory;   /* NULL: that of this process */
	int network_namespace;   /* a descriptor; 0: that of this process */
	const char *package;     /* what to install if the program is missing; NULL: it is not known */
	bool in_foreground;      /* it stays in this process group, so it can use the terminal and gets Ctrl-C */
	int orphan_signal;       /* what it gets when the calling thread ends; 0: SIGKILL */

	struct slice input;
	int input_file;        /* a descriptor to read instead; 0: none */
	struct buffer *output; /* gets the standard output of the last attempt appended; NULL: it is discarded */
	int output_file;       /* a descriptor to write to instead; 0: none */
	size_t output_max;     /* for `output`; 0: PROGRAM_OUTPUT_MAX */
	bool output_is_messages;

	msec time_limit;    /* of one attempt; 0: none */
	msec silence_limit; /* without progress, which is more `output` or a higher result of `progress`; 0: none */
	unsigned retries;   /* further attempts after a temporary error or a hang; the program must be idempotent */
	msec retry_delay;   /* before the first of them, and doubled for each other; 0: half a second */
	const msec *asked_delay;          /* a longer delay, which `check` may set; may be NULL */
	bool hang_is_final;               /* otherwise one hang is retried */
	const struct program_rule *rules; /* may be NULL */

	/* Gets each line of standard error, without its line break, and a line about each retry. */
	void (*message)(void *context, const char *line);
	/* Called about 20 times a second. Returns any measure of the work done, or an ERR_ code to end the program. */
	int64_t (*progress)(void *context, struct error *error);
	/* Judges an attempt that has exited with 0. Returns 0, ERR_BUSY for a temporary error, or another ERR_ code. */
	int (*check)(void *context, struct error *error);
	/* Runs in a forked copy of this process instead of argv[0], which only names it. Returns the exit code. */
	int (*function)(void *context);
	void *context;

	int *ret_exit_code; /* as in a shell: 128 + N after signal N, and 127 if it did not start; may be NULL */
};

/* Returns 0 if the program has exited with 0. Otherwise the error's text starts with the program's name or a rule's meaning,
 * and its code is that of a rule or of `progress`, ERR_NOT_FOUND (not installed), ERR_TIMEOUT, ERR_LIMIT or ERR_IO. */
int program_run(const struct program_call *call, struct error *error);

/* Searches PATH and then the administrator's directories. Returns a path to free, or NULL. */
char *program_find(const char *name);
/* A `message` function that prints the line on standard error. */
void program_print_message(void *context, const char *line);

/* Appends a message in at most `room` bytes, which should be 100 or more. A longer one keeps its start and its cause. */
void program_shorten(const char *text, size_t room, struct buffer *out);

/* ---- One attempt, step by step ---- */

struct program;

int program_start(const struct program_call *call, struct program **ret_program, struct error *error);
/* Passes on messages and enforces the limits for at most `patience`, which may be 0. Returns whether it has ended. */
bool program_wait(struct program *program, msec patience);
/* Ends it, unless it has ended. program_finish then reports `reason`, as in "made no progress for 5 s", with its messages. */
void program_stop(struct program *program, int code, const char *reason);
/* Waits for its end, frees it, and returns as program_run. `ret_temporary`, which may be NULL, is always set. */
int program_finish(struct program *take_program, bool *ret_temporary, struct error *error);
/* Kills and frees it, without a result. NULL is fine. */
void program_destroy(struct program *program);
pid_t program_pid(const struct program *program);

#endif
