/* See step_warnings.h. */
#include "step_warnings.h"

#include "ask.h"

#include "queries/instance_statements.h"

void step_warnings_print(struct context *context, uint64_t instance)
{
	struct slice rows;
	if (try_json(context, SQL(SQL_STEP_WARNINGS, DECIMAL(instance)), &rows) != 0)
		return;
	JSON_EACH (row, rows) {
		char calls[40] = "";
		if (cell_number(row, 2) > 1)
			snprintf(calls, sizeof calls, " (%lld calls)", (long long)cell_number(row, 2));
		print_error("warning: %s%s: %s", cell_text(context, row, 0), calls, cell_text(context, row, 1));
	}
	long long more = (long long)cell_number(json_at(rows, 0), 3) - (long long)json_count(rows);
	if (more > 0)
		print_error("warning: `workflow history` has %lld more warnings of steps", more);
}
