/* What a node finds in its data directory when it starts, checked to be of one node; and what it puts there at its first start. */
#ifndef CLUSTERD_DAEMON_STORAGE_DATA_DIR_H
#define CLUSTERD_DAEMON_STORAGE_DATA_DIR_H

#include "daemon/config.h"
#include "daemon/storage/disk.h"
#include "node/node.h"

#define DATA_DIR_CATALOG_MODE 0640

struct data_dir {
	bool locked;
	int lock; /* of the directory itself */
	struct disk *disk;
	struct catalog *catalog;
	struct vote_state vote;       /* as it is on the disk: this start is counted */
	struct wal_recovery recovery;
	struct log_facts facts;       /* of the entries after the catalog's applied index */
};

/* Before anything is written there: ERR_DENIED when it is the directory of a node of another user. */
int data_dir_check(const struct config *config, struct error *error);
/* The directory is locked and is this process's. What was opened is in `data` also when it fails: lock, disk, catalog and facts are the
 * caller's to close. What is damaged or was changed is repaired first (damage.h, repair.h). ERR_BUSY: that cannot be done yet, or
 * another program holds the catalog's write lock; try again later. */
int data_dir_open(const struct config *config, struct data_dir *data, struct error *error);

int data_dir_draw_node_id(uint64_t *ret_id, struct error *error);

/* Between what the vote file says and what the node knows. */
void data_dir_identity(const struct vote_state *vote, struct node_identity *ret_identity);
void data_dir_set_identity(struct vote_state *vote, const struct node_identity *identity);

#endif
