/* Applying committed entries (apply.c) and routing their effects (effects.c). For the top level of src/node. */
#ifndef CLUSTERD_NODE_APPLY_H
#define CLUSTERD_NODE_APPLY_H

#include "node/node_internal.h"

struct apply *apply_create(uint64_t applied_index);
void apply_destroy(struct apply *apply);
/* Loads the state machine again, after a snapshot has replaced the catalog. */
int apply_reload_machine(struct node *node, struct error *error);
/* Entries up to `index` may now be applied. */
void apply_note_applicable(struct node *node, uint64_t index);
/* Applies entries that were read from the disk. */
void apply_read(struct node *node, const struct wal_record *records, size_t count);
/* When the open transaction must be committed, or a locked catalog tried again; MSEC_NEVER: neither. */
msec apply_deadline(const struct node *node);

/* Hands each effect of the applied entries to the part that it concerns. */
void node_effects(struct node *node);

#endif
