/* The request that sets the cluster's time back to the leader's clock. */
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
