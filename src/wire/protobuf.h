/* Private to src/wire. Encodes and decodes the structs that protoc-c generates, using their descriptors. The results
 * equal those of protobuf-c's own functions, which take several times as long: they visit each member of a `oneof` in
 * a function call, compute every size before encoding, and build a list of all fields before decoding. */
#ifndef CLUSTERD_WIRE_PROTOBUF_H
#define CLUSTERD_WIRE_PROTOBUF_H

#include "base/arena.h"
#include "base/buffer.h"

#include <protobuf-c/protobuf-c.h>

unsigned protobuf_wire_type(ProtobufCType type);
/* Returns NULL if the type has no field with this number. */
static inline const ProtobufCFieldDescriptor *protobuf_field(const ProtobufCMessageDescriptor *type, uint32_t number)
{
	if (number - 1 < type->n_fields && type->fields[number - 1].id == number) /* most types count from 1 */
		return &type->fields[number - 1];
	return protobuf_c_message_descriptor_get_field(type, number);
}

void protobuf_encode(struct buffer *out, const ProtobufCMessage *message);
/* `bytes` must have passed the checks of message.c, and contain no unknown field. Nothing in the result points into
 * them. Returns NULL if the arena's limit is reached. */
ProtobufCMessage *protobuf_decode(const ProtobufCMessageDescriptor *type, struct slice bytes, struct arena *arena);

#endif
