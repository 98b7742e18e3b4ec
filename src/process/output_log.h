/* The output of a command in a series of files of bounded size, each named after its offset: NAME.0, NAME.10485760 and
 * so on. The oldest file is removed when there are too many. Tasks and workflow steps both keep their output this way. */
#ifndef CLUSTERD_PROCESS_OUTPUT_LOG_H
#define CLUSTERD_PROCESS_OUTPUT_LOG_H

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
	struct mask_stream *mask;   /* for what is read from the pipe; NULL: none */
	struct buffer masked_names; /* Of stdout: the variables of the values in `mask`, each with a NUL. */
	struct link_mask links;
	struct output *times; /* NULL: none are recorded */
};

/* Appends bytes, without the signatures of links. Those that cannot be written are dropped, and a later line of the
 * output says how many. */
void output_keep(struct output *output, const char *data, size_t size);

#endif
