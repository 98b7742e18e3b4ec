/* The part of migration 10 for reused results. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA10_REUSE_H
#define CLUSTERD_CATALOG_SCHEMA10_REUSE_H

/* tables/step_results.h describes the tables. */
/* clang-format off */
#define SCHEMA_10_REUSE \
	"CREATE TABLE step_result (" \
	"  instance INTEGER NOT NULL, ref INTEGER NOT NULL, key TEXT, parts TEXT, computed_ms INTEGER NOT NULL," \
	"  source_instance INTEGER NOT NULL, source_ref INTEGER NOT NULL, PRIMARY KEY (instance, ref)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE INDEX step_result_age ON step_result (key, computed_ms, source_instance, source_ref, instance, ref)" \
	" WHERE key IS NOT NULL;" \
	"CREATE INDEX step_result_order ON step_result (instance, key, ref) WHERE key IS NOT NULL;" \
	"CREATE TABLE rerun (" \
	"  workflow TEXT NOT NULL, process TEXT NOT NULL, time_ms INTEGER NOT NULL, PRIMARY KEY (workflow, process)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE VIEW reused_call AS SELECT instance, ref, source_instance, source_ref, computed_ms FROM step_result" \
	" WHERE source_instance <> instance OR source_ref <> ref;"
/* clang-format on */

#endif
