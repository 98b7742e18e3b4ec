/* Compares the catalog with what the clients of workflows were told, and with what their processes compute. */
#include "sim/sim_workflows.h"

#include "sim/sim_audit.h"
#include "sim/sim_chunks.h"

#include <inttypes.h>

static void check_run(struct sim *sim, const struct flow_run *run, sqlite3_stmt *found)
{
	struct buffer expected = BUFFER_EMPTY;
	uint64_t id = (uint64_t)sqlite3_column_int64(found, 0);
	struct slice state = audit_text(found, 4);
	if (run->id != 0 && run->id != id)
		sim_fail(sim, "x %" PRIu64 " was acknowledged as workflow %" PRIu64 ", and is %" PRIu64, run->x,
		         run->id, id);
	if (!slice_is(audit_text(found, 1), run->key) || !slice_is(audit_text(found, 2), flow_name(run->flow)))
		sim_fail(sim, "workflow %" PRIu64 " is not what was started", id);
	bool too_late = flow_is_function(run->flow) && slice_is(state, "completed");
	if (!too_late && run->cancelled != slice_is(state, "cancelled"))
		sim_fail(sim, "workflow %" PRIu64 " is %.*s, though its cancellation was%s acknowledged", id,
		         SLICE_ARGS(state), run->cancelled ? "" : " not");
	if (!run->cancelled || too_late) {
		flow_expected(run->flow, run->x, flows_depth(audit_text(found, 6)), &expected);
		if (!slice_equal(buffer_slice(&expected), audit_text(found, 5)))
			sim_fail(sim, "workflow %" PRIu64 " (%s, x %" PRIu64 ") has the result %.*s instead of %.*s",
			         id, flow_name(run->flow), run->x, SLICE_ARGS(audit_text(found, 5)),
			         SLICE_ARGS(buffer_slice(&expected)));
		buffer_finish(&expected);
	}
}

static void check_runs(struct sim *sim, sqlite3 *database)
{
	uint64_t count = 0;
	sqlite3_stmt *statement = audit_prepare(
		sim, database,
		"SELECT i.id, i.key, i.process, i.version, i.state, i.result, p.source FROM pi_instance AS i"
		" JOIN process AS p ON p.name = i.process AND p.version = i.version WHERE i.args = ?1");
	for (const struct flow_run *run = sim->runs; run != NULL; run = run->next) {
		buffer_clear(&sim->scratch);
		flow_arguments(run->flow, run->x, &sim->scratch);
		sqlite3_bind_text(statement, 1, sim->scratch.data, (int)sim->scratch.size, SQLITE_STATIC);
		if (!audit_row(sim, database, statement))
			sim_fail(sim,
			         "workflow %" PRIu64 " (x %" PRIu64 "), whose start was acknowledged, is not there",
			         run->id, run->x);
		check_run(sim, run, statement);
		count++;
		if (audit_row(sim, database, statement))
			sim_fail(sim, "x %" PRIu64 " was started twice", run->x);
		sqlite3_reset(statement);
	}
	sqlite3_finalize(statement);
	statement = audit_prepare(
		sim, database,
		"SELECT count(*) FROM pi_instance WHERE owner(process) = 'workflows' AND process <> 'Child'");
	audit_row(sim, database, statement);
	if ((uint64_t)sqlite3_column_int64(statement, 0) != count)
		sim_fail(sim, "there are %" PRIu64 " workflows, and %" PRIu64 " were started",
		         (uint64_t)sqlite3_column_int64(statement, 0), count);
	sqlite3_finalize(statement);
}

/* Each call has the result that its process gives for its arguments. */
static void check_calls(struct sim *sim, sqlite3 *database)
{
	sqlite3_stmt *statement = audit_prepare(
		sim, database,
		"SELECT instance, ref, process, args, result FROM pi_call WHERE kind = 'process' AND state = 'done'"
		" AND owner(process) = 'workflows'");
	while (audit_row(sim, database, statement)) {
		buffer_clear(&sim->scratch);
		flows_compute(audit_text(statement, 2), audit_text(statement, 3), &sim->scratch);
		if (!slice_equal(buffer_slice(&sim->scratch), audit_text(statement, 4)))
			sim_fail(sim, "call %d of workflow %lld has the result %.*s instead of %.*s",
			         sqlite3_column_int(statement, 1), sqlite3_column_int64(statement, 0),
			         SLICE_ARGS(audit_text(statement, 4)), SLICE_ARGS(buffer_slice(&sim->scratch)));
	}
	sqlite3_finalize(statement);
}

void workflows_audit(struct sim *sim, sqlite3 *database)
{
	check_calls(sim, database);
	chunks_audit(sim, database);
}

void workflows_check_end(struct server *server)
{
	sqlite3 *database = audit_open(server);
	check_runs(server->sim, database);
	sqlite3_close(database);
}
