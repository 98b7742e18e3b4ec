/* Checks the deadlines of an operated run, and injects bugs into them. A deadline follows from the workflow's argument, so the
 * checks know it without the table that the state machine keeps it in, for forks too. */
#include "sim/sim_operator.h"

#include "coordinator/state/instances/deadlines.h"
#include "sim/sim_audit.h"
#include "sim/sim_bugs.h"

#include <assert.h>

msec deadline_of(uint64_t x)
{
	return x % 2 == 0 ? (msec[]){60, 250, 700, 2000, 5000, 12000, 20000}[x % 7] : 0;
}

static void give_deadline(sqlite3_context *context, int count, sqlite3_value **values)
{
	msec duration = deadline_of((uint64_t)sqlite3_value_int64(values[0]));
	(void)count;
	if (duration != 0)
		sqlite3_result_int64(context, duration);
}

static_assert(DEADLINE_TIMER == 2147483647, "the checks here and in sim_audit.c name it");

/* Each workflow since its start or its last retry. `due` is NULL without a deadline, and `exceeded` until that has passed. */
#define TRIES                                                                                                      \
	"WITH try AS MATERIALIZED (SELECT id, process, state, error, phase, finished_ms,"                          \
	" max(time_ms, coalesce(due_ms, 0)) + deadline_of(args ->> 'x') AS due,"                                   \
	" (SELECT time_ms FROM pi_history WHERE instance = id AND seq > h.seq AND kind = 'deadline_exceeded') AS " \
	"exceeded"                                                                                                 \
	" FROM pi_instance CROSS JOIN pi_history AS h ON h.instance = id"                                          \
	" AND seq = (SELECT max(seq) FROM pi_history WHERE instance = id AND kind IN ('start', 'retried'))"        \
	" WHERE process <> 'Child') "

static const char *const checks[] = {
	(TRIES "SELECT 'workflow ' || id || wrong FROM (SELECT id, CASE"
               " WHEN exceeded < coalesce(due, 1e18) THEN ' was cancelled before its deadline'"
               " WHEN finished_ms IS NULL AND phase IS NOT 'cancelling' AND due NOT NULL AND NOT EXISTS"
               "  (SELECT 1 FROM timer WHERE due_ms = due AND instance = id AND ref = 2147483647)"
               "  THEN ' runs without a timer for its deadline at ' || due"
               /* The last answer of a function may have been on its way. */
               " WHEN exceeded NOT NULL AND state = 'completed' AND process <> 'Function'"
               "  THEN ' exceeded its deadline, and then completed'"
               " WHEN state = 'cancelled' AND (error = '" DEADLINE_ERROR "') <> (exceeded NOT NULL)"
               "  AND NOT EXISTS (SELECT 1 FROM pi_history AS h WHERE instance = id AND kind = 'cancelled' "
               "AND " FOLLOWS_FAILURE ")"
               "  THEN ' gives the wrong reason for its end: ' || error"
               " END AS wrong FROM try) WHERE wrong NOT NULL"),
};

void deadlines_audit(struct sim *sim, sqlite3 *database)
{
	audit_define(sim, database, "deadline_of", 1, give_deadline);
	audit_expect_nothing(sim, database, checks, sizeof checks / sizeof checks[0]);
}

/* --- injected bugs --- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
int __real_deadline_set(struct machine *machine, const struct running *running, msec duration);
int __wrap_deadline_set(struct machine *machine, const struct running *running, msec duration);
int __real_deadline_restart(struct machine *machine, const struct running *running);
int __wrap_deadline_restart(struct machine *machine, const struct running *running);

int __wrap_deadline_set(struct machine *machine, const struct running *running, msec duration)
{
	const struct running undelayed = {.id = running->id};
	return __real_deadline_set(machine, sim_planted == PLANT_DEADLINE_IN_DELAY ? &undelayed : running, duration);
}

int __wrap_deadline_restart(struct machine *machine, const struct running *running)
{
	return sim_planted == PLANT_DEADLINE_NOT_RENEWED ? 0 : __real_deadline_restart(machine, running);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
