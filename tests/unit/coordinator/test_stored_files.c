/* What refers to a stored file, the rows of stored_file, and the release of intermediate files. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "code_fixture.h"
#include "coordinator/file_inventory.h"
#include "coordinator/mentioned_hashes.h"
#include "job_fixture.h"

#include <stdio.h>

/* The files of these tests differ in their first digit. */
#define ZEROS "00000000000000000000000000000000000000000000000000000000000000"
#define REST ZEROS "f"
#define VALUE(digit) "{\"name\":\"a\",\"size\":5,\"sha256\":\"" #digit REST "\"}"
#define SPACED(digit) "{\"name\": \"a\", \"size\": 5, \"sha256\": \"" #digit REST "\"}"
#define KEPT_MS 1000
#define FLOWS                                                                                          \
	"import File  process Step(x: Json) -> Json { retries = 0 }\n"                                 \
	"workflow Chain(x: Json) -> Json { Step(Step(signal(\"go\") as Json)) }\n"                     \
	"job j { parameters = {x: Json}  exec = [\"j\"] }  process Job(x: Json) -> Json { job = j }\n" \
	"workflow WithJob() -> Json { race { a = Job(Step(1)) -> a  b = Step(2) -> b } }"

static size_t count_mentions(const char *text)
{
	struct file_mention mention = {0};
	size_t count = 0;
	for (; file_mention_next(slice_of(text), &mention); count++)
		assert_string_equal(mention.hash, "1" REST);
	return count;
}

static void a_mention_has_many_spellings(void **state)
{
	(void)state;
	assert_int_equal(count_mentions(VALUE(1) SPACED(1)), 2);
	assert_int_equal(count_mentions("{\"sha256\"\r\n\t:\n\"1" REST "\"}"), 1);
	assert_int_equal(count_mentions("\"{\\\"sha256\\\":\\n \\\"1" REST "\\\"}\""), 1);
	assert_int_equal(count_mentions("\\u0022sha256\\u0022:\\u00221" REST), 1);
	assert_int_equal(count_mentions("\"\\u0073ha2\\u00356\":\"\\u0031" REST "\""), 1);
	assert_int_equal(count_mentions("{'SHA256': '1" REST "'} sha256=1" REST " sha256:1" REST), 3);
	assert_int_equal(count_mentions("\"sha256\"=>\"1" ZEROS "F\""), 1);
	assert_int_equal(count_mentions("sha256: 1" REST "0"), 0);
	assert_int_equal(count_mentions("the sha256: " REST), 0);
	assert_int_equal(count_mentions("{\"hash\":\"1" REST "\",\"kind\":\"sha256\\"), 0);
}

static void records(struct machine_fixture *fixture, enum stored_file_event event, char digit)
{
	char hash[] = "0" REST;
	hash[0] = digit;
	asks(fixture,
	     &ENTRY_STORED_FILES(.event = event, .prefixes = to_bytes((struct slice){hash, STORED_FILE_PREFIX_DIGITS}),
	                         .sizes = (uint64_t[]){5}, .n_sizes = 1, .kept_ms = KEPT_MS));
}

static void puts_value(struct machine_fixture *fixture, const char *value)
{
	asks(fixture, &ENTRY_PUT(.key = BYTES("k"), .value = bytes_of(value)));
}

static void controls(struct machine_fixture *fixture, uint64_t instance, enum control_action action)
{
	asks(fixture, &ENTRY_CONTROL(.instance = instance, .action = action));
}

/* The first digits of the files that are kept, a space, and those of the files that a backup must have. */
static const char *kept_and_required(const struct machine_fixture *fixture)
{
	static char text[32];
	struct file_inventory inventory;
	struct error error;
	const struct file_search search = file_inventory_begin(&inventory, fixture->now);
	char *end = text;
	assert_int_equal(catalog_file_references(fixture->path, &search, &error), 0);
	file_inventory_end(&inventory);
	for (size_t i = 0; i < inventory.mentioned.count; i++)
		*end++ = inventory.mentioned.all[i].hash[0];
	*end++ = ' ';
	for (size_t i = 0; i < inventory.required.count; i++)
		*end++ = inventory.required.all[i].hash[0];
	*end = '\0';
	file_inventory_finish(&inventory);
	return text;
}

static void only_a_recorded_hash_or_a_large_value_can_be_lost(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, FLOWS);
	puts_value(fixture, VALUE(1) SPACED(2));
	starts(fixture, "Chain", "{\"x\":[" VALUE(3) "," SPACED(4) "]}");
	assert_string_equal(kept_and_required(fixture), "1234 ");
	records(fixture, FILE_STORED, '2');
	records(fixture, FILE_REFERENCED, '4');
	records(fixture, FILE_STORED, '5');
	assert_string_equal(kept_and_required(fixture), "1234 24");
	records(fixture, FILE_FORGOTTEN, '2');
	records(fixture, FILE_FORGOTTEN, '3');
	assert_string_equal(kept_and_required(fixture), "1234 4");
	records(fixture, FILE_STORED, '3');
	assert_string_equal(kept_and_required(fixture), "1234 34");
	starts(fixture, "Chain", "{\"x\":{\"name\":\"a\",\"size\":5,\"SHA256\":\"6" REST "\"}}");
	assert_string_equal(kept_and_required(fixture), "12346 34");
	starts(fixture, "Chain", "{\"x\":{\"$encoded\":" VALUE(7) "}}");
	assert_string_equal(kept_and_required(fixture), "123467 347");
}

static void a_row_lasts_as_long_as_the_nodes_keep_its_file(void **state)
{
	struct machine_fixture *fixture = *state;
	const char *sql = "SELECT count(*), state, size FROM stored_file";
	records(fixture, FILE_STORED, '1');
	records(fixture, FILE_UNUSED, '1');
	assert_tells(fixture, sql, "1|unused|5");
	records(fixture, FILE_REFERENCED, '1');
	records(fixture, FILE_STORED, '1');
	assert_tells(fixture, sql, "1|referenced|5");
	passes(fixture, KEPT_MS);
	records(fixture, FILE_UNUSED, '1');
	records(fixture, FILE_UNUSED, '1');
	assert_tells(fixture, sql, "1|unused|5");
	passes(fixture, KEPT_MS);
	records(fixture, FILE_UNUSED, '1');
	assert_tells(fixture, sql, "0|-|-");
}

static void registers_and_uploads(struct machine_fixture *fixture)
{
	registers(fixture, FLOWS);
	for (char digit = '1'; digit != '8'; digit++)
		records(fixture, FILE_STORED, digit);
}

static void a_release_drops_only_what_the_steps_of_a_completed_instance_refer_to(void **state)
{
	struct machine_fixture *fixture = *state;
	registers_and_uploads(fixture);
	starts(fixture, "Chain", "{\"x\":" VALUE(1) "}");
	signals(fixture, 1, "go", "null", VALUE(2));
	completes(fixture, 1, 2, "[" VALUE(3) "," VALUE(4) ",{\"$encoded\":" VALUE(5) ",\"files\":[" VALUE(6) "]}]");
	puts_value(fixture, VALUE(4));
	controls(fixture, 1, CONTROL_RELEASE_FILES);
	assert_int_equal(fixture->answer.code, ERR_CONFLICT);
	completes(fixture, 1, 3, VALUE(7));
	assert_string_equal(kept_and_required(fixture), "1234567 1234567");
	controls(fixture, 1, CONTROL_RELEASE_FILES);
	assert_string_equal(kept_and_required(fixture), "12457 12457");
	asks(fixture, &ENTRY_FORK(.instance = 1, .from_ref = 3, .force = true));
	assert_non_null(strstr(buffer_string(&fixture->text), "have been released"));
	asks(fixture, &ENTRY_FORK(.instance = 1));
	assert_int_equal(fixture->answer.code, 0);
}

static void starts_releasing(struct machine_fixture *fixture, const char *workflow, const char *args)
{
	asks(fixture, &ENTRY_START(.process = bytes_of(workflow), .key = BYTES("k"), .args = bytes_of(args),
	                           .release_files = true));
}

static void the_option_of_a_start_keeps_the_files_for_a_retry(void **state)
{
	struct machine_fixture *fixture = *state;
	registers_and_uploads(fixture);
	starts_releasing(fixture, "Chain", "{\"x\":1}");
	signals(fixture, 1, "go", "null", "1");
	completes(fixture, 1, 2, VALUE(1));
	fails_for_good(fixture, 1, 3, assigns(fixture, 1, 3), "broken");
	assert_string_equal(kept_and_required(fixture), "1 1");
	retries(fixture, 1);
	completes(fixture, 1, 3, VALUE(2));
	assert_string_equal(kept_and_required(fixture), "2 2");
}

static void completes_kept(struct machine_fixture *fixture)
{
	registers_and_uploads(fixture);
	starts_releasing(fixture, "Chain", "{\"x\":1}");
	controls(fixture, 1, CONTROL_KEEP);
	signals(fixture, 1, "go", "null", "1");
	completes(fixture, 1, 2, VALUE(1));
	completes(fixture, 1, 3, VALUE(2));
}

static void a_kept_instance_releases_its_files_only_when_that_is_undone(void **state)
{
	struct machine_fixture *fixture = *state;
	completes_kept(fixture);
	assert_string_equal(kept_and_required(fixture), "12 12");
	controls(fixture, 1, CONTROL_UNKEEP);
	assert_string_equal(kept_and_required(fixture), "2 2");
	controls(fixture, 1, CONTROL_KEEP);
	assert_non_null(strstr(buffer_string(&fixture->text), "were released before"));
	assert_string_equal(kept_and_required(fixture), "2 2");
}

static void an_older_cluster_releases_the_files_of_a_kept_instance(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_KEPT_FILES - 1;
	completes_kept(fixture);
	assert_string_equal(kept_and_required(fixture), "2 2");
}

static void a_fork_inherits_the_option_of_a_start_but_not_a_later_release(void **state)
{
	struct machine_fixture *fixture = *state;
	registers(fixture, FLOWS "  workflow Done() -> Bool { true }");
	starts_releasing(fixture, "Done", "{}");
	starts(fixture, "Done", "{}");
	controls(fixture, 2, CONTROL_RELEASE_FILES);
	for (uint64_t origin = 1; origin <= 3; origin++)
		asks(fixture, &ENTRY_FORK(.instance = origin));
	assert_tells(fixture, "SELECT count(*) FROM pi_instance", "5");
	assert_tells(fixture, "SELECT group_concat(instance, ' ') FROM file_release", "1 2 3 5");
}

static void a_mention_is_remembered_until_a_search_misses_it(void **state)
{
	struct mentioned_hashes hashes = {0};
	struct file_ids found = {0};
	const Log__Entry other = ENTRY_NOOP();
	(void)state;
	mentioned_hashes_apply(&hashes, &ENTRY_PUT(.value = BYTES(SPACED(1))), 1);
	mentioned_hashes_apply(&hashes, &ENTRY_START(.queue = BYTES(VALUE(2))), 2);
	assert_true(mentioned_hashes_may_have(&hashes, "1" REST) && mentioned_hashes_may_have(&hashes, "2" REST));
	assert_false(mentioned_hashes_may_have(&hashes, "3" REST));
	mentioned_hashes_apply(&hashes, &other, 3);
	mentioned_hashes_apply(&hashes, &ENTRY_SIGNAL(.value = BYTES(VALUE(3))), 4);
	file_ids_add_hash(&found, SLICE("2" REST), FILE_SIZE_UNKNOWN);
	mentioned_hashes_reset(&hashes, &found, 3);
	assert_false(mentioned_hashes_may_have(&hashes, "1" REST));
	assert_true(mentioned_hashes_may_have(&hashes, "2" REST) && mentioned_hashes_may_have(&hashes, "3" REST));

	mentioned_hashes_apply(&hashes, &other, 9); /* after a snapshot */
	mentioned_hashes_reset(&hashes, &found, 7);
	assert_true(mentioned_hashes_may_have(&hashes, "4" REST));
	mentioned_hashes_reset(&hashes, &found, 8);
	assert_false(mentioned_hashes_may_have(&hashes, "4" REST));
	file_ids_finish(&found);
	mentioned_hashes_finish(&hashes);
}

static void a_repeated_start_warns_that_it_releases_nothing(void **state)
{
	struct machine_fixture *fixture = *state;
	registers_and_uploads(fixture);
	starts_with_key(fixture, "Chain", "{\"x\":1}", "k");
	starts_releasing(fixture, "Chain", "{\"x\":1}");
	assert_non_null(strstr(buffer_string(&fixture->text), "releasing its files"));
	assert_tells(fixture, "SELECT count(*) FROM file_release", "0");
}

static void the_files_of_a_job_stay_released_when_it_outlives_its_instance(void **state)
{
	struct machine_fixture *fixture = *state;
	registers_and_uploads(fixture);
	starts(fixture, "WithJob", "{}");
	completes(fixture, 1, 1, VALUE(1));
	completes(fixture, 1, 2, "0");
	assert_string_equal(kept_and_required(fixture), "1 1");
	controls(fixture, 1, CONTROL_RELEASE_FILES);
	controls(fixture, 1, CONTROL_DELETE);
	assert_tells(fixture, "SELECT count(*) FROM job WHERE instr(args, 'sha256')", "1");
	assert_string_equal(kept_and_required(fixture), " ");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_mention_has_many_spellings),
		MACHINE_TEST(only_a_recorded_hash_or_a_large_value_can_be_lost),
		MACHINE_TEST(a_row_lasts_as_long_as_the_nodes_keep_its_file),
		MACHINE_TEST(a_release_drops_only_what_the_steps_of_a_completed_instance_refer_to),
		MACHINE_TEST(the_option_of_a_start_keeps_the_files_for_a_retry),
		MACHINE_TEST(a_kept_instance_releases_its_files_only_when_that_is_undone),
		MACHINE_TEST(an_older_cluster_releases_the_files_of_a_kept_instance),
		MACHINE_TEST(a_fork_inherits_the_option_of_a_start_but_not_a_later_release),
		cmocka_unit_test(a_mention_is_remembered_until_a_search_misses_it),
		MACHINE_TEST(a_repeated_start_warns_that_it_releases_nothing),
		MACHINE_TEST(the_files_of_a_job_stay_released_when_it_outlives_its_instance),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
