/* Converts between protobuf-c's structs and bytes. The results equal those of protobuf-c, which spends
 * about 100 instructions on each field of a type, set or not. Every request and command would thus slow down all others. */
#ifndef CLUSTERD_WIRE_PROTOBUF_H
#define CLUSTERD_WIRE_PROTOBUF_H

#include "base/arena.h"
#include "base/buffer.h"

#include <protobuf-c/protobuf-c.h>

/* The wire type of a single value of each ProtobufCType. */
extern const uint8_t protobuf_wire_types[];

/* Returns NULL for an unknown field. */
static inline const ProtobufCFieldDescriptor *protobuf_field(const ProtobufCMessageDescriptor *type, uint64_t tag)
{
	if (tag - 1 < type->n_fields && type->fields[tag - 1].id == tag) /* most types count their fields from 1 */
		return &type->fields[tag - 1];
	return tag <= UINT32_MAX >> 3 ? protobuf_c_message_descriptor_get_field(type, (unsigned)tag) : NULL;
}

void protobuf_encode(struct buffer *out, const ProtobufCMessage *message);
/* The bytes must come from protobuf_encode, or pass message_check. Returns NULL at the limit of the arena. */
ProtobufCMessage *protobuf_decode(const ProtobufCMessageDescriptor *type, struct slice bytes, struct arena *arena);

#endif
