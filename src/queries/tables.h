/* The SQL about the catalog's own schema. See jobs.h for the conventions. */
#ifndef CLUSTERD_QUERIES_TABLES_H
#define CLUSTERD_QUERIES_TABLES_H

/* clang-format off */

/* The tables and views with the names of their columns. */
#define TABLE_LISTING \
	"SELECT s.name, s.type, (SELECT group_concat(name, ', ') FROM pragma_table_info(s.name)) AS columns" \
	" FROM (SELECT name, type FROM sqlite_schema UNION SELECT 'file_reference', 'view'" \
	"  FROM pragma_table_info('file_reference')) AS s WHERE s.type IN ('table', 'view') AND s.name NOT LIKE 'sqlite%' ORDER BY s.name"

/* clang-format on */

#endif
