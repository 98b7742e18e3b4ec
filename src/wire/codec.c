/* The protobuf encoding of messages, driven by the descriptors of protobuf-c. Each direction takes one pass. */
#include "wire/codec.h"

#include <assert.h>
#include <string.h>

#define VARINT_MAX 10
#define HEAD_MAX (5 + VARINT_MAX) /* a key, and a number or a length */

/* The size of a value in a struct. */
static size_t member_size(ProtobufCType type)
{
	switch (type) {
	case PROTOBUF_C_TYPE_STRING:
	case PROTOBUF_C_TYPE_MESSAGE:
		return sizeof(void *);
	case PROTOBUF_C_TYPE_BYTES:
		return sizeof(ProtobufCBinaryData);
	case PROTOBUF_C_TYPE_INT64:
	case PROTOBUF_C_TYPE_SINT64:
	case PROTOBUF_C_TYPE_UINT64:
	case PROTOBUF_C_TYPE_FIXED64:
	case PROTOBUF_C_TYPE_SFIXED64:
	case PROTOBUF_C_TYPE_DOUBLE:
		return 8;
	default:
		return 4;
	}
}

static void *member_at(const ProtobufCMessage *message, unsigned offset)
{
	return (char *)(uintptr_t)message + offset;
}

static size_t fixed_size(unsigned wire_type)
{
	return wire_type == PROTOBUF_C_WIRE_TYPE_32BIT ? 4 : 8;
}

/* --- encoding --- */

static size_t write_varint(char *to, uint64_t value)
{
	size_t size = 0;
	for (; value >= 0x80; value >>= 7)
		to[size++] = (char)(unsigned char)(value | 0x80);
	to[size++] = (char)value;
	return size;
}

/* Reserves enough for the key and the number or length that follows it, so the functions below need not. */
static void put_key(struct buffer *out, uint32_t id, unsigned wire_type)
{
	char *to = buffer_reserve(out, HEAD_MAX);
	out->size += write_varint(to, (uint64_t)id << 3 | wire_type);
}

/* The number as it is on the wire. */
static uint64_t load_number(ProtobufCType type, const void *member)
{
	uint64_t wide;
	uint32_t narrow;
	if (member_size(type) == 8) {
		memcpy(&wide, member, sizeof wide);
		return type == PROTOBUF_C_TYPE_SINT64 ? wide << 1 ^ -(wide >> 63) : wide;
	}
	memcpy(&narrow, member, sizeof narrow);
	if (type == PROTOBUF_C_TYPE_INT32 || type == PROTOBUF_C_TYPE_ENUM)
		return (uint64_t)(int64_t)(int32_t)narrow;
	if (type == PROTOBUF_C_TYPE_SINT32)
		return narrow << 1 ^ -(narrow >> 31);
	return type == PROTOBUF_C_TYPE_BOOL ? narrow != 0 : narrow;
}

static void put_number(struct buffer *out, unsigned wire_type, uint64_t number)
{
	if (wire_type == PROTOBUF_C_WIRE_TYPE_VARINT) {
		out->size += write_varint(out->data + out->size, number);
		return;
	}
	for (size_t i = fixed_size(wire_type); i > 0; i--, number >>= 8)
		out->data[out->size++] = (char)(unsigned char)number;
}

static void put_bytes(struct buffer *out, const void *data, size_t size)
{
	put_number(out, PROTOBUF_C_WIRE_TYPE_VARINT, size);
	if (size != 0)
		buffer_append(out, data, size);
}

/* Writes the length of what follows the byte at `at`, which moves if the length needs more than that byte. */
static void put_length(struct buffer *out, size_t at)
{
	char length[VARINT_MAX];
	size_t size = out->size - at - 1;
	size_t more = write_varint(length, size) - 1;
	if (more != 0) {
		buffer_reserve(out, more);
		memmove(out->data + at + 1 + more, out->data + at + 1, size);
		memcpy(out->data + at + 1, length + 1, more);
		out->size += more;
	}
	out->data[at] = length[0];
}

static void put_value(struct buffer *out, const ProtobufCFieldDescriptor *field, const void *member)
{
	unsigned wire_type = codec_wire_type(field->type);
	put_key(out, field->id, wire_type);
	if (field->type == PROTOBUF_C_TYPE_STRING) {
		const char *text = *(const char *const *)member;
		put_bytes(out, text, text != NULL ? strlen(text) : 0);
	} else if (field->type == PROTOBUF_C_TYPE_BYTES) {
		const ProtobufCBinaryData *bytes = member;
		put_bytes(out, bytes->data, bytes->len);
	} else if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
		const ProtobufCMessage *inner = *(const ProtobufCMessage *const *)member;
		size_t at = out->size++;
		if (inner != NULL)
			codec_encode(out, inner);
		put_length(out, at);
	} else {
		put_number(out, wire_type, load_number(field->type, member));
	}
}

static void put_list(struct buffer *out, const ProtobufCFieldDescriptor *field, const char *elements, size_t count)
{
	size_t size = member_size(field->type);
	if ((field->flags & PROTOBUF_C_FIELD_FLAG_PACKED) == 0) {
		for (size_t i = 0; i < count; i++)
			put_value(out, field, elements + i * size);
		return;
	}
	put_key(out, field->id, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
	size_t at = out->size++;
	buffer_reserve(out, count * VARINT_MAX);
	for (size_t i = 0; i < count; i++)
		put_number(out, codec_wire_type(field->type), load_number(field->type, elements + i * size));
	put_length(out, at);
}

/* Whether a field that is not repeated is sent. The chosen member of a `oneof` is sent even if it is zero. */
static bool is_present(const ProtobufCFieldDescriptor *field, const void *member, bool chosen)
{
	if (field->type == PROTOBUF_C_TYPE_MESSAGE)
		return *(const void *const *)member != NULL;
	if (field->type == PROTOBUF_C_TYPE_STRING) {
		const char *text = *(const char *const *)member;
		return text != NULL && (chosen ? text != field->default_value : text[0] != '\0');
	}
	if (field->type == PROTOBUF_C_TYPE_BYTES)
		return chosen || ((const ProtobufCBinaryData *)member)->len != 0;
	return chosen || load_number(field->type, member) != 0;
}

void codec_encode(struct buffer *out, const ProtobufCMessage *message)
{
	const ProtobufCFieldDescriptor *field = message->descriptor->fields;
	for (unsigned left = message->descriptor->n_fields; left > 0; left--, field++) {
		bool in_oneof = (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
		if (in_oneof && *(const uint32_t *)member_at(message, field->quantifier_offset) != field->id)
			continue;
		const void *member = member_at(message, field->offset);
		if (field->label == PROTOBUF_C_LABEL_REPEATED) {
			size_t count = *(const size_t *)member_at(message, field->quantifier_offset);
			if (count != 0)
				put_list(out, field, *(const char *const *)member, count);
		} else if (is_present(field, member, in_oneof)) {
			assert(in_oneof || field->label == PROTOBUF_C_LABEL_NONE);
			put_value(out, field, member);
		}
	}
	for (unsigned i = 0; i < message->n_unknown_fields; i++) {
		const ProtobufCMessageUnknownField *unknown = &message->unknown_fields[i];
		put_key(out, unknown->tag, unknown->wire_type);
		buffer_append(out, unknown->data, unknown->len);
	}
}

/* --- decoding --- */

/* A field in the input. */
struct item {
	uint32_t tag;
	unsigned wire_type;
	const uint8_t *raw;   /* after the key */
	const uint8_t *value; /* after the length, if it has one */
	const uint8_t *end;
	uint64_t number;
};

static inline uint64_t take_number(const uint8_t **at, unsigned wire_type)
{
	uint64_t value = 0;
	if (wire_type != PROTOBUF_C_WIRE_TYPE_VARINT) {
		for (size_t i = 0; i < fixed_size(wire_type); i++)
			value |= (uint64_t)(*at)[i] << 8 * i;
		*at += fixed_size(wire_type);
		return value;
	}
	for (unsigned shift = 0;; shift += 7) {
		uint8_t byte = *(*at)++;
		value |= (uint64_t)(byte & 0x7F) << shift;
		if (byte < 0x80)
			return value;
	}
}

static inline struct item take_item(const uint8_t **at)
{
	uint64_t key = take_number(at, PROTOBUF_C_WIRE_TYPE_VARINT);
	struct item item = {.tag = (uint32_t)(key >> 3), .wire_type = (unsigned)(key & 7), .raw = *at};
	bool has_length = item.wire_type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED;
	item.number = take_number(at, has_length ? PROTOBUF_C_WIRE_TYPE_VARINT : item.wire_type);
	item.value = *at;
	item.end = *at += has_length ? item.number : 0;
	return item;
}

static void store_number(ProtobufCType type, void *member, uint64_t wide)
{
	uint32_t narrow = type == PROTOBUF_C_TYPE_BOOL ? wide != 0 : (uint32_t)wide;
	if (type == PROTOBUF_C_TYPE_SINT32)
		narrow = narrow >> 1 ^ -(narrow & 1);
	if (type == PROTOBUF_C_TYPE_SINT64)
		wide = wide >> 1 ^ -(wide & 1);
	if (member_size(type) == 8)
		memcpy(member, &wide, sizeof wide);
	else
		memcpy(member, &narrow, sizeof narrow);
}

/* The copy is followed by `spare` zeros. */
static void *copy_bytes(struct arena *arena, const uint8_t *from, const uint8_t *end, size_t spare)
{
	void *copy = arena_try(arena, (size_t)(end - from) + spare);
	return copy != NULL ? memcpy(copy, from, (size_t)(end - from)) : NULL;
}

/* This and the following functions return false if the arena's limit is reached. */
static bool store_value(struct arena *arena, const ProtobufCFieldDescriptor *field, const struct item *item,
                        void *member)
{
	if (field->type == PROTOBUF_C_TYPE_STRING)
		return (*(char **)member = copy_bytes(arena, item->value, item->end, 1)) != NULL;
	if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
		struct slice bytes = {(const char *)item->value, item->number};
		return (*(ProtobufCMessage **)member = codec_decode(field->descriptor, bytes, arena)) != NULL;
	}
	if (field->type == PROTOBUF_C_TYPE_BYTES) {
		ProtobufCBinaryData *bytes = member;
		bytes->len = item->number;
		bytes->data = bytes->len != 0 ? copy_bytes(arena, item->value, item->end, 0) : NULL;
		return bytes->len == 0 || bytes->data != NULL;
	}
	store_number(field->type, member, item->number);
	return true;
}

/* The number of elements that a repeated field has from `at` on. Without a field it counts the unknown fields. */
static size_t count_elements(const ProtobufCMessageDescriptor *type, const ProtobufCFieldDescriptor *field,
                             const uint8_t *at, const uint8_t *end)
{
	size_t count = 0;
	while (at < end) {
		struct item item = take_item(&at);
		if (field != NULL ? item.tag != field->id : codec_field(type, item.tag) != NULL)
			continue;
		if (field == NULL || item.wire_type == codec_wire_type(field->type))
			count++;
		else
			for (; item.value < item.end; count++)
				take_number(&item.value, codec_wire_type(field->type));
	}
	return count;
}

/* `rest` is the message from this item on. The first element allocates the whole list. */
static bool store_elements(struct arena *arena, ProtobufCMessage *message, const ProtobufCFieldDescriptor *field,
                           const struct item *item, const uint8_t *rest, const uint8_t *end)
{
	size_t *count = member_at(message, field->quantifier_offset);
	char **elements = member_at(message, field->offset);
	size_t size = member_size(field->type);
	unsigned wire_type = codec_wire_type(field->type);
	if (item->wire_type != wire_type && item->number == 0)
		return true;
	if (*count == 0)
		*elements = arena_try(arena, size * count_elements(message->descriptor, field, rest, end));
	if (*elements == NULL)
		return false;
	if (item->wire_type == wire_type)
		return store_value(arena, field, item, *elements + size * (*count)++);
	for (const uint8_t *at = item->value; at < item->end;)
		store_number(field->type, *elements + size * (*count)++, take_number(&at, wire_type));
	return true;
}

/* Unknown fields are kept, so that a node forwards a request of a newer client whole. */
static bool store_unknown(struct arena *arena, ProtobufCMessage *message, const struct item *item, const uint8_t *rest,
                          const uint8_t *end)
{
	if (message->n_unknown_fields == 0)
		message->unknown_fields = arena_try(
			arena, sizeof *message->unknown_fields * count_elements(message->descriptor, NULL, rest, end));
	uint8_t *data = copy_bytes(arena, item->raw, item->end, 0);
	if (message->unknown_fields == NULL || data == NULL)
		return false;
	message->unknown_fields[message->n_unknown_fields++] = (ProtobufCMessageUnknownField){
		item->tag, (ProtobufCWireType)item->wire_type, (size_t)(item->end - item->raw), data};
	return true;
}

ProtobufCMessage *codec_decode(const ProtobufCMessageDescriptor *type, struct slice bytes, struct arena *arena)
{
	ProtobufCMessage *message = arena_try(arena, type->sizeof_message);
	if (message == NULL)
		return NULL;
	type->message_init(message);
	if (bytes.size == 0)
		return message;
	const uint8_t *at = (const uint8_t *)bytes.data;
	const uint8_t *end = at + bytes.size;
	bool stored = true;
	while (at < end && stored) {
		const uint8_t *rest = at;
		struct item item = take_item(&at);
		const ProtobufCFieldDescriptor *field = codec_field(type, item.tag);
		if (field == NULL) {
			stored = store_unknown(arena, message, &item, rest, end);
		} else if (field->label == PROTOBUF_C_LABEL_REPEATED) {
			stored = store_elements(arena, message, field, &item, rest, end);
		} else {
			if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0)
				*(uint32_t *)member_at(message, field->quantifier_offset) = field->id;
			stored = store_value(arena, field, &item, member_at(message, field->offset));
		}
	}
	return stored ? message : NULL;
}
