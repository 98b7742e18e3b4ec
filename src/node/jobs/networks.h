/* Private to node/jobs. The leader sends each node its map of the cluster networks whenever that has changed. A node
 * passes the map to its host, and answers with its WireGuard key if the catalog does not have it. */
#ifndef CLUSTERD_NODE_JOBS_NETWORKS_H
#define CLUSTERD_NODE_JOBS_NETWORKS_H

#include "node/node_internal.h"

/* The leader's state. It starts as zeros. */
struct network_news {
	bool changed; /* a map may have */
	bool in_use;  /* the last round had a map that was not empty */
	msec next_at; /* there is no round before this */
};

/* On the leader. */
void networks_effect(struct node *node, const struct effect *effect);
void networks_turn(struct node *node); /* before the tenants are served */
msec networks_deadline(const struct node *node);
void networks_announced(struct node *node, uint64_t member, const Clusterd__Wire__NetworkTunnel *tunnel);
/* ERR_UNSUPPORTED: the job has `network`, and no member can run it. */
int networks_check(const struct node *node, const struct job_settings *settings, struct error *error);
bool networks_are_unavailable(const struct node *node, uint64_t member);
/* Whether a live node says that the router of this one, whose daemon is missing, still answers. */
bool networks_router_answers(const struct node *node, uint64_t member);

/* On any node. `parts` collects a map that takes several messages. */
void networks_take_map(struct node *node, struct buffer *parts, const Clusterd__Wire__NetworkMap *message);

#endif
