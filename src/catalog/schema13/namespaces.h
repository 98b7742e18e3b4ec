/* Part of migration 13: namespaces. See tables/namespaces.h. */
#ifndef CLUSTERD_CATALOG_SCHEMA13_NAMESPACES_H
#define CLUSTERD_CATALOG_SCHEMA13_NAMESPACES_H

/* The indexes keep a namespace's rows in the order of their ids, and have no entries for those of `default`. The ingress
 * serves all namespaces, so each of them can see in the view whether it is active. */
/* clang-format off */
#define SCHEMA_13_NAMESPACES \
	"CREATE TABLE namespace (name TEXT PRIMARY KEY, unix_user TEXT) STRICT, WITHOUT ROWID;" \
	"ALTER TABLE token ADD COLUMN namespace TEXT;" \
	"CREATE INDEX pi_instance_namespace ON pi_instance (substr(process, 1, instr(process, '~')))" \
	" WHERE instr(process, '~');" \
	"CREATE INDEX job_namespace ON job (substr(name, 1, instr(name, '~'))) WHERE instr(name, '~');" \
	"CREATE VIEW active_ingress AS SELECT id AS job FROM job" \
	" WHERE name = 'clusterd_ingress' AND type = 'system' AND state IN ('pending', 'running');"
/* clang-format on */

#endif
