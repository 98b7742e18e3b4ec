/* A program that the build runs. It applies all migrations to an empty database, and writes the bytes of that database to a
 * C file as `schema_template`. A new catalog begins as a copy of it. That is much faster than running the statements,
 * because SQLite searches the schema for each CREATE, and parses all of it again for each ALTER TABLE. */
#include "catalog/catalog.h"
#include "catalog/schema.h"

#include <sqlite3.h>
#include <stdio.h>

static const char *write_schema(sqlite3 *database, FILE *file)
{
	int code = sqlite3_exec(database, SCHEMA_FILE_FORMAT, nullptr, nullptr, nullptr);
	for (int version = 1; version <= CATALOG_SCHEMA_VERSION && code == SQLITE_OK; version++)
		code = sqlite3_exec(database, schema_migration(version), nullptr, nullptr, nullptr);
	if (code == SQLITE_OK && sqlite3_total_changes(database) != 0)
		return "a migration adds rows to an empty catalog, whose values would be those of the build";
	if (code == SQLITE_OK)
		code = sqlite3_exec(database, "PRAGMA incremental_vacuum;" SCHEMA_SET_ID(SCHEMA_TEMPLATE_ID), nullptr,
		                    nullptr, nullptr);
	sqlite3_int64 size = 0;
	unsigned char *bytes = code == SQLITE_OK ? sqlite3_serialize(database, "main", &size, 0) : nullptr;
	if (bytes == nullptr)
		return sqlite3_errmsg(database);
	fprintf(file,
	        "#include \"catalog/schema.h\"\n"
	        "const size_t schema_template_size = %lld;\n"
	        "const unsigned char schema_template[%lld] = {",
	        size, size);
	for (sqlite3_int64 i = 0; i < size; i++) {
		if (bytes[i] != 0 && (i == 0 || bytes[i - 1] == 0))
			fprintf(file, "\n[%lld] = ", i);
		if (bytes[i] != 0)
			fprintf(file, "%u,", bytes[i]);
	}
	sqlite3_free(bytes);
	return fputs("};\n", file) < 0 || fflush(file) != 0 || ferror(file) ? "cannot write the file" : NULL;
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
