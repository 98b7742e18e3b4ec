/* The data side of what is published: a door, what was said, and who is to get it. Streams and collections are published so. */
#ifndef CLUSTERD_CLIENT_STREAMS_PUBLISHER_H
#define CLUSTERD_CLIENT_STREAMS_PUBLISHER_H

#include "client/streams/audience.h"
#include "client/streams/backlog.h"
#include "client/client.h"
#include "client/clusterd_streams.h"
#include "client/streams/door.h"
#include "client/streams/listing.h"

#define PUBLISHER_QUEUE_DEFAULT (4u << 20)
#define PUBLISHER_SUBSCRIBERS_DEFAULT 1000

/* The connection to one subscriber. */
struct feed {
	struct clusterd_publisher *publisher;
	TAILQ_ENTRY(feed) entry;
	struct channel *channel;
	struct liveness *liveness; /* NULL: only TCP gives the connection up */
	uint64_t subscriber;       /* 0: unknown */
	struct backlog_cursor cursor;
	/* These positions in the backlog enclose the feed's largest burst; see note_burst. */
	uint64_t burst_begin, burst_end;
	bool waits;      /* its socket takes no more now */
	bool no_changes; /* it ends when it has the state */
	bool held;       /* It is sent nothing until the publisher has begun; see first_epoch.h. */
	uint64_t from;   /* The subscriber has asked for this epoch. */
};

/* Of a collection: all of it as of now, one hold for the caller. NULL: too many are under way, one has to come back later. */
typedef struct backlog_state *publisher_state(void *context);

struct clusterd_publisher {
	struct clusterd_client *client;
	struct clusterd_publisher_options options; /* of its texts only `told` and what is no pointer */
	struct door *door;
	struct listing *listing; /* NULL: the cluster is not told */
	struct listing_start start;
	struct backlog backlog;
	struct audience audience;
	struct timer audience_timer; /* It runs from the moment that the audience first holds the publisher up. */
	size_t absent;               /* So many waiting subscribers have not connected in time. */
	enum stream_frame_type type; /* STREAM_DATA or STREAM_CHANGES */
	TAILQ_HEAD(feed_list, feed) feeds;
	size_t feed_count;
	size_t subscriber_count; /* after an outage, a subscriber may have several feeds */
	uint64_t admitted;       /* subscribers so far, including those that have left */
	size_t told_count;
	uint64_t told_unreachable;
	uint64_t frontier;  /* that was said; the backlog's follows when there is room */
	size_t room;        /* so many bytes may be added before it is looked at how the feeds are */
	struct timer timer; /* to send what was added */
	/* The publisher's owner adds each epoch at once, and limits its size. So a subscriber cannot fall behind in the
	 * middle of an epoch. */
	bool whole_epochs;
	uint64_t epoch_begin; /* The backlog had this size when the frontier last advanced. */
	bool has_begun;       /* See first_epoch.h. */
	uint64_t first_epoch; /* Until the publisher has begun, this is the lowest epoch so far. */
	bool blocked;       /* something was refused */
	bool can_send;      /* again */
	bool drained;       /* each feed has all */
	bool tells;         /* a call is under way; see clusterd_publisher_destroy */
	bool destroyed;
	uint64_t dropped;
	uint64_t disconnected;
	uint64_t unreachable; /* feeds that ended while their machines were silent */
	publisher_state *state; /* NULL: it is a stream */
	void *state_context;
};

/* `state` NULL: a stream. `kind`: enum clusterd_topic_kind, as it is listed. */
int publisher_create(struct clusterd_client *client, const struct clusterd_publisher_options *options, int kind,
                     publisher_state *state, void *state_context, struct clusterd_publisher **ret_publisher, struct error *error);
/* ERR_BUSY, ERR_LIMIT, ERR_INVALID. */
int publisher_add(struct clusterd_publisher *publisher, uint64_t time, struct slice part, int64_t count, struct error *error);
int publisher_advance(struct clusterd_publisher *publisher, uint64_t frontier, struct error *error);
/* Whether so many bytes may be added. */
bool publisher_has_room(struct clusterd_publisher *publisher, size_t size);
/* The same; ERR_BUSY: it is told when there is room. */
int publisher_make_room(struct clusterd_publisher *publisher, size_t size, struct error *error);
/* Adds, without another look at the room. */
void publisher_put(struct clusterd_publisher *publisher, uint64_t time, struct slice part, int64_t count);

#endif
