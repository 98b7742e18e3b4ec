/* Makes, verifies, seals and unseals links. link.h describes their forms. */
#include "wire/crypto/link.h"

#include "base/hex.h"
#include "base/scan.h"

#include <assert.h>

#define PROOF_SIZE 16
#define USABLE 'l' /* the third letter of each form */
#define SEALED 's'
#define QUOTED 'q'
#define ESCAPE_SIZE 6 /* of \u0063 */

const char *link_kind_name(enum link_kind kind)
{
	static const char *const names[] = {"none", "read", "signal", "start"};
	return names[kind];
}

/* --- claims --- */

static void put_number(unsigned char *at, size_t size, uint64_t number)
{
	for (; size > 0; number >>= 8)
		at[--size] = (unsigned char)number;
}

static uint64_t get_number(const unsigned char *at, size_t size)
{
	uint64_t number = 0;
	for (size_t i = 0; i < size; i++)
		number = number << 8 | at[i];
	return number;
}

/* The bytes between the head and the name. If the head says that there are any, the first of them must be readable. */
static size_t owner_size(const unsigned char *head)
{
	return (head[0] & LINK_OWNED) != 0 ? (size_t)LINK_OWNER_SIZE + head[LINK_HEAD_SIZE] : 0;
}

size_t link_claims_pack(const struct link_claims *claims, unsigned char ret_bytes[LINK_CLAIMS_MAX])
{
	size_t name_size = strlen(claims->name);
	size_t key_size = strlen(claims->key);
	size_t issuer_size = strlen(claims->issuer);
	assert(name_size <= LINK_TEXT_MAX && key_size <= LINK_TEXT_MAX && issuer_size <= LINK_ISSUER_MAX);
	ret_bytes[0] = (unsigned char)(claims->kind | (issuer_size != 0 ? LINK_OWNED : 0));
	ret_bytes[1] = claims->credentials;
	ret_bytes[2] = (unsigned char)name_size;
	ret_bytes[3] = (unsigned char)key_size;
	put_number(ret_bytes + 4, 6, (uint64_t)claims->created);
	put_number(ret_bytes + 10, 6, (uint64_t)claims->expires);
	put_number(ret_bytes + 16, 8, claims->instance);
	if (issuer_size != 0) {
		ret_bytes[LINK_HEAD_SIZE] = (unsigned char)issuer_size;
		put_number(ret_bytes + LINK_HEAD_SIZE + 1, 8, claims->lineage);
		memcpy(ret_bytes + LINK_HEAD_SIZE + LINK_OWNER_SIZE, claims->issuer, issuer_size);
	}
	size_t name_at = LINK_HEAD_SIZE + owner_size(ret_bytes);
	memcpy(ret_bytes + name_at, claims->name, name_size);
	memcpy(ret_bytes + name_at + name_size, claims->key, key_size);
	return name_at + name_size + key_size;
}

/* The size of the claims that begin with this head and, if they have an owner, one more byte. 0: they are invalid. */
static size_t claims_size(const unsigned char *head)
{
	if (owner_size(head) > LINK_OWNER_SIZE + LINK_ISSUER_MAX)
		return 0;
	return LINK_HEAD_SIZE + owner_size(head) + head[2] + head[3];
}

bool link_claims_unpack(struct slice bytes, struct link_claims *ret_claims)
{
	const unsigned char *at = (const unsigned char *)bytes.data;
	if (bytes.size < LINK_HEAD_SIZE)
		return false;
	bool owned = (at[0] & LINK_OWNED) != 0;
	int kind = at[0] & ~LINK_OWNED;
	if (kind < LINK_READ || kind > LINK_START ||
	    (owned && (bytes.size == LINK_HEAD_SIZE || at[LINK_HEAD_SIZE] == 0)) || bytes.size != claims_size(at))
		return false;
	*ret_claims = (struct link_claims){.kind = (enum link_kind)kind,
	                                   .credentials = at[1] != 0,
	                                   .created = (msec)get_number(at + 4, 6),
	                                   .expires = (msec)get_number(at + 10, 6),
	                                   .instance = get_number(at + 16, 8)};
	if (owned) {
		ret_claims->lineage = get_number(at + LINK_HEAD_SIZE + 1, 8);
		memcpy(ret_claims->issuer, at + LINK_HEAD_SIZE + LINK_OWNER_SIZE, at[LINK_HEAD_SIZE]);
	}
	const unsigned char *name = at + LINK_HEAD_SIZE + owner_size(at);
	memcpy(ret_claims->name, name, at[2]);
	memcpy(ret_claims->key, name + at[2], at[3]);
	return true;
}

void link_id(const struct link_claims *claims, char ret_id[LINK_ID_DIGITS + 1])
{
	unsigned char bytes[LINK_CLAIMS_MAX];
	char digest[SECRET_TOKEN_SIZE];
	size_t size = link_claims_pack(claims, bytes);
	secret_digest((struct slice){(const char *)bytes, size}, digest);
	memcpy(ret_id, digest, LINK_ID_DIGITS);
	ret_id[LINK_ID_DIGITS] = '\0';
}

/* --- finding links in text --- */

struct found {
	char form;
	size_t form_at; /* of the last character that spells the form */
	size_t end;
	bool escaped;
	size_t claims_size;
	unsigned char bytes[LINK_CLAIMS_MAX + PROOF_SIZE];
};

static int digit_value(int digit)
{
	if (digit >= '0' && digit <= '9')
		return digit - '0';
	return digit >= 'a' && digit <= 'f' ? digit - 'a' + 10 : -1;
}

/* Returns -1 at the end. It undoes JSON's escapes, since the state machine may do so after the text has been sealed. */
static int next_character(struct slice text, struct found *found)
{
	const char *at = text.data + found->end;
	if (text.size - found->end >= ESCAPE_SIZE && memcmp(at, "\\u00", 4) == 0 && digit_value(at[4]) >= 0 &&
	    digit_value(at[5] | 0x20) >= 0) {
		found->escaped = true;
		found->end += ESCAPE_SIZE;
		return digit_value(at[4]) << 4 | digit_value(at[5] | 0x20);
	}
	return found->end < text.size ? (unsigned char)text.data[found->end++] : -1;
}

static bool read_bytes(struct slice text, struct found *found, size_t from, size_t to)
{
	for (size_t i = from; i < to; i++) {
		int high = digit_value(next_character(text, found));
		int low = high >= 0 ? digit_value(next_character(text, found)) : -1;
		if (low < 0)
			return false;
		found->bytes[i] = (unsigned char)(high << 4 | low);
	}
	return true;
}

static bool read_link(struct slice text, size_t at, struct found *found)
{
	found->end = at;
	found->escaped = false;
	if (next_character(text, found) != LINK_PREFIX[0] || next_character(text, found) != LINK_PREFIX[1])
		return false;
	found->form = (char)next_character(text, found);
	found->form_at = found->end - 1;
	if ((found->form != USABLE && found->form != SEALED && found->form != QUOTED) ||
	    next_character(text, found) != LINK_PREFIX[3] || !read_bytes(text, found, 0, LINK_HEAD_SIZE + 1))
		return false;
	found->claims_size = claims_size(found->bytes);
	return found->claims_size != 0 && read_bytes(text, found, LINK_HEAD_SIZE + 1, found->claims_size + PROOF_SIZE);
}

/* Finds the next link at or after `*at`. Something that only looks like one may overlap a real one, so it moves `*at` by
 * a single character. */
static bool next_link(struct slice text, size_t *at, struct found *found)
{
	const size_t digits = 2 * (LINK_HEAD_SIZE + PROOF_SIZE); /* a link has at least these */
	if (*at == 0 && text.size > digits && !scan_may_have_hash(text.data, text.data + text.size))
		return false;
	while (*at + digits < text.size) {
		const char *last = text.data + text.size - digits;
		const char *start = scan_for_word(text.data + *at, last, LINK_PREFIX[0], LINK_PREFIX[1]);
		*at = (size_t)(start - text.data) + 1;
		if (start < last && read_link(text, *at - 1, found))
			return true;
	}
	return false;
}

static struct slice claims_of(const struct found *found)
{
	return (struct slice){(const char *)found->bytes, found->claims_size};
}

static const char *label_of(char form)
{
	return form == USABLE ? "link" : "sealed link";
}

static bool is_signed(const struct secret *secret, const struct found *found)
{
	return secret_is_proof(secret, label_of(found->form), claims_of(found), found->bytes + found->claims_size,
	                       PROOF_SIZE);
}

/* --- links --- */

void link_make(const struct secret *secret, const struct link_claims *claims, struct buffer *out)
{
	unsigned char bytes[LINK_CLAIMS_MAX];
	unsigned char proof[SECRET_PROOF_SIZE];
	size_t size = link_claims_pack(claims, bytes);
	secret_prove(secret, label_of(USABLE), (struct slice){(const char *)bytes, size}, proof);
	buffer_append_string(out, LINK_PREFIX);
	hex_append(out, bytes, size);
	hex_append(out, proof, PROOF_SIZE);
}

bool link_verify(const struct secret *secret, struct slice text, struct link_claims *ret_claims)
{
	struct found found;
	return secret != NULL && read_link(text, 0, &found) && found.end == text.size && found.form == USABLE &&
	       !found.escaped && is_signed(secret, &found) && link_claims_unpack(claims_of(&found), ret_claims);
}

bool link_find(struct slice text, struct link_claims *ret_claims)
{
	struct found found;
	size_t at = 0;
	return next_link(text, &at, &found) && link_claims_unpack(claims_of(&found), ret_claims);
}

/* --- sealing --- */

static void change_form(const struct secret *secret, char *data, const struct found *found, char form)
{
	unsigned char proof[SECRET_PROOF_SIZE];
	char digits[2 * PROOF_SIZE + 1];
	assert(!found->escaped);
	secret_prove(secret, label_of(form), claims_of(found), proof);
	hex_encode(proof, PROOF_SIZE, digits);
	memcpy(data + found->end - (sizeof digits - 1), digits, sizeof digits - 1);
	data[found->form_at] = form;
}

void links_seal(const struct secret *secret, char *data, size_t size)
{
	struct found found;
	for (size_t at = 0; secret != NULL && next_link((struct slice){data, size}, &at, &found);) {
		if (found.form == USABLE && !found.escaped && is_signed(secret, &found))
			change_form(secret, data, &found, SEALED);
		else if (found.form == SEALED && is_signed(secret, &found))
			data[found.form_at] = data[found.form_at] == SEALED ? QUOTED : '1'; /* \u0073 becomes \u0071 */
	}
}

void links_unseal(const struct secret *secret, char *data, size_t size, uint64_t instance)
{
	struct found found;
	for (size_t at = 0; secret != NULL && next_link((struct slice){data, size}, &at, &found);) {
		if (found.form == USABLE || found.escaped || !is_signed(secret, &found))
			continue;
		if (found.form == QUOTED)
			data[found.form_at] = SEALED;
		else if (instance == LINKS_OF_ALL || (instance != 0 && instance == get_number(found.bytes + 16, 8)))
			change_form(secret, data, &found, USABLE);
	}
}

struct text *links_unseal_text(const struct secret *secret, struct text *text)
{
	struct found found;
	size_t at = 0;
	if (secret == NULL || text == NULL || !next_link(text_slice(text), &at, &found))
		return text_hold(text);
	struct text *copy = text_create(text_slice(text));
	links_unseal(secret, copy->data, copy->size, LINKS_OF_ALL);
	return copy;
}
