/* Encrypts gossip datagrams, and rejects those that were altered, replayed or meant for another node:
 *
 *   offset  size
 *        0     4  "cls2"
 *        4     8  id of the secret's key (secret_key_id)
 *       12    16  AES-SIV tag, over the first 12 bytes and what follows
 *       28     8  sender: a random number that a node draws each time it starts   \
 *       36     8  counter, from 1                                                  | encrypted
 *       44     8  recipient: the hash of its advertised address, or its number     |
 *       52        the message                                                     /
 *
 * Numbers are little-endian. The sender is not the node's id and generation, which are in the message, because a copy
 * of a data directory has the same ones and would use up the counters of the original. */
#ifndef CLUSTERD_WIRE_SEALER_H
#define CLUSTERD_WIRE_SEALER_H

#include "wire/crypto/secret.h"

#define SEAL_DATAGRAM_MAX 1232 /* So many bytes pass every IPv6 path (1,280 − 48). */
#define SEALER_OVERHEAD 52
#define SEALER_MESSAGE_MAX (SEAL_DATAGRAM_MAX - SEALER_OVERHEAD)
#define SEALER_WINDOW 64         /* a datagram that is this far behind its sender's latest is rejected */
#define SEALER_SENDERS_MAX 16384 /* beyond this, the sender that has been silent longest is forgotten */

enum seal_refusal {
	SEAL_INTACT,
	SEAL_SIZE_WRONG, /* The datagram is shorter than its header, or too long. */
	SEAL_UNKNOWN,    /* It is not of this protocol. */
	SEAL_BROKEN,     /* It was sealed with another secret, or changed on the way. */
	SEAL_REPLAYED,   /* It was seen before, or is too old to tell. */
	SEAL_RECIPIENT,  /* It is meant for another node. */
	SEAL_REFUSAL_COUNT,
};
const char *seal_refusal_name(enum seal_refusal refusal);

struct sealer;

/* `secret` is borrowed, and its keys may be replaced. `sender` must be random. `address` is the advertised one. */
struct sealer *sealer_create(const struct secret *secret, uint64_t sender, const char *address);
void sealer_destroy(struct sealer *sealer); /* NULL is fine */

/* The recipient that stands for the node with this advertised address. */
uint64_t sealer_recipient(const char *address);
/* Appends the datagram. `recipient` is from sealer_recipient, or the sender of a datagram that this one answers. */
void sealer_append(struct sealer *sealer, uint64_t recipient, struct slice message, struct buffer *out);
/* SEAL_INTACT: `ret_message` is valid until the next call. SEAL_UNKNOWN: the datagram has another format. */
enum seal_refusal sealer_open(struct sealer *sealer, struct slice datagram, struct slice *ret_message,
                              uint64_t *ret_sender);

#endif
