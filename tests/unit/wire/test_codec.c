/* Compares our encoder and decoder with protobuf-c, on random messages of the types of every frame and of the log. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/random.h"
#include "proto/log.pb-c.h"
#include "wire/codec.h"
#include "wire/message.h"

#define ROUNDS 1000
#define UNKNOWN_TAG 100000

static struct random generator = {1};

static void put_varint(struct buffer *out, uint64_t value)
{
	for (; value >= 0x80; value >>= 7)
		buffer_append_char(out, (char)(unsigned char)(value | 0x80));
	buffer_append_char(out, (char)value);
}

/* Zero, and numbers of every length, also those that are too large for their field. */
static void put_number(struct buffer *out, unsigned wire_type)
{
	uint64_t value = random_below(&generator, 4) == 0 ? 0 : random_next(&generator) >> random_below(&generator, 64);
	if (wire_type == PROTOBUF_C_WIRE_TYPE_VARINT)
		put_varint(out, value);
	else
		buffer_append(out, &value, wire_type == PROTOBUF_C_WIRE_TYPE_32BIT ? 4 : 8);
}

static void put_message(struct buffer *out, const ProtobufCMessageDescriptor *type);

static void put_field(struct buffer *out, const ProtobufCFieldDescriptor *field)
{
	static const size_t sizes[] = {0, 0, 1, 5, 5, 100, 127, 128, 300, 20000};
	unsigned wire_type = codec_wire_type(field->type);
	bool has_length = wire_type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED;
	bool packed = !has_length && field->label == PROTOBUF_C_LABEL_REPEATED && random_below(&generator, 2) == 0;
	put_varint(out, field->id << 3 | (packed ? PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED : wire_type));
	if (!has_length && !packed) {
		put_number(out, wire_type);
		return;
	}
	struct buffer value = BUFFER_EMPTY;
	size_t size = sizes[random_below(&generator, sizeof sizes / sizeof *sizes)];
	if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
		put_message(&value, field->descriptor);
	} else if (packed) {
		for (size_t i = 0; i < size % 30; i++)
			put_number(&value, wire_type);
	} else {
		memset(buffer_reserve(&value, size), 'a' + (int)random_below(&generator, 26), size);
		value.size = size;
	}
	put_varint(out, value.size);
	buffer_append_slice(out, buffer_slice(&value));
	buffer_finish(&value);
}

/* Fields come in any order, so the elements of a list need not be adjacent. */
static void put_message(struct buffer *out, const ProtobufCMessageDescriptor *type)
{
	static const ProtobufCType unknown_types[] = {PROTOBUF_C_TYPE_UINT64, PROTOBUF_C_TYPE_FIXED32,
	                                              PROTOBUF_C_TYPE_FIXED64, PROTOBUF_C_TYPE_BYTES};
	bool used[256] = {false};
	bool chosen = false;
	for (uint64_t left = random_below(&generator, 9); left > 0; left--) {
		size_t index = random_below(&generator, type->n_fields + 1);
		if (index == type->n_fields) {
			put_field(out, &(ProtobufCFieldDescriptor){.id = UNKNOWN_TAG,
			                                           .type = unknown_types[random_below(&generator, 4)]});
			continue;
		}
		const ProtobufCFieldDescriptor *field = &type->fields[index];
		bool in_oneof = (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
		if (used[index] || (in_oneof && chosen))
			continue;
		used[index] = field->label != PROTOBUF_C_LABEL_REPEATED;
		chosen = chosen || in_oneof;
		put_field(out, field);
	}
}

static void pack(struct buffer *out, const ProtobufCMessage *message)
{
	char *to = buffer_reserve(out, protobuf_c_message_get_packed_size(message));
	out->size += protobuf_c_message_pack(message, (uint8_t *)to);
}

static void compare(const ProtobufCMessageDescriptor *type)
{
	struct buffer input = BUFFER_EMPTY, expected = BUFFER_EMPTY, decoded = BUFFER_EMPTY, encoded = BUFFER_EMPTY;
	struct arena arena = {0};
	ProtobufCMessage *ours;
	put_message(&input, type);
	assert_int_equal(message_unpack(type, buffer_slice(&input), &arena, &ours, NULL), 0);
	ProtobufCMessage *theirs = protobuf_c_message_unpack(type, NULL, input.size, (const uint8_t *)input.data);
	assert_non_null(theirs);
	pack(&expected, theirs);
	pack(&decoded, ours);
	message_append(&encoded, theirs);
	assert_true(slice_equal(buffer_slice(&decoded), buffer_slice(&expected)));
	assert_true(slice_equal(buffer_slice(&encoded), buffer_slice(&expected)));

	struct arena small = {.limit = 1 + random_below(&generator, arena.used)};
	if (small.limit + 16 <= arena.used)
		assert_null(codec_decode(type, buffer_slice(&input), &small));
	protobuf_c_message_free_unpacked(theirs, NULL);
	arena_finish(&small);
	arena_finish(&arena);
	buffer_finish(&input);
	buffer_finish(&expected);
	buffer_finish(&decoded);
	buffer_finish(&encoded);
}

static void frames_are_coded_as_by_protobuf_c(void **state)
{
	(void)state;
	for (int frame = 1; frame < FRAME_TYPE_END; frame++) {
		const ProtobufCMessageDescriptor *type = message_of_frame((enum frame_type)frame);
		for (int i = 0; i < ROUNDS && type != NULL; i++)
			compare(type);
	}
}

static void entries_are_coded_as_by_protobuf_c(void **state)
{
	(void)state;
	for (int i = 0; i < 5 * ROUNDS; i++)
		compare(&clusterd__log__entry__descriptor);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(frames_are_coded_as_by_protobuf_c),
		cmocka_unit_test(entries_are_coded_as_by_protobuf_c),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
