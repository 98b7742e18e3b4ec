#include "command.h"

#include "base/json_reader.h"
#include "projects/plan.h"

#include <inttypes.h>
#include <string.h>

/* What running the jobs of some files would change. Nothing is changed. */

static void print_settings(struct slice job)
{
	struct buffer plain = BUFFER_EMPTY;
	JSON_EACH (row, json_get(job, "settings")) {
		bool had = json_kind(json_get(row, "old")) == JSON_STRING;
		bool has = json_kind(json_get(row, "new")) == JSON_STRING;
		printf("    %s: ", json_get_text(row, "setting", &plain));
		printf("%s", had ? json_get_text(row, "old", &plain) : "(default)");
		printf(" → %s\n", has ? json_get_text(row, "new", &plain) : "(default)");
	}
	buffer_finish(&plain);
}

/* "  node  tasks", in the order in which nodes come first. */
static void print_places(struct slice job)
{
	struct slice placements = json_get(job, "placements");
	struct buffer plain = BUFFER_EMPTY;
	JSON_EACH (row, placements) {
		const char *first = NULL;
		long long tasks = 0;
		long long evicts = 0;
		JSON_EACH (other, placements) {
			if (!slice_equal(json_get(other, "node"), json_get(row, "node")))
				continue;
			first = first == NULL ? other.data : first;
			tasks++;
			evicts += json_get_number(other, "evicts");
		}
		if (first != row.data)
			continue; /* told already */
		printf("    %lld on %s", tasks, json_get_text(row, "node", &plain));
		if (evicts > 0)
			printf(", preempting %lld of lower priority", evicts);
		putchar('\n');
	}
	buffer_finish(&plain);
}

static void print_why(struct slice job)
{
	struct buffer plain = BUFFER_EMPTY;
	const char *line = json_get_text(job, "why", &plain);
	if (json_get_number(job, "unplaced") > 0)
		printf("    %lld cannot be placed now\n", json_get_number(job, "unplaced"));
	while (json_get_number(job, "unplaced") > 0 && *line != '\0') {
		size_t length = strcspn(line, "\n");
		printf("      %.*s\n", (int)length, line);
		line += length + (line[length] == '\n');
	}
	buffer_finish(&plain);
}

/* true: it would change something. */
static bool print_job(struct slice job)
{
	struct buffer plain = BUFFER_EMPTY;
	struct buffer kind = BUFFER_EMPTY;
	const char *change = json_get_text(job, "change", &kind);
	bool changes = strcmp(change, "unchanged") != 0;
	char sign = !changes ? '=' : strcmp(change, "updated") == 0 ? '~' : '+';
	printf("%c %s@%lld  ", sign, json_get_text(job, "name", &plain), json_get_number(job, "version"));
	if (json_get_number(job, "id") != 0)
		printf("job %lld, %s%s", json_get_number(job, "id"), change, sign == '~' ? "" : "\n");
	if (sign == '~')
		printf(" from version %lld\n", json_get_number(job, "running_version"));
	if (json_get_number(job, "id") == 0)
		printf("%s, new, %lld task%s\n", json_get_text(job, "type", &plain), json_get_number(job, "tasks"),
		       json_get_number(job, "tasks") == 1 ? "" : "s");
	if (changes) {
		print_settings(job);
		if (json_kind(json_get(job, "scaled_to")) == JSON_NUMBER)
			printf("    `count` has no effect: `job scale` has set the number of tasks to %lld\n",
			       json_get_number(job, "scaled_to"));
		print_places(job);
		print_why(job);
	}
	buffer_finish(&kind);
	buffer_finish(&plain);
	return changes;
}

int run_job_plan(struct context *context, const struct arguments *arguments)
{
	struct buffer json = BUFFER_EMPTY;
	bool changes = false;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (register_files(context, arguments->values, arguments->value_count, REGISTRATION_PLAN, &json) != 0) {
		buffer_finish(&json);
		return report(context);
	}
	print_warnings(buffer_slice(&json));
	if (context->form != OUTPUT_TABLE)
		output_array(context->form, json_get(buffer_slice(&json), "jobs"), stdout);
	JSON_EACH (row, json_get(buffer_slice(&json), "jobs")) {
		struct buffer kind = BUFFER_EMPTY;
		if (context->form == OUTPUT_TABLE)
			changes = print_job(row) || changes;
		else
			changes = changes || strcmp(json_get_text(row, "change", &kind), "unchanged") != 0;
		buffer_finish(&kind);
	}
	if (context->form == OUTPUT_TABLE && json_get_bool(buffer_slice(&json), "changes")) {
		puts("\nIn detail:");
		print_plan_lines(json_get(buffer_slice(&json), "plan"));
	}
	buffer_finish(&json);
	return changes ? EXIT_FAILED : EXIT_DONE;
}
