/* Checks the forks of an operated run against their origins, and injects bugs into them. sim_operator.c checks that each fork
 * was asked for, and that it ends with the result that its arguments give. */
#include "sim/sim_operator.h"

#include "coordinator/state/instances/fork.h"
#include "sim/sim_audit.h"
#include "sim/sim_bugs.h"

#define FORKS                                                                                             \
	"WITH fork AS MATERIALIZED (SELECT instance AS id, seq AS forked, detail ->> 'origin' AS origin," \
	" detail ->> 'from' AS from_ref FROM pi_history WHERE kind = 'forked') "

static const char *const checks[] = {
	(FORKS "SELECT 'fork ' || fork.id || ' differs from its origin ' || origin FROM fork"
               " JOIN pi_instance AS new ON new.id = fork.id JOIN pi_instance AS old ON old.id = origin"
               " WHERE (new.process, new.args, new.queue) IS NOT (old.process, ifnull((SELECT c.args"
               " FROM pi_history AS h JOIN pi_call AS c USING (instance, ref) WHERE instance = origin"
               " AND h.kind = 'restarted' AND seq < forked ORDER BY seq DESC LIMIT 1), old.args), old.queue)"),
	/* A function can give a signal back, and its fork has nothing from before its last restart. */
	(FORKS "SELECT 'fork ' || id || ' does not reuse the result of call ' || old.ref || ' of workflow ' || origin"
               " FROM fork CROSS JOIN pi_history AS h ON h.instance = origin AND h.kind = 'return' AND h.ref < from_ref"
               " AND h.seq < (SELECT min(seq) FROM pi_history WHERE instance = origin AND ref = from_ref)"
               " CROSS JOIN pi_call AS old ON old.instance = origin AND old.ref = h.ref AND old.kind <> 'signal'"
               " LEFT JOIN pi_call AS new ON new.instance = id AND new.ref = old.ref"
               " WHERE (new.state, new.result, new.attempts) IS NOT ('done', old.result, 0)"
               " AND NOT EXISTS (SELECT 1 FROM pi_history WHERE instance = origin AND kind = 'restarted'"
               "  AND seq BETWEEN h.seq AND forked)"),
	(FORKS "SELECT 'fork ' || id || ' got the result of call ' || ref || ' from workflow ' || origin FROM fork"
               " CROSS JOIN pi_call ON instance = id WHERE ref >= from_ref AND kind = 'process' AND state = 'done'"
               " AND attempt = 0 AND attempts = 0"),
	(FORKS "SELECT 'workflow ' || origin || ' was retried although fork ' || id || ' had taken over its work'"
               " FROM fork CROSS JOIN pi_history AS h ON h.instance = origin AND h.kind = 'retried' AND h.seq > forked"
               " WHERE (SELECT kind FROM pi_history WHERE instance = id AND seq < h.seq AND kind IN"
               "  ('start', 'retried', 'failed', 'cancelled') ORDER BY seq DESC LIMIT 1) IN ('start', 'retried')"),
};

void forks_audit(struct sim *sim, sqlite3 *database)
{
	audit_expect_nothing(sim, database, checks, sizeof checks / sizeof checks[0]);
}

/* --- injected bugs --- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
int __real_fork_write_call(struct fork *fork, const struct running *running, struct catalog_call row, bool reused);
int __wrap_fork_write_call(struct fork *fork, const struct running *running, struct catalog_call row, bool reused);
int __real_fork_check_retry(struct machine *machine, uint64_t id, struct answer *ret_answer);
int __wrap_fork_check_retry(struct machine *machine, uint64_t id, struct answer *ret_answer);

/* The fork keeps a result of the right type, but not that of its origin. */
int __wrap_fork_write_call(struct fork *fork, const struct running *running, struct catalog_call row, bool reused)
{
	if (sim_planted == PLANT_FORK_OTHER_RESULT && reused && slice_is(row.kind, "process") && row.result.size > 0 &&
	    row.result.data[0] >= '1' && row.result.data[0] <= '9')
		row.result = SLICE("0");
	return __real_fork_write_call(fork, running, row, reused);
}

int __wrap_fork_check_retry(struct machine *machine, uint64_t id, struct answer *ret_answer)
{
	return sim_planted == PLANT_FORK_AND_RETRY ? 0 : __real_fork_check_retry(machine, id, ret_answer);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
