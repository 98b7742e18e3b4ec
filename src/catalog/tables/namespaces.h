/* The table `namespace`, and the namespace of what an id stands for. See records/namespace.h. The functions return an
 * ERR_ if the catalog fails. */
#ifndef CLUSTERD_CATALOG_NAMESPACES_H
#define CLUSTERD_CATALOG_NAMESPACES_H

#include "catalog/catalog.h"
#include "records/namespace.h"

#define FOREIGN_TEXT "a key, queue or topic cannot begin with %.*s, which is the prefix of another namespace"
#define LEFT_DEFINITIONS "definitions of a deleted namespace" /* Release 0.11 has left them. */

/* clang-format off */
#define HAS_PREFIX(column) "(" column " >= ?1 || '~' AND " column " < ?1 || char(127))"
#define ANY_WITH_PREFIX(what, table, column) "SELECT '" what "' FROM " table " WHERE " HAS_PREFIX(column)
#define TEXTS_WITH_PREFIX \
	ANY_WITH_PREFIX("topics", "topic", "name") \
	" UNION ALL " ANY_WITH_PREFIX("leases", "lease", "owner") \
	" UNION ALL " ANY_WITH_PREFIX("queue limits", "queue_limit", "name") \
	" UNION ALL " ANY_WITH_PREFIX("queues", "pi_instance", "queue") \
	" UNION ALL " ANY_WITH_PREFIX("instances", "pi_instance", "key")
#define DELETION_ROW "SELECT name, state, stamp, next_unit, emptied_ms FROM namespace_deletion"
#define NAMESPACE_STATEMENTS(X) \
	X(STATEMENT_NAMESPACE_READ, "SELECT coalesce(unix_user, '') FROM namespace WHERE name = ?1") \
	X(STATEMENT_NAMESPACE_ANY, "SELECT 1 FROM namespace WHERE name > ?1") \
	X(STATEMENT_NAMESPACE_INSERT, "INSERT INTO namespace (name, unix_user) VALUES (?1, nullif(?2, ''))") \
	X(STATEMENT_NAMESPACE_DELETE, "DELETE FROM namespace WHERE name = ?1") \
	X(STATEMENT_NAMESPACE_CLASH, TEXTS_WITH_PREFIX \
	  " UNION ALL " ANY_WITH_PREFIX("keys of instances", "remembered_key", "key") " AND NOT " HAS_PREFIX("process") \
	  " UNION ALL " ANY_WITH_PREFIX("keys of jobs", "job", "key") " AND NOT " HAS_PREFIX("name") \
	  " UNION ALL " ANY_WITH_PREFIX("projects", "project", "name") \
	  " AND NOT EXISTS (" ANY_WITH_PREFIX("", "process", "name") ")" \
	  " UNION ALL " ANY_WITH_PREFIX("secrets", "secret", "name") \
	  " UNION ALL " ANY_WITH_PREFIX("volumes", "volume", "job") \
	  " UNION ALL " ANY_WITH_PREFIX(LEFT_DEFINITIONS, "process", "name") \
	  " AND ?1 NOT GLOB '" NAMESPACE_OF_PERSON "*'" \
	  " LIMIT 1") \
	X(STATEMENT_NAMESPACE_CONTENT, TEXTS_WITH_PREFIX \
	  " UNION ALL " ANY_WITH_PREFIX("instances", "pi_instance", "process") \
	  " UNION ALL " ANY_WITH_PREFIX("active jobs", "job", "name") " AND finished_ms IS NULL" \
	  " UNION ALL " ANY_WITH_PREFIX("secrets", "secret", "name") \
	  " UNION ALL " ANY_WITH_PREFIX("volumes", "volume", "job") \
	  " UNION ALL " ANY_WITH_PREFIX("volumes", "volume", "name") \
	  " UNION ALL SELECT 'tokens' FROM token WHERE namespace = ?1 LIMIT 1") \
	X(STATEMENT_DELETION_READ, DELETION_ROW " WHERE name = ?1") \
	X(STATEMENT_DELETION_AFTER, DELETION_ROW " WHERE stamp > ?1 ORDER BY stamp LIMIT 1") \
	X(STATEMENT_DELETION_NEXT_OPEN, DELETION_ROW " WHERE state <> 'finished' ORDER BY name <= ?1, name LIMIT 1") \
	X(STATEMENT_DELETION_PUT, "REPLACE INTO namespace_deletion (name, state, stamp, next_unit, emptied_ms)" \
	  " VALUES (?1, ?2, ?3, ?4, ?5)") \
	X(STATEMENT_DELETIONS_SUMMARY, "SELECT count(*) FILTER (WHERE state <> 'finished'), max(stamp)," \
	  " max(stamp) FILTER (WHERE state <> 'emptied') FROM namespace_deletion") \
	X(STATEMENT_SHARED_VOLUME, \
	  "SELECT v.value || ' belongs to the project ' || p.name FROM project AS p, json_each(nullif(p.volumes, '')) AS v" \
	  " WHERE p.name <> ?1 AND substr(p.name, 1, instr(p.name, '~')) = substr(?1, 1, instr(?1, '~'))" \
	  " AND v.value IN (SELECT value FROM json_each(?2))" \
	  " AND v.value NOT IN (SELECT value FROM project AS own, json_each(nullif(own.volumes, '')) WHERE own.name = ?1)" \
	  " AND (EXISTS (SELECT 1 FROM project_service WHERE project = p.name AND target)" \
	  "  OR EXISTS (SELECT 1 FROM volume WHERE job = 'all-jobs' AND name = substr(?1, 1, instr(?1, '~')) || v.value))" \
	  " ORDER BY p.name, v.value LIMIT 1") \
	X(STATEMENT_NAME_OF_JOB, "SELECT name FROM job WHERE id = ?1") \
	X(STATEMENT_NAME_OF_LEASE, "SELECT owner FROM lease WHERE id = ?1") \
	X(STATEMENT_NAME_OF_REQUEST, \
	  "SELECT i.process FROM request AS r JOIN pi_instance AS i ON i.id = r.instance WHERE r.id = ?1") \
	X(STATEMENT_NAME_OF_TOPIC, "SELECT name FROM topic WHERE id = ?1") \
	X(STATEMENT_NAME_OF_REMEMBERED, "SELECT process FROM remembered_key WHERE id = ?1")
/* clang-format on */

/* Returns 1 if the namespace exists, and appends the Unix user of a person's to `person`, which may be NULL. */
int catalog_namespace_read(struct catalog *catalog, struct slice name, struct buffer *person);
int catalog_has_namespaces(struct catalog *catalog);
int catalog_namespace_insert(struct catalog *catalog, struct slice name, struct slice person);
int catalog_namespace_delete(struct catalog *catalog, struct slice name);
/* These append a word such as "keys", or nothing. The first finds ordinary texts that have the prefix of a namespace
 * that is to be created. The second finds what keeps one from being empty. */
int catalog_namespace_find_clash(struct catalog *catalog, struct slice name, struct buffer *what);
/* Unless `ignored_keys` is empty, the keys that begin with it within the namespace do not count. */
int catalog_namespace_find_content(struct catalog *catalog, struct slice name, struct slice ignored_keys,
                                   struct buffer *what);

/* Returns 1 if a stored key, queue, topic or owner of a lease is in the namespace with this prefix, and otherwise 0. */
int catalog_text_is_in(struct catalog *catalog, struct slice prefix, struct slice text);

/* Finds a volume of the JSON array that the project has not declared so far, and that another project of its namespace
 * has declared and still has. Returns 1 and appends "VOLUME belongs to the project NAME", or returns 0. */
int catalog_project_find_shared_volume(struct catalog *catalog, struct slice project, struct slice volumes,
                                       struct buffer *out);

enum id_kind { ID_OF_INSTANCE, ID_OF_JOB, ID_OF_REQUEST, ID_OF_LEASE, ID_OF_TOPIC };
/* Returns 1 and writes the prefix of the namespace of what has this id, or 0 if nothing has it. */
int catalog_prefix_of_id(struct catalog *catalog, enum id_kind kind, uint64_t id, char ret_prefix[NAME_PREFIX_SIZE]);

#endif
