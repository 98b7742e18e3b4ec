/* The roster: the members of the cluster that hold a copy of the store. Consistency levels count them. Gossip forgets
 * failed members and starts empty, so the roster is kept in a file of its own, and replicas exchange it. */
#ifndef STORE_ROSTER_H
#define STORE_ROSTER_H

#include "codec.h"

#include <clusterd_extension.h>

#define MEMBER_TEXT_SIZE 256

struct member {
	uint64_t id;
	/* Grows with each change, and the higher one wins. Odd: the member is a replica. 0: it never was one. */
	uint64_t epoch;
	int64_t changed_ms; /* on the wall clock */
	char name[MEMBER_TEXT_SIZE];
	char datacenter[MEMBER_TEXT_SIZE];

	/* The rest is neither saved nor sent. */
	bool listed; /* by gossip */
	bool seated; /* it is a server that gossip has not heard of */
	bool live;
	uint64_t generation;
	bool without_store; /* according to its last answer */
	bool greeted;       /* it has answered since it started or returned */
	bool greeting;
	bool pulling; /* A round with this member has begun since the member started or returned. */
	bool pulled;  /* Such a round has completed, and no later one has broken off. */
	bool is_slow; /* The last round with this member ended because a page did not arrive in time. */
	bool has_clock;
	bool tells_clock;        /* in greetings; otherwise the timestamps of its messages stand for its wall clock */
	int64_t clock_offset_ms; /* its wall clock minus this node's monotonic clock */
};

struct roster {
	struct clusterd_extension *extension;
	uint64_t self;
	struct bytes members; /* an array of struct member, ordered by id */
	uint64_t changes;     /* This grows whenever an epoch changes. */
	bool unsaved;
	bool damaged;  /* the file was unreadable, and no other replica has sent its roster yet */
	bool informed; /* another replica has sent its roster */
};

int64_t wall_clock_ms(void);

/* Pointers to members are valid until the next call that takes a roster that is not const. */
struct member *roster_members(const struct roster *roster, size_t *ret_count);
struct member *roster_find(const struct roster *roster, uint64_t id);
bool member_is_replica(const struct member *member);
/* Whether levels count the member: it is a replica, or it may be one and has not been asked yet. */
bool roster_counts(const struct roster *roster, const struct member *member);
/* Returns whether the member is another replica that can be asked now, as far as this replica knows. */
bool roster_is_peer(const struct roster *roster, const struct member *member);
/* Whether a majority of the replicas, and at least one other, have about the same time as this node. */
bool roster_confirms_clock(const struct roster *roster);

/* Takes over what gossip knows. */
void roster_refresh(struct roster *roster);
/* Updates the roster after a change of membership. The arguments are those of a member watch's callback. */
void roster_member_changed(struct roster *roster, const struct clusterd_member *member,
                           const struct clusterd_error *error);
/* Notes whether a member runs the store. A replica that does not is still a replica, because it keeps its file. */
void roster_heard(struct roster *roster, uint64_t id, bool has_store);
void roster_note_clock(struct roster *roster, uint64_t id, int64_t wall_ms);
/* Finds a member that the levels count, by its name or id. CLUSTERD_ERR_INVALID: there is none. CLUSTERD_ERR_CONFLICT: it
 * runs the store. */
int roster_find_absent(const struct roster *roster, struct span who, struct member **ret_member,
                       struct clusterd_error *error);
/* Stops counting a replica. It counts again if it returns. */
void roster_forget(struct roster *roster, struct member *member);

/* Replaces `out` with the id and epoch of each member that is or was a replica. The next two functions read that. */
void roster_epochs(const struct roster *roster, struct bytes *out);
uint64_t epochs_find(struct span epochs, uint64_t id); /* 0: the member is not listed */
size_t epochs_count_replicas(struct span epochs);

void roster_write(const struct roster *roster, struct bytes *out);
/* Returns false, and changes nothing, if the bytes are not a roster. */
bool roster_merge(struct roster *roster, struct span encoded);

#endif
