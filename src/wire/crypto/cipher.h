/* Key derivation and authenticated encryption, both from OpenSSL: HKDF-SHA256 (RFC 5869) and AES-256-SIV (RFC 5297).
 * SIV needs no random source, so pure code can use it. A repeated nonce reveals only that two messages are equal. */
#ifndef CLUSTERD_WIRE_CIPHER_H
#define CLUSTERD_WIRE_CIPHER_H

#include "base/buffer.h"

#define CIPHER_KEY_SIZE 64
#define CIPHER_OVERHEAD 16 /* bytes that encryption adds */

/* Derives `size` bytes from `material`, which must not be empty. Each use has a label of its own. */
void derive_key(struct slice material, const char *label, struct slice context, unsigned char *ret_key, size_t size);

/* Appends the encrypted `plain`. `associated` is authenticated but not stored, and should include a nonce. Neither may
 * be empty. */
void cipher_encrypt(const unsigned char key[CIPHER_KEY_SIZE], struct slice associated, struct slice plain,
                    struct buffer *out);
/* Appends the plain text. Returns false, and appends nothing, if the key is wrong or either input was altered. */
bool cipher_decrypt(const unsigned char key[CIPHER_KEY_SIZE], struct slice associated, struct slice encrypted,
                    struct buffer *out);

#endif
