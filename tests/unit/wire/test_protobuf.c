/* The project's encoder and decoder agree with protobuf-c, on random messages of every type. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/table.h"
#include "proto/gossip.pb-c.h"
#include "proto/log.pb-c.h"
#include "wire/message.h"

#define MESSAGES_PER_FIELD 20

static uint64_t draws;

static uint64_t draw(void)
{
	return table_mix(++draws);
}

static void append_varint(struct buffer *out, uint64_t value)
{
	for (; value >= 0x80; value >>= 7)
		buffer_append_char(out, (char)(value | 0x80));
	buffer_append_char(out, (char)value);
}

static unsigned append_number(struct buffer *out, ProtobufCType type)
{
	uint64_t value = draw() % 8 == 0 ? 0 : draw() >> draw() % 64;
	value = draw() % 8 == 0 ? ~value : value;
	if (type == PROTOBUF_C_TYPE_FIXED32 || type == PROTOBUF_C_TYPE_SFIXED32 || type == PROTOBUF_C_TYPE_FLOAT) {
		buffer_append(out, &value, 4);
		return PROTOBUF_C_WIRE_TYPE_32BIT;
	}
	if (type == PROTOBUF_C_TYPE_FIXED64 || type == PROTOBUF_C_TYPE_SFIXED64 || type == PROTOBUF_C_TYPE_DOUBLE) {
		buffer_append(out, &value, 8);
		return PROTOBUF_C_WIRE_TYPE_64BIT;
	}
	append_varint(out, value);
	return PROTOBUF_C_WIRE_TYPE_VARINT;
}

static void append_message(struct buffer *out, const ProtobufCMessageDescriptor *type);

/* Lengths take one, two or three bytes. Repeated numbers are packed or not, whatever their field prefers. */
/* NOLINTNEXTLINE(misc-no-recursion): no type is recursive */
static void append_field(struct buffer *out, const ProtobufCFieldDescriptor *field)
{
	static const size_t lengths[] = {0, 1, 7, 20, 120, 127, 128};
	struct buffer value = BUFFER_EMPTY;
	unsigned wire_type = PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED;
	if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
		append_message(&value, field->descriptor);
	} else if (field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_BYTES) {
		for (size_t left = draw() % 500 == 0 ? 16380 : lengths[draw() % 7]; left > 0; left--)
			buffer_append_char(&value,
			                   (char)(field->type == PROTOBUF_C_TYPE_BYTES ? draw() : 'a' + left % 26));
	} else if (field->label == PROTOBUF_C_LABEL_REPEATED && draw() % 2 == 0) {
		for (uint64_t left = draw() % 40; left > 0; left--)
			append_number(&value, field->type);
	} else {
		wire_type = append_number(&value, field->type);
	}
	append_varint(out, field->id << 3 | wire_type);
	if (wire_type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED)
		append_varint(out, value.size);
	buffer_append_slice(out, buffer_slice(&value));
	buffer_finish(&value);
}

/* Begins at any field, so the fields are not in order. Each type has at most one `oneof`. */
/* NOLINTNEXTLINE(misc-no-recursion): no type is recursive */
static void append_message(struct buffer *out, const ProtobufCMessageDescriptor *type)
{
	uint64_t first = draw() >> 1;
	bool chosen = false;
	for (unsigned i = 0; i < type->n_fields; i++) {
		const ProtobufCFieldDescriptor *field = &type->fields[(first + i) % type->n_fields];
		bool oneof = (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
		if (oneof && chosen)
			continue;
		for (uint64_t left = draw() % (field->label == PROTOBUF_C_LABEL_REPEATED ? 6 : 2); left > 0; left--) {
			append_field(out, field);
			chosen = chosen || oneof;
		}
	}
	while (draw() % 4 == 0) {
		const ProtobufCFieldDescriptor unknown = {.id = (uint32_t)(100000 + draw() % 3),
		                                          .type = (ProtobufCType)(draw() % PROTOBUF_C_TYPE_MESSAGE)};
		append_field(out, &unknown);
	}
}

static void assert_packs_to(const ProtobufCMessage *message, const struct buffer *expected)
{
	struct buffer packed = BUFFER_EMPTY;
	size_t size = protobuf_c_message_get_packed_size(message);
	assert_int_equal(size, expected->size);
	protobuf_c_message_pack(message, (uint8_t *)buffer_reserve(&packed, size));
	assert_memory_equal(packed.data, expected->data, size);
	buffer_finish(&packed);
}

static void compare_one(const ProtobufCMessageDescriptor *type)
{
	struct buffer input = BUFFER_EMPTY;
	struct buffer encoded = BUFFER_EMPTY;
	struct arena arena = {0};
	struct error error;
	ProtobufCMessage *ours;
	append_message(&input, type);
	ProtobufCMessage *theirs = protobuf_c_message_unpack(type, NULL, input.size, (const uint8_t *)input.data);
	assert_non_null(theirs);
	if (message_unpack(type, buffer_slice(&input), &arena, &ours, &error) != 0)
		fail_msg("%s", error.text);
	assert_true(protobuf_c_message_check(ours));
	message_append(&encoded, theirs);
	assert_packs_to(theirs, &encoded); /* the encoders agree */
	assert_packs_to(ours, &encoded);   /* the decoders agree */
	protobuf_c_message_free_unpacked(theirs, NULL);
	arena_finish(&arena);
	buffer_finish(&encoded);
	buffer_finish(&input);
}

static void compare(const ProtobufCMessageDescriptor *type)
{
	for (unsigned i = 0; type != NULL && i < MESSAGES_PER_FIELD * type->n_fields; i++)
		compare_one(type);
}

static void both_agree_with_protobuf_c(void **state)
{
	(void)state;
	compare(&clusterd__log__entry__descriptor);
	compare(&clusterd__gossip__message__descriptor);
	for (int type = FRAME_HELLO; type < FRAME_TYPE_END; type++)
		compare(message_of_frame((enum frame_type)type));
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(both_agree_with_protobuf_c)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
