/* The request that sets the cluster's time back to the leader's clock. */
#include "node/api/handlers.h"
#include "node/cluster/cluster.h"

void request_correct_time(const struct request *request)
{
	struct command command;
	struct error error;
	if (correction_prepare(request->node, &command, &error) == 0)
		request_propose(request, &command);
	else
		request_refuse(request, error.code, "%s", error.text);
}
