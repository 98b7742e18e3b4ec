/* Chooses how each gossip datagram is protected. It is encrypted (wire/crypto/sealer.h), except during an upgrade: a member
 * of release 0.1 understands only an authenticated plain datagram (wire/crypto/seal.h). */
#ifndef CLUSTERD_DAEMON_TRANSPORT_DATAGRAMS_H
#define CLUSTERD_DAEMON_TRANSPORT_DATAGRAMS_H

#include "wire/crypto/sealer.h"

struct datagrams;

/* The arguments are those of sealer_create. */
struct datagrams *datagrams_create(const struct secret *secret, uint64_t sender, const char *address);
void datagrams_destroy(struct datagrams *datagrams); /* NULL is fine */

/* Gossip says whether the member at this address runs release 0.1. `member` 0: no such member is there. */
void datagrams_set_released(struct datagrams *datagrams, const char *address, uint64_t member);
void datagrams_forget(struct datagrams *datagrams, const char *address, uint64_t member);

/* `from` is the source address. Until datagrams_handled, a datagram to that address is a reply to this one. */
enum seal_refusal datagrams_open(struct datagrams *datagrams, bool plain_allowed, const char *from,
                                 struct slice datagram, struct slice *ret_message);
void datagrams_handled(struct datagrams *datagrams);
void datagrams_seal(struct datagrams *datagrams, bool plain_allowed, const char *to, struct slice message,
                    struct buffer *out);

#endif
