/* Which finished instances retention may delete.
 *
 * pi_instance.keep_id exempts an instance. It has the id that a user has asked to keep: the instance's own, or that of
 * its nearest such ancestor. So does held_by (held.h).
 * The other finished instances form groups, which the index pi_instance_expiry orders by age.
 * Those without a key are the group with an empty name, and those with a key are grouped by workflow.
 * The idempotency key of a scoped token is private and does not become the `key`; scoped_key marks such an instance.
 *
 * Until FEATURE_LASTING_KEYS, the table early_expiry has the last time at which `retention_count` deleted a key of a workflow. */
#ifndef CLUSTERD_CATALOG_RETENTION_H
#define CLUSTERD_CATALOG_RETENTION_H

#include "catalog/catalog.h"

#include <uthash.h>

/* clang-format off */
#define EXPIRY_GROUP "CASE WHEN key IS NULL AND scoped_key IS NULL THEN '' ELSE process END"
#define MAY_EXPIRE " finished_ms IS NOT NULL AND keep_id IS NULL AND held_by IS NULL"
#define FROM_GROUPS " FROM pi_instance INDEXED BY pi_instance_expiry WHERE" MAY_EXPIRE
/* A search by age starts here, so that it does not pass all kept instances each time. */
#define OLDEST_NOT_KEPT \
	"iif(NOT EXISTS (SELECT 1 FROM pi_instance INDEXED BY pi_instance_kept WHERE keep_id IS NOT NULL)" \
	" AND NOT EXISTS (SELECT 1 FROM pi_instance INDEXED BY pi_instance_held WHERE held_by IS NOT NULL), 0," \
	" (WITH RECURSIVE each(name) AS (SELECT '' UNION ALL SELECT (SELECT " EXPIRY_GROUP FROM_GROUPS \
	"  AND " EXPIRY_GROUP " > name ORDER BY 1 LIMIT 1) FROM each WHERE name IS NOT NULL)" \
	" SELECT min((SELECT finished_ms" FROM_GROUPS " AND " EXPIRY_GROUP " = name ORDER BY 1 LIMIT 1)) FROM each))"
#define IN_ORDER_OF_AGE(side, direction) "SELECT finished_ms, id FROM pi_instance INDEXED BY pi_instance_finished" \
	" WHERE (finished_ms, id) " side " (?1, ?2) AND" MAY_EXPIRE " ORDER BY finished_ms" direction ", id" direction " LIMIT 1 OFFSET ?3"
#define RETENTION_STATEMENTS(X) \
	X(STATEMENT_NTH_NEWER, IN_ORDER_OF_AGE(">=", "")) \
	X(STATEMENT_NTH_OLDER, IN_ORDER_OF_AGE("<", " DESC")) \
	X(STATEMENT_GROUP_OLDER, "SELECT count(*) FROM (SELECT 1" FROM_GROUPS " AND " EXPIRY_GROUP " = ?1" \
	  " AND finished_ms <= ?2 AND (finished_ms < ?2 OR id < ?3) LIMIT ?4)") \
	X(STATEMENT_NEXT_KEPT, "SELECT id FROM pi_instance INDEXED BY pi_instance_kept WHERE keep_id = ?1 AND id > ?2" \
	  " AND state = 'completed' ORDER BY id LIMIT 1") \
	X(STATEMENT_GROUP_SIZES, "SELECT " EXPIRY_GROUP ", count(*), 0, 0" FROM_GROUPS " GROUP BY 1") \
	X(STATEMENT_GROUPS_OF_RANGE, "SELECT " EXPIRY_GROUP ", 1, finished_ms, id FROM pi_instance NOT INDEXED" \
	  " WHERE id BETWEEN ?1 AND ?2 AND" MAY_EXPIRE) \
	X(STATEMENT_GROUP_OLDEST, "SELECT id" FROM_GROUPS " AND " EXPIRY_GROUP " = ?1 ORDER BY finished_ms, id") \
	X(STATEMENT_KEPT_BY, "SELECT keep_id FROM pi_instance WHERE id = ?1") \
	X(STATEMENT_PARENT_KEPT_BY, "SELECT max(keep_id) FROM instance_parent CROSS JOIN pi_instance ON id = parent" \
	  " WHERE instance = ?1 AND started") \
	X(STATEMENT_FAMILY, "WITH RECURSIVE family(member) AS (SELECT ?1 UNION SELECT id FROM family" \
	  " CROSS JOIN instance_parent ON parent = member CROSS JOIN pi_instance ON id = instance" \
	  " WHERE started AND keep_id IS NOT id AND state <> 'expired') SELECT member FROM family ORDER BY 1") \
	X(STATEMENT_SET_KEPT_BY, "UPDATE pi_instance SET keep_id = ?2 WHERE id = ?1") \
	X(STATEMENT_SET_SCOPED_KEY, "UPDATE pi_instance SET scoped_key = 1 WHERE id = ?1") \
	X(STATEMENT_CHECKPOINT_KEEP, "UPDATE pi_checkpoint SET oldest_ms = NULL WHERE instance = ?1") \
	X(STATEMENT_EARLY_EXPIRY_PUT, "INSERT OR REPLACE INTO early_expiry VALUES (?1, ?2)") \
	X(STATEMENT_EARLY_EXPIRIES, "SELECT process FROM early_expiry WHERE time_ms >= ?1 ORDER BY 1")
/* clang-format on */

struct expiry_group {
	struct slice name;
	uint64_t size; /* can be 0 */
	UT_hash_handle hh;
};

/* The first group; `hh.next` leads to the others, in an order that differs between servers. The first call counts the
 * instances, and from then on the catalog keeps the sizes current. A cluster that never needs them pays nothing. */
int catalog_expiry_groups(struct catalog *catalog, const struct expiry_group **ret_groups);
/* Call it when the catalog's contents have been replaced, or its times have moved. */
void catalog_forget_expiry_groups(struct catalog *catalog);

/* The place of a finished instance in the order of age. */
struct expiry_place {
	msec finished_ms;
	uint64_t id;
};

/* The last result of catalog_oldest_of_newest, or zero. The catalog keeps `newer` current, like the sizes of the groups. */
struct expiry_mark {
	struct expiry_place place;
	uint64_t newer; /* The number of instances in all groups at that place or after it. */
};

/* Finds the oldest of the `count` newest instances in all groups. The groups must have been counted, and have that many. */
int catalog_oldest_of_newest(struct catalog *catalog, uint64_t count, struct expiry_place *ret_place);
/* Counts the instances of a group that are older than a place, up to `limit`. */
int catalog_group_count_older(struct catalog *catalog, struct slice group, struct expiry_place place, uint64_t limit,
                              uint64_t *ret_count);
/* Like catalog_instances_expire, for the oldest instances of one group. */
int catalog_group_expire(struct catalog *catalog, struct slice group, int count);
/* The instance must not have finished. */
int catalog_set_scoped_key(struct catalog *catalog, uint64_t id);

/* These read 0 if the instance, or the parent that started it, is not kept. */
int catalog_kept_by(struct catalog *catalog, uint64_t id, uint64_t *ret_kept_by);
int catalog_parent_kept_by(struct catalog *catalog, uint64_t id, uint64_t *ret_kept_by);
/* Reads the next completed instance after `after` that has this keep_id, or 0. */
int catalog_next_kept(struct catalog *catalog, uint64_t keep_id, uint64_t after, uint64_t *ret_id);
/* Changes the instance and its descendants, down to those that are kept by their own id. 0 lets them expire. */
int catalog_set_kept_by(struct catalog *catalog, uint64_t id, uint64_t keep_id);

int catalog_early_expiry_put(struct catalog *catalog, struct slice workflow, msec time);
int catalog_early_expiries(struct catalog *catalog, msec since, void (*each)(void *context, struct slice workflow),
                           void *context);

#endif
