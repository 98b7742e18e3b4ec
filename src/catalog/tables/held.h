/* The finished instances that retention must leave, because a retry of a failed one may need them.
 *
 * pi_instance.held_by is the instance that this one waits for: its own id if it has failed and no parent has taken
 * that failure, or else its parent. So the held instances form trees, and releasing one instance releases all below it.
 * Each instance is marked once, however many of its ancestors fail in turn. held_bytes is its size at that time.
 * forked_ms is the time of the last fork of a root, from which `retention` counts. */
#ifndef CLUSTERD_CATALOG_HELD_H
#define CLUSTERD_CATALOG_HELD_H

#include "catalog/catalog.h"

/* clang-format off */
#define BYTES_OF(column) "ifnull(length(CAST(" column " AS BLOB)), 0)"
#define SUM_OF_ROWS(table, size) " + (SELECT ifnull(sum(64 + " size "), 0) FROM " table " WHERE instance = ?1)"
#define HELD_BYTES "128 + " BYTES_OF("args") " + " BYTES_OF("result") " + " BYTES_OF("error") \
	SUM_OF_ROWS("pi_call", BYTES_OF("args") " + " BYTES_OF("result") " + " BYTES_OF("error")) \
	SUM_OF_ROWS("pi_history", BYTES_OF("detail")) SUM_OF_ROWS("stream_chunk", BYTES_OF("chunks"))
#define FROM_HELD " FROM pi_instance INDEXED BY pi_instance_held WHERE"

#define HELD_STATEMENTS(X) \
	X(STATEMENT_IS_EXEMPT, "SELECT 1 FROM pi_instance WHERE id = ?1 AND coalesce(keep_id, held_by) IS NOT NULL") \
	X(STATEMENT_IS_HELD, "SELECT 1 FROM pi_instance WHERE id = ?1 AND held_by IS NOT NULL") \
	X(STATEMENT_HOLDS_ANY, "SELECT 1" FROM_HELD " held_by = ?1") \
	X(STATEMENT_SET_HELD_BY, "UPDATE pi_instance SET held_by = ?2, held_bytes = iif(?2, " HELD_BYTES ", NULL)," \
	  " forked_ms = NULL WHERE id = ?1") \
	/* No row: the instance is held already, or its parent has seen the failure and ended. */ \
	X(STATEMENT_HOLDER, "SELECT ifnull(p.id, c.id) FROM pi_instance AS c" \
	  " LEFT JOIN instance_parent AS l ON l.instance = c.id AND started AND NOT detached" \
	  " LEFT JOIN pi_instance AS p ON p.id = l.parent AND ifnull(p.finished_ms >= c.finished_ms, 1)" \
	  " WHERE c.id = ?1 AND c.held_by IS NULL AND p.finished_ms IS NULL ORDER BY 1") \
	X(STATEMENT_UNHELD_DESCENDANTS, "WITH RECURSIVE family(member, holder) AS (SELECT ?1, 0 UNION" \
	  " SELECT id, member FROM family CROSS JOIN instance_parent ON parent = member" \
	  " CROSS JOIN pi_instance ON id = instance" \
	  " WHERE started AND NOT detached AND held_by IS NULL AND state <> 'expired')" \
	  " SELECT member, holder FROM family WHERE holder ORDER BY 1, 2") \
	X(STATEMENT_HELD_DESCENDANTS, "WITH RECURSIVE family(member) AS (SELECT ?1 UNION SELECT id FROM family" \
	  " CROSS JOIN pi_instance INDEXED BY pi_instance_held ON held_by = member)" \
	  " SELECT member, 0 FROM family WHERE member <> ?1 ORDER BY 1") \
	X(STATEMENT_STARTED_TO_EXPIRE, "SELECT 1 FROM (SELECT detail FROM pi_history WHERE instance = ?1" \
	  " ORDER BY seq LIMIT 1) WHERE instr(detail, ',\"expires\":true')") \
	X(STATEMENT_NEXT_FAILED, "SELECT id FROM pi_instance WHERE id > ?1 AND state = 'failed' ORDER BY id LIMIT 1") \
	X(STATEMENT_SET_FORKED, "UPDATE pi_instance SET forked_ms = ?2 WHERE id = ?1 AND held_by = id" \
	  " AND EXISTS (SELECT 1 FROM instance_fork WHERE origin = ?1)") \
	X(STATEMENT_FORKED_BEFORE, "SELECT id FROM pi_instance INDEXED BY pi_instance_forked WHERE forked_ms < ?1" \
	  " ORDER BY forked_ms, id LIMIT 1") \
	X(STATEMENT_NEXT_TO_PURGE, "SELECT id" FROM_HELD " held_by > 0 AND keep_id IS NULL AND finished_ms IS NOT NULL" \
	  " ORDER BY held_by DESC, held_bytes DESC, id DESC LIMIT 1") \
	X(STATEMENT_HELD_BYTES, "SELECT ifnull(sum(held_bytes), 0)" FROM_HELD " held_by > 0")
/* clang-format on */

/* Holds an instance that has failed, with its descendants. One whose start said that it expires is released instead. */
int catalog_hold_failed(struct catalog *catalog, uint64_t id);
/* Holds all failed instances. Those that have been forked count as forked at `now`. */
int catalog_hold_all_failed(struct catalog *catalog, msec now);
/* Lets an instance expire again. Those that it holds stay held. */
int catalog_unhold(struct catalog *catalog, uint64_t id);
/* Lets the instances below this one expire again. */
int catalog_release_descendants(struct catalog *catalog, uint64_t id);
/* Call it after catalog_fork_put. It has no effect unless the origin is a root. */
int catalog_note_forked(struct catalog *catalog, uint64_t origin, msec time);
/* These two read 0 if there is none. The second finds a held instance that a user has not asked to keep. */
int catalog_forked_before(struct catalog *catalog, msec before, uint64_t *ret_id);
int catalog_next_to_purge(struct catalog *catalog, uint64_t *ret_id);
/* Returns 1 if the instance is kept or held, or else 0 or an error. */
int catalog_is_exempt(struct catalog *catalog, uint64_t id);
/* Sets `ret_bytes` to the size of the held instances if that is a tenth of the catalog's disk or more, or else to 0. */
int catalog_excess_held_bytes(struct catalog *catalog, uint64_t *ret_bytes);

#endif
