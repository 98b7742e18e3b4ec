/* Converts between slices and the byte strings of protobuf-c, without copying. */
#ifndef CLUSTERD_RECORDS_BYTES_H
#define CLUSTERD_RECORDS_BYTES_H

#include "base/slice.h"

#include <protobuf-c/protobuf-c.h>

#include <stdint.h>

static inline ProtobufCBinaryData to_bytes(struct slice slice)
{
	return (ProtobufCBinaryData){slice.size, (uint8_t *)(uintptr_t)slice.data};
}

#define BYTES(literal) to_bytes(SLICE(literal))

static inline ProtobufCBinaryData bytes_of(const char *string)
{
	return to_bytes(slice_of(string));
}

/* The result's data is never NULL. */
static inline struct slice to_slice(ProtobufCBinaryData data)
{
	return data.len != 0 ? (struct slice){(const char *)data.data, data.len} : SLICE("");
}

#endif
