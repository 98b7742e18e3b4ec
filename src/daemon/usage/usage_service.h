/* Samples the CPU, memory and disk of this machine and of each job on it, and serves ReadUsage. The samples stay on the
 * node that took them, so a client's request is sent to all nodes. */
#ifndef CLUSTERD_DAEMON_USAGE_USAGE_SERVICE_H
#define CLUSTERD_DAEMON_USAGE_USAGE_SERVICE_H

#include "daemon/config.h"
#include "daemon/services/gather.h"
#include "proto/wire.pb-c.h"

struct usage_service;

/* The arguments must outlive the service, which the caller destroys even after ERR_IO. */
int usage_service_create(struct loop *loop, const struct config *config, const struct allocations *allocations,
                         struct gatherer *gatherer, struct usage_service **service_out, struct error *error);
void usage_service_destroy(struct usage_service *service); /* NULL is fine */
/* ERR_BUSY: too many requests are in progress, and this one is not answered. */
int usage_service_request(struct usage_service *service, uint64_t connection, uint32_t stream,
                          const Clusterd__Wire__ReadUsage *request, const char *namespace);
/* Records a kill for memory, once for each task. `service` may be NULL. */
void usage_service_note(struct usage_service *service, const Clusterd__Wire__TaskReport *report);
/* Removes the samples of a deleted namespace, before any later request is answered. `service` may be NULL. */
void usage_service_forget(struct usage_service *service, const char *prefix);
/* Always holds this node's part of a response with the last sample; empty before the first. */
const struct buffer *usage_service_present(const struct usage_service *service);

#endif
