/* The statements about links, the owners of files and the audit table, for statement.h and statement.c. */
#ifndef CLUSTERD_CATALOG_ACCESS_STATEMENTS_H
#define CLUSTERD_CATALOG_ACCESS_STATEMENTS_H

/* clang-format off */
#define OLDEST_UPLOADS \
	"(hash, owner) IN (SELECT hash, owner FROM file_upload WHERE time_ms < ?1 ORDER BY time_ms, hash, owner LIMIT 2)"
/* What a namespace has uploaded is its own for as long as the file is stored. */
#define UPLOAD_LASTS \
	"(owner GLOB '*~[*]' AND EXISTS (SELECT 1 FROM stored_file WHERE hash_prefix = substr(file_upload.hash, 1, 32)))"
/* See access.c. The recursion finds each share with one lookup in the index. */
#define AUDIT_POSITION "coalesce(share_position, id)"
#define AUDIT_LAST_POSITION "(SELECT max(" AUDIT_POSITION ") FROM audit WHERE audit_share = share.name)"
#define EXPIRED_AUDIT_ROWS(count) \
	"WITH RECURSIVE share (name) AS (SELECT min(audit_share) FROM audit UNION ALL" \
	"  SELECT (SELECT min(audit_share) FROM audit WHERE audit_share > share.name) FROM share WHERE name IS NOT NULL)" \
	" SELECT id FROM audit WHERE id < (SELECT min(id) + " count " FROM audit) AND time_ms < ?1" \
	" UNION ALL SELECT * FROM (SELECT id FROM share CROSS JOIN audit INDEXED BY audit_by_share WHERE audit_share = name" \
	"  AND " AUDIT_POSITION " <= " AUDIT_LAST_POSITION " - ?2 LIMIT " count ")"
#define ACCESS_STATEMENTS(X) \
	X(STATEMENT_AUDIT_INSERT, "INSERT INTO audit (time_ms, token, action, object, audit_share, share_position)" \
	  " SELECT ?1, ?2, ?3, ?4, name, iif(?5, coalesce(" AUDIT_LAST_POSITION ", 0) + 1, NULL)" \
	  " FROM (SELECT coalesce((SELECT unix_user FROM token WHERE name = ?2 AND ?5), '') AS name) AS share") \
	X(STATEMENT_AUDIT_HAS_EXPIRED, EXPIRED_AUDIT_ROWS("1")) \
	X(STATEMENT_AUDIT_EXPIRE, "DELETE FROM audit WHERE id IN (" EXPIRED_AUDIT_ROWS("1000") ")") \
	X(STATEMENT_TOKENS_DELETE_OF, "DELETE FROM token WHERE namespace = ?1 AND name <> ?2") \
	X(STATEMENT_ENDED_LOGINS, "SELECT identity, expires_ms FROM ended_login ORDER BY identity, expires_ms") \
	X(STATEMENT_ENDED_LOGINS_COUNT, "SELECT count(*) FROM ended_login WHERE identity = ?1 AND expires_ms <> ?2") \
	X(STATEMENT_ENDED_LOGIN_PUT, "INSERT OR IGNORE INTO ended_login (identity, expires_ms) VALUES (?1, ?2)") \
	X(STATEMENT_ENDED_LOGINS_EXPIRE, "DELETE FROM ended_login WHERE expires_ms < ?1") \
	X(STATEMENT_REVOCATION_READ, "SELECT revoked_ms FROM link_revocation WHERE target = ?1") \
	X(STATEMENT_REVOCATION_COUNT, "SELECT count(*) FROM link_revocation" \
	  " WHERE target <> ?1 AND coalesce(revoker_prefix, '') = ?2") \
	X(STATEMENT_REVOCATION_PUT, "INSERT INTO link_revocation (target, revoked_ms, revoker_prefix)" \
	  " VALUES (?1, ?2, nullif(?3, '')) ON CONFLICT (target) DO UPDATE SET revoked_ms = max(revoked_ms + 1, ?2)," \
	  " revoker_prefix = iif(revoker_prefix = ?3, ?3, NULL)") \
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
