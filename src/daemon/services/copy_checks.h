/* Finds out which copies of the cluster's data exist now. On the leader, it serves ListCopies by asking every node. On each
 * node, it serves that question, CheckCopies, from the disk. It also has the store hand over its writes when the node stops. */
#ifndef CLUSTERD_DAEMON_SERVICES_COPY_CHECKS_H
#define CLUSTERD_DAEMON_SERVICES_COPY_CHECKS_H

#include "daemon/config.h"
#include "daemon/services/gather.h"
#include "executor/programs/programs.h"
#include "executor/tasks/allocations.h"
#include "extension/extensions.h"

/* The store is called on this connection. */
#define COPY_CHECKS_CONNECTION (NODE_HOST_CONNECTION + 162)

struct copy_checks;

struct copy_checks_options {
	struct loop *loop;
	const struct config *config;
	struct node *node;
	struct gatherer *gatherer;
	struct programs *programs;
	struct allocations *allocations;
	struct extensions *const *extensions; /* They start later. */
	const char *catalog_path;
	enum replica_report (*look_at_store)(void *context);
	void *context;
};

struct copy_checks *copy_checks_create(const struct copy_checks_options *options);
void copy_checks_destroy(struct copy_checks *checks); /* NULL is fine. Destroy the extensions first. */
/* The response comes later. Returns ERR_BUSY if too many requests are in progress. */
int copy_checks_request(struct copy_checks *checks, uint64_t connection, uint32_t stream,
                        const Clusterd__Wire__Request *request);
void copy_checks_answered(struct copy_checks *checks, uint32_t stream, const Clusterd__Wire__Response *response,
                          struct slice payload);

/* Closes the store, and sends its writes to the other replicas within a time limit. Call it in each turn, until it returns
 * true. */
bool copy_checks_hand_over(struct copy_checks *checks);

#endif
