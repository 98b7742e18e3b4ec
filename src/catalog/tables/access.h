/* The tables `token`, `ended_login` and `audit`. Functions return 0 or an ERR_ code, unless they say otherwise. */
#ifndef CLUSTERD_CATALOG_ACCESS_H
#define CLUSTERD_CATALOG_ACCESS_H

#include "catalog/catalog.h"
#include "catalog/tables/columns.h"

/* clang-format off */
#define TOKEN_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, name, name) \
	NEXT(struct slice, role, name) \
	NEXT(msec, created_ms, number) \
	NEXT(msec, expires_ms, optional) \
	NEXT(struct slice, identity, bytes) \
	NEXT(struct slice, envelope, bytes) \
	NEXT(struct slice, workflows, filled) /* this and `keys` are its scope */ \
	NEXT(struct slice, keys, filled) \
	NEXT(struct slice, unix_user, filled) \
	NEXT(struct slice, namespace, filled)
struct catalog_token { ROW_MEMBERS(TOKEN_COLUMNS) };
/* clang-format on */

/* Calls `each` in the order of the names. The row is valid during the call. */
int catalog_tokens(struct catalog *catalog, void (*each)(void *context, const struct catalog_token *row),
                   void *context);
int catalog_token_insert(struct catalog *catalog, const struct catalog_token *row);
int catalog_token_delete(struct catalog *catalog, struct slice name);
int catalog_tokens_delete_expired(struct catalog *catalog, msec now);
/* Deletes the tokens of a namespace, except the one named `kept`. */
int catalog_tokens_delete_of(struct catalog *catalog, struct slice namespace, struct slice kept);
/* Calls `each` in the order of identity and expiry. */
int catalog_ended_logins(struct catalog *catalog, void (*each)(void *context, struct slice identity, msec expires),
                         void *context);
/* Returns 1 without adding the login if its token already has `most` others. */
int catalog_login_end(struct catalog *catalog, struct slice identity, msec expires, uint64_t most);
int catalog_ended_logins_expire(struct catalog *catalog, msec before);
/* Returns 1 if the lease exists and its owner starts with `prefix`, which is how a token's own leases are marked. */
int catalog_lease_is_of(struct catalog *catalog, uint64_t lease, struct slice prefix);

/* clang-format off */
#define AUDIT_COLUMNS(FIRST, NEXT) \
	FIRST(msec, time_ms, number) \
	NEXT(struct slice, token, name) \
	NEXT(struct slice, action, name) \
	NEXT(struct slice, object, name)
struct catalog_audit { ROW_MEMBERS(AUDIT_COLUMNS) };
/* clang-format on */

int catalog_audit_insert(struct catalog *catalog, const struct catalog_audit *row, bool has_shares);
/* A row has expired if it is older than `before`, or not among the newest `kept` of its share. The first function
 * returns 1 if there is such a row. The second deletes up to 1000 rows for each of the two reasons. */
int catalog_audit_has_expired(struct catalog *catalog, msec before, uint64_t kept);
int catalog_audit_expire(struct catalog *catalog, msec before, uint64_t kept);

#endif
