/* Values that are stored encrypted under the cluster secret, such as users' secrets and the keys of tokens:
 *
 *   offset  size
 *        0     1  format, 1
 *        1     8  id of the secret's key (secret_key_id), little-endian
 *        9     8  nonce
 *       17        AES-SIV of a zero byte and the value
 *
 * The header and the value's name are authenticated, so an envelope cannot be moved to another row. */
#ifndef CLUSTERD_WIRE_ENVELOPE_H
#define CLUSTERD_WIRE_ENVELOPE_H

#include "wire/crypto/secret.h"

#define ENVELOPE_OVERHEAD 34

/* Appends `value`, encrypted with the key in use. `purpose` separates the kinds of value. `nonce` should differ from
 * one call to the next, as a timestamp does; it need not be random. */
void envelope_seal(const struct secret *secret, const char *purpose, struct slice name, uint64_t nonce,
                   struct slice value, struct buffer *out);
/* Appends the value. ERR_NOT_FOUND: the secret lacks the key that it was encrypted with. ERR_INVALID: it was altered. */
int envelope_open(const struct secret *secret, const char *purpose, struct slice name, struct slice envelope,
                  struct buffer *out, struct error *error);
/* The id of the key that opens it, or 0 if it is not an envelope. */
uint64_t envelope_key_id(struct slice envelope);

#endif
