/* The SQL with which `run --dry-run` reads the cluster. */
#ifndef CLUSTERD_QUERIES_REUSE_H
#define CLUSTERD_QUERIES_REUSE_H

#include "records/registrar.h"

#include "catalog/tables/step_results.h"

/* clang-format off */
/* Each row is one JSON object. ?1 is the number of rows to skip, because a response can be cut short. */
#define REUSE_PAGE " LIMIT -1 OFFSET CAST(?1 AS INTEGER)"
#define DRY_RUN_CLUSTER \
	"SELECT json_object('now', CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)," \
	" 'value_max', (SELECT CAST(value AS INTEGER) FROM setting WHERE name = 'value_max')," \
	" 'machine_version', (SELECT CAST(value AS INTEGER) FROM meta WHERE key = 'machine_version')," \
	" 'last_old_unit', (SELECT CAST(value AS INTEGER) FROM meta WHERE key = 'last_old_unit'))" REUSE_PAGE
#define DRY_RUN_UNITS \
	"SELECT json_object('id', id, 'files', json(files), 'attachments', json(attachments), 'registrar', " SQL_REGISTRAR ")" \
	" FROM unit ORDER BY id" REUSE_PAGE
/* A caller sees the names of its own namespace without a prefix. */
#define DRY_RUN_NAMESPACE \
	"SELECT files ->> '$[0].prefix', files ->> '$[0].person' FROM process JOIN unit ON id = unit" \
	" WHERE NOT instr(name, '~') LIMIT 1"
#define DRY_RUN_RERUNS \
	"SELECT json_object('workflow', workflow, 'process', process, 'time_ms', time_ms) FROM rerun" REUSE_PAGE
#define DRY_RUN_SECRETS \
	"SELECT json_object('name', name, 'version', version, 'created_ms', created_ms) FROM secret ORDER BY name" REUSE_PAGE

/* ?2 is a JSON array of keys. */
#define DRY_RUN_RESULT_OF(join) \
	"SELECT json_object('instance', r.instance, 'ref', r.ref, 'key', r.key, 'computed_ms', computed_ms," \
	" 'source_instance', source_instance, 'source_ref', source_ref, 'value', c.result) FROM json_each(?2) AS wanted" \
	" CROSS JOIN step_result AS r " join " CROSS JOIN pi_call AS c ON c.instance = r.instance AND c.ref = r.ref" REUSE_PAGE
#define DRY_RUN_RESULTS DRY_RUN_RESULT_OF("INDEXED BY step_result_age ON r.key = wanted.value AND" STEP_RESULT_IS_KEPT)
#define DRY_RUN_NEWEST_RESULTS \
	DRY_RUN_RESULT_OF("ON (r.instance, r.ref) = (SELECT instance, ref FROM step_result AS r INDEXED BY step_result_age" \
	                  " WHERE r.key = wanted.value AND" STEP_RESULT_IS_KEPT STEP_RESULT_NEWEST_FIRST " LIMIT 1)")
#define DRY_RUN_OUTDATED \
	"SELECT json_object('key', key) FROM outdated_result WHERE key IN (SELECT value FROM json_each(?2))" REUSE_PAGE
/* The newest call with each of the hashes of arguments in ?2, which are the first of the `parts`. */
#define DRY_RUN_EARLIER_CALLS \
	"SELECT json_object('instance', max(instance), 'parts', parts, 'computed_ms', computed_ms," \
	" 'version', (SELECT version FROM pi_call AS c WHERE c.instance = r.instance AND c.ref = r.ref)," \
	" 'replaced', key IS NULL AND NOT EXISTS (SELECT 1 FROM file_release AS f WHERE f.instance = r.instance)," \
	" 'kept', key IS NOT NULL AND" STEP_RESULT_IS_KEPT ")" \
	" FROM step_result AS r WHERE substr(parts, 1, 12) IN (SELECT value FROM json_each(?2))" \
	" GROUP BY substr(parts, 1, 12)" REUSE_PAGE

#define DIGEST_OF_TAG "SELECT description FROM image WHERE name = ?1"
/* clang-format on */

#endif
