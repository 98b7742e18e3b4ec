/* See problem_statements.h. */
#include "queries/problem_statements.h"

#include "base/memory.h"
#include "queries/problems.h"

#include <string.h>

/* People read problem_record, because the view lists a failed service twice; see problem_row_alias. */
char *problem_statement(bool for_people, bool with_acknowledgements)
{
	const char *before = for_people ? "datetime(" : "";
	const char *after = for_people ? " / 1000, 'unixepoch')" : "";
	return mem_format(PROBLEMS_FORMAT, before, after, before, with_acknowledgements ? PROBLEM_ACKNOWLEDGED : "NULL",
	                  after, for_people ? "problem_record WHERE ended_ms IS NULL" : "problem WHERE 1");
}

bool problem_statement_is_known(const char *sql)
{
	if (strncmp(sql, PROBLEMS_FORMAT, strcspn(PROBLEMS_FORMAT, "%")) != 0)
		return strcmp(sql, PROBLEMS_VERSION) == 0;
	bool found = false;
	for (unsigned form = 0; form < 4 && !found; form++) {
		char *known = problem_statement(form & 1, form & 2);
		found = strcmp(sql, known) == 0;
		mem_free(known);
	}
	return found;
}
