/* The health checks and secrets of simulated processes. The first word of a command says how its process behaves:
 *
 *   serves   passes its check                 late   passes it after up to 12 s
 *   sick     never passes it                  flaps  passes and fails at random for 15 s, and then passes
 *   tires    passes it, and exits after 7 to 10 s
 *   crashes  exits within two seconds, as every process with a wrong secret does */
#define SIM_STREAM LOAD_DEPLOYMENTS
#include "sim/sim_deployments.h"

#include "base/json.h"
#include "base/json_reader.h"
#include "coordinator/assignment.h"
#include "records/bytes.h"
#include "wire/crypto/user_secret.h"

#include <stdlib.h>

const struct secret *sim_cluster_secret(void)
{
	static struct secret *secret;
	if (secret == NULL && secret_create(SLICE("the secret of a simulated cluster"), &secret, NULL) != 0)
		abort();
	return secret;
}

/* Returns 0 if the order has no secret. */
static uint32_t read_secret(struct server *server, const Clusterd__Wire__TaskOrder *order)
{
	struct arena arena = {0};
	struct buffer value = BUFFER_EMPTY;
	struct error error = {0};
	struct opened_secret *items;
	uint32_t count = 0;
	if (order->templates != NULL && order->templates->n_files > 0)
		envelope_open(sim_cluster_secret(), ALLOCATION_TEMPLATE_PURPOSE, SLICE(""),
		              to_slice(order->templates->files[0]->content), &value, &error);
	else if (order->secrets.len > 0 &&
	         bundle_open(sim_cluster_secret(), to_slice(order->secrets), &arena, &items, &count, &error) == 0)
		buffer_append_slice(&value, items[0].value);
	if (error.code != 0)
		server_fail(server, "cannot read the secret of a task: %s", error.text);
	uint32_t secret = (uint32_t)strtoul(buffer_string(&value), NULL, 10);
	buffer_finish(&value);
	arena_finish(&arena);
	return secret;
}

void health_take_order(struct server *server, struct sim_task *task, const Clusterd__Wire__TaskOrder *order)
{
	if (task->load != &load_of_deployments || task->ran == NULL || task->exited)
		return;
	struct sim_health *health = &task->ran->health;
	uint32_t secret = read_secret(server, order);
	if (task->alive) {
		health->is_outdated |= order->templates != NULL && secret != health->secret;
		return;
	}
	*health = (struct sim_health){.secret = secret, .edition = (uint32_t)json_number(to_slice(order->argv[1]))};
	if (order->check != NULL && order->check->kind != JOB_CHECK_NONE) {
		health->interval = (msec)order->check->interval_ms;
		health->failures_max = order->check->no_restart ? UINT32_MAX : order->check->failures;
	}
	health->crashes = secret % 2 == 1 || strcmp(task->kind, "crashes") == 0;
	health->tires = !health->crashes && strcmp(task->kind, "tires") == 0;
	health->never_passes = health->interval != 0 && (health->crashes || strcmp(task->kind, "sick") == 0);
}

static void run_check(void *subject, uint64_t event, uint64_t number)
{
	struct sim *sim = subject;
	struct server *server;
	struct sim_task *task = task_of_event(sim, event, &server);
	if (task == NULL || task->number != number || !task->alive)
		return;
	struct sim_health *health = &task->ran->health;
	sim_after(sim, health->interval, run_check, event, number);
	if (!server_answers(server))
		return;
	bool passes = !health->never_passes &&
	              (sim->now >= health->steady_at || (strcmp(task->kind, "flaps") == 0 && sim_chance(sim, 60)));
	if (!health->is_checked || passes != health->passes)
		task_report_soon(server, task);
	health->is_checked = true;
	health->passes = passes;
	health->failures = passes ? 0 : health->failures + 1;
	if (health->failures == health->failures_max) {
		task->text = "its health check has failed";
		task_dies_after(server, task, 1, 15);
	}
}

void health_begin(struct server *server, struct sim_task *task)
{
	struct sim *sim = server->sim;
	struct sim_health *health = &task->ran->health;
	if (health->crashes)
		task_ends_after(server, task, (msec)sim_below(sim, 2000), 3);
	if (health->tires)
		task_ends_after(server, task, 7000 + (msec)sim_below(sim, 3000), 3);
	if (health->interval == 0)
		return;
	if (strcmp(task->kind, "late") == 0)
		health->steady_at = sim->now + (msec)sim_below(sim, 12000);
	if (strcmp(task->kind, "flaps") == 0)
		health->steady_at = sim->now + 15000;
	sim_after(sim, health->interval, run_check, task_event(server, task), task->number);
}
