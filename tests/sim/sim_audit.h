/* Reading a server's catalog with SQL, for sim_audit.c and sim_job_checks.c. */
#ifndef CLUSTERD_SIM_SIM_AUDIT_H
#define CLUSTERD_SIM_SIM_AUDIT_H

#include "sim/sim.h"

#include <sqlite3.h>

/* This SQL says whether the instance was in the state `failed` before its event `h`. */
#define FOLLOWS_FAILURE \
	"((SELECT kind FROM pi_history WHERE instance = h.instance AND seq < h.seq AND kind IN" \
	" ('start', 'retried', 'failed', 'runaway', 'overflow') ORDER BY seq DESC LIMIT 1) NOT IN ('start', 'retried'))"

sqlite3 *audit_open(struct server *server);
sqlite3_stmt *audit_prepare(struct sim *sim, sqlite3 *database, const char *sql);
bool audit_row(struct sim *sim, sqlite3 *database, sqlite3_stmt *statement);
struct slice audit_text(sqlite3_stmt *statement, int column);
uint64_t audit_number(struct sim *sim, sqlite3 *database, const char *sql); /* in the first row; 0: none, or NULL */
void audit_define(struct sim *sim, sqlite3 *database, const char *name, int argument_count,
                  void (*function)(sqlite3_context *context, int count, sqlite3_value **values));
/* Queries that must give no row; the first column says what is wrong. */
void audit_expect_nothing(struct sim *sim, sqlite3 *database, const char *const *queries, size_t count);

#endif
