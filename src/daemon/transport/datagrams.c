/* See datagrams.h. */
#include "daemon/transport/datagrams.h"

#include "base/memory.h"
#include "membership/message.h"

#include <string.h>

_Static_assert(GOSSIP_SEAL_SIZE == SEALER_OVERHEAD && GOSSIP_SEALED_MAX <= SEAL_DATAGRAM_MAX, "every message fits");

struct datagrams {
	struct sealer *sealer;
	const char *from; /* of the encrypted datagram that is being handled; NULL: none is */
	uint64_t sender;
};

struct datagrams *datagrams_create(const struct secret *secret, uint64_t sender, const char *address)
{
	struct datagrams *datagrams = mem_zero(sizeof *datagrams);
	datagrams->sealer = sealer_create(secret, sender, address);
	return datagrams;
}

void datagrams_destroy(struct datagrams *datagrams)
{
	if (datagrams == NULL)
		return;
	sealer_destroy(datagrams->sealer);
	mem_free(datagrams);
}

enum seal_refusal datagrams_open(struct datagrams *datagrams, const char *from, struct slice datagram,
                                 struct slice *ret_message)
{
	enum seal_refusal refusal = sealer_open(datagrams->sealer, datagram, ret_message, &datagrams->sender);
	datagrams->from = refusal == SEAL_INTACT ? from : NULL;
	return refusal;
}

void datagrams_handled(struct datagrams *datagrams)
{
	datagrams->from = NULL;
}

/* A reply may go to a source address that its node does not advertise, so it names the sender instead. */
void datagrams_seal(struct datagrams *datagrams, const char *to, struct slice message, struct buffer *out)
{
	bool reply = datagrams->from != NULL && strcmp(to, datagrams->from) == 0;
	sealer_append(datagrams->sealer, reply ? datagrams->sender : sealer_recipient(to), message, out);
}
