/* A program that the build runs. It applies all migrations to an empty database, and writes the resulting statements to a
 * C file as `schema_current`. A new catalog is created from those, because SQLite parses the whole schema again for each
 * ALTER TABLE, which would be most of the cost of a node's first start. */
#include "catalog/catalog.h"
#include "catalog/schema.h"

#include <sqlite3.h>
#include <stdio.h>

static int write_statement(void *file, int count, char **values, char **names)
{
	(void)count;
	(void)names;
	fputs("\t\"", file);
	for (const char *at = values[0]; *at != '\0'; at++) {
		if (*at < ' ' || *at > '~' || *at == '"' || *at == '\\' ||
		    *at == '?') /* the last could begin a trigraph */
			fprintf(file, "\\%03o", (unsigned char)*at);
		else
			fputc(*at, file);
	}
	fputs(";\"\n", file);
	return 0;
}

static const char *write_schema(sqlite3 *database, FILE *file)
{
	for (int version = 1; version <= CATALOG_SCHEMA_VERSION; version++) {
		if (sqlite3_exec(database, schema_migration(version), NULL, NULL, NULL) != SQLITE_OK)
			return sqlite3_errmsg(database);
	}
	if (sqlite3_total_changes(database) != 0)
		return "a migration adds rows to an empty catalog, which a new one would lack";
	fputs("#include \"catalog/schema.h\"\n"
	      "#pragma GCC diagnostic ignored \"-Woverlength-strings\"\n"
	      "const char schema_current[] =\n",
	      file);
	if (sqlite3_exec(database, "SELECT sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*' ORDER BY rowid",
	                 write_statement, file, NULL) != SQLITE_OK)
		return sqlite3_errmsg(database);
	return fputs(";\n", file) < 0 || fflush(file) != 0 || ferror(file) ? "cannot write the file" : NULL;
}

int main(int count, char **arguments)
{
	sqlite3 *database = NULL;
	FILE *file = count == 2 ? fopen(arguments[1], "w") : NULL;
	const char *fault = file == NULL ? "cannot create the file that its argument names"
	                    : sqlite3_open(":memory:", &database) != SQLITE_OK ? "cannot open a database"
	                                                                       : write_schema(database, file);
	if (fault != NULL)
		fprintf(stderr, "write_schema: %s\n", fault);
	sqlite3_close(database);
	if (file != NULL)
		fclose(file);
	return fault != NULL;
}
