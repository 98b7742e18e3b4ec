/* The statements of `clusterctl problems`. A server runs them outside the users' part of its SQL readers, because the
 * list of problems is what tells who has filled that part. */
#ifndef CLUSTERD_QUERIES_PROBLEM_STATEMENTS_H
#define CLUSTERD_QUERIES_PROBLEM_STATEMENTS_H

#include <stdbool.h>

#define PROBLEMS_VERSION "SELECT value FROM meta WHERE key = 'machine_version'"

/* The caller frees the statement. Its parameter is a job's id, or empty for all problems. */
char *problem_statement(bool for_people, bool with_acknowledgements);
bool problem_statement_is_known(const char *sql);

#endif
