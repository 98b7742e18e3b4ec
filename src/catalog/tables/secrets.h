/* The table `secret`, and the envelopes of every table that has them. The conventions of catalog.h apply. */
#ifndef CLUSTERD_CATALOG_SECRETS_H
#define CLUSTERD_CATALOG_SECRETS_H

#include "catalog/catalog.h"
#include "catalog/tables/columns.h"

/* clang-format off */
#define SECRET_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, name, name) \
	NEXT(uint64_t, version, number) \
	NEXT(msec, created_ms, number) \
	NEXT(msec, updated_ms, number) \
	NEXT(struct slice, envelope, bytes)
struct catalog_secret { ROW_MEMBERS(SECRET_COLUMNS) };
/* clang-format on */

/* Creates or replaces a secret. It sets the row's `version` and `created_ms`. */
int catalog_secret_put(struct catalog *catalog, struct catalog_secret *row);
int catalog_secret_write(struct catalog *catalog, const struct catalog_secret *row); /* as it is */
int catalog_secret_delete(struct catalog *catalog, struct slice name);
/* Calls `each` for every secret, in the order of their names. */
int catalog_secrets(struct catalog *catalog, void (*each)(void *context, const struct catalog_secret *row),
                    void *context);

/* `kind` is the name of a table with the columns `name` and `envelope`, as in the view encrypted_value. */
/* Reads the first row after `*name` whose envelope has a key id other than `key_id`, and replaces the contents of both
 * buffers with it. Returns 1, or 0 if there is none. */
int catalog_envelope_next(struct catalog *catalog, struct slice kind, uint64_t key_id, struct buffer *name,
                          struct buffer *envelope);
/* Replaces the row's envelope if it starts with `previous`. Returns 1 if it did, or 0. */
int catalog_envelope_replace(struct catalog *catalog, struct slice kind, struct slice name, struct slice previous,
                             struct slice envelope);

#endif
