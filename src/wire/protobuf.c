/* The proto3 encoding, in one pass in each direction. See protobuf.h. */
#include "wire/protobuf.h"

#include <assert.h>

#define VARINT_MAX 10

/* How each type is stored in a struct, and on the wire. */
static const struct {
	uint8_t size;
	uint8_t wire_type;
} types[] = {
	[PROTOBUF_C_TYPE_INT32] = {4, PROTOBUF_C_WIRE_TYPE_VARINT},
	[PROTOBUF_C_TYPE_SINT32] = {4, PROTOBUF_C_WIRE_TYPE_VARINT},
	[PROTOBUF_C_TYPE_UINT32] = {4, PROTOBUF_C_WIRE_TYPE_VARINT},
	[PROTOBUF_C_TYPE_ENUM] = {4, PROTOBUF_C_WIRE_TYPE_VARINT},
	[PROTOBUF_C_TYPE_BOOL] = {sizeof(protobuf_c_boolean), PROTOBUF_C_WIRE_TYPE_VARINT},
	[PROTOBUF_C_TYPE_INT64] = {8, PROTOBUF_C_WIRE_TYPE_VARINT},
	[PROTOBUF_C_TYPE_SINT64] = {8, PROTOBUF_C_WIRE_TYPE_VARINT},
	[PROTOBUF_C_TYPE_UINT64] = {8, PROTOBUF_C_WIRE_TYPE_VARINT},
	[PROTOBUF_C_TYPE_FIXED32] = {4, PROTOBUF_C_WIRE_TYPE_32BIT},
	[PROTOBUF_C_TYPE_SFIXED32] = {4, PROTOBUF_C_WIRE_TYPE_32BIT},
	[PROTOBUF_C_TYPE_FLOAT] = {4, PROTOBUF_C_WIRE_TYPE_32BIT},
	[PROTOBUF_C_TYPE_FIXED64] = {8, PROTOBUF_C_WIRE_TYPE_64BIT},
	[PROTOBUF_C_TYPE_SFIXED64] = {8, PROTOBUF_C_WIRE_TYPE_64BIT},
	[PROTOBUF_C_TYPE_DOUBLE] = {8, PROTOBUF_C_WIRE_TYPE_64BIT},
	[PROTOBUF_C_TYPE_STRING] = {sizeof(char *), PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED},
	[PROTOBUF_C_TYPE_BYTES] = {sizeof(ProtobufCBinaryData), PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED},
	[PROTOBUF_C_TYPE_MESSAGE] = {sizeof(ProtobufCMessage *), PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED},
};

unsigned protobuf_wire_type(ProtobufCType type)
{
	return types[type].wire_type;
}

/* --- encoding ----------------------------------------------------------------------------------------------------- */

static inline uint8_t *write_varint(uint8_t *at, uint64_t value)
{
	for (; value >= 0x80; value >>= 7)
		*at++ = (uint8_t)(value | 0x80);
	*at++ = (uint8_t)value;
	return at;
}

/* Returns the end of the buffer, with room for a tag and one number. */
static inline uint8_t *room(struct buffer *out)
{
	if (out->capacity - out->size < 2 * (size_t)VARINT_MAX)
		buffer_reserve(out, 2 * (size_t)VARINT_MAX);
	return (uint8_t *)out->data + out->size;
}

static inline void advance(struct buffer *out, const uint8_t *end)
{
	out->size = (size_t)(end - (const uint8_t *)out->data);
}

static inline uint8_t *write_tag(struct buffer *out, uint32_t number, unsigned wire_type)
{
	return write_varint(room(out), (uint64_t)number << 3 | wire_type);
}

static inline uint64_t load_number(ProtobufCType type, const void *member)
{
	uint64_t wide;
	uint32_t narrow;
	if (types[type].size == sizeof wide) {
		memcpy(&wide, member, sizeof wide);
		return wide;
	}
	memcpy(&narrow, member, sizeof narrow);
	return narrow;
}

static inline uint8_t *write_number(uint8_t *at, ProtobufCType type, uint64_t value)
{
	if (types[type].wire_type != PROTOBUF_C_WIRE_TYPE_VARINT) {
		for (unsigned i = 0; i < types[type].size; i++, value >>= 8)
			*at++ = (uint8_t)value;
		return at;
	}
	if (type == PROTOBUF_C_TYPE_INT32 || type == PROTOBUF_C_TYPE_SINT32 || type == PROTOBUF_C_TYPE_ENUM)
		value = (uint64_t)(int64_t)(int32_t)value;
	if (type == PROTOBUF_C_TYPE_SINT32 || type == PROTOBUF_C_TYPE_SINT64)
		value = value << 1 ^ -(value >> 63);
	return write_varint(at, type == PROTOBUF_C_TYPE_BOOL ? value != 0 : value);
}

/* Starts a field whose length is not known yet, and leaves one byte for it. Returns the offset of the contents. */
static size_t open_field(struct buffer *out, uint32_t number)
{
	advance(out, write_tag(out, number, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED) + 1);
	return out->size;
}

static void close_field(struct buffer *out, size_t start)
{
	uint8_t length[VARINT_MAX];
	size_t size = out->size - start;
	if (size < 0x80) {
		out->data[start - 1] = (char)size;
		return;
	}
	size_t more = (size_t)(write_varint(length, size) - length) - 1;
	buffer_reserve(out, more);
	memmove(out->data + start + more, out->data + start, size);
	memcpy(out->data + start - 1, length, more + 1);
	out->size += more;
}

static void encode_bytes(struct buffer *out, uint32_t number, const void *data, size_t size)
{
	advance(out, write_varint(write_tag(out, number, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED), size));
	buffer_append(out, data, size);
}

static void encode_value(struct buffer *out, const ProtobufCFieldDescriptor *field, const void *member)
{
	if (field->type == PROTOBUF_C_TYPE_BYTES) {
		const ProtobufCBinaryData *bytes = member;
		encode_bytes(out, field->id, bytes->data, bytes->len);
	} else if (field->type == PROTOBUF_C_TYPE_STRING) {
		const char *string = *(const char *const *)member;
		encode_bytes(out, field->id, string, string != NULL ? strlen(string) : 0);
	} else if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
		const ProtobufCMessage *message = *(const ProtobufCMessage *const *)member;
		size_t start = open_field(out, field->id);
		if (message != NULL)
			protobuf_encode(out, message);
		close_field(out, start);
	} else {
		uint8_t *at = write_tag(out, field->id, types[field->type].wire_type);
		advance(out, write_number(at, field->type, load_number(field->type, member)));
	}
}

static void encode_repeated(struct buffer *out, const ProtobufCFieldDescriptor *field, const char *array, size_t count)
{
	size_t size = types[field->type].size;
	if ((field->flags & PROTOBUF_C_FIELD_FLAG_PACKED) == 0) {
		for (size_t i = 0; i < count; i++)
			encode_value(out, field, array + i * size);
	} else if (count != 0) {
		size_t start = open_field(out, field->id);
		for (size_t i = 0; i < count; i++)
			advance(out, write_number(room(out), field->type, load_number(field->type, array + i * size)));
		close_field(out, start);
	}
}

/* A field with its default value is left out, unless it is the chosen member of a `oneof`. */
static inline bool is_present(const ProtobufCFieldDescriptor *field, const void *member, bool chosen)
{
	if (field->type == PROTOBUF_C_TYPE_MESSAGE)
		return *(const void *const *)member != NULL;
	if (field->type == PROTOBUF_C_TYPE_STRING) {
		const char *string = *(const char *const *)member;
		return string != NULL && (chosen ? string != field->default_value : *string != '\0');
	}
	if (field->type == PROTOBUF_C_TYPE_BYTES)
		return chosen || ((const ProtobufCBinaryData *)member)->len != 0;
	return chosen || load_number(field->type, member) != 0;
}

void protobuf_encode(struct buffer *out, const ProtobufCMessage *message)
{
	const ProtobufCFieldDescriptor *field = message->descriptor->fields;
	for (unsigned left = message->descriptor->n_fields; left > 0; left--, field++) {
		const void *quantifier = (const char *)message + field->quantifier_offset;
		bool oneof = (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
		if (oneof && *(const uint32_t *)quantifier != field->id)
			continue;
		const void *member = (const char *)message + field->offset;
		if (field->label == PROTOBUF_C_LABEL_REPEATED)
			encode_repeated(out, field, *(const char *const *)member, *(const size_t *)quantifier);
		else if (is_present(field, member, oneof))
			encode_value(out, field, member);
	}
	/* A request from a newer client is forwarded whole. */
	for (unsigned i = 0; i < message->n_unknown_fields; i++) {
		const ProtobufCMessageUnknownField *unknown = &message->unknown_fields[i];
		advance(out, write_tag(out, unknown->tag, unknown->wire_type));
		buffer_append(out, unknown->data, unknown->len);
	}
}

/* --- decoding ----------------------------------------------------------------------------------------------------- */

static inline uint64_t read_varint(const uint8_t **at)
{
	uint64_t value = *(*at)++;
	if (value < 0x80)
		return value;
	value &= 0x7F;
	for (unsigned shift = 7;; shift += 7) {
		uint8_t byte = *(*at)++;
		value |= (uint64_t)(byte & 0x7F) << shift;
		if (byte < 0x80)
			return value;
	}
}

/* Reads a number, or the length of a value that has one. */
static inline uint64_t read_number(const uint8_t **at, unsigned wire_type)
{
	if (wire_type != PROTOBUF_C_WIRE_TYPE_32BIT && wire_type != PROTOBUF_C_WIRE_TYPE_64BIT)
		return read_varint(at);
	uint64_t value = 0;
	for (unsigned shift = 0; shift < (wire_type == PROTOBUF_C_WIRE_TYPE_32BIT ? 32 : 64); shift += 8)
		value |= (uint64_t) * (*at)++ << shift;
	return value;
}

static inline void store_number(ProtobufCType type, void *member, uint64_t value)
{
	if (type == PROTOBUF_C_TYPE_BOOL)
		value = value != 0;
	if (type == PROTOBUF_C_TYPE_SINT32)
		value = (uint32_t)value;
	if (type == PROTOBUF_C_TYPE_SINT32 || type == PROTOBUF_C_TYPE_SINT64)
		value = value >> 1 ^ -(value & 1);
	uint32_t narrow = (uint32_t)value;
	if (types[type].size == sizeof value)
		memcpy(member, &value, sizeof value);
	else
		memcpy(member, &narrow, sizeof narrow);
}

/* Returns false if the arena's limit is reached, as do the functions below. */
static inline bool decode_value(const ProtobufCFieldDescriptor *field, void *member, const uint8_t **at,
                                struct arena *arena)
{
	uint64_t value = read_number(at, types[field->type].wire_type);
	if (types[field->type].wire_type != PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED) {
		store_number(field->type, member, value);
		return true;
	}
	struct slice bytes = {(const char *)*at, (size_t)value};
	*at += bytes.size;
	if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
		*(ProtobufCMessage **)member = protobuf_decode(field->descriptor, bytes, arena);
		return *(ProtobufCMessage **)member != NULL;
	}
	bool string = field->type == PROTOBUF_C_TYPE_STRING;
	char *copy = NULL;
	if (string || bytes.size != 0) {
		copy = arena_try(arena, bytes.size + string); /* cleared, which terminates a string */
		if (copy == NULL)
			return false;
		memcpy(copy, bytes.data, bytes.size);
	}
	if (string)
		*(char **)member = copy;
	else
		*(ProtobufCBinaryData *)member = (ProtobufCBinaryData){bytes.size, (uint8_t *)copy};
	return true;
}

/* Counts the elements of a repeated field from the tag at `at` to the end of the message. */
static size_t count_elements(const ProtobufCFieldDescriptor *field, const uint8_t *at, const uint8_t *end)
{
	unsigned element_type = types[field->type].wire_type;
	size_t count = 0;
	while (at < end) {
		uint64_t tag = read_varint(&at);
		uint64_t value = read_number(&at, tag & 7);
		const uint8_t *next = (tag & 7) == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED ? at + value : at;
		if (tag >> 3 == field->id && (tag & 7) == element_type) {
			count++;
		} else if (tag >> 3 == field->id) {
			for (; at < next; count++)
				read_number(&at, element_type);
		}
		at = next;
	}
	return count;
}

/* Decodes one element, or one packed run of them. `*at` is at the tag. */
static bool decode_repeated(const ProtobufCFieldDescriptor *field, char *message, const uint8_t **at,
                            const uint8_t *end, struct arena *arena)
{
	size_t *count = (size_t *)(void *)(message + field->quantifier_offset);
	char **array = (char **)(void *)(message + field->offset);
	size_t size = types[field->type].size;
	size_t total = *array == NULL ? count_elements(field, *at, end) : 0;
	if (total != 0) {
		*array = arena_try(arena, total * size);
		if (*array == NULL)
			return false;
	}
	if ((read_varint(at) & 7) == types[field->type].wire_type)
		return decode_value(field, *array + (*count)++ * size, at, arena);
	size_t length = (size_t)read_varint(at);
	for (const uint8_t *last = *at + length; *at < last;)
		store_number(field->type, *array + (*count)++ * size, read_number(at, types[field->type].wire_type));
	return true;
}

ProtobufCMessage *protobuf_decode(const ProtobufCMessageDescriptor *type, struct slice bytes, struct arena *arena)
{
	ProtobufCMessage *message = arena_try(arena, type->sizeof_message);
	if (message == NULL)
		return NULL;
	type->message_init(message);
	if (bytes.size == 0)
		return message;
	const uint8_t *at = (const uint8_t *)bytes.data;
	const uint8_t *end = at + bytes.size;
	while (at < end) {
		const uint8_t *tag = at;
		const ProtobufCFieldDescriptor *field = protobuf_field(type, (uint32_t)(read_varint(&at) >> 3));
		assert(field != NULL);
		if (field->label == PROTOBUF_C_LABEL_REPEATED) {
			if (!decode_repeated(field, (char *)message, &tag, end, arena))
				return NULL;
			at = tag;
			continue;
		}
		if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0)
			memcpy((char *)message + field->quantifier_offset, &field->id, sizeof field->id);
		if (!decode_value(field, (char *)message + field->offset, &at, arena))
			return NULL;
	}
	return message;
}
