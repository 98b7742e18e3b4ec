/* Writes the jobs of workflow/jobs/backup_jobs.h. */
#include "queries/own_jobs/writers.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "workflow/jobs/backup_jobs.h"

#include <stdlib.h>

#define DEFAULT_REQUEST "[\"take\",\"--keep-last=3\",\"--keep-daily=7\",\"--keep-weekly=4\",\"--keep-monthly=6\"]"

const char *const backup_keep_options[] = {"--keep-last",   "--keep-hourly",  "--keep-daily",
                                           "--keep-weekly", "--keep-monthly", nullptr};

/* Returns the JSON string of an option, or `otherwise`. */
static struct slice option_or(struct slice options, const char *name, const char *otherwise)
{
	struct slice value = json_get(options, name);
	return json_kind(value) == JSON_STRING ? value : slice_of(otherwise);
}

/* Adds a variable to an open object, unless the JSON `value` is empty. */
static void write_entry(struct buffer *out, struct slice name, struct slice value)
{
	if (value.size == 0)
		return;
	buffer_append_string(out, out->data[out->size - 1] == '{' ? "" : ", ");
	json_quote(out, name);
	buffer_format(out, ": %.*s", SLICE_ARGS(value));
}

/* Completes that object with an array of NAME=VALUE. */
static void write_variables(struct buffer *out, struct slice assignments)
{
	struct buffer text = BUFFER_EMPTY;
	struct buffer value = BUFFER_EMPTY;
	JSON_EACH (assignment, assignments) {
		const char *name = json_text(assignment, &text);
		size_t size = strcspn(name, "=");
		buffer_clear(&value);
		json_quote(&value, slice_of(name + size + (name[size] == '=')));
		write_entry(out, (struct slice){name, size}, buffer_slice(&value));
	}
	buffer_append_string(out, "}\n");
	buffer_finish(&value);
	buffer_finish(&text);
}

/* The task needs the node's socket, so it must be trusted. */
static void begin_job(struct slice options, const char *name, struct buffer *out)
{
	struct slice limit = option_or(options, "time-limit", "\"" BACKUP_DEFAULT_LIMIT "\"");
	buffer_format(out, "job %s {\n  sandbox = false\n  trusted = true\n  retries = 0\n  env = {", name);
	write_entry(out, SLICE(BACKUP_LIMIT_VARIABLE), limit);
	write_entry(out, SLICE(BACKUP_EVERY_VARIABLE), option_or(options, "verify-every", ""));
	write_entry(out, SLICE(BACKUP_PARTS_VARIABLE), option_or(options, "verify-parts", ""));
	write_entry(out, SLICE("RESTIC_REPOSITORY"), option_or(options, "repository", ""));
	write_variables(out, json_get(options, "env"));
	buffer_append_string(out, "  secrets = {");
	write_entry(out, SLICE(BACKUP_PASSWORD_VARIABLE), option_or(options, "password-secret", ""));
	write_variables(out, json_get(options, "secret"));
	buffer_format(out, "  timeout = %.*s\n", SLICE_ARGS(limit));
	size_t nodes = 0;
	JSON_EACH (node, json_get(options, "node"))
		buffer_format(out, "%s%.*s", nodes++ == 0 ? "  nodes = [" : ", ", SLICE_ARGS(node));
	buffer_append_string(out, nodes > 0 ? "]\n" : "");
}

static void write_on_request(struct slice options, const char *name, struct buffer *out)
{
	begin_job(options, name, out);
	buffer_append_string(out, "  parameters = {request: Text}\n"
	                          "  exec = [\"clusterctl\", \"backup\", \"task\", request]\n}\n");
}

void backups_write_tool(struct slice options, struct buffer *out)
{
	write_on_request(options, BACKUP_TOOL_JOB, out);
}

void backups_write_setup(struct slice options, struct buffer *out)
{
	write_on_request(options, BACKUP_SETUP_JOB, out);
}

void backups_write_schedule(struct slice options, struct buffer *out)
{
	struct buffer request = BUFFER_EMPTY;
	struct buffer number = BUFFER_EMPTY;
	bool has_retention = option_or(options, "no-prune", "").size != 0;
	buffer_append_string(&request, "[\"take\"");
	for (const char *const *option = backup_keep_options; *option != nullptr; option++) {
		if (json_get_text(options, *option + strlen("--"), &number)[0] == '\0')
			continue;
		buffer_format(&request, ",\"%s=%lu\"", *option, strtoul(buffer_string(&number), nullptr, 10));
		has_retention = true;
	}
	buffer_append_char(&request, ']');
	begin_job(options, BACKUP_JOB, out);
	buffer_format(out, "  type = periodic\n  on_lost = restart\n  schedule = %.*s\n  timezone = %.*s\n",
	              SLICE_ARGS(option_or(options, "schedule", "\"" BACKUP_DEFAULT_SCHEDULE "\"")),
	              SLICE_ARGS(option_or(options, "timezone", "\"UTC\"")));
	buffer_append_string(out, "  exec = [\"clusterctl\", \"backup\", \"task\", ");
	json_quote(out, has_retention ? buffer_slice(&request) : SLICE(DEFAULT_REQUEST));
	buffer_append_string(out, "]\n}\n");
	buffer_finish(&number);
	buffer_finish(&request);
}
