/* Keeps the history of a deleted instance for the Kafka bridges. Each bridge stores the seq of its last published event
 * in the key kafka/PREFIX/position. Before an instance is deleted early, by a user or by `retention_count`, its events
 * after the lowest such position are copied to the table unpublished_event. A copy is deleted when every bridge has
 * published it, or when `retention` would have deleted its instance. Without such a key, nothing is copied. */
#ifndef CLUSTERD_CATALOG_UNPUBLISHED_H
#define CLUSTERD_CATALOG_UNPUBLISHED_H

#include "catalog/catalog.h"
#include "catalog/event_queries.h"

/* clang-format off */
#define BRIDGE_POSITIONS " FROM kv WHERE key > 'kafka/' AND key < 'kafka0' AND key GLOB 'kafka/*/position'"
#define LOWEST_POSITION "(SELECT min(CAST(value AS INTEGER))" BRIDGE_POSITIONS ")"
#define UNNEEDED_EVENTS \
	"SELECT seq FROM (SELECT seq FROM unpublished_event WHERE finished_ms < ?1 ORDER BY finished_ms, seq LIMIT ?2)" \
	" UNION ALL SELECT seq FROM (SELECT seq FROM unpublished_event" \
	"  WHERE seq <= coalesce(" LOWEST_POSITION ", 9223372036854775807) ORDER BY seq LIMIT ?2)"
/* A large instance is deleted in several steps. Only the first copy of an event is sure to have its values. */
#define UNPUBLISHED_STATEMENTS(X) \
	X(STATEMENT_HAS_BRIDGE, "SELECT 1" BRIDGE_POSITIONS " LIMIT ?1") \
	X(STATEMENT_UNPUBLISHED_KEEP, "INSERT OR IGNORE INTO unpublished_event (" EVENT_COLUMNS ", instance_key, finished_ms)" \
	  " SELECT " EVENT_COLUMNS ", " EVENT_INSTANCE_KEY ", (SELECT finished_ms FROM pi_instance WHERE id = ?1)" \
	  " FROM pi_event WHERE instance = ?1 AND seq > " LOWEST_POSITION) \
	X(STATEMENT_UNPUBLISHED_KEEP_FOREIGN, "INSERT OR IGNORE INTO unpublished_event (seq, instance, time_ms, kind, finished_ms)" \
	  " SELECT seq, i.id, time_ms, '" FOREIGN_EVENT "', finished_ms FROM pi_instance AS i CROSS JOIN pi_history" \
	  " WHERE i.id = ?1 AND instr(i.process, '~') AND instance = ?1 AND seq > " LOWEST_POSITION) \
	X(STATEMENT_UNPUBLISHED_UNNEEDED, UNNEEDED_EVENTS) \
	X(STATEMENT_UNPUBLISHED_EXPIRE, "DELETE FROM unpublished_event WHERE seq IN (" UNNEEDED_EVENTS ")")
/* clang-format on */

/* From this version of the state machine on, the copy of an event outside `default` has no content. */
constexpr unsigned FEATURE_FOREIGN_EVENTS = 13;

/* Call it before catalog_instance_delete. The instance must have finished. `version` is that of the state machine. */
int catalog_unpublished_keep(struct catalog *catalog, uint64_t version, uint64_t instance);
/* Call it before catalog_group_expire, with the same arguments. */
int catalog_unpublished_keep_oldest(struct catalog *catalog, uint64_t version, struct slice group, int count);
/* Returns 1 if catalog_unpublished_expire has something to delete, or else 0 or an error. */
int catalog_unpublished_has_expired(struct catalog *catalog, msec before);
/* Deletes some of the copies that are published, or whose instance finished before that time. */
int catalog_unpublished_expire(struct catalog *catalog, msec before);

#endif
