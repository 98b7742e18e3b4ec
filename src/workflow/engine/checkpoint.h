/* What checkpoint_save.c and checkpoint_restore.c share.
 *
 * A checkpoint is a sequence of LEB128 numbers and length-prefixed texts, followed by a checksum. It holds the places and
 * tasks of each scope, but not the watches or reference counts, which are rebuilt. It names programs and terms by their
 * index, so the compiler must keep producing the same terms for a source that a release has accepted. */
#ifndef CLUSTERD_WORKFLOW_CHECKPOINT_H
#define CLUSTERD_WORKFLOW_CHECKPOINT_H

#include "workflow/engine/state.h"

#define CHECKPOINT_FORMAT 1u
#define CHECKPOINT_FORMAT_ADOPTED 2u /* the same, with a list of adopted versions after the hash of the programs */

/* Numbers for pointers, from 0 on in the order in which they were added. Start with {0}. */
struct numbering {
	struct numbered *entries;
	const void **pointers; /* by number */
	size_t count;
	size_t capacity;
};

/* Adds the pointer if it is new. */
uint32_t numbering_add(struct numbering *numbering, const void *pointer);
void numbering_finish(struct numbering *numbering);

/* Reads a checkpoint of this process into an instance of the same workflow that holds nothing. */
void checkpoint_reload(struct instance *instance, struct slice saved);

/* Numbers all programs that the workflow can run and that have no number yet. Returns a hash of their terms. */
uint64_t checkpoint_programs(const struct definition *workflow, struct numbering *ret_programs);

#endif
