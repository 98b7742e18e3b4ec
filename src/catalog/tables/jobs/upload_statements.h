/* The statements of uploads.c. job_statements.h includes them in its list. */
#ifndef CLUSTERD_CATALOG_UPLOAD_STATEMENTS_H
#define CLUSTERD_CATALOG_UPLOAD_STATEMENTS_H

#include "catalog/tables/jobs/build_statements.h"

/* clang-format off */
#define HASHES_OF_ONLY_RELEASED \
	HASHES_OF_UNITS " (SELECT unit FROM process WHERE name = ?1 AND version = ?2)" \
	" EXCEPT " HASHES_OF_UNITS " (" UNRELEASED_UNITS ")"
#define OF_SHA256 " WHERE hash BETWEEN ?1 || ':' AND ?1 || ';'"
#define UPLOAD_STATEMENTS(X) \
	X(STATEMENT_PRIVATE_FILE_INSERT, "INSERT INTO private_file (hash, size, content)" \
	  " SELECT ?1, iif(instr(?1, ':'), CAST(substr(?1, 66) AS INTEGER), length(?2)), ?2" \
	  " WHERE NOT EXISTS (SELECT 1 FROM file WHERE hash = ?1)" \
	  " ON CONFLICT (hash) DO UPDATE SET released_ms = NULL WHERE released_ms IS NOT NULL") \
	X(STATEMENT_PRIVATE_FILE_FIND, "SELECT 1 FROM private_file" OF_SHA256 \
	  " AND NOT EXISTS (SELECT 1 FROM file" OF_SHA256 ")" \
	  " AND NOT EXISTS (SELECT 1 FROM file_owner WHERE hash = ?1)") \
	X(STATEMENT_PRIVATE_FILES_RELEASE, "UPDATE private_file SET released_ms = ?3" \
	  " WHERE hash IN (" HASHES_OF_ONLY_RELEASED ")") \
	X(STATEMENT_PRIVATE_FILES_EXPIRE, "DELETE FROM private_file WHERE released_ms IS NOT NULL" \
	  " AND (released_ms < ?1 OR NOT instr(hash, ':'))") \
	X(STATEMENT_RELEASED_UNITS, "SELECT unit FROM process AS p LEFT JOIN released_version AS r USING (name, version)" \
	  " WHERE typeof(source) = 'text' GROUP BY unit HAVING count(r.name) = count(*) AND max(p.name = ?1)" \
	  " ORDER BY unit") \
	X(STATEMENT_UNIT_VERSIONS, "SELECT name, version FROM process WHERE unit = ?1 ORDER BY name") \
	X(STATEMENT_UNIT_TIME, "SELECT registered_ms FROM unit WHERE id = ?1") \
	X(STATEMENT_UNIT_DELETE, "DELETE FROM unit WHERE id = ?1") \
	X(STATEMENT_UNIT_SOURCES_DELETE, "REPLACE INTO process" \
	  " SELECT name, version, kind, signature, NULL, registered_ms, unit FROM process WHERE unit = ?1")
/* clang-format on */

#endif
