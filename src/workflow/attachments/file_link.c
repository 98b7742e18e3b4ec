/* See file_link.h. */
#include "workflow/attachments/file_link.h"

#include "base/hex.h"
#include "base/path.h"

void file_link_write(struct slice target, struct buffer *ret_hash)
{
	buffer_append_char(ret_hash, '@');
	hex_append(ret_hash, target.data, target.size);
}

static int digit_value(char digit)
{
	return digit >= '0' && digit <= '9' ? digit - '0' : digit >= 'a' && digit <= 'f' ? digit - 'a' + 10 : -1;
}

bool file_link_read(struct slice path, struct slice hash, char ret_target[FILE_LINK_TARGET_MAX + 1])
{
	size_t size = hash.size / 2;
	size_t depth = 0;
	if (!file_hash_is_link(hash) || hash.size % 2 == 0 || size > FILE_LINK_TARGET_MAX)
		return false;
	for (size_t i = 0; i < size; i++) {
		int high = digit_value(hash.data[1 + 2 * i]);
		int low = digit_value(hash.data[2 + 2 * i]);
		if (high < 0 || low < 0 || high + low == 0)
			return false;
		ret_target[i] = (char)(high * 16 + low);
	}
	ret_target[size] = '\0';
	for (size_t i = 0; i < path.size; i++)
		depth += path.data[i] == '/';
	const char *rest = ret_target;
	for (; depth > 0 && strncmp(rest, "../", strlen("../")) == 0; depth--)
		rest += strlen("../");
	return rest[0] != '\0' && path_stays_inside(slice_of(rest));
}
