/* Users' secrets as they are stored and sent. A value is padded, so that its envelope does not reveal its exact size. A
 * bundle holds the envelopes for one call or task, each with its variable and name; it is an encoded SecretBundle. */
#ifndef CLUSTERD_WIRE_USER_SECRET_H
#define CLUSTERD_WIRE_USER_SECRET_H

#include "base/arena.h"
#include "wire/crypto/envelope.h"
#include "workflow/steps/secret_use.h"

#define USER_SECRET_PURPOSE "secret" /* of its envelope */

/* ERR_INVALID or ERR_LIMIT. The messages never contain the value. */
int user_secret_check_name(struct slice name, struct error *error);
int user_secret_check_value(struct slice value, struct error *error);

/* As envelope_seal and envelope_open. */
void user_secret_seal(const struct secret *secret, struct slice name, uint64_t nonce, struct slice value,
                      struct buffer *out);
int user_secret_open(const struct secret *secret, struct slice name, struct slice envelope, struct buffer *out,
                     struct error *error);

struct opened_secret {
	struct secret_use use;
	struct slice value;
};

/* An empty envelope stands for a secret that does not exist. */
void bundle_add(struct buffer *bundle, struct secret_use use, struct slice envelope);
/* Whether every secret of the bundle exists, and `secret` has its key. `secret` may be NULL. */
bool bundle_is_readable(const struct secret *secret, struct slice bundle);
/* The results are in the arena. ERR_NOT_FOUND: the bundle is not readable. ERR_INVALID: it is damaged. */
int bundle_open(const struct secret *secret, struct slice bundle, struct arena *arena, struct opened_secret **ret_items,
                uint32_t *ret_count, struct error *error);

#endif
