/* All clocks jump ahead by days and are later corrected, while services and schedules run and servers restart. The jump
 * must delete no history, and afterwards the cluster's time and its schedules must follow the clocks again. */
#define SIM_STREAM STREAM_FAULTS
#include "sim/sim_clock.h"

#include "coordinator/state/jobs/jobs.h"
#include "node/replication/replication.h"
#include "sim/sim_audit.h"
#include "sim/sim_bugs.h"

#define DAY_MS ((msec)24 * 3600 * 1000)
#define WRONG_MS 7000   /* at least, so that the leader looks for history to delete */
#define SLACK_MS 60000  /* the clocks differ by seconds */
#define LIMIT_MS 120000 /* for each phase */

static msec phase_end;

static struct server *find_leader(const struct sim *sim)
{
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (server_answers(sim->servers[i]) && node_leads(sim->servers[i]->node))
			return sim->servers[i];
	}
	return NULL;
}

/* They follow one time source, so they agree afterwards. */
static void move_clocks(struct sim *sim, msec by)
{
	msec latest = 0;
	sim_trace(sim, "--- all clocks move by %lld ms", (long long)by);
	for (uint32_t i = 0; i < sim->server_count; i++)
		latest = server_wall(sim->servers[i]) > latest ? server_wall(sim->servers[i]) : latest;
	for (uint32_t i = 0; i < sim->server_count; i++)
		sim->servers[i]->wall_offset += latest + by - server_wall(sim->servers[i]);
}

static bool follows_clocks(struct sim *sim)
{
	const struct server *leader = find_leader(sim);
	if (leader == NULL || sim->now < phase_end)
		return false;
	msec ahead = node_time(leader->node) - server_wall(leader);
	for (const struct job *job = machine_jobs_named(leader->node->machine); job != NULL; job = job->by_name.next) {
		if (job->next_ms > server_wall(leader) + DAY_MS)
			return false;
	}
	return ahead < SLACK_MS && ahead > -SLACK_MS &&
	       machine_time(leader->node->machine) < server_wall(leader) + SLACK_MS;
}

static int64_t ask(struct server *server, const char *sql)
{
	sqlite3 *database = audit_open(server);
	sqlite3_stmt *statement = audit_prepare(server->sim, database, sql);
	int64_t number = sqlite3_step(statement) == SQLITE_ROW ? sqlite3_column_int64(statement, 0) : 0;
	sqlite3_finalize(statement);
	sqlite3_close(database);
	return number;
}

static void maybe_restart(struct sim *sim)
{
	struct server *server = sim->servers[sim_below(sim, sim->server_count)];
	if (sim_chance(sim, 40) && server_stays(server) && server_is_up(server))
		server_drain(server, 0);
}

void clocks_jump(struct sim *sim, sim_run_until *run_until)
{
	static const char history[] = "SELECT count(*) FROM pi_instance";
	struct server *leader = find_leader(sim);
	if ((sim->options.faults & SIM_CLOCK) == 0 || leader == NULL ||
	    machine_version(leader->node->machine) < FEATURE_CLOCK_CORRECTION)
		return;
	int64_t instances = ask(leader, history);
	msec by = 8 * DAY_MS + (msec)sim_below(sim, 400 * DAY_MS);
	sim->counts[COUNT_CLOCK]++;
	sim->clocks_jumped = true;
	move_clocks(sim, by);
	maybe_restart(sim);
	phase_end = sim->now + WRONG_MS + (msec)sim_below(sim, WRONG_MS);
	run_until(sim, follows_clocks, LIMIT_MS, "the time with wrong clocks");
	move_clocks(sim, -by);
	maybe_restart(sim);
	run_until(sim, follows_clocks, LIMIT_MS, "the correction of the cluster's time");
	leader = find_leader(sim);
	if (ask(leader, history) < instances)
		server_fail(leader, "a jump of the clocks has deleted history");
}

/* ---- Injected bugs ---- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
msec __real_machine_time_before(const struct machine *machine, msec now, msec age);
msec __wrap_machine_time_before(const struct machine *machine, msec now, msec age);
msec __real_machine_jumped_since(const struct machine *machine, msec time);
msec __wrap_machine_jumped_since(const struct machine *machine, msec time);

msec __wrap_machine_time_before(const struct machine *machine, msec now, msec age)
{
	return sim_planted == PLANT_JUMP_AGES_HISTORY ? now - age : __real_machine_time_before(machine, now, age);
}

msec __wrap_machine_jumped_since(const struct machine *machine, msec time)
{
	return sim_planted == PLANT_TIME_STAYS_AHEAD ? 0 : __real_machine_jumped_since(machine, time);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
