/* Receiving a plain datagram never makes this node send one, because an observer could replay it from any address. Only
 * the version in a member's gossip profile does. */
#include "daemon/transport/datagrams.h"

#include "base/memory.h"
#include "membership/message.h"

#include <uthash.h>

_Static_assert(GOSSIP_SEAL_SIZE == SEALER_OVERHEAD && GOSSIP_SEALED_MAX <= SEAL_DATAGRAM_MAX, "every message fits");

struct released {
	char *address;
	uint64_t member;
	UT_hash_handle hh;
};

struct datagrams {
	const struct secret *secret;
	struct sealer *sealer;
	struct released *released;
	const char *from; /* of the encrypted datagram that is being handled; NULL: none is */
	uint64_t sender;
};

struct datagrams *datagrams_create(const struct secret *secret, uint64_t sender, const char *address)
{
	struct datagrams *datagrams = mem_zero(sizeof *datagrams);
	datagrams->secret = secret;
	datagrams->sealer = sealer_create(secret, sender, address);
	return datagrams;
}

void datagrams_destroy(struct datagrams *datagrams)
{
	if (datagrams == NULL)
		return;
	struct released *released = datagrams->released;
	HASH_CLEAR(hh, datagrams->released);
	while (released != NULL) {
		struct released *next = released->hh.next;
		mem_free(released->address);
		mem_free(released);
		released = next;
	}
	sealer_destroy(datagrams->sealer);
	mem_free(datagrams);
}

static struct released *find(const struct datagrams *datagrams, const char *address)
{
	struct released *released;
	HASH_FIND_STR(datagrams->released, address, released);
	return released;
}

void datagrams_set_released(struct datagrams *datagrams, const char *address, uint64_t member)
{
	struct released *released = find(datagrams, address);
	if (released != NULL && member != 0) {
		released->member = member;
	} else if (released != NULL) {
		HASH_DELETE(hh, datagrams->released, released);
		mem_free(released->address);
		mem_free(released);
	} else if (member != 0) {
		released = mem_zero(sizeof *released);
		released->address = mem_string(address);
		released->member = member;
		HASH_ADD_KEYPTR(hh, datagrams->released, released->address, strlen(address), released);
	}
}

void datagrams_forget(struct datagrams *datagrams, const char *address, uint64_t member)
{
	const struct released *released = find(datagrams, address);
	if (released != NULL && released->member == member)
		datagrams_set_released(datagrams, address, 0);
}

enum seal_refusal datagrams_open(struct datagrams *datagrams, bool plain_allowed, const char *from,
                                 struct slice datagram, struct slice *ret_message)
{
	enum seal_refusal refusal = sealer_open(datagrams->sealer, datagram, ret_message, &datagrams->sender);
	datagrams->from = refusal == SEAL_INTACT ? from : NULL;
	if (refusal != SEAL_UNKNOWN)
		return refusal;
	refusal = seal_open(datagrams->secret, datagram, ret_message);
	return refusal == SEAL_INTACT && !plain_allowed ? SEAL_NOT_ENCRYPTED : refusal;
}

void datagrams_handled(struct datagrams *datagrams)
{
	datagrams->from = NULL;
}

/* A reply may go to a source address that its node does not advertise, so it names the sender instead. */
void datagrams_seal(struct datagrams *datagrams, bool plain_allowed, const char *to, struct slice message,
                    struct buffer *out)
{
	bool reply = datagrams->from != NULL && strcmp(to, datagrams->from) == 0;
	if (!reply && plain_allowed && find(datagrams, to) != NULL)
		seal_append(out, datagrams->secret, message);
	else
		sealer_append(datagrams->sealer, reply ? datagrams->sender : sealer_recipient(to), message, out);
}
