/* Hides the signatures of links in logs. */
#include "records/link_mask.h"

#define PREFIX_SIZE (sizeof LINK_PREFIX - 1)
#define SHOWN (PREFIX_SIZE + (size_t)2 * LINK_HEAD_SIZE)

static bool continues(uint32_t matched, char character)
{
	if (matched < PREFIX_SIZE)
		return character == LINK_PREFIX[matched];
	return (character >= '0' && character <= '9') || (character >= 'a' && character <= 'f');
}

static void note_shown(struct link_mask *mask, char character)
{
	uint32_t value = (uint32_t)(character <= '9' ? character - '0' : character - 'a' + 10);
	if (mask->matched == PREFIX_SIZE)
		mask->owner = value << 4 == LINK_OWNED ? 2 * LINK_OWNER_SIZE : 0;
	else if (mask->matched == SHOWN || mask->matched == SHOWN + 1)
		mask->owner += 2 * (mask->matched == SHOWN ? value << 4 : value);
	mask->matched++;
}

struct slice link_mask_apply(struct link_mask *mask, struct slice bytes, struct buffer *own)
{
	for (size_t i = 0; i < bytes.size; i++) {
		char character = bytes.data[i];
		if (!continues(mask->matched, character)) {
			/* The first two letters of the prefix are also digits, so a link may have begun among them. */
			bool begun = mask->matched >= PREFIX_SIZE + 2 && character == LINK_PREFIX[2];
			mask->matched = begun ? 3 : character == LINK_PREFIX[0];
		} else if (mask->matched < SHOWN + mask->owner) {
			note_shown(mask, character);
		} else {
			if (own->size == 0)
				buffer_append_slice(own, bytes);
			own->data[i] = '*';
		}
	}
	return own->size != 0 ? buffer_slice(own) : bytes;
}
