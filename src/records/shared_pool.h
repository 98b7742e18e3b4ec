/* Divides something of which a node has a limited amount, such as threads or memory, so that one user cannot keep the
 * others out. A pool has three parts:
 *
 * - Any user can take from the common part, and a single user can take all of it.
 * - The spare part goes only to light users, which have next to nothing.
 * - The cluster's own work has a part that no user can take. Beyond that, it competes for the common part.
 *
 * A pool only counts and decides. Its owner refuses, queues or evicts, and locks the pool if threads share it. */
#ifndef CLUSTERD_RECORDS_SHARED_POOL_H
#define CLUSTERD_RECORDS_SHARED_POOL_H

#include "base/error.h"
#include "base/slice.h"

#include <stdint.h>

/* Its name appears in messages, as in "token ci" or "job web". */
struct pool_user {
	char name[112];
};

#define POOL_USER(text) ((struct pool_user){text})
#define POOL_CLUSTER POOL_USER("the cluster")
#define POOL_PROBLEMS POOL_USER("readers of problems")
#define POOL_LINKS POOL_USER("links")
#define POOL_STEPS POOL_USER("workflow steps")

struct pool_user pool_user_named(const char *kind, struct slice name);

struct pool_limits {
	const char *name; /* in the plural */
	uint64_t common, spare, own;
	uint64_t light;    /* the most that a light user has; 0 means 1 */
	uint64_t problems; /* like `own`, for POOL_PROBLEMS: any reader can cause that work, so it must not delay DNS */
	bool is_bytes;
};

/* It starts with only `limits` set, and has allocated nothing once all claims are released. */
struct shared_pool {
	struct pool_limits limits;
	uint64_t used;  /* outside the cluster's own part */
	uint64_t heavy; /* how much of `used` belongs to users that are not light */
	uint64_t turns;
	bool has_refused; /* since the last report */
	struct pool_account *accounts;
};

/* What one request has of a pool. A request that waits has a claim of 0. All zero is no claim. */
struct pool_claim {
	struct pool_account *account;
	uint64_t amount;
};

/* Replaces the claim, whether or not there is room. */
void pool_claim_set(struct pool_claim *claim, struct shared_pool *pool, struct pool_user user, uint64_t amount);
void pool_claim_resize(struct pool_claim *claim, uint64_t amount);
void pool_claim_release(struct pool_claim *claim); /* does nothing without a claim */
/* Claims 1, or fails as shared_pool_refuse does. */
int pool_claim_take(struct pool_claim *claim, struct shared_pool *pool, struct pool_user user, struct error *error);
bool pool_claim_fits(const struct pool_claim *claim, uint64_t more);
/* Whether a waiting claim goes before another: its user has less, or as much and has waited longer for a turn. */
bool pool_claim_precedes(const struct pool_claim *claim, const struct pool_claim *other);
/* For a pool that evicts. The claims of light users stay for as long as the other users have half of the pool. */
bool pool_claim_is_protected(const struct pool_claim *claim);

/* Returns ERR_BUSY, with a message that names the pool and its limit. */
int shared_pool_refuse(struct shared_pool *pool, struct error *error);

struct pool_report {
	char text[192];                        /* empty: no pool is full */
	char names[160], names_and_users[160]; /* lists of the full pools */
};

/* Adds the pool to the report, if the common part is used up or the pool has refused something since the last call. */
void shared_pool_report(struct shared_pool *pool, struct pool_report *report);

#endif
