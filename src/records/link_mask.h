/* Hides the signatures of links (wire/crypto/link.h) in logs. It replaces characters one for one and holds none back, so
 * it works however the output is split into writes. */
#ifndef CLUSTERD_RECORDS_LINK_MASK_H
#define CLUSTERD_RECORDS_LINK_MASK_H

#include "base/buffer.h"

#define LINK_PREFIX "cdl_"
#define LINK_HEAD_SIZE 24 /* bytes that every link begins with; two digits each */
#define LINK_OWNED 0x80   /* in the first byte: the head is followed by the link's owner */
#define LINK_OWNER_SIZE 9 /* bytes of the owner before the issuer; the first is the size of the issuer */

struct link_mask {
	uint32_t matched; /* characters of a possible link at the end of the output so far */
	uint32_t owner;   /* digits of its owner, as far as they are known. They are not hidden either. */
};

/* Returns `bytes`, or a masked copy in `own`, which must be empty. */
struct slice link_mask_apply(struct link_mask *mask, struct slice bytes, struct buffer *own);

#endif
