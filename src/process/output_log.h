/* The output of a command in a series of files of bounded size, each named after its offset: NAME.0, NAME.10485760 and
 * so on. The oldest file is removed when there are too many. Tasks and workflow steps both keep their output this way. */
#ifndef CLUSTERD_PROCESS_OUTPUT_LOG_H
#define CLUSTERD_PROCESS_OUTPUT_LOG_H

#include "base/error.h"
#include "records/link_mask.h"

#include <stddef.h>
#include <stdint.h>

/* When the output from `offset` on was written. A task has a second series of files, NAME-times.0 and so on, with one
 * mark for each write. A mark is written before its output. */
struct output_mark {
	uint64_t offset;
	uint64_t time_us; /* since 1970 */
};

#define OUTPUT_TIMES_SUFFIX "-times"

struct output {
	const char *name; /* the path of the files, before the dot */
	int pipe;         /* -1: none, or at its end */
	int file;         /* -1: none is open */
	int failure;      /* errno's value of the last loss */
	uint64_t size;    /* written so far, to all files */
	uint64_t dropped; /* in all */
	uint64_t unsaid;  /* dropped bytes that no file mentions yet */
	uint64_t log_size;
	uint32_t log_files;
	struct mask_stream *mask;   /* This masks what is read from the pipe, and may be NULL. */
	struct buffer masked_names; /* For stdout, this names the variables in `mask`, each with a NUL. */
	struct link_mask links;
	struct output *times; /* NULL: none are recorded */
};

/* Appends bytes, without the signatures of links. Those that cannot be written are dropped, and a later line of the
 * output says how many. */
void output_keep(struct output *output, const char *data, size_t size);
/* Appends to the last file of a log whose writer has ended. */
void output_log_append(const char *directory, const char *name, struct slice bytes);

constexpr size_t OUTPUT_LOG_READ_MAX = 1 << 20;

/* Appends up to `size` bytes of the log `name` to `out`, but no more than OUTPUT_LOG_READ_MAX. It reads from `offset`, or
 * the last bytes if that is -1. `ret_offset` is where the bytes begin, which is later if rotation has deleted that part.
 * Any thread may call it while the log is written. ERR_NOT_FOUND: the directory is gone. */
int output_log_read(const char *directory, const char *name, int64_t offset, size_t size, struct buffer *out,
                    uint64_t *ret_offset, bool *ret_at_end, struct error *error);
/* Appends the last `size` bytes of a log, if it exists. Returns whether the log had more before them. */
bool output_log_tail(const char *directory, const char *name, size_t size, struct buffer *out);

#endif
