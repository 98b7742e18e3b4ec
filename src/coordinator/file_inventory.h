/* Sorts what a search of the catalog finds into the lists that a server acts on. */
#ifndef CLUSTERD_COORDINATOR_FILE_INVENTORY_H
#define CLUSTERD_COORDINATOR_FILE_INVENTORY_H

#include "catalog/tables/file_references.h"
#include "workflow/types/file_value.h"

#define ENDED_RELEASES_MAX 8192

struct file_inventory {
	struct file_ids mentioned;  /* a server keeps these, and fetches those that have a size */
	struct file_ids required;   /* of those, the ones that are lost if no node has them */
	struct file_ids unrecorded; /* and the ones that a server must report if it has them */
	struct file_ids
		released; /* intermediate files of released instances, without sizes; they may be mentioned too */
	/* For the leader. The first two have the prefixes of hashes. */
	struct file_ids used;   /* unused rows of stored_file that are mentioned */
	struct file_ids unused; /* rows that are not mentioned, unless they only wait for their time */
	bool has_unused;        /* including those */
	uint64_t ended_releases[ENDED_RELEASES_MAX];
	size_t ended_release_count;

	uint64_t index;      /* the catalog had at least this log entry; the caller sets it */
	msec now;            /* since 1970 */
	size_t sorted_count; /* of `mentioned` */
	size_t sorted_released;
};

/* Returns the search that fills the inventory. Call file_inventory_end after it. */
struct file_search file_inventory_begin(struct file_inventory *inventory, msec now);
void file_inventory_end(struct file_inventory *inventory);
void file_inventory_finish(struct file_inventory *inventory);

#endif
