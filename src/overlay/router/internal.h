/* Private to the router: what the parts on its event loop share. */
#ifndef CLUSTERD_OVERLAY_ROUTER_INTERNAL_H
#define CLUSTERD_OVERLAY_ROUTER_INTERNAL_H

#include "base/json_writer.h"
#include "net/dns_server.h"
#include "net/loop.h"
#include "overlay/router/kernel.h"

struct router {
	struct loop *loop;
	struct namespaces namespaces;
	struct network_map map;
	struct attachments *attachments;
	struct resolver *resolver;
	struct probes *probes;
};

/* ---- router.c ---- */

void router_changed(struct router *router);        /* the kernel has to be brought up to date */
void router_status_changed(struct router *router); /* only the status has */

/* ---- attachments.c ---- */

int attachments_open(struct router *router, struct error *error);
void attachments_close(struct router *router);
size_t attachments_count(const struct router *router);
/* Adds the attached tasks to the round's view, and those that the map now has to its new tasks as well. */
void attachments_begin_round(struct router *router, struct kernel_round *round);
/* Answers the monitors of the new tasks, and closes the round's descriptors. */
void attachments_end_round(struct router *router, struct kernel_round *round);
void attachments_expire(struct router *router); /* refuses the tasks that have waited too long */

/* ---- resolver.c ---- */

int resolver_open(struct router *router, struct error *error);
/* Takes up a change of the host's resolv.conf. */
void resolver_review(struct router *router);

/* ---- upstream.c ---- */

#define UPSTREAM_SERVERS_MAX 3

struct upstream_servers {
	struct address all[UPSTREAM_SERVERS_MAX];
	size_t count;
};

/* Passes the query to each server in turn, and replies with the first answer or with a failure. */
void upstream_ask(struct loop *loop, const struct upstream_servers *servers, struct dns_query *query);

/* ---- probes.c ---- */

int probes_open(struct router *router, struct error *error);
/* Probes the peers of the map with packets of this size too; `now` also those that are not due. */
void probes_follow(struct router *router, uint32_t mtu, bool now);
void probes_find_silent(const struct router *router, struct table *routers);
void probes_list_answering(const struct router *router, struct buffer *out); /* see ROUTER_ANSWERING_KEY */
/* Returns the number of peers that answer, and describes the first one that has a problem. */
size_t probes_summarize(const struct router *router, struct error *problem);

#endif
