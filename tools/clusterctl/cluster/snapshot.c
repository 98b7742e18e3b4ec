/* Backups in files, without a node. */
#include "backup.h"
#include "files.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "catalog/file/copy.h"
#include "catalog/query.h"
#include "queries/backups.h"
#include "daemon/storage/restore.h"

#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

/* One query, as the JSON array of arrays that it gives. */
static int run_query(struct query_reader *reader, const char *sql, struct buffer *ret_rows, struct error *error)
{
	struct query_result result = {0};
	int code = query_run(reader, sql, NULL, 0, 0, 0, &result, error);
	if (code == 0)
		buffer_append_slice(ret_rows, buffer_slice(&result.rows));
	query_result_finish(&result);
	return code;
}

/* The first column of the only row. */
static struct slice only_value(const struct buffer *rows)
{
	return json_at(json_at(buffer_slice(rows), 0), 0);
}

/* [["name"],…] as {"name":rows,…}. */
static int count_tables(struct query_reader *reader, struct buffer *out, struct error *error)
{
	struct buffer names = BUFFER_EMPTY;
	int code = run_query(reader,
	                     BACKUP_TABLES,
	                     &names, error);
	buffer_append_char(out, '{');
	for (size_t i = 0; code == 0 && i < json_count(buffer_slice(&names)); i++) {
		struct slice name = json_at(json_at(buffer_slice(&names), i), 0);
		struct buffer count = BUFFER_EMPTY;
		char *sql = mem_format("SELECT count(*) FROM %.*s", SLICE_ARGS(name));
		code = run_query(reader, sql, &count, error);
		if (code == 0)
			buffer_format(out, "%s%.*s:%.*s", i == 0 ? "" : ",", SLICE_ARGS(name),
			              SLICE_ARGS(only_value(&count)));
		buffer_finish(&count);
		mem_free(sql);
	}
	buffer_append_char(out, '}');
	buffer_finish(&names);
	return code;
}

/* Who was in the group: a JSON array of objects. */
static int list_members(struct query_reader *reader, struct buffer *out, struct error *error)
{
	struct buffer rows = BUFFER_EMPTY;
	int code = run_query(reader, BACKUP_MEMBERS, &rows, error);
	if (code == 0)
		json_unquote(out, only_value(&rows));
	buffer_finish(&rows);
	return code;
}

static int describe(const char *path, struct buffer *out, struct error *error)
{
	struct catalog_facts facts = CATALOG_FACTS_EMPTY;
	struct query_reader *reader = NULL;
	uint64_t size = 0;
	uint64_t hash = 0;
	bool checksum = false;
	int code = catalog_facts_read(path, &facts, error);
	if (code == 0)
		code = backup_checksum_verify(path, &checksum, error);
	if (code == 0)
		code = catalog_check(path, error);
	if (code == 0)
		code = verify_backup_files(path, error);
	if (code == 0)
		code = catalog_file_hash(path, &size, &hash, error);
	if (code == 0)
		code = query_reader_open(path, &reader, error);
	buffer_format(out, "{\"cluster\":\"%s\",\"applied_index\":%" PRIu64 ",\"applied_term\":%" PRIu64,
	              facts.cluster_id, facts.applied_index, facts.applied_term);
	buffer_format(out, ",\"schema_version\":%" PRIu64 ",\"size\":%" PRIu64 ",\"xxh3\":\"%016" PRIx64 "\"",
	              facts.schema_version, size, hash);
	buffer_format(out, ",\"checksum\":\"%s\",\"members\":", checksum ? "verified" : "none");
	if (code == 0)
		code = list_members(reader, out, error);
	buffer_append_string(out, ",\"tables\":");
	if (code == 0)
		code = count_tables(reader, out, error);
	buffer_append_char(out, '}');
	query_reader_close(reader);
	catalog_facts_finish(&facts);
	return code;
}

/* As people read it: the facts, then the members, then the tables. */
static void print_parts(struct slice object)
{
	struct buffer head = BUFFER_EMPTY;
	struct json_iterator iterator;
	struct slice key, value;
	struct slice members = SLICE("[]");
	struct slice tables = SLICE("{}");
	json_member(object, SLICE("members"), &members);
	json_member(object, SLICE("tables"), &tables);
	json_iterate(&iterator, object);
	buffer_append_char(&head, '{');
	while (json_next(&iterator, &key, &value)) {
		if (value.data == members.data || value.data == tables.data)
			continue;
		buffer_format(&head, "%s\"%.*s\":%.*s", head.size > 1 ? "," : "", SLICE_ARGS(key), SLICE_ARGS(value));
	}
	buffer_append_char(&head, '}');
	output_object(OUTPUT_TABLE, buffer_slice(&head), stdout);
	fputc('\n', stdout);
	output_objects(OUTPUT_TABLE, members, stdout);
	fputc('\n', stdout);
	output_object(OUTPUT_TABLE, tables, stdout);
	buffer_finish(&head);
}

int trim_backup(const char *path, unsigned long long *size, struct error *error)
{
	struct catalog_facts facts = CATALOG_FACTS_EMPTY;
	struct stat status;
	int code = catalog_facts_read(path, &facts, error);
	catalog_facts_finish(&facts);
	if (code == 0)
		code = catalog_trim_backup(path, error);
	if (code == 0 || code == ERR_VERSION) /* one from a newer server is not trimmed */
		code = backup_checksum_append(path, error);
	if (code == 0 && stat(path, &status) == 0)
		*size = (unsigned long long)status.st_size;
	return code;
}

int run_snapshot_inspect(struct context *context, const struct arguments *arguments)
{
	struct buffer object = BUFFER_EMPTY;
	int code = describe(arguments->values[0], &object, &context->error);
	if (code == 0 && context->form != OUTPUT_TABLE)
		output_object(context->form, buffer_slice(&object), stdout);
	else if (code == 0)
		print_parts(buffer_slice(&object));
	buffer_finish(&object);
	return code == 0 ? EXIT_DONE : report(context);
}

static int verify(const char *path, struct error *error)
{
	struct catalog_facts facts = CATALOG_FACTS_EMPTY;
	bool checksum;
	int code = catalog_facts_read(path, &facts, error);
	catalog_facts_finish(&facts);
	return code != 0 ? code : backup_checksum_verify(path, &checksum, error);
}

/* The backup cannot know what was ended after it was taken, so everything that is in force is listed. */
static void tell_revived(const char *path)
{
	static const struct {
		const char *what;
		const char *remedy;
		const char *sql;
	} kinds[] = {
		{"tokens", "token revoke",
	         REVIVED_TOKENS},
		{"secrets", "secret put, secret delete",
	         REVIVED_SECRETS},
		{"certificates", "ingress upload, ingress forget",
	         REVIVED_CERTIFICATES},
		{"schedules", "job stop", REVIVED_SCHEDULES},
		{"jobs", "job stop",
	         REVIVED_JOBS},
		{"places of volumes",
	         "volume adopt. A node that has been away since its volume was moved or forgotten cannot know that its "
	         "copy is outdated; in that case restore with --paused, and adopt the current copy first",
	         REVIVED_VOLUMES},
		{"volumes of release 0.5 or earlier, for which any directory passes, even an empty one",
	         "volume list. Unless their disks are as before, restore with --paused",
	         REVIVED_OLD_VOLUMES},
		{"host paths, for which no task waits",
	         "recover --host-paths. If one is lost, restore with --paused, and put it back first",
	         REVIVED_HOST_PATHS},
		{"workflows", "workflow cancel",
	         REVIVED_WORKFLOWS},
		{"settings", "setting set", REVIVED_SETTINGS},
	};
	struct query_reader *reader;
	struct error error;
	bool any = false;
	if (query_reader_open(path, &reader, &error) != 0)
		return;
	for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
		struct buffer rows = BUFFER_EMPTY;
		struct buffer text = BUFFER_EMPTY;
		/* A backup of an earlier release lacks some of the tables. */
		if (run_query(reader, kinds[i].sql, &rows, &error) == 0 &&
		    json_kind(only_value(&rows)) == JSON_STRING) {
			if (!any)
				fprintf(stderr,
				        "clusterctl: these are in force again, even if they were revoked, stopped or "
				        "changed after the backup:\n");
			any = true;
			json_unquote(&text, only_value(&rows));
			fprintf(stderr, "  %s: %s; see clusterctl %s\n", kinds[i].what, buffer_string(&text),
			        kinds[i].remedy);
		}
		buffer_finish(&rows);
		buffer_finish(&text);
	}
	query_reader_close(reader);
}

int run_snapshot_restore(struct context *context, const struct arguments *arguments)
{
	struct restored restored;
	if (context->data_dir == NULL) {
		fprintf(stderr, "clusterctl: specify the new data directory with --data-dir DIR\n");
		return EXIT_USAGE;
	}
	bool paused = flag_value(arguments, "--paused") != NULL;
	if (verify(arguments->values[0], &context->error) != 0 ||
	    restore(arguments->values[0], context->data_dir, (msec)time(NULL) * 1000, paused, &restored,
	            &context->error) != 0 ||
	    restore_backup_files(arguments->values[0], context->data_dir, &context->error) != 0)
		return report(context);
	printf("%s\n", restored.cluster_id);
	fflush(stdout);
	tell_revived(arguments->values[0]);
	bool recovers = strcmp(context->arguments->command->words, "recover") == 0; /* It prints the steps that remain. */
	fprintf(stderr,
	        "clusterctl: %s is node %" PRIu64 " of a new cluster, whose log starts after entry %" PRIu64 "%s\n",
	        context->data_dir, restored.node_id, restored.index, recovers ? "" : "; start it with:");
	if (recovers)
		return EXIT_DONE;
	fprintf(stderr, "  clusterd --data-dir %s\n", context->data_dir);
	if (paused)
		fprintf(stderr,
		        "It starts no job, schedule or step until you run:\n  clusterctl setting set paused false\n");
	return EXIT_DONE;
}
