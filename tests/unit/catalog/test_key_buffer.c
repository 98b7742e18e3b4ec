/* Runs random writes, reads and commits of keys against a model. Whatever is buffered, being committed or stored, every
 * read must match the model, and so must the rows that another connection sees after a commit. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "catalog_fixture.h"

#include "base/memory.h"
#include "base/random.h"

#include <inttypes.h>
#include <stdio.h>

#define STEPS 20000
#define LEASES 3

/* In byte order, with pairs that differ only after the eighth byte. */
static const char *const names[] = {
	"A", "a", "a/", "a/1", "a/234567", "a/2345678", "a/2345679", "a/z", "a/\xc3\xbc", "b", "b/1", "\xc3\xbc",
};
#define KEYS (sizeof names / sizeof names[0])
static const struct slice values[] = {{"", 0}, {"text", 4}, {"a\0b", 3}, {"\xff", 1}, {"12", 2}};

struct model {
	struct fixture *fixture;
	struct catalog *catalog;
	struct random random;
	struct catalog_key keys[KEYS];  /* version 0: absent */
	struct catalog_change *changes; /* by seq */
	uint64_t first, last;
	uint64_t version;
	unsigned waits;
};

static uint64_t below(struct model *model, uint64_t limit)
{
	return random_below(&model->random, limit);
}

static int print_key(void *out, const struct catalog_key *key)
{
	buffer_format(out, "%.*s=%s", SLICE_ARGS(key->key), key->value.data == NULL ? "-" : "");
	for (size_t i = 0; i < key->value.size; i++)
		buffer_format(out, "%02X", (unsigned char)key->value.data[i]);
	buffer_format(out, ",%" PRIu64 ",%" PRIu64 ",%" PRIu64 ";", key->version, key->lease, key->created);
	return 0;
}

static int print_change(void *out, const struct catalog_change *change)
{
	buffer_format(out, "%" PRIu64 ",%" PRIu64 ":", change->seq, change->bytes);
	return print_key(out, &change->key);
}

static int print_size(void *out, const struct catalog_change *change)
{
	buffer_format(out, "%" PRIu64 ",%" PRIu64 ",%" PRIu64 ";", change->seq, change->bytes, change->key.version);
	return 0;
}

static void expect_equal(struct buffer *found, struct buffer *expected)
{
	assert_string_equal(buffer_string(found), buffer_string(expected));
	buffer_finish(found);
	buffer_finish(expected);
}

/* --- writes --- */

static struct catalog_change *record(struct model *model, size_t which, struct slice value, uint64_t lease)
{
	struct catalog_key *key = &model->keys[which];
	uint64_t version = ++model->version;
	*key = (struct catalog_key){slice_of(names[which]), value, version, lease,
	                            key->version ? key->created : version};
	model->last++;
	model->changes[model->last] = (struct catalog_change){model->last, *key, 7 * model->last};
	if (value.data == NULL)
		*key = (struct catalog_key){0};
	return &model->changes[model->last];
}

static void plain_put(struct model *model, size_t which, struct slice value)
{
	struct catalog_change change = *record(model, which, value, 0);
	change.key.created = 0;
	must(model->fixture, catalog_key_set(model->catalog, &change));
}

/* As the state machine does it. A NULL value deletes. */
static void write_after_lookup(struct model *model, size_t which, struct slice value, uint64_t lease)
{
	struct fixture *fixture = model->fixture;
	struct slice name = slice_of(names[which]);
	struct catalog_key before = {0};
	must(fixture, catalog_key_stat(model->catalog, name, &before));
	assert_int_equal(before.version, model->keys[which].version);
	assert_int_equal(before.lease, model->keys[which].lease);
	const struct catalog_change *change = record(model, which, value, lease);
	must(fixture,
	     value.data ? catalog_key_put(model->catalog, &change->key) : catalog_key_delete(model->catalog, name));
	if (before.lease != lease && before.lease != 0)
		must(fixture, catalog_lease_key_delete(model->catalog, before.lease, name));
	if (before.lease != lease && lease != 0)
		must(fixture, catalog_lease_key_insert(model->catalog, lease, name));
	must(fixture, catalog_change_append(model->catalog, change));
}

/* --- reads --- */

static void check_get(struct model *model, size_t which)
{
	struct buffer found = BUFFER_EMPTY, expected = BUFFER_EMPTY, value = BUFFER_EMPTY;
	struct catalog_key key;
	if (must(model->fixture, catalog_key_read(model->catalog, slice_of(names[which]), &key, &value)) == 1) {
		key.key = slice_of(names[which]);
		key.value = (struct slice){buffer_string(&value), value.size};
		print_key(&found, &key);
	}
	if (model->keys[which].version != 0)
		print_key(&expected, &model->keys[which]);
	expect_equal(&found, &expected);
	buffer_finish(&value);
}

static void check_list(struct model *model, size_t which)
{
	struct buffer found = BUFFER_EMPTY, expected = BUFFER_EMPTY;
	struct slice prefix = {names[which], below(model, strlen(names[which]) + 1)};
	struct slice after = slice_of(below(model, 2) ? "" : names[below(model, KEYS)]);
	must(model->fixture, catalog_keys(model->catalog, prefix, after, print_key, &found));
	for (size_t i = 0; i < KEYS; i++)
		if (model->keys[i].version != 0 && strncmp(names[i], prefix.data, prefix.size) == 0 &&
		    slice_compare(model->keys[i].key, after) > 0)
			print_key(&expected, &model->keys[i]);
	expect_equal(&found, &expected);
}

struct watch {
	struct key_selection wanted;
	struct buffer *out;
};

static int print_wanted(void *context, const struct catalog_change *change)
{
	const struct watch *watch = context;
	return key_is_selected(watch->wanted, change->key.key) ? print_change(watch->out, change) : 0;
}

static void check_changes(struct model *model, bool sizes)
{
	struct buffer found = BUFFER_EMPTY, expected = BUFFER_EMPTY;
	uint64_t from = model->first - 1 + below(model, model->last - model->first + 3);
	uint64_t seq = 0;
	const char *name = names[below(model, KEYS)];
	struct key_selection wanted = {{name, below(model, strlen(name) + 1)}, below(model, 2)};
	if (sizes)
		must(model->fixture, catalog_change_sizes(model->catalog, from, print_size, &found));
	else
		must(model->fixture,
		     catalog_changes(model->catalog, from, wanted, print_wanted, &(struct watch){wanted, &found}));
	from = from < model->first ? model->first : from;
	for (uint64_t i = from; i <= model->last; i++) {
		if (sizes)
			print_size(&expected, &model->changes[i]);
		else
			print_wanted(&(struct watch){wanted, &expected}, &model->changes[i]);
	}
	expect_equal(&found, &expected);
	/* Here a change's version equals its seq. */
	must(model->fixture, catalog_change_find(model->catalog, model->first, model->last, from, &seq));
	assert_int_equal(seq, from);
}

static void check_lease(struct model *model, uint64_t lease)
{
	struct buffer found = BUFFER_EMPTY, expected = BUFFER_EMPTY;
	must(model->fixture, catalog_lease_key_first(model->catalog, lease, &found));
	for (size_t i = 0; i < KEYS && expected.size == 0; i++)
		if (model->keys[i].lease == lease)
			buffer_append_string(&expected, names[i]);
	expect_equal(&found, &expected);
}

#define ROW "key || '=' || iif(value IS NULL, '-', hex(value)) || printf(',%d,%d,%d;', version, lease, created)"
#define ALL(row, rest) "(SELECT coalesce(group_concat(r, ''), '') FROM (SELECT " row " AS r FROM " rest "))"

static void check_file(struct model *model)
{
	struct buffer expected = BUFFER_EMPTY;
	for (size_t i = 0; i < KEYS; i++)
		if (model->keys[i].version != 0)
			print_key(&expected, &model->keys[i]);
	for (uint64_t i = model->first; i <= model->last; i++)
		print_change(&expected, &model->changes[i]);
	for (size_t i = 0; i < KEYS; i++)
		if (model->keys[i].lease != 0)
			buffer_format(&expected, "%s%" PRIu64, names[i], model->keys[i].lease);
	char *keys = outside_text(
		model->fixture, "SELECT " ALL(ROW, "kv ORDER BY key") " || " ALL(
					"seq || ',' || bytes || ':' || " ROW,
					"kv_change ORDER BY seq") " || " ALL("key || lease", "lease_key ORDER BY key"));
	assert_string_equal(keys, buffer_string(&expected));
	mem_free(keys);
	buffer_finish(&expected);
}

/* --- commits --- */

static void run_commit(void *context)
{
	struct model *model = context;
	model->waits++;
	catalog_commit_run(model->catalog);
}

static void commit_somehow(struct model *model)
{
	struct fixture *fixture = model->fixture;
	uint64_t how = below(model, 10);
	if (how < 6)
		must(fixture, catalog_commit_start(model->catalog, run_commit, model));
	else
		must(fixture, catalog_commit(model->catalog));
	if (how >= 7)
		check_file(model);
	if (how == 9) {
		catalog_close(model->catalog);
		assert_int_equal(catalog_open(fixture->path, NULL, &fixture->catalog, &fixture->error), 0);
		model->catalog = fixture->catalog;
	}
	must(fixture, catalog_begin(model->catalog));
}

static void step(struct model *model)
{
	size_t which = below(model, KEYS);
	struct slice value = values[below(model, sizeof values / sizeof values[0])];
	uint64_t choice = below(model, 100);
	unsigned waits = model->waits;
	if (choice < 55) {
		plain_put(model, which, value);
		assert_int_equal(model->waits, waits);
	} else if (choice < 58) {
		model->first += below(model, model->last - model->first + 1);
		must(model->fixture, catalog_changes_delete(model->catalog, model->first));
		assert_int_equal(model->waits, waits);
	} else if (choice < 72) {
		write_after_lookup(model, which, value, below(model, LEASES + 1));
	} else if (choice < 78) {
		write_after_lookup(model, which, (struct slice){0}, 0);
	} else if (choice < 84) {
		check_get(model, which);
	} else if (choice < 88) {
		check_list(model, which);
	} else if (choice < 93) {
		check_changes(model, choice < 91);
	} else if (choice < 98) {
		check_lease(model, 1 + below(model, LEASES));
	} else {
		commit_somehow(model);
	}
}

static void reads_and_rows_match_the_model(void **state)
{
	struct fixture *fixture = *state;
	struct model model = {.fixture = fixture, .catalog = fixture->catalog, .random = {1}, .first = 1};
	model.changes = mem_array(STEPS + 200, sizeof *model.changes);
	begin(fixture);
	plain_put(&model, 0, values[0]);
	for (int i = 0; i < STEPS; i++)
		step(&model);
	for (size_t i = 0; i < 100; i++) /* enough for statements of several rows */
		plain_put(&model, i % KEYS, values[i % 5]);
	commit(fixture);
	check_file(&model);
	assert_true(model.waits > 100);
	mem_free(model.changes);
}

static void buffer_reports_its_limit(void **state)
{
	struct fixture *fixture = *state;
	struct slice value = {mem_zero(1 << 20), 1 << 20};
	uint64_t seq = 0;
	begin(fixture);
	while (!catalog_keys_full(fixture->catalog) && ++seq < 100) {
		struct catalog_change change = {.seq = seq, .key = {SLICE("k"), value, seq, 0, 0}};
		must(fixture, catalog_key_set(fixture->catalog, &change));
	}
	assert_int_equal(seq, 16);
	must(fixture, catalog_changes_delete(fixture->catalog, seq));
	commit(fixture);
	assert_false(catalog_keys_full(fixture->catalog));
	mem_free((void *)(uintptr_t)value.data);
}

static void value_is_text_unless_any_byte_prevents_it(void **state)
{
	struct fixture *fixture = *state;
	begin(fixture);
	for (size_t i = 0; i < 60; i++) {
		char value[22] = "twenty-one characters";
		char name[] = {"nxu"[i / 20], (char)('a' + i % 20)};
		const char *bytes = (const char *[]){"\0.", "\xff.", "\xc3\xbc"}[i / 20];
		value[i % 20] = bytes[0];
		value[i % 20 + 1] = bytes[1];
		struct catalog_key row = {{name, 2}, {value, 21}, 1, 0, 1};
		must(fixture, catalog_key_put(fixture->catalog, &row));
	}
	commit(fixture);
	assert_int_equal(outside_number(fixture, "SELECT sum((typeof(value) = 'text') = (key GLOB 'u*')) FROM kv"), 60);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(reads_and_rows_match_the_model, fixture_setup, fixture_teardown),
		cmocka_unit_test_setup_teardown(value_is_text_unless_any_byte_prevents_it, fixture_setup,
	                                        fixture_teardown),
		cmocka_unit_test_setup_teardown(buffer_reports_its_limit, fixture_setup, fixture_teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
