/* Tells a server whether the catalog may mention a hash, without a search. A value can be written before its file is
 * uploaded. The hash is then only text, so it is the upload that must wait until a majority has the file.
 *
 * It combines the last search (file_inventory.h) with the commands since then. Each hash has one of a fixed number of
 * slots, which holds the log index of the last mention. A collision only makes an upload wait needlessly. */
#ifndef CLUSTERD_COORDINATOR_MENTIONED_HASHES_H
#define CLUSTERD_COORDINATOR_MENTIONED_HASHES_H

#include "coordinator/command.h"
#include "workflow/types/file_value.h"

/* It is all zero at first. */
struct mentioned_hashes {
	uint64_t *slots;   /* NULL until there is a mention */
	uint64_t applied;  /* the last command that it has seen */
	uint64_t missed;   /* the last one that it has not, as after a restart or a snapshot */
	uint64_t searched; /* the last search has covered the commands up to this one */
};

void mentioned_hashes_finish(struct mentioned_hashes *hashes);
void mentioned_hashes_add(struct mentioned_hashes *hashes, const char *hash, uint64_t index);
void mentioned_hashes_apply(struct mentioned_hashes *hashes, const Log__Entry *command, uint64_t index);
/* Forgets the mentions before `index`, except for those that a search at that index has found. */
void mentioned_hashes_reset(struct mentioned_hashes *hashes, const struct file_ids *found, uint64_t index);
bool mentioned_hashes_may_have(const struct mentioned_hashes *hashes, const char *hash);

/* Adds the hashes that are mentioned in those texts of a command that the catalog stores. */
void command_add_mentions(const Log__Entry *command, struct file_ids *files);

#endif
