/* Stops a service without failing the requests that it has. Private to libclusterd and clusterctl. */
#ifndef CLUSTERD_CLIENT_STREAMS_SERVICE_H
#define CLUSTERD_CLIENT_STREAMS_SERVICE_H

#include "client/clusterd_streams.h"

/* A response with this number answers no call. It says that the service is stopping:
 * the caller sends no further request, and awaits its answers even if the name passes to a successor. */
#define SERVICE_STOPPING 0

/* Refuses new callers, and tells the others. Call it before clusterd_service_withdraw. */
void service_begin_stop(struct clusterd_service *service);
/* Whether a caller waits for an answer, or the kernel has not yet taken all answers. */
bool service_is_busy(const struct clusterd_service *service);

#endif
