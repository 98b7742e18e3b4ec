/* The settings `network` and `aliases` of a job. */
#ifndef CLUSTERD_WORKFLOW_JOBS_JOB_NETWORKS_H
#define CLUSTERD_WORKFLOW_JOBS_JOB_NETWORKS_H

#include "base/slice.h"

#include <stdint.h>

#define JOB_NETWORKS_MAX 16U
#define JOB_ALIASES_MAX 16U /* in `aliases`, and in each network */
#define NETWORK_NAME_SIZE_MAX 63U
#define NETWORK_ALIAS_SIZE_MAX 253U
#define INGRESS_JOB "clusterd_ingress"
#define ISSUER_JOB "clusterd_issuer"
#define TAG_NO_NETWORKS "clusterd.no-networks" /* the leader gives it to nodes that cannot attach tasks to networks */

struct job_network {
	struct slice name;
	struct slice *aliases;
	uint32_t alias_count;
};

struct job_networks {
	struct job_network *all;
	uint32_t count;
	struct slice *aliases; /* in all of them */
	uint32_t alias_count;
	bool closed;         /* `outbound = false` */
	uint32_t route_only; /* bit N: port N is not published while the ingress runs */
};

#endif
