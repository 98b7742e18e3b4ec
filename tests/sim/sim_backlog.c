/* In three seeds of four, the leader's windows have room for one to three instances, and every other server keeps hardly
 * any in memory. The comparison of the servers' tables then shows whether memory has influenced a command. */
#include "sim/sim_backlog.h"

#include "coordinator/state/internal.h"
#include "node/node_internal.h"

#define OPEN_STEP "c.kind IN ('process', 'run') AND c.state IN ('ready', 'running', 'backoff')"

uint32_t sim_call_window(const struct sim *sim)
{
	return (uint32_t)(sim->options.seed % 4);
}

void backlog_shrink_cache(struct server *server)
{
	if (sim_call_window(server->sim) != 0 && server->number % 2 == 0)
		server->node->machine->settings.instances_cached = sim_call_window(server->sim);
}

void backlog_audit(struct sim *sim, sqlite3 *database)
{
	/* clang-format off */
	static const char *const queries[] = {
		("SELECT printf('call %d of workflow %d is %s, but its queue is %s', ref, instance, c.state, ifnull(q.state, 'missing'))"
		" FROM pi_call AS c LEFT JOIN call_entry USING (instance, ref) LEFT JOIN call_queue AS q ON q.id = queue"
		" WHERE " OPEN_STEP " AND ifnull(q.state, '') NOT IN ('active', c.state, iif(c.state = 'ready', 'held', 'active'))"),
		("SELECT printf('call %d of workflow %d is closed, but still in the index', ref, instance) FROM call_entry AS e"
		" WHERE NOT iif(ref >= 0x80000000, EXISTS (SELECT 1 FROM pi_instance WHERE id = instance AND finished_ms IS NULL),"
		" EXISTS (SELECT 1 FROM pi_call AS c WHERE c.instance = e.instance AND c.ref = e.ref AND " OPEN_STEP "))"),
		("SELECT printf('the queue of %s counts %d calls wrongly', process, calls) FROM call_queue"
		" WHERE calls <> (SELECT count(*) FROM call_entry WHERE queue = id)"),
		("SELECT 'a lane is missing' FROM call_entry"
		" WHERE queue <> 1 AND (queue, lane) NOT IN (SELECT queue, lane FROM call_lane)"),
		"SELECT 'an empty lane is left' FROM call_lane WHERE (queue, lane) NOT IN (SELECT queue, lane FROM call_entry)",
	};
	/* clang-format on */
	audit_expect_nothing(sim, database, queries, sizeof queries / sizeof *queries);
}
