/* Whatever can still be read in a data directory, each part by itself. Repairs and --salvage start from this. The
 * directory is locked, and its disk is closed. */
#ifndef CLUSTERD_DAEMON_STORAGE_REMAINS_H
#define CLUSTERD_DAEMON_STORAGE_REMAINS_H

#include "catalog/file/copy.h"
#include "store/witness.h"

struct remains {
	struct fs *fs;
	struct fs *log_fs;
	struct witness witness;
	/* From the witness or else the vote file. If both are lost, it has only the catalog's cluster id. */
	struct vote_state vote;
	struct catalog_facts catalog; /* empty if it cannot be read */
	struct wal *wal;              /* NULL if it cannot be opened */
	struct error log_damage;      /* why not */
	uint32_t voter_count;         /* see remains_find_voters; 0 if unknown */
	uint64_t voter;               /* one of them */
};

/* Fails only for other reasons than damage. Call remains_close in either case. */
int remains_open(const char *directory, struct remains *remains, struct error *error);
/* Counts the voters of the latest configuration. It reads the whole log, and closes it if it is damaged. */
int remains_find_voters(struct remains *remains, struct error *error);
void remains_close(struct remains *remains);

#endif
