/* Serves ReadLogs. The node that a client asks collects a page from every live node, itself included, and merges them.
 * The catalog does not record where earlier attempts ran, so all nodes are asked. */
#ifndef CLUSTERD_DAEMON_SERVICES_LOG_SERVICE_H
#define CLUSTERD_DAEMON_SERVICES_LOG_SERVICE_H

#include "daemon/services/gather.h"
#include "executor/calls/step_logs.h"

struct log_service;

/* The pointers must outlive the service. */
struct log_service_options {
	struct gatherer *gatherer;
	const char *node_name;
	struct step_logs *logs;
	struct allocations *allocations;
};

int log_service_create(struct loop *loop, const struct log_service_options *options, struct log_service **ret_service,
                       struct error *error);
void log_service_destroy(struct log_service *service); /* NULL is fine */
/* The request is answered later. ERR_BUSY: too many are in progress, and it is not answered. */
int log_service_request(struct log_service *service, uint64_t connection, uint32_t stream,
                        const Clusterd__Wire__ReadLogs *request);

#endif
