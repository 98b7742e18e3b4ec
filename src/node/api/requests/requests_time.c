/* The requests that set the cluster's time back to the leader's clock, and that of a node for tests forward. */
#include "node/api/handlers.h"
#include "node/cluster/cluster.h"

void request_correct_time(const struct request *request)
{
	Log__Entry command = ENTRY_CORRECT_CLOCK();
	struct error error;
	if (correction_prepare(request->node, command.correct_clock, &error) == 0)
		request_propose(request, &command);
	else
		request_refuse(request, error.code, "%s", error.text);
}

/* The entry makes the response wait until the state machine has the new time. The next turn fires the timers that are due. */
void request_skip_time(const struct request *request)
{
	constexpr uint64_t SKIP_MAX_MS = 3650ULL * 86400000;
	struct node *node = request->node;
	uint64_t duration = request->message->skip_time->duration_ms;
	if (duration > SKIP_MAX_MS)
		request_refuse(request, ERR_INVALID, "at most 3650d can be skipped at once");
	else if (raft_configuration(node->raft)->count > 1)
		request_refuse(request, ERR_CONFLICT, "time cannot be skipped in a cluster with several servers");
	else if (node->host->clock.skip == nullptr || !node->host->clock.skip(node->context, (msec)duration))
		request_refuse(request, ERR_CONFLICT,
		               "this node follows the real time; only a node that was started with --test-clock can "
		               "skip time");
	else
		request_propose(request, &ENTRY_NOOP());
}
