/* The cluster secret: whoever has it belongs to the cluster. It never travels; what is shown is HMAC-SHA256 (RFC 2104) of something
 * that the other side knows, too. Each use has a label of its own, so that no proof serves for another use. */
#ifndef CLUSTERD_WIRE_SECRET_H
#define CLUSTERD_WIRE_SECRET_H

#include "base/buffer.h"
#include "base/error.h"

#define SECRET_SIZE_MIN 16 /* bytes; shorter ones can be guessed by trying */
#define SECRET_SIZE_MAX 4096
#define SECRET_KEYS_MAX 4 /* the key in use, and those that are accepted during a rotation */
#define SECRET_PROOF_SIZE 32
#define SECRET_TOKEN_SIZE 65 /* 64 hex digits and a NUL */

struct secret; /* for one thread at a time, also where it is const: proofs are worked out in it */

/* Blanks and line ends around the text are not part of it. ERR_LIMIT: shorter or longer than it may be.
 *
 * A byte order mark is part of the key that proofs are made with, because the tokens and links in use depend on that.
 * But a proof is accepted whether it was made with or without the mark,
 * so copies of a secret file that differ only in the mark work together. */
int secret_create(struct slice text, struct secret **ret_secret, struct error *error);
struct secret *secret_copy(const struct secret *secret);
bool secret_has_byte_order_mark(struct slice text);
void secret_destroy(struct secret *secret); /* wipes it; NULL is fine */

/* During a rotation a secret has several keys. Key 0 is in use, and the others are only accepted. */
/* Adds an accepted key, from text as for secret_create. ERR_LIMIT; ERR_EXISTS: the secret has that key. */
int secret_add_key(struct secret *secret, struct slice text, struct error *error);
/* Replaces the keys in place, so that everything that holds `secret` sees the new ones, and raises its revision. */
void secret_replace(struct secret *secret, struct secret *take_other);
/* Changes with the keys. Code that caches derived keys compares it. */
uint64_t secret_revision(const struct secret *secret);
size_t secret_key_count(const struct secret *secret);
/* A public name for the key, never 0. */
uint64_t secret_key_id(const struct secret *secret, size_t index);
bool secret_find_key(const struct secret *secret, uint64_t id, size_t *ret_index);
/* derive_key of the key without its byte order mark. */
void secret_derive(const struct secret *secret, size_t index, const char *label, struct slice context, unsigned char *ret_key,
                   size_t size);

/* HMAC-SHA256 of the label, a NUL, and the bytes. */
void secret_prove(const struct secret *secret, const char *label, struct slice bytes,
                  unsigned char ret_proof[SECRET_PROOF_SIZE]);
/* Whether `proof` is its first `size` bytes; takes as long whatever is in it. */
bool secret_is_proof(const struct secret *secret, const char *label, struct slice bytes, const void *proof, size_t size);
/* What clients show over TCP: HMAC-SHA256 of "client token" in hex. */
void secret_token(const struct secret *secret, char ret_token[SECRET_TOKEN_SIZE]);
/* Every client token that the keys give, with and without the mark. Number 0 is secret_token. Returns their number. */
size_t secret_tokens(const struct secret *secret, char ret_tokens[2 * SECRET_KEYS_MAX][SECRET_TOKEN_SIZE]);

/* A text that tells whether a client's secret is the one that it was made of, and tells nothing else of it, in hex. */
void secret_digest(struct slice client_secret, char ret_digest[SECRET_TOKEN_SIZE]);

/* In a time that does not depend on the bytes. */
bool secret_equal(const void *left, const void *right, size_t size);

#endif
