/* Decides which replicas a request asks, and when it has reached its consistency level. It does no networking.
 *
 * A replica is settled if it has the writes that it would have had without being new, rebuilt or restored. Only settled
 * replicas count for a read at a quorum, unless every replica answers. */
#ifndef STORE_LEVELS_H
#define STORE_LEVELS_H

#include "roster.h"

enum candidate_state {
	CANDIDATE_IDLE,
	CANDIDATE_CHOSEN, /* the caller is to ask it */
	CANDIDATE_ASKED,
	CANDIDATE_DONE,
	CANDIDATE_UNSETTLED, /* it has answered a read, but does not count */
	CANDIDATE_FAILED,
	CANDIDATE_DOWN,
	CANDIDATE_EXCLUDED, /* it turned out not to be a replica */
};

struct candidate {
	uint64_t id;
	size_t datacenter; /* a number for its name; 0 is this node's */
	enum candidate_state state;
	uint64_t call; /* for the caller's use, as are the next three */
	void *context;
	uint64_t question;
	bool is_settled;
};

struct level {
	enum { LEVEL_NONE, LEVEL_ONE, LEVEL_TWO, LEVEL_THREE, LEVEL_QUORUM, LEVEL_LOCAL, LEVEL_EACH, LEVEL_ALL } kind;
	struct candidate *candidates; /* the other replicas, in order of preference */
	size_t count;
	size_t datacenters;
	bool self_unsettled; /* The caller sets this for a read, after level_begin. */
};

/* CLUSTERD_ERR_INVALID: there is no such level. */
int level_parse(struct level *level, const char *name, struct clusterd_error *error);
/* Lists the candidates, replacing any earlier ones. `draw` is a random number. */
void level_begin(struct level *level, const struct roster *roster, size_t draw);
/* Chooses as many idle candidates as the level still needs, or, if `eager` is set, all that could help. */
void level_choose(struct level *level, bool eager);
/* Returns 0 if the level is reached. Otherwise it returns CLUSTERD_ERR_BUSY, and says how many nodes are missing. */
int level_check(const struct level *level, const struct roster *roster, struct clusterd_error *error);
void level_finish(struct level *level);
/* Whether this replica has pulled from enough others to be settled. */
bool level_may_settle(const struct roster *roster);

#endif
