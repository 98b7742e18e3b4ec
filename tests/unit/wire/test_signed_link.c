/* Links: their signature, sealing them in values, and masking them in logs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

/* cmocka needs the headers above. */
#include "wire/crypto/link.h"

#include <cmocka.h>

static struct link_claims claims = {
	.kind = LINK_SIGNAL, .created = 1000, .expires = 2000, .instance = 7, .name = "paid", .key = "\"k\""};
static struct secret *secret;
static struct buffer usable;
static struct buffer text;

static int set_up(void **state)
{
	(void)state;
	assert_int_equal(secret_create(SLICE("0123456789abcdef"), &secret, NULL), 0);
	link_make(secret, &claims, &usable);
	buffer_append_slice(&text, buffer_slice(&usable));
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	secret_destroy(secret);
	buffer_finish(&usable);
	buffer_finish(&text);
	return 0;
}

static bool works(void)
{
	struct link_claims found;
	return link_verify(secret, buffer_slice(&text), &found);
}

static void any_change_invalidates_a_link(void **state)
{
	(void)state;
	struct link_claims found;
	assert_true(link_verify(secret, buffer_slice(&text), &found));
	assert_true(found.kind == LINK_SIGNAL && found.created == 1000 && found.expires == 2000 && found.instance == 7);
	assert_string_equal(found.name, claims.name);
	assert_string_equal(found.key, claims.key);
	assert_string_equal(found.issuer, claims.issuer);
	assert_true(found.lineage == claims.lineage);
	for (size_t i = 0; i < text.size; i++) {
		text.data[i] = text.data[i] == '0' ? '1' : '0';
		assert_false(works());
		text.data[i] = usable.data[i];
		assert_false(link_verify(secret, (struct slice){text.data, i}, &found));
	}
}

static void a_link_lasts_while_its_key_is_accepted(void **state)
{
	(void)state;
	struct secret *next;
	assert_int_equal(secret_create(SLICE("fedcba9876543210"), &next, NULL), 0);
	secret_replace(secret, next);
	assert_false(works());
	assert_int_equal(secret_add_key(secret, SLICE("0123456789abcdef"), NULL), 0);
	assert_true(works());
}

static void a_sealed_link_is_restored_only_for_its_instance(void **state)
{
	(void)state;
	links_seal(secret, text.data, text.size);
	assert_false(works());
	text.data[2] = 'l';
	assert_false(works());
	text.data[2] = 's';
	links_unseal(secret, text.data, text.size, 8);
	assert_false(works());
	links_unseal(secret, text.data, text.size, 7);
	assert_string_equal(buffer_string(&text), buffer_string(&usable));
}

static void a_sealed_link_from_outside_stays_sealed(void **state)
{
	(void)state;
	links_seal(secret, text.data, text.size);
	for (int round = 0; round < 3; round++) {
		links_seal(secret, text.data, text.size);
		links_unseal(secret, text.data, text.size, LINKS_OF_ALL);
		assert_memory_equal(text.data, "cds_", 4);
	}
	struct buffer escaped = BUFFER_EMPTY;
	buffer_format(&escaped, "\\u0063d\\u0073_\\u003%s", buffer_string(&text) + 4);
	links_seal(secret, escaped.data, escaped.size);
	assert_memory_equal(escaped.data, "\\u0063d\\u0071_", 14);
	buffer_finish(&escaped);
}

static void only_real_links_are_changed(void **state)
{
	(void)state;
	struct buffer before = BUFFER_EMPTY;
	text.data[text.size - 1] = text.data[text.size - 1] == '0' ? '1' : '0';
	buffer_format(&text, " cds_view cdq_ cdl_%.78s%sabc", usable.data + 4, buffer_string(&usable));
	buffer_append_slice(&before, buffer_slice(&text));
	links_seal(secret, text.data, text.size);
	assert_memory_equal(text.data, before.data, text.size - usable.size - 3);
	assert_null(strstr(buffer_string(&text), usable.data + usable.size - 32));
	links_unseal(secret, text.data, text.size, LINKS_OF_ALL);
	assert_string_equal(buffer_string(&text), buffer_string(&before));
	buffer_finish(&before);
}

static void a_link_is_found_at_every_place_and_in_every_spelling(void **state)
{
	(void)state;
	static const char *const beginnings[] = {"cd", "\\u0063d", "c\\u0064"};
	static const char before[] = "c cd \\ \\u c\\ CD cdl_ and some more text, in which nothing begins";
	struct link_claims found;
	for (int size = 0; size < (int)sizeof before; size++) {
		for (size_t i = 0; i < sizeof beginnings / sizeof *beginnings; i++) {
			buffer_clear(&text);
			buffer_format(&text, "%.*s%s%s", size, before, beginnings[i], buffer_string(&usable) + 2);
			assert_true(link_find(buffer_slice(&text), &found));
			assert_false(link_find((struct slice){text.data, text.size - 1}, &found));
		}
	}
}

static void a_log_has_no_signature_however_it_is_split(void **state)
{
	(void)state;
	buffer_clear(&text);
	buffer_format(&text, "cdl_%s and abc", buffer_string(&usable));
	for (size_t split = 0; split <= text.size; split++) {
		struct link_mask mask = {0};
		struct buffer own[2] = {0};
		struct buffer log = BUFFER_EMPTY;
		buffer_append_slice(&log, link_mask_apply(&mask, (struct slice){text.data, split}, &own[0]));
		buffer_append_slice(
			&log, link_mask_apply(&mask, (struct slice){text.data + split, text.size - split}, &own[1]));
		assert_int_equal(log.size, text.size);
		assert_non_null(strstr(buffer_string(&log), "******************************** and abc"));
		size_t hidden = 32 + 2 * (strlen(claims.name) + strlen(claims.key));
		assert_memory_equal(log.data, text.data, text.size - strlen(" and abc") - hidden);
		assert_int_equal(strspn(strchr(log.data, '*'), "*"), hidden);
		buffer_finish(&own[0]);
		buffer_finish(&own[1]);
		buffer_finish(&log);
	}
}

static void a_link_without_an_issuer_has_the_form_of_release_0_4(void **state)
{
	(void)state;
	struct link_claims old = claims;
	old.issuer[0] = '\0';
	buffer_clear(&text);
	link_make(secret, &old, &text);
	assert_string_equal(buffer_string(&text), "cdl_020004030000000003e80000000007d0000000000000000770616964226b22"
	                                          "7230965f2de3eb6e84ca509a2f84db94");
}

static void the_longest_link_fits_and_a_longer_issuer_is_invalid(void **state)
{
	(void)state;
	struct link_claims longest = {.kind = LINK_START};
	struct link_claims found;
	memset(longest.name, 'n', LINK_TEXT_MAX);
	memset(longest.key, 'k', LINK_TEXT_MAX);
	memset(longest.issuer, 'i', LINK_ISSUER_MAX);
	buffer_clear(&text);
	link_make(secret, &longest, &text);
	assert_true(works());
	text.data[strlen(LINK_PREFIX) + 2 * LINK_HEAD_SIZE + 1]++;
	buffer_append_string(&text, "00");
	assert_false(link_find(buffer_slice(&text), &found));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(any_change_invalidates_a_link),
		TEST(a_link_lasts_while_its_key_is_accepted),
		TEST(a_sealed_link_is_restored_only_for_its_instance),
		TEST(a_sealed_link_from_outside_stays_sealed),
		TEST(only_real_links_are_changed),
		TEST(a_link_is_found_at_every_place_and_in_every_spelling),
		TEST(a_log_has_no_signature_however_it_is_split),
		TEST(a_link_without_an_issuer_has_the_form_of_release_0_4),
		TEST(the_longest_link_fits_and_a_longer_issuer_is_invalid),
	};
	int failed = cmocka_run_group_tests_name("without an owner", tests, NULL, NULL);
	strcpy(claims.issuer, "the-token-of-the-shop");
	claims.lineage = 0xF123456789ABCDEFu;
	return failed + cmocka_run_group_tests_name("with an owner", tests, NULL, NULL);
}
