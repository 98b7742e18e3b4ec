/* Encrypted datagrams. The input is offered as a datagram and as a ticket's identity. Then each pair of bytes picks one of
 * some genuine datagrams and may alter it; a model says which of them the receiver must accept. */
#include "wire/crypto/sealer.h"
#include "wire/crypto/ticket.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define DATAGRAMS 160
#define ADDRESS "127.0.0.1:1"

static struct secret *secret;
static struct buffer genuine[DATAGRAMS];

static void prepare(void)
{
	secret_create(SLICE("sixteen bytes or more"), &secret, NULL);
	struct sealer *sender = sealer_create(secret, 1, "127.0.0.1:2");
	for (size_t i = 0; i < DATAGRAMS; i++)
		sealer_append(sender, sealer_recipient(ADDRESS), SLICE("message"), &genuine[i]);
	sealer_destroy(sender);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	bool seen[DATAGRAMS] = {false};
	size_t highest = 0;
	struct slice message;
	uint64_t number = 0;
	struct ticket_claims claims;
	if (secret == NULL)
		prepare();
	ticket_parse((struct slice){(const char *)data, size}, &claims);
	struct sealer *receiver = sealer_create(secret, 2, ADDRESS);
	enum seal_refusal refusal = sealer_open(receiver, (struct slice){(const char *)data, size}, &message, &number);
	assert(refusal != SEAL_INTACT);
	for (size_t at = 0; at + 1 < size; at += 2) {
		size_t index = data[at] % DATAGRAMS;
		struct buffer *datagram = &genuine[index];
		bool altered = data[at + 1] < datagram->size;
		char *byte = datagram->data + (altered ? data[at + 1] : 0);
		*byte = (char)(*byte ^ altered);
		refusal = sealer_open(receiver, buffer_slice(datagram), &message, &number);
		*byte = (char)(*byte ^ altered);
		assert((refusal == SEAL_INTACT) == (!altered && !seen[index] && index + SEALER_WINDOW > highest));
		if (refusal != SEAL_INTACT)
			continue;
		assert(slice_is(message, "message"));
		seen[index] = true;
		highest = index > highest ? index : highest;
	}
	sealer_destroy(receiver);
	return 0;
}
