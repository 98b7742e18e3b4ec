/* The contents of a secret file. Usually the whole file is one secret, in any encoding. During a rotation it lists
 * several, each with its id (secret_key_id) and its bytes in hexadecimal:
 *
 *   #clusterd-keys
 *   use 5d1c0e6b7a40f3a9 6162...
 *   accept c2f4a1907be3d815 3031...
 *   end
 *
 * A list that is cut short at any point is invalid: it lacks the last line, or is shorter than any secret. */
#ifndef CLUSTERD_WIRE_KEYRING_H
#define CLUSTERD_WIRE_KEYRING_H

#include "wire/crypto/secret.h"

#define KEYRING_ID_SIZE 17 /* 16 hex digits and a NUL */

struct keyring_key {
	uint64_t id;
	struct buffer text;
};

struct keyring {
	struct keyring_key keys[SECRET_KEYS_MAX]; /* the first is in use */
	size_t count;
};

/* ERR_INVALID, ERR_LIMIT, ERR_EXISTS: `ret_keyring` is empty. No error message contains a secret. */
int keyring_parse(struct slice file, struct keyring *ret_keyring, struct error *error);
void keyring_finish(struct keyring *keyring); /* wipes it */
/* Adds an accepted key. ERR_LIMIT, ERR_EXISTS. */
int keyring_add(struct keyring *keyring, struct slice text, struct error *error);
void keyring_use(struct keyring *keyring, size_t index);
void keyring_remove(struct keyring *keyring, size_t index); /* not the key in use */
/* Appends the contents of the file. A single key is written as a plain secret, which every release can read. */
void keyring_format(const struct keyring *keyring, struct buffer *out);
void keyring_format_id(uint64_t id, char ret_text[KEYRING_ID_SIZE]);

/* The secret with all the keys of a file. Errors as keyring_parse. */
int keyring_secret(struct slice file, struct secret **ret_secret, struct error *error);

#endif
