/* The streams of instances: chunks that steps and functions write, and that clients read. */
#ifndef CLUSTERD_COORDINATOR_STATE_CHUNKS_H
#define CLUSTERD_COORDINATOR_STATE_CHUNKS_H

#include "coordinator/state/machine.h"

#define STREAM_NAME_MAX 128         /* bytes */
#define CHUNK_SIZE_MAX (256u << 10) /* as JSON */
#define STREAM_SIZE_MAX (64u << 20) /* each chunk counts with one more byte */
#define INSTANCE_STREAMS_MAX 100    /* that are open */
#define EVERY_ATTEMPT UINT64_MAX
#define CHUNK_PAGE_SIZE (128u << 10) /* a page ends with the chunk that reaches this size */

/* The answer's text lists the batches that were refused. */
int apply_chunks(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error);
/* For an attempt that has succeeded. Returns 1 if a later one has written chunks, 0 if none has, or the catalog's code. */
int chunks_supersede(struct machine *machine, const struct call *call, uint64_t attempt);
/* Closes a stream for the open activation of a function. Returns the catalog's code. */
int chunks_close(struct machine *machine, uint64_t instance, struct slice stream, uint64_t until);
/* For a function that restarts, once its calls from `first_ref` on have ended. Returns the catalog's code. */
int chunks_end_journal(struct machine *machine, uint64_t instance, uint64_t first_ref);
/* Gives the attempt whose chunks belong to the result of a call: 0 for none, or EVERY_ATTEMPT if that is unknown. Returns
 * 1 if the call is open, so that this attempt may still fail, and otherwise 0 or the catalog's code. */
int chunks_successful_attempt(struct machine *machine, uint64_t instance, uint32_t ref, uint64_t *ret_attempt);
/* Prepares for a function that gets the outcomes after `answered` as new ones again. Returns the catalog's code. */
int chunks_expect_repeats(struct machine *machine, uint64_t instance, uint64_t answered);

/* Appends a page of the chunks after a position, as described for ReadChunks in wire.proto. Returns 0 if the stream
 * has nothing after it yet and has not ended, and otherwise 1. ERR_NOT_FOUND: there is no such instance. */
int machine_read_chunks(struct machine *machine, uint64_t instance, struct slice stream, uint64_t after,
                        bool successful, struct buffer *out);

#endif
