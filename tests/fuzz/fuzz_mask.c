/* Masking of secrets. The input is a piece size, two values and a text, with a NUL byte after each value. The result
 * must not depend on how the text is split, and must contain no value. The whole input is also read as a bundle. */
#include "base/json.h"
#include "base/mask.h"
#include "wire/crypto/user_secret.h"

#include <assert.h>
#include <stdint.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct slice take_value(struct slice *rest)
{
	const char *end = memchr(rest->data, '\0', rest->size);
	struct slice value = {rest->data, end != NULL ? (size_t)(end - rest->data) : rest->size};
	size_t taken = value.size + (end != NULL);
	*rest = (struct slice){rest->data + taken, rest->size - taken};
	return value;
}

/* The replacement can itself complete a value that has an asterisk. */
static bool leaks(const struct buffer *output, struct slice value)
{
	return value.size > 0 && output->size > 0 && memchr(value.data, '*', value.size) == NULL &&
	       memmem(output->data, output->size, value.data, value.size) != NULL;
}

static void check_json_string(const struct slice *values, struct slice masked)
{
	struct buffer decoded = BUFFER_EMPTY;
	if (json_check(masked, NULL) != 0 || json_kind(json_trim(masked)) != JSON_STRING)
		return;
	json_unquote(&decoded, json_trim(masked));
	assert(!leaks(&decoded, values[0]) && !leaks(&decoded, values[1]));
	buffer_finish(&decoded);
}

static void try_bundle(struct slice bundle)
{
	struct arena arena = {0};
	struct secret *secret;
	struct opened_secret *items;
	uint32_t count = 0;
	int code = secret_create(SLICE("0123456789abcdef"), &secret, NULL);
	assert(code == 0);
	code = bundle_open(secret, bundle, &arena, &items, &count, NULL);
	assert(code != 0 || (count <= SECRET_USES_MAX && bundle_is_readable(secret, bundle)));
	secret_destroy(secret);
	arena_finish(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size == 0)
		return 0;
	struct slice text = {(const char *)data + 1, size - 1};
	struct slice values[2];
	struct buffer whole = BUFFER_EMPTY;
	struct buffer pieces = BUFFER_EMPTY;
	size_t piece = 1U + data[0] % 16;
	values[0] = take_value(&text);
	values[1] = take_value(&text);
	struct mask *mask = mask_create(values, 2);
	struct mask_stream *stream = mask_stream_create(mask);
	mask_text(mask, text, &whole);
	for (size_t at = 0; at < text.size; at += piece)
		mask_stream_write(stream,
		                  (struct slice){text.data + at, text.size - at < piece ? text.size - at : piece},
		                  &pieces);
	mask_stream_end(stream, &pieces);
	assert(slice_equal(buffer_slice(&whole), buffer_slice(&pieces)));
	assert(!leaks(&whole, values[0]) && !leaks(&whole, values[1]));
	if (json_check(text, NULL) == 0)
		check_json_string(values, buffer_slice(&whole));
	mask_stream_destroy(stream);
	mask_release(mask);
	buffer_finish(&whole);
	buffer_finish(&pieces);
	try_bundle((struct slice){(const char *)data, size});
	return 0;
}
