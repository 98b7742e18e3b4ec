/* Converts between slices and the byte strings of protobuf-c, without copying. */
#ifndef CLUSTERD_WIRE_BYTES_H
#define CLUSTERD_WIRE_BYTES_H

#include "base/slice.h"

#include <protobuf-c/protobuf-c.h>

#include <stdint.h>

static inline ProtobufCBinaryData to_bytes(struct slice slice)
{
	return (ProtobufCBinaryData){slice.size, (uint8_t *)(uintptr_t)slice.data};
}

/* The result's data is never NULL. */
static inline struct slice to_slice(ProtobufCBinaryData data)
{
	return data.len != 0 ? (struct slice){(const char *)data.data, data.len} : SLICE("");
}

#endif
