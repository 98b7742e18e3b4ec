/* Reads and writes the contents of secret files. keyring.h describes the format. */
#include "wire/crypto/keyring.h"

#include "base/hex.h"
#include "base/text_file.h"

#include <openssl/crypto.h>

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#define HEADER "#clusterd-keys"

_Static_assert(sizeof HEADER - 1 < SECRET_SIZE_MIN, "a part of the header must not be a valid secret");

static void wipe(struct buffer *buffer)
{
	if (buffer->capacity != 0)
		OPENSSL_cleanse(buffer->data, buffer->capacity);
	buffer_finish(buffer);
}

void keyring_finish(struct keyring *keyring)
{
	for (size_t i = 0; i < keyring->count; i++)
		wipe(&keyring->keys[i].text);
	*keyring = (struct keyring){0};
}

void keyring_format_id(uint64_t id, char ret_text[KEYRING_ID_SIZE])
{
	snprintf(ret_text, KEYRING_ID_SIZE, "%016" PRIx64, id);
}

int keyring_add(struct keyring *keyring, struct slice text, struct error *error)
{
	struct secret *secret = NULL;
	int code = secret_create(text, &secret, error);
	if (code != 0)
		return code;
	struct keyring_key key = {.id = secret_key_id(secret, 0)};
	secret_destroy(secret);
	for (size_t i = 0; i < keyring->count; i++) {
		if (keyring->keys[i].id == key.id)
			return error_set(error, ERR_EXISTS, "secret %016" PRIx64 " is already listed", key.id);
	}
	if (keyring->count == SECRET_KEYS_MAX)
		return error_set(error, ERR_LIMIT, "too many secrets (limit %d); remove one first", SECRET_KEYS_MAX);
	buffer_append_slice(&key.text, text);
	keyring->keys[keyring->count++] = key;
	return 0;
}

void keyring_use(struct keyring *keyring, size_t index)
{
	assert(index < keyring->count);
	struct keyring_key key = keyring->keys[index];
	memmove(keyring->keys + 1, keyring->keys, index * sizeof key);
	keyring->keys[0] = key;
}

void keyring_remove(struct keyring *keyring, size_t index)
{
	assert(index > 0 && index < keyring->count);
	wipe(&keyring->keys[index].text);
	keyring->count--;
	memmove(keyring->keys + index, keyring->keys + index + 1, (keyring->count - index) * sizeof keyring->keys[0]);
}

/* --- parsing ------------------------------------------------------------------------------------------------------ */

static bool is_blank(char character)
{
	return character == ' ' || character == '\t' || character == '\r' || character == '\n';
}

/* Empty at the end of the text. */
static struct slice next_word(struct slice *rest)
{
	size_t start = 0;
	while (start < rest->size && is_blank(rest->data[start]))
		start++;
	size_t end = start;
	while (end < rest->size && !is_blank(rest->data[end]))
		end++;
	struct slice word = {rest->data + start, end - start};
	*rest = (struct slice){rest->data + end, rest->size - end};
	return word;
}

static bool skip_header(struct slice *file)
{
	*file = text_without_mark(*file);
	return file->size != 0 && slice_is(next_word(file), HEADER);
}

static int hex_digit(char character)
{
	if (character >= '0' && character <= '9')
		return character - '0';
	int lower = character | 0x20;
	return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

static bool decode_hex(struct slice hex, struct buffer *out)
{
	buffer_reserve(out, hex.size / 2); /* Growing later would leave copies behind. */
	for (size_t i = 0; i + 1 < hex.size; i += 2) {
		int high = hex_digit(hex.data[i]);
		int low = hex_digit(hex.data[i + 1]);
		if (high < 0 || low < 0)
			return false;
		buffer_append_char(out, (char)(high * 16 + low));
	}
	return hex.size != 0 && hex.size % 2 == 0;
}

static int parse_key(struct slice *rest, struct keyring *keyring, struct error *error)
{
	char expected[KEYRING_ID_SIZE];
	struct buffer text = BUFFER_EMPTY;
	struct slice id = next_word(rest);
	size_t number = keyring->count + 1;
	int code = decode_hex(next_word(rest), &text)
	                   ? keyring_add(keyring, buffer_slice(&text), error)
	                   : error_set(error, ERR_INVALID, "entry %zu is incomplete or not hexadecimal", number);
	wipe(&text);
	if (code != 0)
		return code;
	keyring_format_id(keyring->keys[number - 1].id, expected);
	if (!slice_is_any_case(id, expected))
		return error_set(error, ERR_INVALID, "entry %zu is damaged: the secret does not match its id", number);
	return 0;
}

static int parse_list(struct slice rest, struct keyring *keyring, struct error *error)
{
	size_t uses = 0;
	for (struct slice word = next_word(&rest); !slice_is(word, "end"); word = next_word(&rest)) {
		bool use = slice_is(word, "use");
		if (rest.size == 0)
			return error_set(error, ERR_INVALID, "the list is incomplete: its last line must be \"end\"");
		if (!use && !slice_is(word, "accept"))
			return error_set(error, ERR_INVALID, "entry %zu must start with \"use\" or \"accept\"",
			                 keyring->count + 1);
		int code = parse_key(&rest, keyring, error);
		if (code != 0)
			return code;
		if (use)
			keyring_use(keyring, keyring->count - 1);
		uses += use;
	}
	if (next_word(&rest).size != 0)
		return error_set(error, ERR_INVALID, "there is text after the line \"end\"");
	if (uses != 1)
		return error_set(error, ERR_INVALID, "exactly one entry must start with \"use\", but %zu do", uses);
	return 0;
}

int keyring_parse(struct slice file, struct keyring *ret_keyring, struct error *error)
{
	struct slice rest = file;
	*ret_keyring = (struct keyring){0};
	int code = skip_header(&rest) ? parse_list(rest, ret_keyring, error) : keyring_add(ret_keyring, file, error);
	if (code != 0)
		keyring_finish(ret_keyring);
	return code;
}

int keyring_secret(struct slice file, struct secret **ret_secret, struct error *error)
{
	struct keyring keyring;
	int code = keyring_parse(file, &keyring, error);
	if (code == 0)
		code = secret_create(buffer_slice(&keyring.keys[0].text), ret_secret, error);
	for (size_t i = 1; i < keyring.count && code == 0; i++)
		code = secret_add_key(*ret_secret, buffer_slice(&keyring.keys[i].text), error);
	keyring_finish(&keyring);
	return code;
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

void keyring_format(const struct keyring *keyring, struct buffer *out)
{
	struct slice first = buffer_slice(&keyring->keys[0].text);
	if (keyring->count == 1 && !skip_header(&first)) {
		buffer_append_slice(out, buffer_slice(&keyring->keys[0].text));
		return;
	}
	buffer_append_string(out, HEADER "\n");
	for (size_t i = 0; i < keyring->count; i++) {
		const struct keyring_key *key = &keyring->keys[i];
		buffer_format(out, "%s %016" PRIx64 " ", i == 0 ? "use" : "accept", key->id);
		hex_append(out, key->text.data, key->text.size);
		buffer_append_char(out, '\n');
	}
	buffer_append_string(out, "end\n");
}
