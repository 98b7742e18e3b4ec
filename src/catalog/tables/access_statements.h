/* The statements about links and the owners of files, for statement.h and statement.c. */
#ifndef CLUSTERD_CATALOG_ACCESS_STATEMENTS_H
#define CLUSTERD_CATALOG_ACCESS_STATEMENTS_H

/* clang-format off */
#define OLDEST_UPLOADS \
	"(hash, owner) IN (SELECT hash, owner FROM file_upload WHERE time_ms < ?1 ORDER BY time_ms, hash, owner LIMIT 2)"
/* What a namespace has uploaded is its own for as long as the file is stored. */
#define UPLOAD_LASTS \
	"(owner GLOB '*~[*]' AND EXISTS (SELECT 1 FROM stored_file WHERE hash_prefix = substr(file_upload.hash, 1, 32)))"
#define ACCESS_STATEMENTS(X) \
	X(STATEMENT_REVOCATION_READ, "SELECT revoked_ms FROM link_revocation WHERE target = ?1") \
	X(STATEMENT_REVOCATION_COUNT, "SELECT count(*) FROM link_revocation WHERE target <> ?1") \
	X(STATEMENT_REVOCATION_PUT, "INSERT INTO link_revocation (target, revoked_ms) VALUES (?1, ?2)" \
	  " ON CONFLICT (target) DO UPDATE SET revoked_ms = max(revoked_ms + 1, ?2)") \
	X(STATEMENT_REVOCATIONS_DELETE, "DELETE FROM link_revocation WHERE target <> ?1 AND revoked_ms <= ?2") \
	X(STATEMENT_SIGNAL_SIZES, "SELECT length(CAST(value AS BLOB)) FROM signal" \
	  " WHERE instance = ?1 AND name = ?2 AND key = ?3") \
	X(STATEMENT_FILE_OWNER_PUT, "INSERT OR IGNORE INTO file_owner (hash, name, instance) VALUES (?1, ?2, ?3)") \
	X(STATEMENT_FILE_OWNER_NEXT, "SELECT name FROM file_owner WHERE hash = ?1 AND name > ?2 ORDER BY name LIMIT 1") \
	X(STATEMENT_FILE_OWNERS_DELETE, "DELETE FROM file_owner WHERE (hash, name, instance) IN" \
	  " (SELECT hash, name, instance FROM file_owner WHERE instance = ?1 ORDER BY hash, name LIMIT ?2)") \
	X(STATEMENT_RANGE_FILE_OWNERS, "DELETE FROM file_owner WHERE instance BETWEEN ?1 AND ?2") \
	X(STATEMENT_FILE_UPLOAD_PUT, "INSERT OR REPLACE INTO file_upload (hash, owner, time_ms) VALUES (?1, ?2, ?3)") \
	X(STATEMENT_FILE_UPLOAD_HAS, "SELECT 1 FROM file_upload WHERE hash = ?1 AND owner = ?2") \
	X(STATEMENT_FILE_UPLOADS_RENEW, "UPDATE file_upload SET time_ms = ?2 WHERE " OLDEST_UPLOADS " AND " UPLOAD_LASTS) \
	X(STATEMENT_FILE_UPLOADS_EXPIRE, "DELETE FROM file_upload WHERE " OLDEST_UPLOADS " AND NOT " UPLOAD_LASTS) \
	X(STATEMENT_FILE_HASH_COMPLETE, "SELECT hash FROM file_upload WHERE hash BETWEEN ?1 AND ?1 || 'g'" \
	  " UNION ALL SELECT hash FROM file_owner WHERE hash BETWEEN ?1 AND ?1 || 'g' LIMIT 1")
/* clang-format on */

#endif
