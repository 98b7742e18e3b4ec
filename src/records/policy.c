/* See policy.h. */
#include "records/policy.h"

#include "base/size_text.h"

#include <inttypes.h>
#include <stdio.h>

#define LETTERS_AND_DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

static bool is_word(struct slice text, size_t most, const char *punctuation)
{
	size_t size = 0;
	while (size < text.size && text.data[size] != '\0' &&
	       (strchr(LETTERS_AND_DIGITS, text.data[size]) != NULL || strchr(punctuation, text.data[size]) != NULL))
		size++;
	return size > 0 && size == text.size && size <= most;
}

int partition_check_name(struct slice name, struct error *error)
{
	if (is_word(name, PARTITION_NAME_MAX, "_-."))
		return 0;
	return error_set(error, ERR_INVALID, "the name of a partition must have 1 to %d letters, digits, _, - or .",
	                 PARTITION_NAME_MAX);
}

int partition_check_tag(struct slice tag, struct error *error)
{
	if (slice_is(tag, ALL_NODES) || is_word(tag, PARTITION_TAG_MAX, "_-.=:/+"))
		return 0;
	return error_set(error, ERR_INVALID,
	                 "a partition selects its nodes by one tag of at most %d bytes, such as gpu or kind=cpu",
	                 PARTITION_TAG_MAX);
}

struct slice owner_of_namespace(struct slice namespace, char ret_owner[OWNER_SIZE])
{
	snprintf(ret_owner, OWNER_SIZE, OWNER_NAMESPACE "%.*s", SLICE_ARGS(namespace));
	return slice_of(ret_owner);
}

bool owner_is_namespace(struct slice owner)
{
	return name_without_prefix(SLICE(OWNER_NAMESPACE), owner).size != owner.size;
}

const char *quota_text(enum quota_resource resource, int64_t amount, char text[QUOTA_TEXT_SIZE])
{
	if (resource == QUOTA_CPU)
		snprintf(text, QUOTA_TEXT_SIZE, "%.10g CPU%s", (double)amount / 1000, amount == 1000 ? "" : "s");
	else if (resource == QUOTA_MEMORY)
		snprintf(text, QUOTA_TEXT_SIZE, "%s of memory", SIZE_TEXT((double)amount));
	else
		snprintf(text, QUOTA_TEXT_SIZE, "%" PRId64 " GPU%s", amount, amount == 1 ? "" : "s");
	return text;
}
