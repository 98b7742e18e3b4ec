/* What a start does about a data directory that has lost something.
 *
 * A server that has lost part of its vote or log may have promised what it no longer knows, so it must not return as the
 * same member. If there are other voters, it takes a new identity and joins their cluster again, without a vote until it
 * has caught up. The only voter gets its vote back from the witness, and refuses to start without its log.
 *
 * The catalog holds no promise. It is rebuilt from the log, or else downloaded from another server.
 *
 * Files that cannot be used are moved to damaged/. Refusals are ERR_CONFLICT, and say what to do. */
#ifndef CLUSTERD_DAEMON_STORAGE_DAMAGE_H
#define CLUSTERD_DAEMON_STORAGE_DAMAGE_H

#include "daemon/storage/data_dir.h"

/* The disk is closed. `error` says what was found. After 0, open the disk again. */
int damage_mend_store(const struct config *config, enum store_loss loss, struct error *error);

/* Before the catalog is opened. ERR_CORRUPT if it is damaged, as far as a start has time to find out. */
int damage_check_catalog(const struct witness *witness, const char *path, struct error *error);
/* The disk is open and the catalog closed. `error` says what was found. ERR_BUSY: try again later. */
int damage_mend_catalog(const struct config *config, struct data_dir *data, const char *path, struct error *error);
int damage_set_catalog_aside(const char *directory, struct error *error);

/* Reads the whole log. ERR_CORRUPT if an entry is damaged. */
int damage_check_log(struct data_dir *data, struct error *error);

/* Leaves a note for the next start, after all files were closed. `code` is why the node ended; 0 if it was asked to. */
void damage_note_stop(const char *directory, int code);

#endif
