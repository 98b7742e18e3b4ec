/* `workflow journal` exports the journal of a workflow function as one JSON object, which the SDKs can replay. */
#include "ask.h"
#include "command.h"

#include "base/json.h"
#include "queries/instance_statements.h"

#include <inttypes.h>
#include <stdio.h>

/* Appends the entries of all pages, separated by commas. */
static int read_entries(struct context *context, uint64_t id, struct buffer *entries, long long *ret_answered)
{
	struct slice page;
	uint64_t after = 0;
	do {
		int code = ask_json(context, REQUEST(read_journal, ReadJournal, .instance = id, .after = after), &page);
		if (code != 0)
			return code;
		JSON_EACH (entry, json_get(page, "entries")) {
			if (slice_is(json_get(entry, "type"),
			             "\"start\"")) /* The instance may have restarted meanwhile. */
				buffer_clear(entries);
			buffer_format(entries, "%s\n%.*s", entries->size != 0 ? "," : "", SLICE_ARGS(entry));
		}
		after = (uint64_t)json_get_number(page, "next");
	} while (json_get_bool(page, "more"));
	*ret_answered = json_get_number(page, "answered");
	return 0;
}

int run_workflow_journal(struct context *context, const struct arguments *arguments)
{
	struct buffer entries = BUFFER_EMPTY;
	struct slice row;
	long long answered = 0;
	uint64_t id;
	int code = find_instance(context, arguments->values[0], &id);
	code = code != 0 ? code : read_entries(context, id, &entries, &answered);
	code = code != 0 ? code : ask_row(context, SQL(SQL_INSTANCE_RESULT, DECIMAL(id)), &row);
	if (code == 0)
		printf("{\"instance\":%" PRIu64 ",\"workflow\":%.*s,\"answered\":%lld,\"entries\":[%s\n]}\n", id,
		       SLICE_ARGS(json_at(row, 0)), answered, buffer_string(&entries));
	buffer_finish(&entries);
	return code;
}
