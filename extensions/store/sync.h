/* The messages between replicas, and anti-entropy. This module does no networking: it turns one message into the next.
 * Each function with an `error` is one transaction on the replica, and blocks.
 *
 * In a round of anti-entropy one replica pulls from another. It compares the digests of their buckets, lists the
 * versions in the buckets that differ, fetches the records that it lacks, and finally adopts the other's summary. */
#ifndef STORE_SYNC_H
#define STORE_SYNC_H

#include "replica.h"

/* Start with {0}. A round may be abandoned at any point. */
struct round {
	enum { ROUND_NEW, ROUND_COMPARING, ROUND_LISTING, ROUND_FETCHING, ROUND_COMPLETE } phase;
	struct summary summary;      /* the peer's, from the start of the round */
	char differing[BUCKETS / 8]; /* a bit for each bucket */
	struct bytes cursor;         /* the last name listed */
	bool listed_all;
	struct bytes wanted; /* names that are still to be fetched */
};

/* Takes the reply to the previous request (empty at first). Unless the phase is then ROUND_COMPLETE, `request` is the
 * next one to send. */
int round_step(struct round *round, struct replica *replica, struct span reply, struct bytes *request,
               struct clusterd_error *error);
void round_finish(struct round *round);

/* The opposite of a round: pushes the records of the buckets in which another replica differs. Start with {0}. */
struct offer {
	enum { OFFER_NEW, OFFER_COMPARING, OFFER_PUSHING } phase;
	char differing[BUCKETS / 8];
	struct bytes cursor; /* the last name pushed */
};

/* Like round_step. The offer is complete when `request` is empty. */
int offer_step(struct offer *offer, struct replica *replica, struct span reply, struct bytes *request,
               struct clusterd_error *error);
void offer_finish(struct offer *offer);

/* Answers a request from another replica. */
int sync_serve(struct replica *replica, struct span request, struct bytes *reply, struct clusterd_error *error);

/* Appends a record to a request, at first empty, that makes another replica store it. */
void sync_add_push(struct bytes *request, const struct record *record);
/* Appends a name to a request, at first empty, for another replica's records. */
void sync_add_fetch(struct bytes *request, struct span name);
/* Merges the reply to such a request. CLUSTERD_ERR_LIMIT: the records did not fit into one message. */
int sync_merge_fetched(struct replica *replica, struct span reply, struct clusterd_error *error);

#define BATCH_MAX 1000 /* A request or a page has at most this many keys. */

/* A range has the records whose names begin with `prefix`, tombstones included. */
struct range {
	struct span prefix;
	struct span from; /* No name is below this one. */
	struct span last; /* No name is above this one, unless it is empty. */
	uint64_t limit;
};

/* Visits as many records of the range as fit into a message, within a transaction. Returns whether more follow. */
bool sync_read_range(struct replica *replica, const struct range *range, record_visitor *visit, void *context);
void sync_ask_range(struct bytes *request, const struct range *range);
/* Merges the reply to that request. If more records follow it, this lowers `last` to the name of its last record. */
int sync_merge_range(struct replica *replica, struct span reply, struct bytes *last, struct clusterd_error *error);

/* Whether the sender of a fetched reply or a range may have purged a deletion of this record, which only a round would reveal. */
bool sync_may_be_deleted(const struct replica *replica, struct span reply, const struct record *record);

#endif
