/* Assigns the addresses of cluster networks, all from the range that the setting network_range gives. A task has one
 * address until it ends, a job has one in each of its networks, and a node has two for its router.
 *
 * A full range refuses nothing here. The task is placed without an address, and its node reports why it cannot start. */
#ifndef CLUSTERD_COORDINATOR_STATE_NETWORKS_H
#define CLUSTERD_COORDINATOR_STATE_NETWORKS_H

#include "coordinator/state/jobs/jobs.h"

#define NETWORK_RANGE_SETTING "network_range"
#define NETWORK_RANGE_DEFAULT {IPV4(10, 213, 0, 0), 16}
#define NETWORK_PREFIX_MIN 16
#define NETWORK_PREFIX_MAX 28

/* These fail only if the catalog does, and do nothing for a job without `network`. */
int networks_add_job(struct machine *machine, const struct definition *definition);
/* The job of the ingress, whose nodes get addresses too. NULL: there is none, or it is the service of release 0.4. */
const struct job *networks_ingress(const struct machine *machine);
int networks_add_task(struct machine *machine, const struct allocation *allocation);
int networks_remove_task(struct machine *machine, const struct allocation *allocation);

int networks_set_tunnel(struct machine *machine, const Log__JobControl *control);

/* Applies a change of the setting. It is refused while a job is in a network. */
int networks_set_range(struct machine *machine, struct slice value, struct answer *ret_answer);

#endif
