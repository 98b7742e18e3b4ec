#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "client/streams/greeting.h"
#include "wire/message.h"

#include <stdio.h>

static struct greeting_config host;
static struct greeting_config guest;
static struct error error;
static const char *refused; /* what the guest was told */

static int set_up(void **state)
{
	(void)state;
	host = (struct greeting_config){.listens = true,
	                                .topic = "t",
	                                .kind = CLUSTERD__STREAM__KIND__KIND_STREAM,
	                                .schema = "Text",
	                                .life = 42,
	                                .name = ""};
	guest = (struct greeting_config){
		.topic = "t", .kind = CLUSTERD__STREAM__KIND__KIND_STREAM, .schema = "", .name = "me", .from = 9};
	refused = "";
	return 0;
}

/* From one to the other, `piece` bytes at a time; what is left over stays in `bytes`. */
static int give(struct greeting *to, struct buffer *bytes, size_t piece, struct buffer *out)
{
	struct buffer input = BUFFER_EMPTY;
	int code = 0;
	while (code == 0 && bytes->size != 0) {
		size_t some = piece < bytes->size ? piece : bytes->size;
		size_t taken;
		buffer_append(&input, bytes->data, some);
		buffer_consume(bytes, some);
		code = greeting_take(to, buffer_slice(&input), &taken, out, &error);
		buffer_consume(&input, taken);
	}
	buffer_finish(&input);
	return code;
}

/* 0: both are open. Else the code that the one who notices has. */
static int meet(size_t piece, struct greeting *ret_host, struct greeting *ret_guest)
{
	static char text[ERROR_TEXT_SIZE];
	struct buffer to_host = BUFFER_EMPTY;
	struct buffer to_guest = BUFFER_EMPTY;
	greeting_begin(ret_host, &host, &to_guest);
	greeting_begin(ret_guest, &guest, &to_host);
	int code = 0;
	for (int i = 0; code == 0 && i < 2; i++) {
		int there = give(ret_host, &to_host, piece, &to_guest);
		int here = give(ret_guest, &to_guest, piece, &to_host);
		if (there != 0 && !ret_guest->open) {
			assert_int_equal(here, there); /* it hears of it */
			snprintf(text, sizeof text, "%s", error.text);
			refused = text;
		}
		code = there != 0 ? there : here;
	}
	buffer_finish(&to_host);
	buffer_finish(&to_guest);
	return code;
}

static void two_come_together_in_pieces_of_any_size(void **state)
{
	struct greeting a;
	struct greeting b;
	(void)state;
	for (size_t piece = 1; piece < 200; piece += 13) {
		assert_int_equal(meet(piece, &a, &b), 0);
		assert_true(a.open && b.open && a.from == 9 && b.life == 42);
		assert_string_equal(b.schema, "Text");
	}
}

static void who_wants_something_else_hears_so(void **state)
{
	struct greeting a;
	struct greeting b;
	(void)state;
	guest.topic = "u";
	assert_int_equal(meet(100, &a, &b), ERR_NOT_FOUND);
	assert_string_equal(refused, "this address serves topic t, not u");
	guest.topic = "t";
	guest.kind = CLUSTERD__STREAM__KIND__KIND_SERVICE;
	assert_int_equal(meet(100, &a, &b), ERR_TYPE);
	assert_string_equal(refused, "t is a stream, not a service");
	guest.kind = host.kind;
	guest.schema = "Number";
	assert_int_equal(meet(100, &a, &b), ERR_TYPE);
	assert_string_equal(refused, "the schema of t is Text, not Number");
	guest.schema = "Text";
	assert_int_equal(meet(100, &a, &b), 0);
}

static void epochs_of_another_run_are_no_place_to_begin(void **state)
{
	struct greeting a;
	struct greeting b;
	(void)state;
	guest.life = 42;
	assert_int_equal(meet(100, &a, &b), 0);
	assert_true(a.from == 9);
	guest.life = 41;
	assert_int_equal(meet(100, &a, &b), 0);
	assert_true(a.from == 0);
}

/* The library of release 0.11 sends zeros, and earlier ones send random bytes. */
static void an_older_library_is_told_to_upgrade(void **state)
{
	(void)state;
	for (uint8_t last = 0; last < 2; last++) {
		uint8_t nonce[32] = {[31] = last};
		Clusterd__Stream__Hello hello = CLUSTERD__STREAM__HELLO__INIT;
		struct buffer body = BUFFER_EMPTY, in = BUFFER_EMPTY, out = BUFFER_EMPTY;
		struct greeting greeting;
		char head[STREAM_HEADER_SIZE];
		hello.magic = STREAM_MAGIC;
		hello.version_low = hello.version_high = STREAM_VERSION;
		hello.topic = (char[]){"t"};
		hello.kind = host.kind;
		hello.nonce = (ProtobufCBinaryData){sizeof nonce, nonce};
		message_append(&body, &hello.base);
		stream_frame_head(head, STREAM_HELLO, 0, buffer_slice(&body));
		buffer_append(&in, head, sizeof head);
		buffer_append_slice(&in, buffer_slice(&body));
		greeting_begin(&greeting, &host, &out);
		assert_int_equal(give(&greeting, &in, 100, &out), last == 0 ? 0 : ERR_VERSION);
		assert_int_equal(memmem(out.data, out.size, "upgrade clusterctl", 18) != nullptr, last != 0);
		buffer_finish(&body);
		buffer_finish(&in);
		buffer_finish(&out);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(two_come_together_in_pieces_of_any_size, set_up),
		cmocka_unit_test_setup(who_wants_something_else_hears_so, set_up),
		cmocka_unit_test_setup(epochs_of_another_run_are_no_place_to_begin, set_up),
		cmocka_unit_test_setup(an_older_library_is_told_to_upgrade, set_up),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
