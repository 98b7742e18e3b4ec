/* That something is published is known to the cluster: as long as this is there and dispatched, in a session of its own. */
#ifndef CLUSTERD_CLIENT_STREAMS_LISTING_H
#define CLUSTERD_CLIENT_STREAMS_LISTING_H

#include "client/client.h"
#include "client/streams/door.h"

struct listing;

/* This belongs to the publisher or service, because it outlives a listing that is withdrawn. */
struct listing_start {
	bool is_pending;    /* The name must be listed, and never was. */
	bool is_over;       /* It is not pending, or waiting would not help. */
	struct error error; /* This is the last refusal while it is pending. */
};

/* `error` NULL: it is known. Else why not; it is tried again. The listing may be destroyed from inside. */
typedef void listing_told(void *context, const struct error *error);

/* `options` is copied. The address and the allocation are those of `door`. With `default_address`, the door first moves to where
 * other machines can reach it. `door` and `start` must outlive the listing. */
struct listing *listing_create(struct clusterd_client *client, const struct clusterd_publish_options *options, struct door *door,
                               bool default_address, struct listing_start *start, listing_told *told, void *context);
/* Returns 0 unless the start is pending, and otherwise the cause, or ERR_TIMEOUT if no node has given one. */
int listing_start_check(const struct listing_start *start, struct error *error);
/* Blocks while the start is pending, until `deadline`, and then returns as listing_start_check. */
int listing_start_wait(struct clusterd_client *client, const struct listing_start *start, msec deadline, struct error *error);
/* The subscribers that were waiting for the publication. They are valid only while `told` reports it. */
size_t listing_subscribers(const struct listing *listing, const uint64_t **ret_subscribers);
const char *listing_warning(const struct listing *listing); /* see clusterd_publisher_warning; NULL is fine */
/* Blocks to ask whether the cluster lists a later publisher in its place. false also if no node answers in time. */
bool listing_is_replaced(struct listing *listing, int timeout_ms);
/* Destroys it, and blocks until the cluster has taken back what it may know; nobody is told meanwhile. NULL is fine. */
int listing_withdraw(struct listing *listing, int timeout_ms, struct clusterd_error *error);
void listing_destroy(struct listing *listing); /* NULL is fine */

#endif
