/* Encodes and decodes the structs that protoc-c generates, with the same results as protobuf-c. That library visits every
 * field of a type twice for each direction, which is slow for types such as Request that use three fields of a hundred.
 * Only proto3 is supported. Private to src/wire; others use message.h. */
#ifndef CLUSTERD_WIRE_CODEC_H
#define CLUSTERD_WIRE_CODEC_H

#include "base/arena.h"
#include "base/buffer.h"

#include <protobuf-c/protobuf-c.h>

#include <stdint.h>

/* Appends the message to `out`. */
void codec_encode(struct buffer *out, const ProtobufCMessage *message);
/* `bytes` must have passed message_check. Returns NULL if the arena's limit is reached. */
ProtobufCMessage *codec_decode(const ProtobufCMessageDescriptor *type, struct slice bytes, struct arena *arena);

/* NULL if the type has no field with this number. */
static inline const ProtobufCFieldDescriptor *codec_field(const ProtobufCMessageDescriptor *type, uint64_t tag)
{
	if (tag - 1 < type->n_fields && type->fields[tag - 1].id == tag) /* most types count their fields from 1 */
		return &type->fields[tag - 1];
	return tag <= UINT32_MAX >> 3 ? protobuf_c_message_descriptor_get_field(type, (unsigned)tag) : NULL;
}

static inline unsigned codec_wire_type(ProtobufCType type)
{
	switch (type) {
	case PROTOBUF_C_TYPE_STRING:
	case PROTOBUF_C_TYPE_BYTES:
	case PROTOBUF_C_TYPE_MESSAGE:
		return PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED;
	case PROTOBUF_C_TYPE_FIXED32:
	case PROTOBUF_C_TYPE_SFIXED32:
	case PROTOBUF_C_TYPE_FLOAT:
		return PROTOBUF_C_WIRE_TYPE_32BIT;
	case PROTOBUF_C_TYPE_FIXED64:
	case PROTOBUF_C_TYPE_SFIXED64:
	case PROTOBUF_C_TYPE_DOUBLE:
		return PROTOBUF_C_WIRE_TYPE_64BIT;
	default:
		return PROTOBUF_C_WIRE_TYPE_VARINT;
	}
}

#endif
