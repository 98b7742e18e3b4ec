/* Where a topic is published: subscribes to it, and follows where its parts are, as long as this is there and dispatched. */
#ifndef CLUSTERD_CLIENT_STREAMS_FINDER_H
#define CLUSTERD_CLIENT_STREAMS_FINDER_H

#include "client/client.h"

struct finder;

struct finder_handler {
	/* It is there, divided so; called once, before any place. `part`: of "t.3" the 3, else 0. false: nothing more is to be told.
	 * The caller of a service gets this call with every change, and the topic may be a keeper of servers. */
	bool (*found)(void *context, const struct clusterd_topic *topic, uint32_t part);
	/* A part is published there. false: nothing more is to be told. */
	bool (*placed)(void *context, uint32_t part, const char *address, uint64_t allocation);
	/* For good. The last call. */
	void (*failed)(void *context, const struct error *error);
};

struct finder_options {
	const char *topic;  /* "t" or "t.3" */
	int kind;           /* enum clusterd_topic_kind */
	const char *schema; /* NULL: any */
	bool wait;          /* for it to be there */
	bool notes_absence; /* The finder first asks without waiting, so that finder_has_waited can tell. */
	bool lasting;       /* of a keeper: open a session, by which its worker can tell that this program is gone */
};

/* Never calls from inside. The finder may be destroyed from inside of calls, which return false then. */
struct finder *finder_create(struct clusterd_client *client, const struct finder_options *options,
                             const struct finder_handler *handler, void *context);
void finder_destroy(struct finder *finder); /* NULL is fine */
/* Of a keeper: another worker is wanted, soon. */
void finder_turn(struct finder *finder);
/* For a service that is a keeper: calls `placed` at once, with the next of the servers that were last listed. */
void finder_next_server(struct finder *finder);
/* In a call of `placed`: whether that publisher has come after the finder first asked. */
bool finder_has_waited(const struct finder *finder);
uint64_t finder_session(const struct finder *finder); /* its id; 0: there is none at present */
/* Whether the cluster listed a publisher of this part when it last answered. */
bool finder_lists(const struct finder *finder, uint32_t part);
uint64_t finder_publication(const struct finder *finder, uint32_t part); /* its id then; 0: none */

#endif
