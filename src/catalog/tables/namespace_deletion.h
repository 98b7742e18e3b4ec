/* The table namespace_deletion, and the deletion of a namespace's rows. A `name` here has no tilde. The functions return
 * an ERR_ if the catalog fails.
 *
 * The row of a name stays after its deletion. It tells a node that returns what to remove, and revokes the old links. */
#ifndef CLUSTERD_CATALOG_NAMESPACE_DELETION_H
#define CLUSTERD_CATALOG_NAMESPACE_DELETION_H

#include "base/json_writer.h"
#include "catalog/catalog.h"
#include "records/namespace.h"

enum deletion_state {
	DELETION_FINISHED, /* The name is free, or belongs to a later namespace. */
	DELETION_EMPTYING,
	DELETION_EMPTIED, /* The rows are gone, and the nodes remove their files. */
};

struct namespace_deletion {
	char name[NAMESPACE_MAX + 1];
	enum deletion_state state;
	/* These tell when a namespace of this name was last emptied. They are 0 until then. */
	uint64_t stamp, next_unit;
	msec emptied_ms;
};

/* These return 1, or else 0 and a row of zeros. */
int catalog_deletion_read(struct catalog *catalog, struct slice name, struct namespace_deletion *ret_row);
int catalog_deletion_after(struct catalog *catalog, uint64_t stamp, struct namespace_deletion *ret_row);
/* The next unfinished one by name, and the first one after the last. */
int catalog_deletion_next_open(struct catalog *catalog, struct slice name, struct namespace_deletion *ret_row);

/* It also makes catalog_namespace_sweep start again with the first table. */
int catalog_deletion_put(struct catalog *catalog, const struct namespace_deletion *row);

struct deletion_summary {
	uint64_t open;       /* This many are unfinished. */
	uint64_t last_stamp; /* This is the highest stamp of all. */
	uint64_t free_until; /* This is the highest stamp of those that are not DELETION_EMPTIED. */
};
int catalog_deletions_summarize(struct catalog *catalog, struct deletion_summary *ret_summary);

/* --- namespace_rows.c --- */

/* Writes a member for each kind of thing that the namespace has, with their number up to NAMESPACE_COUNTED_MAX. */
constexpr int NAMESPACE_COUNTED_MAX = 10000;
int catalog_namespace_count(struct catalog *catalog, struct slice name, struct json_writer *json);
/* Returns 1 if definitions have the prefix, and otherwise 0. */
int catalog_namespace_has_definitions(struct catalog *catalog, struct slice name);

enum namespace_ids { IDS_OF_OPEN_INSTANCES, IDS_OF_INSTANCES, IDS_OF_LEASES };
/* Stores at most `count` ids, and returns their number. */
int catalog_namespace_ids(struct catalog *catalog, struct slice name, enum namespace_ids kind, int count,
                          uint64_t *ret_ids);

/* Deletes all of the namespace's rows in a small table. */
int catalog_namespace_clear(struct catalog *catalog, struct slice name, const char *table);
/* Each of these deletes a bounded number of rows, and returns 1 if more may be left, or else 0. The jobs must have ended.
 * The sweep covers all other tables except those of instances and definitions. */
int catalog_namespace_delete_jobs(struct catalog *catalog, struct slice name);
int catalog_namespace_sweep(struct catalog *catalog, struct slice name);
int catalog_namespace_delete_units(struct catalog *catalog, struct slice name, msec now);

/* On an agent, deletes the namespace's units below `next_unit`, and visits its other units in order. */
int catalog_agent_delete_units(struct catalog *catalog, struct slice name, uint64_t next_unit,
                               int (*each)(void *context, const struct catalog_unit *unit), void *context);

/* Returns a table of table_list.h for which nothing says how a deletion treats it, or NULL. */
const char *catalog_table_without_deletion_rule(void);

#endif
