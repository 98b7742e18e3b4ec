/* An address that says nothing to who connects: no refusal, and no connection. */
#ifndef CLUSTERD_TESTS_SILENT_ADDRESS_H
#define CLUSTERD_TESTS_SILENT_ADDRESS_H

#include "net/address.h"

#include <assert.h>
#include <sys/socket.h>
#include <unistd.h>

struct silent {
	int descriptors[3];
	struct address address;
};

/* Listens, and takes no connection: what comes is thrown away without a word once its queue is full. */
static inline void silent_begin(struct silent *silent)
{
	struct address own = {.size = sizeof own.storage};
	bool fine = address_parse("127.0.0.1:0", &silent->address);
	for (int i = 0; i < 3; i++)
		silent->descriptors[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	fine = fine && bind(silent->descriptors[0], &silent->address.any, silent->address.size) == 0 &&
	       listen(silent->descriptors[0], 0) == 0 && getsockname(silent->descriptors[0], &own.any, &own.size) == 0;
	assert(fine);
	for (int i = 1; i < 3; i++)
		connect(silent->descriptors[i], &own.any, own.size);
	silent->address = own;
}

static inline void silent_end(struct silent *silent)
{
	for (int i = 0; i < 3; i++)
		close(silent->descriptors[i]);
}

/* A name has it before its own address. */
static inline void silent_goes_first(const struct silent *silent, struct address *addresses, size_t *count)
{
	addresses[1] = addresses[0];
	addresses[0] = silent->address;
	*count = 2;
}

#endif
