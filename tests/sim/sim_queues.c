/* Queues of workflow instances: which runs use one, what the history must say about them, and injected bugs. The checks
 * read the history alone, so they do not depend on the table that the state machine keeps its queues in. */
#include "sim/sim_queues.h"

#include "catalog/tables/control.h"
#include "node/node_internal.h"
#include "sim/sim_audit.h"
#include "sim/sim_bugs.h"
#include "wire/start.h"

void queues_choose(const struct sim *sim, struct flow_run *run)
{
	for (uint32_t i = 0; i < sim->server_count; i++) {
		const struct node *node = sim->servers[i]->node;
		if (node != NULL && node->machine != NULL && machine_version(node->machine) >= FEATURE_QUEUES)
			run->may_wait = true;
	}
}

void queues_fill(const struct flow_run *run, Clusterd__Wire__Request *message)
{
	static char names[2][8] = {"even", "odd"};
	if (run->may_wait && run->x % 3 == 0)
		message->start->queue = names[run->x % 2];
	if (run->may_wait && run->x % 7 == 0)
		message->start->delay_ms = 1 + run->x % 500;
	start_attach(message, message->start);
}

/* One row for each time that an instance joined a queue. `joined`, `began` and `ended` are positions in the history. */
#define TURNS                                                                                                      \
	"WITH turn AS MATERIALIZED (SELECT id, queue, h.seq AS joined,"                                            \
	" (SELECT min(seq) FROM pi_history WHERE instance = id AND seq > h.seq AND kind IN ('begin', 'call')) AS " \
	"began,"                                                                                                   \
	" coalesce((SELECT min(seq) FROM pi_history WHERE instance = id AND seq > h.seq AND kind IN"               \
	"  ('result', 'failed', 'cancelled', 'no_result', 'runaway', 'overflow')), 1e18) AS ended"                 \
	" FROM pi_instance JOIN pi_history AS h ON instance = id AND kind = 'queued') "

static const char *const checks[] = {
	(TURNS "SELECT 'workflows ' || a.id || ' and ' || b.id || ' ran together in the queue ' || queue"
               " FROM turn AS a JOIN turn AS b USING (queue) WHERE a.began < b.began AND b.began < a.ended"),
	(TURNS "SELECT 'workflow ' || b.id || ' overtook ' || a.id || ' in the queue ' || queue"
               " FROM turn AS a JOIN turn AS b USING (queue) WHERE a.joined < b.joined AND b.began < a.ended"),
	("SELECT 'workflow ' || id || ' did not join its queue when it was started or retried'"
         " FROM pi_instance JOIN pi_history AS h ON instance = id WHERE queue IS NOT NULL"
         " AND (kind = 'retried' OR kind = 'start' AND due_ms IS NULL) AND NOT EXISTS"
         " (SELECT 1 FROM pi_history WHERE instance = id AND kind = 'queued'"
         " AND seq = h.seq + 1 + (process = 'Keyed' AND h.kind = 'start'))"), /* whose start has a signal */
	("SELECT 'workflow ' || id || ' began before its delay was over' FROM pi_instance"
         " JOIN pi_history ON instance = id WHERE kind IN ('queued', 'begin', 'call') AND time_ms < due_ms"),
	("SELECT 'workflow ' || id || ' waits, but its call ' || ref || ' is open' FROM pi_instance JOIN pi_call AS c"
         " ON instance = id WHERE phase IN ('delayed', 'queued') AND c.state IN ('ready', 'running', 'backoff')"),
	("SELECT 'workflow ' || id || ' is delayed without a timer' FROM pi_instance AS i WHERE phase = 'delayed'"
         " AND NOT EXISTS (SELECT 1 FROM timer WHERE due_ms = i.due_ms AND instance = id AND ref = 0)"),
	("SELECT 'workflow ' || id || ' has begun, but has a timer for that' FROM timer JOIN pi_instance ON id = "
         "instance"
         " WHERE ref = 0 AND finished_ms IS NULL AND coalesce(phase, '') NOT IN ('delayed', 'queued')"),
	("SELECT 'workflow ' || instance || ' has finished, but is in a queue' FROM queue_entry"
         " WHERE instance NOT IN (SELECT id FROM pi_instance WHERE finished_ms IS NULL)"),
};

void queues_audit(struct sim *sim, sqlite3 *database)
{
	audit_expect_nothing(sim, database, checks, sizeof checks / sizeof checks[0]);
}

/* --- injected bugs --- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
int __real_catalog_queue_first(struct catalog *catalog, struct slice queue, uint64_t *ret_instance);
int __wrap_catalog_queue_first(struct catalog *catalog, struct slice queue, uint64_t *ret_instance);
int __real_catalog_queue_join(struct catalog *catalog, struct slice queue, uint64_t instance, uint64_t position);
int __wrap_catalog_queue_join(struct catalog *catalog, struct slice queue, uint64_t instance, uint64_t position);

int __wrap_catalog_queue_first(struct catalog *catalog, struct slice queue, uint64_t *ret_instance)
{
	return __real_catalog_queue_first(catalog, sim_planted == PLANT_QUEUE_IGNORED ? SLICE("") : queue,
	                                  ret_instance);
}

/* The first instance stays in front, and of those behind it the newest comes first. */
int __wrap_catalog_queue_join(struct catalog *catalog, struct slice queue, uint64_t instance, uint64_t position)
{
	uint64_t first = 0;
	if (sim_planted == PLANT_QUEUE_REORDERED && __real_catalog_queue_first(catalog, queue, &first) == 0 &&
	    first != 0) {
		catalog_queue_leave(catalog, first);
		__real_catalog_queue_join(catalog, queue, first, 0);
		position = UINT32_MAX - position;
	}
	return __real_catalog_queue_join(catalog, queue, instance, position);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
