/* Replaces the connection to a node that cannot serve. Private to src/client.
 *
 * link.c notices a connection that is closed or silent. This module notices a node that answers but is cut off from the
 * leader or waits for its disk, by probing it (wire/probe.h). How long a request takes says nothing, because the
 * cluster may simply be slow. The owner keeps its connection until another node has said that it can serve, so clients
 * do not circle while there is no leader. */
#ifndef CLUSTERD_CLIENT_FAILOVER_H
#define CLUSTERD_CLIENT_FAILOVER_H

#include "client/search.h"

/* What the owner is waiting for. With one address, that is never more than its node. */
enum failover_need { NEED_NOTHING, NEED_NODE, NEED_CLUSTER };

struct failover_handler {
	/* The owner is to use this open link, and call failover_watch. */
	void (*move)(void *context, struct link *take_link);
	void (*settled)(void *context); /* `settled` has become true; may be NULL */
};

struct failover {
	const struct failover_handler *handler;
	void *context;
	struct link *link; /* the owner's */
	struct search search;
	enum failover_need need;
	struct timer timer;
	msec next_probe;
	msec opened_at;
	bool settled;       /* the node of this connection has been able to serve, or no better one was found in time */
	struct error fault; /* code 0: none since the node last said that it can serve */
};

void failover_init(struct failover *failover, struct link_base *base, Clusterd__Wire__Role role,
                   const struct failover_handler *handler, void *context);
void failover_finish(struct failover *failover);
/* The owner has a new link, or its link has a new connection. */
void failover_watch(struct failover *failover, struct link *link);
void failover_set_need(struct failover *failover, enum failover_need need);
/* Takes a frame of the owner's link. Returns false if it is the owner's. */
bool failover_take_frame(struct failover *failover, const struct frame *frame);

#endif
