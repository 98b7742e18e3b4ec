/* Encrypts and opens gossip datagrams (wire/crypto/sealer.h), and chooses the recipient that each one names. */
#ifndef CLUSTERD_DAEMON_TRANSPORT_DATAGRAMS_H
#define CLUSTERD_DAEMON_TRANSPORT_DATAGRAMS_H

#include "wire/crypto/sealer.h"

struct datagrams;

/* The arguments are those of sealer_create. */
struct datagrams *datagrams_create(const struct secret *secret, uint64_t sender, const char *address);
void datagrams_destroy(struct datagrams *datagrams); /* NULL is fine */

/* `from` is the source address. Until datagrams_handled, a datagram to that address is a reply to this one. */
enum seal_refusal datagrams_open(struct datagrams *datagrams, const char *from, struct slice datagram,
                                 struct slice *ret_message);
void datagrams_handled(struct datagrams *datagrams);
void datagrams_seal(struct datagrams *datagrams, const char *to, struct slice message, struct buffer *out);

#endif
