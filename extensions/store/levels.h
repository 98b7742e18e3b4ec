/* Decides which replicas a request asks, and when it has reached its consistency level. It does no networking.
 *
 * Replicas are added and removed without consensus, so their rosters differ for a time. Majorities of two different
 * rosters need not overlap. These rules make the replicas of a read overlap with those of every earlier write:
 *
 * - A replica that answers a request at a quorum first saves the coordinator's roster, and sends its own. If that changes
 *   the coordinator's roster, the coordinator asks again.
 * - A replica is settled for a roster when it has pulled from a quorum of replicas that had saved this roster. It then has
 *   every write that was acknowledged under an older one, and no further write can be. A replica that is new, rebuilt or
 *   restored is settled for no roster.
 * - The replicas that answer are a quorum if one of them is settled for some roster, and they are a majority of every
 *   roster between that one and the coordinator's. So a removed replica counts against a quorum, and an added one does
 *   not count for it, until a replica has settled for the change.
 * - They are also a quorum if no replica is absent. Any other copy was on a removed replica, and level_may_forget
 *   prevents the removal of a write's last copy. */
#ifndef STORE_LEVELS_H
#define STORE_LEVELS_H

#include "roster.h"

enum candidate_state {
	CANDIDATE_IDLE,
	CANDIDATE_CHOSEN, /* the caller is to ask it */
	CANDIDATE_ASKED,
	CANDIDATE_DONE,
	CANDIDATE_FAILED,
	CANDIDATE_DOWN,
	CANDIDATE_EXCLUDED, /* it is not a replica, or no longer */
};

struct candidate {
	uint64_t id;
	uint64_t epoch;
	size_t datacenter; /* a number for its name; 0 is this node's */
	enum candidate_state state;
	/* The caller sets this to the roster_epochs that the replica is settled for. It is empty if there are none. */
	struct bytes settled_for;
	uint64_t call; /* for the caller's use, as are the next three */
	void *context;
	uint64_t question;
	unsigned pending;
};

struct level {
	enum { LEVEL_NONE, LEVEL_ONE, LEVEL_TWO, LEVEL_THREE, LEVEL_QUORUM, LEVEL_LOCAL, LEVEL_EACH, LEVEL_ALL } kind;
	struct candidate *candidates; /* this replica, and then the others in order of preference */
	size_t count;
	size_t datacenters;
	uint64_t roster_changes;
};

/* CLUSTERD_ERR_INVALID: there is no such level. */
int level_parse(struct level *level, const char *name, struct clusterd_error *error);
/* Lists the candidates, replacing any earlier ones. `settled_for` is this replica's, and `draw` is a random number. */
void level_begin(struct level *level, const struct roster *roster, struct span settled_for, size_t draw);
/* Whether the roster has changed since level_begin, so that the answers no longer count for a quorum. */
bool level_is_outdated(const struct level *level, const struct roster *roster);
struct candidate *level_find(const struct level *level, uint64_t id); /* NULL: it is no candidate */
/* Marks the other replicas as done that are done in `earlier`. */
void level_take_answers(struct level *level, const struct level *earlier);
/* Chooses as many idle candidates as the level still needs, or, if `eager` is set, all that could help. */
void level_choose(struct level *level, bool eager);
/* Returns 0 if the level is reached. Otherwise it returns CLUSTERD_ERR_BUSY, and gives the cause. */
int level_check(const struct level *level, const struct roster *roster, struct clusterd_error *error);
/* Whether too few replicas have answered for the level, even if all of them were settled. */
bool level_lacks_answers(const struct level *level);
void level_finish(struct level *level);

/* These two take a level `quorum`. */
/* Whether this replica is settled for its roster, if the candidates that are done are those that it has pulled from. */
bool level_may_settle(const struct level *level, const struct roster *roster);
/* Returns 0 if the candidates that are done have every write that was acknowledged at a quorum. Otherwise it returns
 * CLUSTERD_ERR_LIMIT, and names the replicas that may be the only ones with such a write. */
int level_may_forget(const struct level *level, const struct roster *roster, struct clusterd_error *error);

#endif
