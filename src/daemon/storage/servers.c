/* Reads the addresses of the servers from the catalog, and keeps a copy of them beside it. */
#include "daemon/storage/servers.h"

#include "base/json.h"
#include "base/memory.h"
#include "catalog/file/copy.h"
#include "catalog/query.h"
#include "coordinator/state/machine.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define SERVERS_MAX 64

bool servers_only_one(const char *path)
{
	struct catalog_facts facts = CATALOG_FACTS_EMPTY;
	struct machine_configuration members = {0};
	struct error ignored;
	bool known = catalog_facts_read(path, &facts, &ignored) == 0 &&
	             machine_configuration_parse(buffer_slice(&facts.configuration), &members);
	catalog_facts_finish(&facts);
	return known && members.count == 1;
}

static void append_rows(struct buffer *out, struct slice rows)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice row;
	json_iterate(&iterator, rows);
	while (json_next(&iterator, &key, &row)) {
		struct json_iterator cells;
		struct slice address;
		json_iterate(&cells, row);
		if (json_next(&cells, &key, &address) && json_kind(address) == JSON_STRING) {
			json_unquote(out, address);
			buffer_append_char(out, '\0');
		}
	}
}

void servers_from_catalog(const char *path, uint64_t except, struct buffer *out)
{
	struct query_reader *reader = NULL;
	struct query_result result = {0};
	struct error ignored;
	char *sql = mem_format("SELECT address FROM node WHERE role = 'server' AND state <> 'left' AND id <> %" PRIu64
	                       " ORDER BY state <> 'alive', id LIMIT %d",
	                       except, SERVERS_MAX);
	if (query_reader_open(path, &reader, &ignored) == 0 &&
	    query_run(reader, sql, NULL, 0, 0, 0, &result, &ignored) == 0)
		append_rows(out, buffer_slice(&result.rows));
	query_result_finish(&result);
	query_reader_close(reader);
	mem_free(sql);
}

static char *file_beside(const char *path)
{
	const char *slash = strrchr(path, '/');
	return mem_format("%.*sservers", slash != NULL ? (int)(slash + 1 - path) : 0, path);
}

void servers_from_file(const char *path, struct buffer *out)
{
	char *name = file_beside(path);
	FILE *file = fopen(name, "re");
	char line[128];
	mem_free(name);
	if (file == NULL)
		return;
	for (int i = 0; i < SERVERS_MAX && fgets(line, sizeof line, file) != NULL; i++) {
		buffer_append(out, line, strcspn(line, "\n"));
		buffer_append_char(out, '\0');
	}
	fclose(file);
}

static void write_file(const char *name, const struct buffer *addresses)
{
	FILE *file = fopen(name, "we");
	if (file == NULL)
		return;
	for (size_t at = 0; at < addresses->size; at += strlen(addresses->data + at) + 1)
		fprintf(file, "%s\n", addresses->data + at);
	fclose(file);
}

void servers_update_file(const char *path)
{
	struct buffer addresses = BUFFER_EMPTY;
	char *name = file_beside(path);
	if (servers_only_one(path))
		remove(name);
	else
		servers_from_catalog(path, 0, &addresses);
	if (addresses.size > 0)
		write_file(name, &addresses);
	mem_free(name);
	buffer_finish(&addresses);
}
