/* The state machine's record of stored files. catalog/tables/stored_files.h explains the tables. */
#ifndef CLUSTERD_COORDINATOR_STATE_STORED_FILES_H
#define CLUSTERD_COORDINATOR_STATE_STORED_FILES_H

#include "catalog/tables/stored_files.h"
#include "coordinator/state/machine.h"

/* Whether the row is unused, and the time for which the nodes had to keep its file has passed. */
bool stored_file_has_expired(const struct stored_file *row, msec now);
/* Applies an event to a row. Returns whether that changes it. */
bool stored_file_change(struct stored_file *row, enum stored_file_event event, msec now, msec kept);

/* These return the catalog's code. */
int apply_stored_files(struct machine *machine, const Log__Entry *command);
/* Only the next three functions release an instance's files, so only they need to know whether the instance is kept. */
int release_files(struct machine *machine, uint64_t instance, struct answer *ret_answer);
/* Releases the files of a completed instance if its start asked for that. */
int release_files_on_completion(struct machine *machine, uint64_t instance);
/* Makes up for the releases that `workflow keep` has prevented. Call it just before the keep is undone. */
int release_files_of_unkept(struct machine *machine, uint64_t keep_id);

#endif
