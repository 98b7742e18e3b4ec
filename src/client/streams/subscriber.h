/* The parts of a subscriber: one intake for each part of its topic, which has a connection to whoever publishes that part. */
#ifndef CLUSTERD_CLIENT_STREAMS_SUBSCRIBER_H
#define CLUSTERD_CLIENT_STREAMS_SUBSCRIBER_H

#include "client/client.h"
#include "client/clusterd_streams.h"
#include "client/streams/epochs.h"
#include "client/streams/finder.h"
#include "client/streams/interest.h"
#include "client/streams/standby.h"
#include "client/streams/visit.h"

#define SUBSCRIBER_HELD_DEFAULT (64u << 20)

/* What the cluster has listed since the last connection was made. A new publication at the same address may also be the
 * same publisher with a new session, which only its greeting can tell. */
enum successor { SUCCESSOR_NONE, SUCCESSOR_POSSIBLE, SUCCESSOR_CERTAIN };

struct intake {
	struct clusterd_subscriber *subscriber;
	uint32_t part;
	char *topic;   /* with the part */
	char *address; /* NULL: nobody is known to publish it */
	struct greeting_config config;
	struct visitor visitor;
	struct visit *visit;
	struct channel *channel;
	struct buffer input;
	struct epochs epochs;
	bool started;  /* where its epochs begin is known */
	bool ended;    /* nothing more comes, unless another publisher takes over */
	bool reopened; /* it had ended, and exactly one publisher was listed since */
	uint64_t publication; /* the newest that was listed */
	enum successor successor;
	uint64_t reached; /* the first epoch that has not arrived, also after the end */
	bool current;  /* this connection has brought the whole state, if any, and where the epochs begin */
	bool follows_restart; /* its publisher is the listed successor of another, so all epochs from 0 were due */
	bool awaited;         /* It had no publisher when the subscription began, so all epochs of the first one are due. */
	bool superseded;      /* the cluster lists another publisher than the connected one */
	size_t drained;       /* bytes that were read since then */
	struct timer move;    /* to leave the superseded publisher */
	bool interrupted;     /* the publisher's machine was silent, and its program has sent nothing since */
	struct timer outage;  /* to check for that */
	struct standby standby;
	msec pause;
	struct timer timer; /* to connect again, or to go on with what was read */
};

struct clusterd_subscriber {
	struct clusterd_client *client;
	struct clusterd_subscriber_options options; /* texts are its own */
	struct finder *finder;                      /* NULL: the address is known */
	uint64_t id;                                /* It is random, or 0 if none could be drawn. */
	struct interest interest;
	struct intake *intakes;
	size_t intake_count;
	uint64_t frontier;
	bool paused;
	bool failed;
	uint32_t uses;  /* from outside of which it was called; see subscriber_release */
	bool destroyed; /* from inside of a call */
};

/* --- subscriber.c, for its intakes --------------------------------------------------------------------------------- */

/* Of each call from the loop: hold it before, release it at the end; nothing of it may be touched after that. */
void subscriber_hold(struct clusterd_subscriber *subscriber);
void subscriber_release(struct clusterd_subscriber *subscriber);
/* Both are for nothing when it was destroyed or has failed. */
void subscriber_tell(struct clusterd_subscriber *subscriber, struct clusterd_subscriber_news news);
void subscriber_fail(struct clusterd_subscriber *subscriber, const struct error *error);
/* The frontier of an intake has moved. `back`: it begins anew. */
void subscriber_look_at_frontier(struct clusterd_subscriber *subscriber, bool back);
/* A connection was lost: who is there may be another one. */
void subscriber_look_around(struct clusterd_subscriber *subscriber);

/* --- intake.c ------------------------------------------------------------------------------------------------------ */

void intake_init(struct intake *intake, struct clusterd_subscriber *subscriber, const char *topic, uint32_t part);
void intake_finish(struct intake *intake);
/* The publisher is at this address. A connection to another one is read empty, and closed. */
void intake_place(struct intake *intake, const char *address, uint64_t allocation);
void intake_pause(struct intake *intake, bool pause);
bool intake_may_reopen(const struct intake *intake); /* it has ended, and has been published again */

#endif
