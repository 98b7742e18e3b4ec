/* Part of migration 13: the administrator's rules for people. See tables/jobs/policy.h. */
#ifndef CLUSTERD_CATALOG_SCHEMA13_POLICY_H
#define CLUSTERD_CATALOG_SCHEMA13_POLICY_H

/* clang-format off */
#define SCHEMA_13_POLICY \
	"CREATE TABLE partition (name TEXT PRIMARY KEY, tag TEXT NOT NULL, is_default INTEGER NOT NULL," \
	"  default_time_ms INTEGER, max_time_ms INTEGER, memory_per_cpu INTEGER, max_memory INTEGER) STRICT, WITHOUT ROWID;" \
	"CREATE TABLE quota (owner TEXT PRIMARY KEY, cpu INTEGER, memory INTEGER, gpus INTEGER) STRICT, WITHOUT ROWID;" \
	"CREATE TABLE account (unix_user TEXT PRIMARY KEY, uid INTEGER NOT NULL, first_job INTEGER NOT NULL)" \
	" STRICT, WITHOUT ROWID;" \
	"CREATE TABLE step_policy (job INTEGER PRIMARY KEY, partition TEXT NOT NULL, tag TEXT NOT NULL," \
	"  memory INTEGER NOT NULL, timeout_ms INTEGER NOT NULL, refusal TEXT NOT NULL) STRICT;" \
	"ALTER TABLE schedule ADD COLUMN held_by_admin INTEGER;" \
	"ALTER TABLE node ADD COLUMN drain_awaits_people INTEGER;" \
	"ALTER TABLE audit ADD COLUMN audit_share TEXT NOT NULL DEFAULT '';" /* tables/access.c */ \
	"ALTER TABLE audit ADD COLUMN share_position INTEGER;" \
	"CREATE INDEX audit_by_share ON audit (audit_share, coalesce(share_position, id));"
/* clang-format on */

#endif
