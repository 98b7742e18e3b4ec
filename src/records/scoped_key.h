/* The Idempotency-Key of a scoped token does not become the key of an instance, which other tokens could see or take.
 * Where it would have, the request's fingerprint begins with this mark, and retention counts the instance as one with a
 * key. The header alone does not tell, because the SDKs send a random one with each start. */
#ifndef CLUSTERD_RECORDS_SCOPED_KEY_H
#define CLUSTERD_RECORDS_SCOPED_KEY_H

#include "base/slice.h"

#include <string.h>

#define SCOPED_KEY_MARK "scoped key: "

/* Returns 0 if the fingerprint has no mark. */
static inline size_t scoped_key_mark_size(struct slice fingerprint)
{
	size_t size = strlen(SCOPED_KEY_MARK);
	if (fingerprint.size < size)
		return 0;
	return memcmp(fingerprint.data, SCOPED_KEY_MARK, size) == 0 ? size : 0;
}

#endif
