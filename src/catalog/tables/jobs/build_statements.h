/* The statements of builds.c. job_statements.h includes them in its list. */
#ifndef CLUSTERD_CATALOG_BUILD_STATEMENTS_H
#define CLUSTERD_CATALOG_BUILD_STATEMENTS_H

#include "catalog/tables/partial_indexes.h"

/* clang-format off */
#define UNRELEASED_UNITS \
	"SELECT unit FROM process AS p WHERE NOT EXISTS" \
	" (SELECT 1 FROM released_version AS r WHERE r.name = p.name AND r.version = p.version)"
#define HASHES_OF_UNITS "SELECT json_extract(a.value, '$.hash') FROM unit AS u, json_each(u.attachments) AS a WHERE u.id IN"
#define OPEN_WHERE_GROUP " FROM pi_instance INDEXED BY pi_instance_open WHERE finished_ms IS NULL AND " INSTANCE_GROUP
/* These are members of struct catalog_binding. */
#define BINDING_READ_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, instance, number, "id") NEXT(struct slice, job, text, "worker_job") NEXT(uint32_t, build, optional) \
	NEXT(uint32_t, refused_build, optional) NEXT(uint32_t, move_to, optional)
#define BINDING_OPEN_COLUMNS(FIRST, NEXT) \
	FIRST(uint64_t, instance, number, "id") NEXT(struct slice, workflow, text, "process") \
	NEXT(struct slice, job, text, "worker_job")

#define BUILD_STATEMENTS(X) \
	X(STATEMENT_BUILD_PUT, "INSERT OR REPLACE INTO build" ROW_INSERT(BUILD_COLUMNS)) \
	X(STATEMENT_BUILDS, \
	  "SELECT " ROW_NAMES(BUILD_COLUMNS) " FROM build WHERE state <> 'released' ORDER BY promoted, job, build") \
	X(STATEMENT_BUILD_IS_USED, "SELECT 1 FROM pi_instance INDEXED BY pi_instance_build WHERE worker_job = ?1" \
	  " AND build = ?2 AND build IS NOT NULL AND (finished_ms IS NULL OR state = 'failed') LIMIT 1") \
	X(STATEMENT_BINDING_PUT, \
	  "UPDATE pi_instance SET worker_job = ?2, build = ?3, refused_build = ?4, refusal = ?5, move_to = ?6 WHERE id = ?1") \
	X(STATEMENT_BINDING_READ, "SELECT " ROW_NAMES(BINDING_READ_COLUMNS) " FROM pi_instance WHERE id = ?1") \
	X(STATEMENT_BINDINGS_OPEN, "SELECT " ROW_NAMES(BINDING_OPEN_COLUMNS) " FROM pi_instance INDEXED BY pi_instance_finished" \
	  " WHERE finished_ms IS NULL AND id > ?1 ORDER BY id LIMIT ?2") \
	X(STATEMENT_OPEN_GROUP, "SELECT " INSTANCE_GROUP ", process, version, worker_job" OPEN_WHERE_GROUP " > ?1 ORDER BY 1 LIMIT 1") \
	X(STATEMENT_OPEN_IN_GROUP, "SELECT id" OPEN_WHERE_GROUP " = ?1 AND id > ?2 ORDER BY id LIMIT ?3") \
	X(STATEMENT_TASK_BUILD_PUT, "INSERT OR REPLACE INTO task_build VALUES (?1, ?2, ?3, ?4)") \
	X(STATEMENT_HAS_SIGNALS, "SELECT 1 FROM signal WHERE instance = ?1 AND seq > ?2" \
	  " AND NOT (?3 AND " SQL_IS_EVENT("name") ") LIMIT 1") \
	X(STATEMENT_VERSION_REVERT, "INSERT OR IGNORE INTO reverted_version VALUES (?1, ?2)") \
	X(STATEMENT_VERSION_UNREVERT, "DELETE FROM reverted_version WHERE name = ?1 AND version = ?2") \
	X(STATEMENT_VERSION_IS_REVERTED, "SELECT 1 FROM reverted_version WHERE name = ?1 AND version = ?2") \
	X(STATEMENT_VERSION_RELEASE, "INSERT OR IGNORE INTO released_version VALUES (?1, ?2)") \
	X(STATEMENT_VERSION_IS_RELEASED, "SELECT 1 FROM released_version WHERE name = ?1 AND version = ?2") \
	X(STATEMENT_VERSION_RESTORE, "DELETE FROM released_version WHERE name = ?1 AND version = ?2") \
	X(STATEMENT_VERSION_FILES_DELETE, "DELETE FROM file WHERE hash IN (" \
	  HASHES_OF_UNITS " (SELECT unit FROM process WHERE name = ?1 AND version = ?2)" \
	  " EXCEPT " HASHES_OF_UNITS " (" UNRELEASED_UNITS "))")
/* clang-format on */

#endif
