/* What the `backup` commands share: texts, a temporary directory, queries and the keys that they keep in the cluster. */
#include "backup.h"

#include "base/json.h"
#include "process/program.h"
#include "base/memory.h"
#include "jobs/job_query.h"

#include <errno.h>
#include <ftw.h>
#include <stdarg.h>
#include <stdlib.h>

#define CAUSE_SIZE 160 /* fits into the error of a task */

static struct buffer first_failure;

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *walk)
{
	(void)status;
	(void)kind;
	(void)walk;
	remove(path);
	return 0;
}

int backup_with(struct context *context, const struct arguments *arguments, int (*work)(struct backup *backup))
{
	struct backup backup = {.context = context, .arguments = arguments};
	int code = work(&backup);
	if (backup.stage != NULL)
		nftw(backup.stage, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
	arena_finish(&backup.arena);
	return code;
}

int backup_need_stage(struct backup *backup, const char *parent)
{
	char *path = arena_string(&backup->arena, slice_of(backup_format(backup, "%s/clusterd-backup.XXXXXX", parent)));
	if (mkdtemp(path) == NULL)
		return backup_fail("cannot create a directory in %s: %s", parent, strerror(errno));
	backup->stage = path;
	return EXIT_DONE;
}

const char *backup_format(struct backup *backup, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	size_t size = (size_t)vsnprintf(NULL, 0, format, arguments) + 1;
	va_end(arguments);
	char *text = arena_alloc(&backup->arena, size);
	va_start(arguments, format);
	vsnprintf(text, size, format, arguments);
	va_end(arguments);
	return text;
}

int backup_fail(const char *format, ...)
{
	va_list arguments;
	if (first_failure.size == 0) {
		va_start(arguments, format);
		buffer_formatv(&first_failure, format, arguments);
		va_end(arguments);
	}
	va_start(arguments, format);
	fputs("clusterctl: ", stderr);
	vfprintf(stderr, format, arguments);
	fputc('\n', stderr);
	va_end(arguments);
	return EXIT_FAILED;
}

void backup_repeat_first_failure(void)
{
	struct buffer cause = BUFFER_EMPTY;
	program_shorten(buffer_string(&first_failure), CAUSE_SIZE, &cause);
	fprintf(stderr, "clusterctl: %s\n", buffer_string(&cause));
	buffer_finish(&cause);
}

const char *backup_text(struct backup *backup, struct slice value)
{
	struct buffer text = BUFFER_EMPTY;
	if (json_kind(value) == JSON_STRING)
		json_unquote(&text, value);
	else if (json_kind(value) != JSON_NULL)
		buffer_append_slice(&text, value);
	const char *kept = arena_string(&backup->arena, slice_of(buffer_string(&text)));
	buffer_finish(&text);
	return kept;
}

const char *backup_member(struct backup *backup, struct slice object, const char *name)
{
	struct slice value;
	bool found = json_kind(object) == JSON_OBJECT && json_member(object, slice_of(name), &value);
	return found ? backup_text(backup, value) : "";
}

int backup_query(struct backup *backup, const char *sql, const char *parameter, const char **ret_text)
{
	struct buffer row = BUFFER_EMPTY;
	struct json_iterator cells;
	struct slice key;
	struct slice cell;
	*ret_text = "";
	int code = need_client(backup->context);
	if (code == EXIT_DONE && query_row(backup->context, sql, &parameter, parameter != NULL, &row) != 0)
		code = report(backup->context);
	json_iterate(&cells, row.size != 0 ? buffer_slice(&row) : SLICE("[]"));
	if (json_next(&cells, &key, &cell))
		*ret_text = backup_text(backup, cell);
	buffer_finish(&row);
	return code;
}

int backup_get(struct backup *backup, const char *key, const char **ret_value)
{
	return backup_query(backup, "SELECT value FROM kv WHERE key = ?1", key, ret_value);
}

int backup_put(struct backup *backup, const char *key, const char *value)
{
	return backup_call(backup,
	                   (struct backup_call){.command = "kv put",
	                                        .words = WORDS(key, value),
	                                        .purpose = backup_format(backup, "write the key %s", key)},
	                   NULL);
}

int backup_status(struct backup *backup, const char *member, const char **ret_text)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Status body = CLUSTERD__WIRE__STATUS__INIT;
	struct reply reply;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_STATUS;
	request.status = &body;
	*ret_text = "";
	int code = need_client(backup->context);
	if (code != EXIT_DONE)
		return code;
	if (client_ask(backup->context->client, &request, SLICE(""), &reply, &backup->context->error) != 0)
		return report(backup->context);
	*ret_text = backup_member(backup, reply.payload, member);
	reply_finish(&reply);
	return EXIT_DONE;
}

int backup_is_paused(struct backup *backup, bool *ret_paused)
{
	const char *allowed;
	const char *cluster;
	int code = backup_get(backup, BACKUP_KEY_CLUSTER, &allowed);
	if (code == EXIT_DONE)
		code = backup_status(backup, "cluster", &cluster);
	*ret_paused = code == EXIT_DONE && allowed[0] != '\0' && strcmp(allowed, cluster) != 0;
	return code;
}
