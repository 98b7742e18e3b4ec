/* A node's record of the attempts that its executor and its workers are stopping. See stops.h. */
#include "node/calls/internal.h"

#include "base/memory.h"

struct local_stop {
	struct call_id call;         /* the key */
	const struct worker *worker; /* NULL: the executor */
	bool asked;                  /* The leader waits for its end. */
	bool polled;                 /* Its worker has listed it, so a retry waits for it. */
	bool listed;                 /* while a worker's list is compared */
	UT_hash_handle hh;
};

static struct local_stop *find_stop(const struct runner *runner, struct call_id call)
{
	struct local_stop *stop;
	struct call_id key = call_key(call);
	HASH_FIND(hh, runner->stops, &key, sizeof key, stop);
	return stop;
}

static void report(struct node *node, struct call_id call, bool ended)
{
	uint64_t leader = node->calls->runner.leader;
	if (leader == node->id)
		stops_report(node, leader, call, ended);
	else if (leader != 0)
		frames_send_abandon(node, leader, call,
		                    ended ? CLUSTERD__WIRE__ABANDON__STAGE__STOPPED
		                          : CLUSTERD__WIRE__ABANDON__STAGE__STOPPING);
}

static void report_stopping(struct node *node, const struct local_stop *stop)
{
	uint64_t leader = node->calls->runner.leader;
	if (!stop->polled)
		report(node, stop->call, false);
	else if (leader == node->id)
		stops_report_overdue(node, leader, stop->call);
	else if (leader != 0)
		frames_send_timeout(node, leader, stop->call, CLUSTERD__WIRE__ABANDON__STAGE__STOPPING);
}

static void end_stop(struct node *node, struct local_stop *stop)
{
	HASH_DELETE(hh, node->calls->runner.stops, stop);
	if (stop->asked)
		report(node, stop->call, true);
	mem_free(stop);
}

void runner_stop_begun(struct node *node, struct call_id call, struct worker *worker)
{
	struct runner *runner = &node->calls->runner;
	if ((worker != NULL && !worker->reports_stops) || ref_is_activation(call.ref) ||
	    find_stop(runner, call) != NULL)
		return;
	struct local_stop *stop = mem_zero(sizeof *stop);
	stop->call = call_key(call);
	stop->worker = worker;
	HASH_ADD(hh, runner->stops, call, sizeof stop->call, stop);
	if (worker != NULL)
		worker->stop_count++;
}

void runner_stop_arrived(struct node *node, struct call_id call, struct worker *worker)
{
	struct runner *runner = &node->calls->runner;
	if (find_stop(runner, call) == NULL && run_find(runner, call) == NULL && worker->stop_count < RUNS_MAX) {
		worker->reports_stops = true;
		runner_stop_begun(node, call, worker);
	}
	struct local_stop *stop = find_stop(runner, call);
	if (stop != NULL && stop->worker == worker && !stop->polled) {
		stop->asked = stop->polled = true;
		report_stopping(node, stop);
	}
}

void runner_stop(struct node *node, struct call_id call)
{
	runner_abandon(node, call);
	struct local_stop *stop = find_stop(&node->calls->runner, call);
	if (stop != NULL)
		stop->asked = true;
	else
		report(node, call, true);
}

void runner_list_stops(struct node *node)
{
	for (struct local_stop *stop = node->calls->runner.stops; stop != NULL; stop = stop->hh.next) {
		stop->asked = true;
		report_stopping(node, stop);
	}
}

void node_call_stopped(struct node *node, struct call_id call)
{
	struct local_stop *stop = find_stop(&node->calls->runner, call);
	if (stop != NULL && stop->worker == NULL)
		end_stop(node, stop);
}

/* Returns the number of those that are listed, which remain. */
static uint32_t end_unlisted(struct node *node, const struct worker *worker)
{
	struct local_stop *next;
	uint32_t left = 0;
	for (struct local_stop *stop = node->calls->runner.stops; stop != NULL; stop = next) {
		next = stop->hh.next;
		if (stop->worker == worker && !stop->listed) {
			end_stop(node, stop);
		} else if (stop->worker == worker) {
			stop->listed = false;
			left++;
		}
	}
	return left;
}

bool node_worker_still_runs(struct node *node, uint64_t connection, const struct call_id *calls, size_t count)
{
	struct worker *worker = worker_of(&node->calls->runner, connection);
	if (worker == NULL)
		return false;
	worker->reports_stops = true;
	if (worker->stop_count == 0)
		return false;
	for (size_t i = 0; i < count; i++) {
		struct local_stop *stop = find_stop(&node->calls->runner, calls[i]);
		if (stop != NULL && stop->worker == worker)
			stop->listed = true;
	}
	worker->stop_count = end_unlisted(node, worker);
	return worker->stop_count != 0;
}

bool runner_take_stop(struct node *node, struct worker *worker, struct call_id call)
{
	struct local_stop *stop = worker->stop_count != 0 ? find_stop(&node->calls->runner, call) : NULL;
	if (stop == NULL || stop->worker != worker)
		return false;
	worker->stop_count--;
	end_stop(node, stop);
	return true;
}

void runner_end_stops(struct node *node, struct worker *worker)
{
	if (worker->stop_count != 0)
		worker->stop_count = end_unlisted(node, worker);
}

void runner_release_stops(struct node *node)
{
	struct local_stop *stop = node->calls->runner.stops;
	HASH_CLEAR(hh, node->calls->runner.stops);
	while (stop != NULL) {
		struct local_stop *next = stop->hh.next;
		mem_free(stop);
		stop = next;
	}
}
