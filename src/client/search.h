/* Connects to several of a client's addresses at once, asks each node for its status, and hands over the first
 * connection whose response the owner accepts. A dead or silent address therefore delays nothing. Private to
 * src/client. */
#ifndef CLUSTERD_CLIENT_SEARCH_H
#define CLUSTERD_CLIENT_SEARCH_H

#include "client/link.h"

struct search_handler {
	void (*ask)(struct link *link);
	bool (*accepts)(void *context, const struct frame *response);
	/* The search has stopped. The owner must give the link a new handler. */
	void (*found)(void *context, struct link *take_link);
};

struct search_candidate {
	struct search *search;
	struct link *link; /* NULL: this address is not being tried */
};

/* The owner sets the first four members, and zeroes the rest. */
struct search {
	struct link_base *base;
	Clusterd__Wire__Role role;
	const struct search_handler *handler;
	void *context;
	struct search_candidate candidates[LINK_ADDRESSES_MAX];
};

/* Tries once each address that is not being tried already, except that of `current`. */
void search_start(struct search *search, const struct link *current, bool with_unix_sockets);
void search_stop(struct search *search);

#endif
