/* Part of migration 13: the tables that hold the values of users get a rowid.
 *
 * A table WITHOUT ROWID has whole rows in the inner pages of its tree, and SQLite reads all of a row to compare its key.
 * So each search read the large values on its path. With a rowid, a search reads only the index of the keys. The rowids
 * differ between servers, and nothing may depend on them. */
#ifndef CLUSTERD_CATALOG_SCHEMA13_LARGE_ROWS_H
#define CLUSTERD_CATALOG_SCHEMA13_LARGE_ROWS_H

/* clang-format off */
/* With legacy_alter_table, the views keep the name of the table instead of following the old one. */
#define REBUILD_WITH_ROWID(table, columns) \
	"PRAGMA legacy_alter_table = ON; ALTER TABLE " table " RENAME TO old_rows; PRAGMA legacy_alter_table = OFF;" \
	"CREATE TABLE " table " (" columns ") STRICT;" \
	"INSERT INTO " table " SELECT * FROM old_rows; DROP TABLE old_rows;"

#define SCHEMA_13_LARGE_ROWS \
	REBUILD_WITH_ROWID("kv", \
		"key TEXT NOT NULL PRIMARY KEY, value ANY NOT NULL, version INTEGER NOT NULL, lease INTEGER," \
		" created INTEGER NOT NULL") \
	REBUILD_WITH_ROWID("signal", \
		"instance INTEGER NOT NULL, name TEXT NOT NULL, key TEXT NOT NULL, seq INTEGER NOT NULL," \
		" value TEXT NOT NULL, PRIMARY KEY (instance, name, key, seq)") \
	REBUILD_WITH_ROWID("stream_chunk", \
		"instance INTEGER NOT NULL, stream INTEGER NOT NULL, position INTEGER NOT NULL, ref INTEGER NOT NULL," \
		" attempt INTEGER NOT NULL, turn INTEGER NOT NULL, chunks TEXT NOT NULL," \
		" PRIMARY KEY (instance, stream, position)") \
	REBUILD_WITH_ROWID("pi_call", \
		"instance INTEGER NOT NULL, ref INTEGER NOT NULL, process TEXT NOT NULL, state TEXT NOT NULL, args TEXT," \
		" result TEXT, error TEXT, attempts INTEGER NOT NULL, node TEXT, called_ms INTEGER NOT NULL," \
		" returned_ms INTEGER, kind TEXT NOT NULL, version INTEGER NOT NULL, attempt INTEGER NOT NULL," \
		" step INTEGER NOT NULL, started_ms INTEGER, due_ms INTEGER, lost INTEGER NOT NULL DEFAULT 0," \
		" earlier INTEGER NOT NULL DEFAULT 0, crashes INTEGER NOT NULL DEFAULT 0, PRIMARY KEY (instance, ref)")
/* clang-format on */

#endif
