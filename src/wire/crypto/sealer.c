/* Encrypted datagrams, with a sliding window for each sender as in RFC 4303, 3.4.3. sealer.h describes the format. */
#include "wire/crypto/sealer.h"

#include "base/memory.h"
#include "wire/crypto/cipher.h"

#include <openssl/crypto.h>
#include <xxhash.h>

#include <assert.h>
#include <endian.h>
#include <uthash.h>

#define MARK "cls2"
#define MARK_SIZE 4
#define HEADER_SIZE 12
#define PREFIX_SIZE 24 /* sender, counter and recipient */

_Static_assert(SEALER_OVERHEAD == HEADER_SIZE + CIPHER_OVERHEAD + PREFIX_SIZE, "the parts of a datagram");

struct window {
	uint64_t sender;
	uint64_t highest;
	uint64_t seen; /* bit n: the counter highest - n */
	UT_hash_handle hh;
};

struct sealer {
	const struct secret *secret;
	uint64_t revision;
	unsigned char keys[SECRET_KEYS_MAX][CIPHER_KEY_SIZE];
	uint64_t sender;
	uint64_t recipient;
	uint64_t counter;
	struct window *windows; /* the least recently used first */
	struct buffer opened;
	struct buffer sending; /* separate, because a reply is sent while the opened message is in use */
};

static uint64_t read_u64(const char *bytes)
{
	uint64_t value;
	memcpy(&value, bytes, sizeof value);
	return le64toh(value);
}

static void derive_keys(struct sealer *sealer)
{
	OPENSSL_cleanse(sealer->keys, sizeof sealer->keys);
	for (size_t i = 0; i < secret_key_count(sealer->secret); i++)
		secret_derive(sealer->secret, i, "gossip datagram", SLICE(""), sealer->keys[i], CIPHER_KEY_SIZE);
	sealer->revision = secret_revision(sealer->secret);
}

static const unsigned char *key_at(struct sealer *sealer, size_t index)
{
	if (sealer->revision != secret_revision(sealer->secret))
		derive_keys(sealer);
	return sealer->keys[index];
}

uint64_t sealer_recipient(const char *address)
{
	return XXH3_64bits(address, strlen(address));
}

struct sealer *sealer_create(const struct secret *secret, uint64_t sender, const char *address)
{
	struct sealer *sealer = mem_zero(sizeof *sealer);
	sealer->secret = secret;
	sealer->sender = sender;
	sealer->recipient = sealer_recipient(address);
	derive_keys(sealer);
	return sealer;
}

void sealer_destroy(struct sealer *sealer)
{
	if (sealer == NULL)
		return;
	struct window *window = sealer->windows;
	HASH_CLEAR(hh, sealer->windows);
	while (window != NULL) {
		struct window *next = window->hh.next;
		mem_free(window);
		window = next;
	}
	buffer_finish(&sealer->opened);
	buffer_finish(&sealer->sending);
	OPENSSL_cleanse(sealer, sizeof *sealer);
	mem_free(sealer);
}

void sealer_append(struct sealer *sealer, uint64_t recipient, struct slice message, struct buffer *out)
{
	char header[HEADER_SIZE] = MARK;
	uint64_t id = htole64(secret_key_id(sealer->secret, 0));
	assert(message.size <= SEALER_MESSAGE_MAX);
	memcpy(header + MARK_SIZE, &id, sizeof id);
	buffer_clear(&sealer->sending);
	buffer_append_u64(&sealer->sending, sealer->sender);
	buffer_append_u64(&sealer->sending, ++sealer->counter);
	buffer_append_u64(&sealer->sending, recipient);
	buffer_append_slice(&sealer->sending, message);
	buffer_append(out, header, sizeof header);
	cipher_encrypt(key_at(sealer, 0), (struct slice){header, sizeof header}, buffer_slice(&sealer->sending), out);
}

/* Records the counter. False: it was seen before, or is too old to tell. */
static bool window_admit(struct window *window, uint64_t counter)
{
	if (counter > window->highest) {
		uint64_t ahead = counter - window->highest;
		window->seen = ahead < SEALER_WINDOW ? window->seen << ahead | 1 : 1;
		window->highest = counter;
		return true;
	}
	uint64_t behind = window->highest - counter;
	if (behind >= SEALER_WINDOW || (window->seen >> behind & 1) != 0)
		return false;
	window->seen |= UINT64_C(1) << behind;
	return true;
}

static bool is_fresh(struct sealer *sealer, uint64_t sender, uint64_t counter)
{
	struct window *window;
	HASH_FIND(hh, sealer->windows, &sender, sizeof sender, window);
	if (window != NULL && !window_admit(window, counter))
		return false;
	bool known = window != NULL;
	if (!known && HASH_COUNT(sealer->windows) == SEALER_SENDERS_MAX)
		window = sealer->windows;
	if (window != NULL)
		HASH_DELETE(hh, sealer->windows, window);
	else
		window = mem_alloc(sizeof *window);
	if (!known)
		*window = (struct window){.sender = sender, .highest = counter, .seen = 1};
	HASH_ADD(hh, sealer->windows, sender, sizeof window->sender, window);
	return true;
}

enum seal_refusal sealer_open(struct sealer *sealer, struct slice datagram, struct slice *ret_message,
                              uint64_t *ret_sender)
{
	size_t index = 0;
	if (datagram.size < SEALER_OVERHEAD || datagram.size > SEAL_DATAGRAM_MAX)
		return SEAL_SIZE_WRONG;
	if (memcmp(datagram.data, MARK, MARK_SIZE) != 0)
		return SEAL_UNKNOWN;
	struct slice header = {datagram.data, HEADER_SIZE};
	struct slice body = {datagram.data + HEADER_SIZE, datagram.size - HEADER_SIZE};
	buffer_clear(&sealer->opened);
	if (!secret_find_key(sealer->secret, read_u64(datagram.data + MARK_SIZE), &index) ||
	    !cipher_decrypt(key_at(sealer, index), header, body, &sealer->opened))
		return SEAL_BROKEN;
	const char *plain = sealer->opened.data;
	uint64_t sender = read_u64(plain);
	uint64_t recipient = read_u64(plain + 16);
	if (recipient != sealer->recipient && recipient != sealer->sender)
		return SEAL_RECIPIENT;
	if (!is_fresh(sealer, sender, read_u64(plain + 8)))
		return SEAL_REPLAYED;
	*ret_message = (struct slice){plain + PREFIX_SIZE, sealer->opened.size - PREFIX_SIZE};
	*ret_sender = sender;
	return SEAL_INTACT;
}

const char *seal_refusal_name(enum seal_refusal refusal)
{
	static const char *const names[] = {"intact", "size", "unknown", "seal", "replayed", "recipient"};
	_Static_assert(sizeof names / sizeof names[0] == SEAL_REFUSAL_COUNT, "each has a name");
	return names[refusal];
}
