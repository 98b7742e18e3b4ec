/* Part of migration 14: pi_call becomes a view, so that calls can share their large values. See tables/call_values.h. The
 * existing rows keep their values where they are. */
#ifndef CLUSTERD_CATALOG_SCHEMA14_CALL_VALUES_H
#define CLUSTERD_CATALOG_SCHEMA14_CALL_VALUES_H

/* clang-format off */
#define OF_CALLER(column) "(SELECT " column " FROM pi_instance WHERE id = pi_call_row.instance)"
/* The key 1 is KEY_OF_ARGS. KEY_OF_RESULT has no row, and a value that the instance has returned has no text. */
#define SHARED_VALUE(key) \
	"CASE " key " WHEN 1 THEN " OF_CALLER("args") " ELSE ifnull((SELECT text FROM pi_call_value AS v" \
	" WHERE v.instance = pi_call_row.instance AND v.key = " key "), " OF_CALLER("result") ") END"
#define CALL_ROW_ARGS "iif(args_key IS NULL, args, args || " SHARED_VALUE("args_key") " || args_end)"
#define CALL_ROW_RESULT "iif(result_key IS NULL, result, " SHARED_VALUE("result_key") ")"

/* With legacy_alter_table, the other views keep the name pi_call. The guard makes its triggers again. */
#define SCHEMA_14_CALL_VALUES \
	"DROP TRIGGER IF EXISTS guard_pi_call_insert; DROP TRIGGER IF EXISTS guard_pi_call_update;" \
	"DROP TRIGGER IF EXISTS guard_pi_call_delete;" \
	"ALTER TABLE pi_call ADD COLUMN args_key INTEGER; ALTER TABLE pi_call ADD COLUMN args_end TEXT;" \
	"ALTER TABLE pi_call ADD COLUMN result_key INTEGER;" \
	"PRAGMA legacy_alter_table = ON; ALTER TABLE pi_call RENAME TO pi_call_row; PRAGMA legacy_alter_table = OFF;" \
	"CREATE TABLE pi_call_value (instance INTEGER NOT NULL, key INTEGER NOT NULL, first_ref INTEGER NOT NULL," \
	" last_ref INTEGER NOT NULL, text TEXT, PRIMARY KEY (instance, key)) STRICT;" \
	"CREATE INDEX pi_call_value_use ON pi_call_value (instance, first_ref);" \
	"CREATE VIEW pi_call AS SELECT instance, ref, process, state, " CALL_ROW_ARGS " AS args, " CALL_ROW_RESULT " AS result," \
	" error, attempts, node, called_ms, returned_ms, kind, version, attempt, step, started_ms, due_ms, lost, earlier," \
	" crashes, batch_max FROM pi_call_row;"
/* clang-format on */

#endif
