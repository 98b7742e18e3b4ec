/* Checks the request table and the handler table against the protobuf descriptor of Request. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/api/handlers.h"
#include "wire/request.h"

static const ProtobufCMessageDescriptor *const descriptor = &clusterd__wire__request__descriptor;

static bool is_body(const ProtobufCFieldDescriptor *field)
{
	return field != NULL && (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
}

static void every_type_has_a_row_in_both_tables(void **state)
{
	unsigned count = 0;
	(void)state;
	for (unsigned i = 0; i < descriptor->n_fields; i++) {
		const ProtobufCFieldDescriptor *field = &descriptor->fields[i];
		if (!is_body(field))
			continue;
		const struct request_type *type = request_type_find(field->id);
		if (type == NULL) {
			fail_msg("request %s has no row in src/wire/request_table.h", field->name);
			return;
		}
		if (request_handler_find(field->id) == NULL)
			fail_msg("request %s has no row in src/wire/request_table.h", field->name);
		assert_string_equal(type->name, field->name);
		assert_non_null(type->blocks);
		count++;
	}
	assert_true(count > 0);
}

static void rows_are_consistent(void **state)
{
	(void)state;
	for (uint32_t number = 0; number < 1000; number++) {
		const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(descriptor, number);
		const struct request_type *type = request_type_find(number);
		const struct request_handler *handler = request_handler_find(number);
		assert_int_equal(type != NULL, is_body(field));
		assert_int_equal(handler != NULL, is_body(field));
		if (type == NULL || handler == NULL)
			continue;
		if (type->kind == REQUEST_WRITE)
			assert_int_equal(type->route, ROUTE_LEADER);
		else
			assert_int_equal(handler->form, ANSWER_PLAIN);
		if (type->route == ROUTE_CONSISTENT || type->route == ROUTE_ANY_SERVER) {
			assert_int_equal(type->kind, REQUEST_READ);
			assert_true(handler->via == NULL);
		}
		if (type->route == ROUTE_NAMED_NODE) {
			const ProtobufCFieldDescriptor *node = protobuf_c_message_descriptor_get_field_by_name(
				field->descriptor, "node");
			assert_true(node != NULL && node->type == PROTOBUF_C_TYPE_UINT64);
		}
	}
}

static void the_named_node_is_read_from_the_body(void **state)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ReadOutput body = CLUSTERD__WIRE__READ_OUTPUT__INIT;
	(void)state;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_READ_OUTPUT;
	request.read_output = &body;
	assert_int_equal(request_named_node(&request), 0);
	body.node = UINT64_C(1) << 50;
	assert_int_equal(request_named_node(&request), UINT64_C(1) << 50);
}

static void an_unknown_type_has_a_fallback(void **state)
{
	const Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	(void)state;
	assert_string_equal(request_type_of(&request)->name, "unknown");
	assert_false(request_type_of(&request)->blocks(&request));
	assert_non_null(request_handler_of(&request)->handle);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_type_has_a_row_in_both_tables),
		cmocka_unit_test(rows_are_consistent),
		cmocka_unit_test(the_named_node_is_read_from_the_body),
		cmocka_unit_test(an_unknown_type_has_a_fallback),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
