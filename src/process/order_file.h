/* A command for a runner, as a file in memory whose descriptor is sent over a socket. A file has no size
 * limit that matters here, so the sender never blocks. The writer and the reader are always the same program. */
#ifndef CLUSTERD_PROCESS_ORDER_FILE_H
#define CLUSTERD_PROCESS_ORDER_FILE_H

#include "base/slice.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct isolation_request;
struct runner_settings;

struct order_contents {
	const struct runner_settings *settings;
	const char *directory;
	const char *const *argv;
	const char *first_variable; /* goes in front of `env`; may be NULL */
	const char *const *env;
	const struct isolation_request *isolation; /* NULL: none */
	struct slice input;
	const char *stdin_path;  /* If this is not NULL, that file replaces `input`. */
	const char *stdout_path; /* NULL: none */
	struct slice outputs;    /* These are the declared outputs, in the format of open_outputs.h. */
};

/* An order as its reader sees it. Everything points into one mapping. */
struct order_file {
	void *memory; /* NULL: closed */
	size_t size;
	const struct runner_settings *settings;
	const char *directory;
	char *const *argv;
	char *const *env;
	uint32_t envc;
	const struct isolation_request *isolation;
	struct slice input;
	const char *stdin_path;  /* If this is not NULL, that file replaces `input`. */
	const char *stdout_path; /* NULL: none */
	struct slice outputs;
};

/* These return a descriptor that is closed on exec, or -1 with errno set. */
int memory_file_write(const char *name, struct slice contents);
int order_file_write(const struct order_contents *contents);
/* Closes `file` in any case. Returns false if there is no memory. */
bool order_file_open(int file, struct order_file *ret_order);
/* Opens the order's `stdin_path`, or else a file in memory with its `input`. It returns what order_file_write does. */
int order_file_input(const struct order_file *order);
/* Removes the command and its environment from this process. It may be called twice. */
void order_file_close(struct order_file *order);

#endif
