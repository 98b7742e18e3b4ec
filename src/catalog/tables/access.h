/* The tables `token` and `audit`. Functions return 0 or an ERR_ code, unless they say otherwise. */
#ifndef CLUSTERD_CATALOG_ACCESS_H
#define CLUSTERD_CATALOG_ACCESS_H

#include "catalog/catalog.h"

struct catalog_token {
	struct slice name;
	struct slice role;
	msec created_ms;
	msec expires_ms; /* 0: never */
	struct slice identity;
	struct slice envelope;
	struct slice workflows, keys; /* its scope; empty: none */
};

/* Calls `each` in the order of the names. The row is valid during the call. */
int catalog_tokens(struct catalog *catalog, void (*each)(void *context, const struct catalog_token *row),
                   void *context);
int catalog_token_insert(struct catalog *catalog, const struct catalog_token *row);
int catalog_token_delete(struct catalog *catalog, struct slice name);
int catalog_tokens_delete_expired(struct catalog *catalog, msec now);
/* Returns 1 if the lease exists and its owner starts with `prefix`, which is how a token's own leases are marked. */
int catalog_lease_is_of(struct catalog *catalog, uint64_t lease, struct slice prefix);

struct catalog_audit {
	msec time_ms;
	struct slice token;
	struct slice action;
	struct slice object;
};

int catalog_audit_insert(struct catalog *catalog, const struct catalog_audit *row);
/* A row has expired if it is older than `before`, or not among the newest `kept`. The first returns 1 if there is one.
 * The second deletes up to 1000 of them. */
int catalog_audit_has_expired(struct catalog *catalog, msec before, uint64_t kept);
int catalog_audit_expire(struct catalog *catalog, msec before, uint64_t kept);

#endif
