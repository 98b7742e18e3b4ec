/* The encoder and decoder of protobuf.h. Both follow protobuf-c's descriptors, and support proto3 only. */
#include "wire/protobuf.h"

#include <endian.h>

#define VARINT PROTOBUF_C_WIRE_TYPE_VARINT
#define FOUR_BYTES PROTOBUF_C_WIRE_TYPE_32BIT
#define EIGHT_BYTES PROTOBUF_C_WIRE_TYPE_64BIT
#define PREFIXED PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED
#define VARINT_MAX 10 /* bytes */
#define ALWAYS_INLINE inline __attribute__((always_inline))
#define AT(type, base, offset) ((type *)((uintptr_t)(base) + (offset)))

/* int32, sint32, sfixed32, int64, sint64, sfixed64, uint32, fixed32, uint64, fixed64, float, double, bool, enum, string,
 * bytes, message */
const uint8_t protobuf_wire_types[] = {VARINT, VARINT,     FOUR_BYTES, VARINT,      VARINT,     EIGHT_BYTES,
                                       VARINT, FOUR_BYTES, VARINT,     EIGHT_BYTES, FOUR_BYTES, EIGHT_BYTES,
                                       VARINT, VARINT,     PREFIXED,   PREFIXED,    PREFIXED};
static const uint8_t sizes[] = {
	4, 4, 4, 8, 8, 8, 4, 4, 8, 8, 4, 8, 4, 4, sizeof(char *), sizeof(ProtobufCBinaryData), sizeof(void *)};

/* --- encoding ------------------------------------------------------------------------------------------------------ */

static inline size_t write_varint(char *to, uint64_t value)
{
	size_t size = 0;
	for (; value >= 0x80; value >>= 7)
		to[size++] = (char)(value | 0x80);
	to[size] = (char)value;
	return size + 1;
}

static inline void put_varint(struct buffer *out, uint64_t value)
{
	char *to = out->capacity - out->size >= VARINT_MAX ? out->data + out->size : buffer_reserve(out, VARINT_MAX);
	out->size += write_varint(to, value);
}

/* One byte at `start` - 1 was left for the length of what follows it. A longer length moves those bytes. */
static void put_length_before(struct buffer *out, size_t start)
{
	char length[VARINT_MAX];
	size_t more = write_varint(length, out->size - start) - 1;
	if (more != 0) {
		buffer_reserve(out, more);
		memmove(out->data + start + more, out->data + start, out->size - start);
		memcpy(out->data + start, length + 1, more);
		out->size += more;
	}
	out->data[start - 1] = length[0];
}

static ALWAYS_INLINE void put_number(struct buffer *out, ProtobufCType type, const void *from)
{
	uint64_t value = sizes[type] == 4 ? *(const uint32_t *)from : *(const uint64_t *)from;
	if (type == PROTOBUF_C_TYPE_INT32 || type == PROTOBUF_C_TYPE_SINT32 || type == PROTOBUF_C_TYPE_ENUM)
		value = (uint64_t)(int64_t)(int32_t)value;
	if (type == PROTOBUF_C_TYPE_SINT32 || type == PROTOBUF_C_TYPE_SINT64)
		value = value << 1 ^ -(value >> 63);
	if (protobuf_wire_types[type] == VARINT) {
		put_varint(out, type == PROTOBUF_C_TYPE_BOOL ? value != 0 : value);
		return;
	}
	value = htole64(value);
	buffer_append(out, &value, sizes[type]);
}

static ALWAYS_INLINE void put_value(struct buffer *out, const ProtobufCFieldDescriptor *field, const void *from)
{
	put_varint(out, field->id << 3 | protobuf_wire_types[field->type]);
	if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
		put_varint(out, 0);
		size_t start = out->size;
		if (*(void *const *)from != NULL)
			protobuf_encode(out, *(void *const *)from);
		put_length_before(out, start);
	} else if (field->type == PROTOBUF_C_TYPE_BYTES) {
		const ProtobufCBinaryData *bytes = from;
		put_varint(out, bytes->len);
		buffer_append(out, bytes->data, bytes->len);
	} else if (field->type == PROTOBUF_C_TYPE_STRING) {
		const char *string = *(char *const *)from;
		size_t size = string != NULL ? strlen(string) : 0;
		put_varint(out, size);
		buffer_append(out, string, size);
	} else {
		put_number(out, field->type, from);
	}
}

static void put_repeated(struct buffer *out, const ProtobufCFieldDescriptor *field, const char *items, size_t count)
{
	if (count != 0 && (field->flags & PROTOBUF_C_FIELD_FLAG_PACKED) != 0) {
		put_varint(out, field->id << 3 | PREFIXED);
		put_varint(out, 0);
		size_t start = out->size;
		for (size_t i = 0; i < count; i++)
			put_number(out, field->type, items + i * sizes[field->type]);
		put_length_before(out, start);
		return;
	}
	for (size_t i = 0; i < count; i++)
		put_value(out, field, items + i * sizes[field->type]);
}

static inline bool is_default(ProtobufCType type, const void *from)
{
	if (type == PROTOBUF_C_TYPE_STRING)
		return *(char *const *)from == NULL || **(char *const *)from == '\0';
	if (type == PROTOBUF_C_TYPE_BYTES)
		return ((const ProtobufCBinaryData *)from)->len == 0;
	if (type == PROTOBUF_C_TYPE_MESSAGE)
		return *(void *const *)from == NULL;
	return sizes[type] == 4 ? *(const uint32_t *)from == 0 : *(const uint64_t *)from == 0;
}

void protobuf_encode(struct buffer *out, const ProtobufCMessage *message)
{
	const ProtobufCFieldDescriptor *field = message->descriptor->fields;
	for (unsigned left = message->descriptor->n_fields; left > 0; left--, field++) {
		bool oneof = (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
		if (oneof && *AT(uint32_t, message, field->quantifier_offset) != field->id)
			continue;
		const void *from = AT(void, message, field->offset);
		if (field->label == PROTOBUF_C_LABEL_REPEATED)
			put_repeated(out, field, *(void *const *)from, *AT(size_t, message, field->quantifier_offset));
		else if (!is_default(field->type, from) || (oneof && field->type != PROTOBUF_C_TYPE_MESSAGE))
			put_value(out, field, from);
	}
	for (unsigned i = 0; i < message->n_unknown_fields; i++) {
		const ProtobufCMessageUnknownField *unknown = &message->unknown_fields[i];
		put_varint(out, unknown->tag << 3 | unknown->wire_type);
		buffer_append(out, unknown->data, unknown->len);
	}
}

/* --- decoding ------------------------------------------------------------------------------------------------------ */

/* Returns the number, or the length of a prefixed value, and moves `at` behind it. */
static inline uint64_t take_number(const char **at, unsigned wire_type)
{
	uint64_t value = 0;
	if (wire_type == FOUR_BYTES || wire_type == EIGHT_BYTES) {
		size_t size = wire_type == FOUR_BYTES ? 4 : 8;
		memcpy(&value, *at, size);
		*at += size;
		return le64toh(value);
	}
	for (unsigned shift = 0;; shift += 7) {
		unsigned char byte = (unsigned char)*(*at)++;
		value |= (uint64_t)(byte & 0x7F) << shift;
		if (byte < 0x80)
			return value;
	}
}

/* The arena clears its memory, so a copy with one byte more is terminated. */
static void *copy(struct arena *arena, const void *from, size_t size, size_t room)
{
	void *to = arena_try(arena, room);
	return to != NULL && size != 0 ? memcpy(to, from, size) : to;
}

/* Returns an array with room for one more item. Its capacity is always the next power of two. */
static void *grown(struct arena *arena, void *items, size_t count, size_t size)
{
	return (count & (count - 1)) != 0 ? items
	                                  : copy(arena, items, count * size, (count != 0 ? 2 * count : 1) * size);
}

static ALWAYS_INLINE bool take_value(const char **at, const ProtobufCFieldDescriptor *field, ProtobufCMessage *message,
                                     struct arena *arena)
{
	ProtobufCType type = field->type;
	void *to = AT(void, message, field->offset);
	if (field->label == PROTOBUF_C_LABEL_REPEATED) {
		size_t *count = AT(size_t, message, field->quantifier_offset);
		char *items = *(void **)to = grown(arena, *(void **)to, *count, sizes[type]);
		if (items == NULL)
			return false;
		to = items + (*count)++ * sizes[type];
	} else if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
		*AT(uint32_t, message, field->quantifier_offset) = field->id;
	}
	uint64_t value = take_number(at, protobuf_wire_types[type]);
	if (protobuf_wire_types[type] == PREFIXED) {
		struct slice bytes = {*at, (size_t)value};
		*at += bytes.size;
		if (type == PROTOBUF_C_TYPE_MESSAGE)
			return (*(void **)to = protobuf_decode(field->descriptor, bytes, arena)) != NULL;
		if (type == PROTOBUF_C_TYPE_STRING)
			return (*(void **)to = copy(arena, bytes.data, bytes.size, bytes.size + 1)) != NULL;
		ProtobufCBinaryData *data = to;
		data->len = bytes.size;
		return bytes.size == 0 || (data->data = copy(arena, bytes.data, bytes.size, bytes.size)) != NULL;
	}
	if (type == PROTOBUF_C_TYPE_SINT32 || type == PROTOBUF_C_TYPE_SINT64)
		value = (type == PROTOBUF_C_TYPE_SINT32 ? (uint32_t)value : value) >> 1 ^ -(value & 1);
	if (sizes[type] == 4)
		*(uint32_t *)to = type == PROTOBUF_C_TYPE_BOOL ? value != 0 : (uint32_t)value;
	else
		*(uint64_t *)to = value;
	return true;
}

/* Unknown fields are kept, because a node forwards the requests of newer clients. */
static bool take_unknown(const char **at, uint64_t key, ProtobufCMessage *message, struct arena *arena)
{
	const char *start = *at;
	uint64_t length = take_number(at, key & 7);
	*at += (key & 7) == PREFIXED ? length : 0;
	size_t size = (size_t)(*at - start);
	ProtobufCMessageUnknownField unknown = {(uint32_t)(key >> 3), key & 7, size, copy(arena, start, size, size)};
	message->unknown_fields = grown(arena, message->unknown_fields, message->n_unknown_fields, sizeof unknown);
	if (unknown.data == NULL || message->unknown_fields == NULL)
		return false;
	message->unknown_fields[message->n_unknown_fields++] = unknown;
	return true;
}

ProtobufCMessage *protobuf_decode(const ProtobufCMessageDescriptor *type, struct slice bytes, struct arena *arena)
{
	ProtobufCMessage *message = arena_try(arena, type->sizeof_message);
	bool fits = message != NULL;
	if (fits)
		type->message_init(message);
	for (const char *at = bytes.data; fits && (size_t)(at - bytes.data) < bytes.size;) {
		uint64_t key = take_number(&at, VARINT);
		const ProtobufCFieldDescriptor *field = protobuf_field(type, key >> 3);
		if (field == NULL) {
			fits = take_unknown(&at, key, message, arena);
		} else if ((key & 7) == protobuf_wire_types[field->type]) {
			fits = take_value(&at, field, message, arena);
		} else { /* packed numbers */
			size_t size = (size_t)take_number(&at, VARINT);
			for (const char *end = at + size; fits && at < end;)
				fits = take_value(&at, field, message, arena);
		}
	}
	return fits ? message : NULL;
}
