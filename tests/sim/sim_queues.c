/* Queues of workflow instances: which runs use one, what the history must say about them, and injected bugs. The checks
 * read the history alone, so they do not depend on the table that the state machine keeps its queues in. */
#include "sim/sim_queues.h"

#include "base/memory.h"
#include "catalog/tables/control.h"
#include "catalog/tables/queue_limits.h"
#include "coordinator/state/instances/queues.h"
#include "coordinator/state/instances/starts.h"
#include "node/node_internal.h"
#include "sim/sim_audit.h"
#include "sim/sim_bugs.h"
#include "wire/start.h"

#include <assert.h>
#include <stdio.h>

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
	if (run->may_wait && run->x % 5 == 0)
		message->start->priority = run->x % 2 == 0 ? 1 : -1;
	start_attach(message, message->start);
}

/* --- the limits, as the log has set them --- */

#define LIMIT_CHANGES_MAX 256

static struct limit_change {
	uint64_t index; /* of its entry */
	uint64_t seq;   /* of the last event before it */
	char pattern[16];
	uint32_t limit; /* 0: it is removed */
} changes[LIMIT_CHANGES_MAX];
static size_t change_count;

static void note_change(const struct machine *machine, const Log__Entry *command)
{
	if (change_count > 0 && changes[change_count - 1].index >= machine->applied_index)
		return;
	assert(change_count < LIMIT_CHANGES_MAX);
	struct limit_change *change = &changes[change_count++];
	*change = (struct limit_change){machine->applied_index, machine->history_seq, "",
	                                command->queue_limit->concurrency};
	snprintf(change->pattern, sizeof change->pattern, "%.*s", SLICE_ARGS(to_slice(command->queue_limit->pattern)));
}

void queues_forget_limits_after(uint64_t index)
{
	while (change_count > 0 && changes[change_count - 1].index > index)
		change_count--;
}

static uint32_t limit_of(const char *pattern, double seq, double index)
{
	for (size_t i = change_count; i-- > 0;) {
		if ((double)changes[i].seq < seq && (double)changes[i].index <= index &&
		    strcmp(changes[i].pattern, pattern) == 0)
			return changes[i].limit;
	}
	return 0;
}

/* limit_at(queue, seq, index): that of its name, or else of its longest prefix, or else 1. */
static void give_limit(sqlite3_context *context, int count, sqlite3_value **values)
{
	const char *queue = (const char *)sqlite3_value_text(values[0]);
	double seq = sqlite3_value_double(values[1]);
	double index = sqlite3_value_double(values[2]);
	uint32_t limit = limit_of(queue, seq, index);
	(void)count;
	for (int size = (int)strlen(queue); limit == 0 && size >= 0; size--) {
		char *pattern = mem_format("%.*s*", size, queue);
		limit = limit_of(pattern, seq, index);
		mem_free(pattern);
	}
	sqlite3_result_int64(context, limit != 0 ? limit : 1);
}

static void give_changed(sqlite3_context *context, int count, sqlite3_value **values)
{
	(void)count;
	(void)values;
	sqlite3_result_int(context, change_count > 0);
}

/* --- checks --- */

/* One row for each time that an instance joined a queue. `joined`, `began` and `ended` are positions in the history. */
#define TURNS                                                                                                      \
	"WITH turn AS MATERIALIZED (SELECT id, queue, h.seq AS joined,"                                            \
	" (SELECT min(seq) FROM pi_history WHERE instance = id AND seq > h.seq AND kind IN ('begin', 'call')) AS " \
	"began,"                                                                                                   \
	" coalesce((SELECT min(seq) FROM pi_history WHERE instance = id AND seq > h.seq AND kind IN"               \
	"  ('result', 'failed', 'cancelled', 'no_result', 'runaway', 'overflow')), 1e18) AS ended"                 \
	" FROM pi_instance JOIN pi_history AS h ON instance = id AND kind = 'queued' WHERE queue NOT NULL) "

static const char *const checks[] = {
	(TURNS "SELECT 'workflow ' || id || ' began in the queue ' || queue || ' with ' || ahead || ' ahead of it' FROM"
               " (SELECT *, (SELECT count(*) FROM turn AS a WHERE a.queue = b.queue AND a.joined < b.joined"
               "  AND b.began < a.ended) AS ahead FROM turn AS b WHERE began < ended)"
               " WHERE ahead >= limit_at(queue, began, 1e18)"),
	/* One that waits for a key or for a run of its schedule may not be in a queue, or be held back in spite of its turn. */
	("SELECT 'workflow ' || id || ' has its turn in the queue ' || i.queue || ', but no timer to begin'"
         " FROM pi_instance AS i WHERE phase = 'queued' AND i.queue NOT NULL AND process <> 'Keyed'"
         " AND NOT EXISTS (SELECT 1 FROM timer WHERE instance = id AND ref = 0)"
         " AND limit_at(i.queue, 1e18, (SELECT value FROM meta WHERE key = 'applied_index')) >"
         " (SELECT count(*) FROM pi_instance AS a WHERE a.queue = i.queue AND a.finished_ms IS NULL"
         "  AND (SELECT max(seq) FROM pi_history WHERE instance = a.id AND kind = 'queued') <"
         "  (SELECT max(seq) FROM pi_history WHERE instance = i.id AND kind = 'queued'))"),
	("SELECT 'workflow ' || id || ' did not join its queue when it was started or retried'"
         " FROM pi_instance JOIN pi_history AS h ON instance = id WHERE queue IS NOT NULL"
         " AND (kind = 'retried' OR kind = 'start' AND due_ms IS NULL) AND NOT EXISTS"
         " (SELECT 1 FROM pi_history WHERE instance = id AND kind = 'queued'"
         " AND seq = h.seq + 1 + (process = 'Keyed' AND h.kind = 'start'))" /* whose start has a signal */
         " AND (kind = 'retried' OR NOT EXISTS (SELECT 1 FROM instance_fork WHERE instance = id))"),
	("SELECT 'fork ' || id || ' did not join its queue' FROM instance_fork JOIN pi_instance ON id = instance"
         " WHERE queue NOT NULL AND NOT EXISTS (SELECT 1 FROM pi_history WHERE instance = id AND kind = 'queued')"),
	("SELECT 'workflow ' || id || ' began before its delay was over' FROM pi_instance"
         " JOIN pi_history ON instance = id WHERE kind IN ('queued', 'begin', 'call') AND time_ms < due_ms"),
	("SELECT 'workflow ' || id || ' waits, but its call ' || ref || ' is open' FROM pi_instance JOIN pi_call AS c"
         " ON instance = id WHERE phase IN ('delayed', 'queued') AND c.state IN ('ready', 'running', 'backoff')"),
	("SELECT 'workflow ' || id || ' is delayed without a timer' FROM pi_instance AS i WHERE phase = 'delayed'"
         " AND NOT EXISTS (SELECT 1 FROM timer WHERE due_ms = i.due_ms AND instance = id AND ref = 0)"),
	("SELECT 'workflow ' || id || ' has begun, but has a timer for that' FROM timer JOIN pi_instance ON id = "
         "instance"
         " WHERE ref = 0 AND finished_ms IS NULL AND coalesce(phase, '') NOT IN ('delayed', 'queued')"
         " AND NOT limits_changed()"), /* which can give it a second one */
	("SELECT 'workflow ' || instance || ' has finished, but is in a queue' FROM queue_entry"
         " WHERE instance NOT IN (SELECT id FROM pi_instance WHERE finished_ms IS NULL)"),
};

void queues_audit(struct sim *sim, sqlite3 *database)
{
	audit_define(sim, database, "limit_at", 3, give_limit);
	audit_define(sim, database, "limits_changed", 0, give_changed);
	audit_expect_nothing(sim, database, checks, sizeof checks / sizeof checks[0]);
}

/* --- watching the state machine, and injected bugs --- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
int __real_catalog_queue_first(struct catalog *catalog, struct slice queue, uint64_t *ret_instance);
int __wrap_catalog_queue_first(struct catalog *catalog, struct slice queue, uint64_t *ret_instance);
int __real_catalog_queue_join(struct catalog *catalog, struct slice queue, uint64_t instance, uint64_t position);
int __wrap_catalog_queue_join(struct catalog *catalog, struct slice queue, uint64_t instance, uint64_t position);
int __real_apply_queue_limit(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
int __wrap_apply_queue_limit(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
int __real_running_give_turn(struct machine *machine, uint64_t id);
int __wrap_running_give_turn(struct machine *machine, uint64_t id);
int __real_catalog_queue_concurrency(struct catalog *catalog, struct slice queue, uint32_t *ret_concurrency);
int __wrap_catalog_queue_concurrency(struct catalog *catalog, struct slice queue, uint32_t *ret_concurrency);

int __wrap_apply_queue_limit(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	note_change(machine, command);
	return __real_apply_queue_limit(machine, command, ret_answer);
}

/* Only a change of a limit calls it from another file. */
int __wrap_running_give_turn(struct machine *machine, uint64_t id)
{
	return sim_planted == PLANT_LIMIT_RAISED_LATE ? 0 : __real_running_give_turn(machine, id);
}

int __wrap_catalog_queue_concurrency(struct catalog *catalog, struct slice queue, uint32_t *ret_concurrency)
{
	int code = __real_catalog_queue_concurrency(catalog, queue, ret_concurrency);
	*ret_concurrency += sim_planted == PLANT_LIMIT_EXCEEDED && *ret_concurrency > 1;
	return code;
}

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
