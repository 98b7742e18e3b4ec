/* Compares our protobuf encoder and decoder with protobuf-c's, on random messages of every type that is sent. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/random.h"
#include "proto/gossip.pb-c.h"
#include "proto/log.pb-c.h"
#include "proto/stream.pb-c.h"
#include "proto/wire.pb-c.h"
#include "wire/message.h"

struct maker {
	struct random random;
	struct arena arena;
};

static ProtobufCMessage *make_message(struct maker *maker, const ProtobufCMessageDescriptor *type);

static size_t member_size(ProtobufCType type)
{
	switch (type) {
	case PROTOBUF_C_TYPE_BYTES:
		return sizeof(ProtobufCBinaryData);
	case PROTOBUF_C_TYPE_STRING:
	case PROTOBUF_C_TYPE_MESSAGE:
		return sizeof(void *);
	case PROTOBUF_C_TYPE_INT64:
	case PROTOBUF_C_TYPE_SINT64:
	case PROTOBUF_C_TYPE_SFIXED64:
	case PROTOBUF_C_TYPE_UINT64:
	case PROTOBUF_C_TYPE_FIXED64:
	case PROTOBUF_C_TYPE_DOUBLE:
		return 8;
	default:
		return 4;
	}
}

static void make_value(struct maker *maker, const ProtobufCFieldDescriptor *field, void *member)
{
	/* Around the sizes at which a length takes another byte. */
	static const size_t sizes[] = {0, 0, 1, 2, 5, 5, 20, 20, 122, 125, 126, 127, 128, 300, 16380, 16384};
	uint64_t number = random_next(&maker->random) >> random_below(&maker->random, 64);
	number = random_below(&maker->random, 4) == 0 ? -number : number;
	if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
		*(ProtobufCMessage **)member = make_message(maker, field->descriptor);
	} else if (field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_BYTES) {
		size_t size = sizes[random_below(&maker->random, sizeof sizes / sizeof *sizes)];
		char *text = memset(arena_alloc(&maker->arena, size + 1), (int)('a' + number % 26), size);
		if (field->type == PROTOBUF_C_TYPE_STRING)
			*(char **)member = text;
		else
			*(ProtobufCBinaryData *)member = (ProtobufCBinaryData){size, (uint8_t *)text};
	} else if (member_size(field->type) == 8) {
		*(uint64_t *)member = number;
	} else {
		*(uint32_t *)member = (uint32_t)number;
	}
}

static ProtobufCMessage *make_message(struct maker *maker, const ProtobufCMessageDescriptor *type)
{
	char *message = arena_alloc(&maker->arena, type->sizeof_message);
	protobuf_c_message_init(type, message);
	/* Fields are set in random order, so that every member of a `oneof` gets its turn. */
	for (unsigned i = 0; i < type->n_fields && i < 12; i++) {
		const ProtobufCFieldDescriptor *field = &type->fields[random_below(&maker->random, type->n_fields)];
		void *quantifier = message + field->quantifier_offset;
		if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0)
			*(uint32_t *)quantifier = field->id;
		if (field->label != PROTOBUF_C_LABEL_REPEATED) {
			make_value(maker, field, message + field->offset);
			continue;
		}
		size_t size = member_size(field->type);
		size_t count = random_below(&maker->random,
		                            (field->flags & PROTOBUF_C_FIELD_FLAG_PACKED) != 0 ? 40 : 4);
		char *array = arena_alloc(&maker->arena, count * size);
		for (size_t j = 0; j < count; j++)
			make_value(maker, field, array + j * size);
		*(size_t *)quantifier = count;
		*(char **)(void *)(message + field->offset) = array;
	}
	return (ProtobufCMessage *)(void *)message;
}

static struct slice library_pack(struct arena *arena, const ProtobufCMessage *message)
{
	char *bytes = arena_alloc(arena, protobuf_c_message_get_packed_size(message));
	return (struct slice){bytes, protobuf_c_message_pack(message, (uint8_t *)bytes)};
}

static void compare_type(const ProtobufCMessageDescriptor *type)
{
	struct maker maker = {.random = {type->sizeof_message}};
	struct buffer encoded = BUFFER_EMPTY;
	for (unsigned i = 0; i < 20 * type->n_fields; i++) {
		ProtobufCMessage *message = make_message(&maker, type);
		struct slice expected = library_pack(&maker.arena, message);
		message_append(&encoded, message);
		assert_true(slice_equal(buffer_slice(&encoded), expected));
		assert_int_equal(message_unpack_known(type, expected, &maker.arena, &message, NULL), 0);
		assert_true(protobuf_c_message_check(message));
		assert_true(slice_equal(library_pack(&maker.arena, message), expected));
		arena_finish(&maker.arena);
		buffer_finish(&encoded);
	}
}

static void random_messages_are_encoded_and_decoded_as_by_the_library(void **state)
{
	(void)state;
	for (int frame = 0; frame < FRAME_TYPE_END; frame++) {
		if (message_of_frame((enum frame_type)frame) != NULL)
			compare_type(message_of_frame((enum frame_type)frame));
	}
	compare_type(&clusterd__log__entry__descriptor);
	compare_type(&clusterd__gossip__message__descriptor);
	compare_type(&clusterd__stream__refusal__descriptor);
}

static void a_list_may_mix_packed_runs_and_single_numbers(void **state)
{
	(void)state;
	struct arena arena = {0};
	ProtobufCMessage *message;
	struct slice bytes = SLICE("\x0a\x00\x08\x01\x12\x01\x09\x0a\x03\x02\x80\x01\x08\x04");
	assert_int_equal(message_unpack(&clusterd__wire__presence__descriptor, bytes, &arena, &message, NULL), 0);
	const Clusterd__Wire__Presence *presence = (const Clusterd__Wire__Presence *)message;
	static const uint64_t sessions[] = {1, 2, 128, 4};
	assert_int_equal(presence->n_sessions, 4);
	assert_memory_equal(presence->sessions, sessions, sizeof sessions);
	assert_int_equal(presence->n_leases, 1);
	assert_int_equal(presence->leases[0], 9);
	arena_finish(&arena);
}

static void unknown_fields_are_encoded_again(void **state)
{
	(void)state;
	struct arena arena = {0};
	struct buffer encoded = BUFFER_EMPTY;
	ProtobufCMessage *message;
	struct slice bytes = SLICE("\x0a\x01\x07\xf8\x7f\x81\x01\xfa\x7f\x02hi");
	assert_int_equal(message_unpack(&clusterd__wire__presence__descriptor, bytes, &arena, &message, NULL), 0);
	message_append(&encoded, message);
	assert_true(slice_equal(buffer_slice(&encoded), bytes));
	arena_finish(&arena);
	buffer_finish(&encoded);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(random_messages_are_encoded_and_decoded_as_by_the_library),
		cmocka_unit_test(a_list_may_mix_packed_runs_and_single_numbers),
		cmocka_unit_test(unknown_fields_are_encoded_again),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
