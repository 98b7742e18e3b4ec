/* Checks, encrypts and bundles users' secrets. */
#include "wire/crypto/user_secret.h"

#include "proto/wire.pb-c.h"
#include "records/bytes.h"
#include "wire/message.h"

#define PADDING 64 /* Values are padded with NUL bytes to a multiple of this size. */

int user_secret_check_name(struct slice name, struct error *error)
{
	if (!user_secret_name_is_valid(name))
		return error_set(error, ERR_INVALID, "invalid secret name: a name has " USER_SECRET_NAME_RULE);
	return 0;
}

int user_secret_check_value(struct slice value, struct error *error)
{
	if (value.size == 0)
		return error_set(error, ERR_INVALID, "the value is empty");
	if (value.size > USER_SECRET_SIZE_MAX)
		return error_set(error, ERR_LIMIT, "the value is larger than the limit of %d bytes",
		                 USER_SECRET_SIZE_MAX);
	if (memchr(value.data, '\0', value.size) != NULL)
		return error_set(
			error, ERR_INVALID,
			"the value contains a NUL byte, which an environment variable cannot hold; save text as "
			"UTF-8, and encode binary data with base64");
	if (value.size < USER_SECRET_SIZE_MIN)
		return error_set(error, ERR_INVALID,
		                 "the value must have at least %d bytes, or masking it would ruin ordinary output",
		                 USER_SECRET_SIZE_MIN);
	return 0;
}

void user_secret_seal(const struct secret *secret, struct slice name, uint64_t nonce, struct slice value,
                      struct buffer *out)
{
	struct buffer padded = BUFFER_EMPTY;
	buffer_append_slice(&padded, value);
	while (padded.size % PADDING != 0)
		buffer_append_char(&padded, '\0');
	envelope_seal(secret, USER_SECRET_PURPOSE, name, nonce, buffer_slice(&padded), out);
	buffer_finish(&padded);
}

int user_secret_open(const struct secret *secret, struct slice name, struct slice envelope, struct buffer *out,
                     struct error *error)
{
	size_t start = out->size;
	int code = envelope_open(secret, USER_SECRET_PURPOSE, name, envelope, out, error);
	while (out->size > start && out->data[out->size - 1] == '\0')
		out->size--;
	return code;
}

/* Encoded messages that are concatenated decode as one, with their lists joined. */
void bundle_add(struct buffer *bundle, struct secret_use use, struct slice envelope)
{
	Clusterd__Wire__SecretBundle message = CLUSTERD__WIRE__SECRET_BUNDLE__INIT;
	Clusterd__Wire__BundledSecret item = CLUSTERD__WIRE__BUNDLED_SECRET__INIT;
	Clusterd__Wire__BundledSecret *items[] = {&item};
	item.variable = to_bytes(use.variable);
	item.name = to_bytes(use.name);
	item.envelope = to_bytes(envelope);
	message.items = items;
	message.n_items = 1;
	message_append(bundle, &message.base);
}

static const Clusterd__Wire__SecretBundle *unpack(struct slice bundle, struct arena *arena)
{
	ProtobufCMessage *message;
	if (message_unpack(&clusterd__wire__secret_bundle__descriptor, bundle, arena, &message, NULL) != 0)
		return NULL;
	const Clusterd__Wire__SecretBundle *unpacked = (const Clusterd__Wire__SecretBundle *)message;
	return unpacked->n_items <= SECRET_USES_MAX ? unpacked : NULL;
}

static bool is_readable(const struct secret *secret, const Clusterd__Wire__BundledSecret *item)
{
	size_t index;
	return secret != NULL && secret_find_key(secret, envelope_key_id(to_slice(item->envelope)), &index);
}

bool bundle_is_readable(const struct secret *secret, struct slice bundle)
{
	struct arena arena = {0};
	const Clusterd__Wire__SecretBundle *message = unpack(bundle, &arena);
	bool readable = message != NULL;
	for (size_t i = 0; readable && i < message->n_items; i++)
		readable = is_readable(secret, message->items[i]);
	arena_finish(&arena);
	return readable;
}

static int open_item(const struct secret *secret, const Clusterd__Wire__BundledSecret *item, struct arena *arena,
                     struct opened_secret *ret_opened, struct error *error)
{
	struct buffer value = BUFFER_EMPTY;
	struct secret_use use = {to_slice(item->variable), to_slice(item->name)};
	int code = secret != NULL && item->envelope.len != 0
	                   ? user_secret_open(secret, use.name, to_slice(item->envelope), &value, error)
	                   : error_set(error, ERR_NOT_FOUND, "it is not available");
	if (code == 0)
		*ret_opened = (struct opened_secret){use, {arena_string(arena, buffer_slice(&value)), value.size}};
	else
		error_prefix(error, "cannot decrypt secret \"%.*s\"", SLICE_ARGS(use.name));
	buffer_finish(&value);
	return code;
}

int bundle_open(const struct secret *secret, struct slice bundle, struct arena *arena, struct opened_secret **ret_items,
                uint32_t *ret_count, struct error *error)
{
	const Clusterd__Wire__SecretBundle *message = unpack(bundle, arena);
	if (message == NULL)
		return error_set(error, ERR_INVALID, "the list of secrets is damaged");
	struct opened_secret *items = arena_alloc(arena, (message->n_items + 1) * sizeof *items);
	for (size_t i = 0; i < message->n_items; i++) {
		int code = open_item(secret, message->items[i], arena, &items[i], error);
		if (code != 0)
			return code;
	}
	*ret_items = items;
	*ret_count = (uint32_t)message->n_items;
	return 0;
}
