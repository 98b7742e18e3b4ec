/* The searches that read many bytes at once must find what a search byte by byte finds, wherever it stands in a block. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/json.h"
#include "base/memory.h"
#include "base/scan.h"
#include "records/file_mention.h"

#include <stdlib.h>

#define SEEDS 20000
#define HASH "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"
#define CHOOSE(state, choices) ((choices)[(size_t)rand_r(state) % (sizeof(choices) / sizeof *(choices))])

static void append_string(struct buffer *text, unsigned *state)
{
	static const char *const parts[] = {"a", "\\\\", "\\\"", "]",       "}",         "[",
	                                    "{", "\\n",  "é",    "\\u005d", "          "};
	buffer_append_char(text, '"');
	for (int count = rand_r(state) % 12; count > 0; count--)
		buffer_append_string(text, CHOOSE(state, parts));
	buffer_append_char(text, '"');
}

static void append_value(struct buffer *text, unsigned *state, int depth)
{
	static const char *const leaves[] = {"1", "true", "[]", "{ }", "-1.5e3"};
	bool is_object = rand_r(state) % 2;
	buffer_append_char(text, is_object ? '{' : '[');
	for (int count = rand_r(state) % 5; count > 0; count--) {
		int kind = rand_r(state) % 3;
		if (is_object)
			buffer_format(text, "\"%d\":", count);
		if (kind == 0 && depth > 0)
			append_value(text, state, depth - 1);
		else if (kind == 1)
			append_string(text, state);
		else
			buffer_append_string(text, CHOOSE(state, leaves));
		buffer_append_string(text, count > 1 ? "," : "");
	}
	buffer_append_char(text, is_object ? '}' : ']');
}

static void a_container_is_skipped_up_to_its_end(void **state)
{
	(void)state;
	struct buffer text = BUFFER_EMPTY;
	for (unsigned seed = 1; seed <= SEEDS; seed++) {
		unsigned random = seed;
		buffer_clear(&text);
		append_value(&text, &random, 4);
		size_t size = text.size;
		assert_int_equal(json_check(buffer_slice(&text), NULL), 0);
		if (seed % 2 == 0)
			append_value(&text, &random, 1);
		char *exact = mem_copy(text.data, text.size); /* so that the sanitizer sees a read past the end */
		assert_ptr_equal(json_skip_value(exact, exact + text.size), exact + size);
		mem_free(exact);
	}
	buffer_finish(&text);
}

static void every_spelling_of_a_mention_is_found_at_every_place(void **state)
{
	(void)state;
	static const char *const words[] = {"sha256", "SHa256", "\\u0073ha256", "S\\u0068a256", "\\u0053\\u0048a256"};
	static const char *const others[] = {"s", "sh", "\\", "\\u", "\\u0073", "S\\", "sha256 ", "x", "xxxxxxxxxxxxx"};
	struct buffer text = BUFFER_EMPTY;
	for (unsigned seed = 1; seed <= SEEDS; seed++) {
		unsigned random = seed;
		size_t places[3], count = seed % 4;
		buffer_clear(&text);
		for (size_t i = 0; i < count; i++) {
			for (int filler = rand_r(&random) % 12; filler > 0; filler--)
				buffer_append_string(&text, CHOOSE(&random, others));
			places[i] = text.size;
			buffer_format(&text, "%s%s" HASH, CHOOSE(&random, words), seed % 3 == 0 ? "" : "\":\"");
		}
		char *exact = mem_copy(buffer_string(&text), text.size);
		struct file_mention mention = {.end = NULL};
		for (size_t i = 0; i < count; i++) {
			assert_true(file_mention_next((struct slice){exact, text.size}, &mention));
			assert_ptr_equal(mention.word, exact + places[i]);
		}
		assert_false(file_mention_next((struct slice){exact, text.size}, &mention));
		mem_free(exact);
	}
	buffer_finish(&text);
}

static void a_hash_is_noticed_at_every_place(void **state)
{
	(void)state;
	for (size_t before = 0; before < 150; before++) {
		for (size_t after = 0; after < 150; after++) {
			size_t size = before + strlen(HASH) + after;
			char *text = memset(mem_alloc(size), before % 2 == 0 ? 'g' : '\xE1', size);
			memcpy(text + before, after % 2 == 0 ? HASH : "\\u0041F" HASH, size - before - after);
			assert_true(scan_may_have_hash(text, text + size));
			text[before + 16] = '/';
			assert_false(scan_may_have_hash(text, text + size));
			mem_free(text);
		}
	}
}

static void a_mask_has_one_bit_for_each_byte(void **state)
{
	(void)state;
	assert_int_equal(scan_mask(scan_load("x--x----xx-----x") == 'x'), 0x8309);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_container_is_skipped_up_to_its_end),
		cmocka_unit_test(every_spelling_of_a_mention_is_found_at_every_place),
		cmocka_unit_test(a_hash_is_noticed_at_every_place),
		cmocka_unit_test(a_mask_has_one_bit_for_each_byte),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
