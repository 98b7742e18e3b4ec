/* See sim_bandwidth.h. The link has one queue in each direction, which all connections and datagrams share. It drops nothing,
 * so only the senders can keep it short. */
#include "sim/sim_bandwidth.h"

#include "node/replication/internal.h"
#include "sim/sim_bugs.h"

#define BYTES_PER_MS 1250 /* 10 Mbit/s */
#define HEADER_BYTES 80
#define BURST_BYTES 8000000
#define VALUE_MAX 1000000
#define SMALL_WINDOW 4096
#define CONNECTION (UINT64_C(1) << 41)

static struct {
	struct server *slow, *writer;
	uint64_t busy_until[2]; /* in bytes since time 0, for each direction */
	uint64_t term;
	uint32_t unanswered;
} run;

msec bandwidth_delay(struct sim *sim, uint32_t from, uint32_t to, size_t size)
{
	if (run.slow == NULL || (from != run.slow->number && to != run.slow->number))
		return 0;
	uint64_t *until = &run.busy_until[from == run.slow->number];
	uint64_t now = (uint64_t)sim->now * BYTES_PER_MS;
	*until = (*until > now ? *until : now) + HEADER_BYTES + size;
	return (msec)((*until - now) / BYTES_PER_MS);
}

static void write_all(void *subject, uint64_t session, uint64_t size)
{
	static char value[VALUE_MAX];
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Put put = CLUSTERD__WIRE__PUT__INIT;
	char key[] = "large";
	struct sim *sim = subject;
	sim_trace(sim, "the large values have %" PRIu64 " bytes", size);
	put.key = key;
	message.session = session;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_PUT;
	message.put = &put;
	run.writer->touched = true;
	for (message.sequence = 1; message.sequence <= BURST_BYTES / size; message.sequence++) {
		run.unanswered++;
		node_request(run.writer->node, CONNECTION, (uint32_t)message.sequence, &message,
		             (struct slice){value, size});
	}
}

bool bandwidth_response(struct sim *sim, uint64_t connection, const Clusterd__Wire__Response *response)
{
	static const uint64_t sizes[] = {20000, 100000, VALUE_MAX};
	/* With more followers, commits of the largest values are too rare for the workflows of this run. */
	uint64_t choices = sim->founder_count > 3 ? 2 : 3;
	if (connection != CONNECTION)
		return false;
	if (response->error != NULL)
		sim_fail(sim, "a large write is refused: %s", response->error->text);
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_OPENED)
		sim_after(sim, 0, write_all, response->opened->session, sizes[sim_below(sim, choices)]);
	run.unanswered--;
	return true;
}

void bandwidth_begin(struct sim *sim)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__OpenSession open = CLUSTERD__WIRE__OPEN_SESSION__INIT;
	run.slow = sim->servers[sim_below(sim, sim->founder_count)];
	for (uint32_t i = 0; i < sim->founder_count; i++) {
		if (sim->servers[i]->node->leader && sim_chance(sim, 40))
			run.slow = sim->servers[i];
	}
	run.writer = sim_chance(sim, 50) ? run.slow : sim->servers[sim_below(sim, sim->server_count)];
	run.term = raft_term(run.slow->node->raft);
	run.unanswered = 1;
	sim_trace(sim, "%s is behind a slow link; large values are written at %s", run.slow->name, run.writer->name);
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_OPEN_SESSION;
	message.open_session = &open;
	run.writer->touched = true;
	node_request(run.writer->node, CONNECTION, 1, &message, SLICE(""));
}

void bandwidth_end(struct sim *sim)
{
	if (run.slow != NULL && raft_term(run.slow->node->raft) != run.term)
		sim_fail(sim, "the large writes have caused an election");
	if (run.unanswered != 0)
		sim_fail(sim, "%u large writes are not answered", run.unanswered);
	run.slow = NULL;
}

/* --- injected bugs --- */

uint64_t __real_send_window_size(const struct send_window *window, msec now);
uint64_t __wrap_send_window_size(const struct send_window *window, msec now);
bool __real_backpressure_admits_bulk(const struct node *node);
bool __wrap_backpressure_admits_bulk(const struct node *node);

/* The frames of the usual load are small. Some seeds get a window to match, so that pieces meet all the other faults. */
uint64_t __wrap_send_window_size(const struct send_window *window, msec now)
{
	if (!sim_has_load(sim_running, LOAD_LIVENESS) && sim_running->options.seed % 4 == 2)
		return SMALL_WINDOW;
	return sim_planted == PLANT_WINDOW_FIXED ? VALUE_MAX : __real_send_window_size(window, now);
}

bool __wrap_backpressure_admits_bulk(const struct node *node)
{
	return sim_planted == PLANT_BULK_ADMITTED || __real_backpressure_admits_bulk(node);
}
