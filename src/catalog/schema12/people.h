/* The part of migration 12 for personal tokens and personal jobs. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA12_PEOPLE_H
#define CLUSTERD_CATALOG_SCHEMA12_PEOPLE_H

/* clang-format off */
#define SCHEMA_12_PEOPLE \
	"ALTER TABLE token ADD COLUMN unix_user TEXT;" \
	"ALTER TABLE job ADD COLUMN job_owner TEXT;" \
	"ALTER TABLE job ADD COLUMN job_label TEXT;" \
	"ALTER TABLE job ADD COLUMN input_name TEXT;" \
	"ALTER TABLE allocation ADD COLUMN end_cause TEXT;" \
	"CREATE INDEX job_namesake ON job (name, job_label) WHERE finished_ms IS NULL AND type = 'batch';" \
	"CREATE INDEX job_by_owner ON job (job_owner, id) WHERE job_owner IS NOT NULL;" \
	"CREATE TABLE personal_settings (" /* tables/jobs/personal_jobs.h */ \
	"  name TEXT NOT NULL, version INTEGER NOT NULL, settings TEXT NOT NULL, confined INTEGER NOT NULL," \
	"  timeout_ms INTEGER, jobs INTEGER NOT NULL, PRIMARY KEY (name, version)" \
	") STRICT;" \
	"CREATE UNIQUE INDEX personal_settings_text ON personal_settings (name, confined, settings);" \
	"CREATE INDEX personal_settings_unused ON personal_settings (name, version) WHERE jobs = 0;" \
	"CREATE TABLE personal_input (name TEXT PRIMARY KEY, job INTEGER NOT NULL, envelope BLOB NOT NULL) STRICT;" \
	"CREATE INDEX personal_input_job ON personal_input (job);" \
	"DROP VIEW encrypted_value;" \
	"CREATE VIEW encrypted_value AS" \
	" SELECT kind, name, lower(substr(id, 15, 2) || substr(id, 13, 2) || substr(id, 11, 2) || substr(id, 9, 2) ||" \
	"  substr(id, 7, 2) || substr(id, 5, 2) || substr(id, 3, 2) || substr(id, 1, 2)) AS key_id" \
	" FROM (SELECT 'secret' AS kind, name, hex(substr(envelope, 2, 8)) AS id FROM secret" \
	"  UNION ALL SELECT 'token', name, hex(substr(envelope, 2, 8)) FROM token" \
	"  UNION ALL SELECT 'personal_input', name, hex(substr(envelope, 2, 8)) FROM personal_input);"
/* clang-format on */

#endif
