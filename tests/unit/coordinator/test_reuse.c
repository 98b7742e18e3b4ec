/* Reused results in the state machine: which are stored and chosen, and what happens when a hit comes too late. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "job_fixture.h"

#include "coordinator/state/instances/reuse.h"

#define HOUR (3600 * 1000)
#define FILE_NAMED(name)    \
	"{\"name\":\"" name \
	"\",\"size\":1,\"sha256\":\"0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\"}"
#define RESUME "{\"resume\":true}"
#define NO_CACHE "{\"no_cache\":true}"
#define KEYS "SELECT count(key) FROM step_result"

static const char source[] = "import File\n"
			     "process P(f: File) -> File { exec = [\"p\"] }\n"
			     "process Cached = P { cache = 2h }\n"
			     "process Secret = P { secrets = {A: \"a\"} }\n"
			     "job work { parameters = {f: File} exec = [\"w\"] }\n"
			     "process InJob(f: File) -> File { job = work }\n"
			     "workflow One(f: File) -> File { P(f) }\n"
			     "workflow Three(f: File) -> [File] { [P(f), P(f), P(f)] }\n"
			     "workflow WithCache(f: File) -> File { Cached(f) }\n"
			     "workflow WithSecret(f: File) -> File { Secret(f) }\n"
			     "workflow WithJob(f: File) -> File { InJob(f) }\n"
			     "workflow WithUndo(f: File) -> File {\n a = Cached(f) undo Cached(a)\n P(a) }\n";

static uint64_t starts_with(struct machine_fixture *fixture, const char *workflow, const char *options)
{
	registers(fixture, source);
	fixture->now++;
	asks(fixture, &ENTRY_START(.process = bytes_of(workflow), .args = BYTES("{\"f\":" FILE_NAMED("in") "}"),
	                           .reuse = bytes_of(options)));
	assert_int_equal(fixture->answer.code, 0);
	return fixture->answer.number;
}

static const struct call *call_of(struct machine_fixture *fixture, uint64_t instance, uint32_t ref)
{
	struct running *running;
	if (fixture->cold)
		machine_fixture_reload(fixture);
	assert_int_equal(machine_load(fixture->machine, instance, &running, &(struct error){0}), 0);
	return machine_call(fixture->machine, instance, ref);
}

/* As the leader does it. After a miss, `reused_instance` is 0. */
static Log__Returned looks_up(struct machine_fixture *fixture, uint64_t instance, uint32_t ref)
{
	const struct call *call = call_of(fixture, instance, ref);
	struct reuse_search search = {0};
	struct step_result row = {0};
	struct step_key key;
	struct text *value = NULL;
	if (reuse_is_wanted(fixture->machine, call) && reuse_key_now(fixture->machine, call, &key))
		reuse_search(&search, fixture->machine, call, &key, fixture->now, &row, &value);
	reuse_search_finish(&search);
	text_release(value);
	return LOG_RETURNED(.ref = ref, .attempt = call->process->version, .value = BYTES(FILE_NAMED("out")),
	                    .metadata = BYTES(""), .reused_instance = row.instance, .reused_ref = row.ref);
}

static bool reuses(struct machine_fixture *fixture, uint64_t instance, uint32_t ref)
{
	Log__Returned hit = looks_up(fixture, instance, ref);
	if (hit.reused_instance != 0)
		results(fixture, instance, &hit, 1);
	return hit.reused_instance != 0;
}

static uint64_t computes(struct machine_fixture *fixture, const char *workflow)
{
	uint64_t instance = starts_with(fixture, workflow, "");
	completes(fixture, instance, 1, FILE_NAMED("out"));
	return instance;
}

static void controls(struct machine_fixture *fixture, uint64_t instance, enum control_action action)
{
	asks(fixture, &ENTRY_CONTROL(.instance = instance, .action = action));
	assert_int_equal(fixture->answer.code, 0);
}

static void newest_result_is_reused_only_on_request(void **state)
{
	struct machine_fixture *fixture = *state;
	computes(fixture, "One");
	computes(fixture, "One");
	assert_true(reuses(fixture, starts_with(fixture, "One", RESUME), 1));
	assert_string_equal(history_after(fixture, 3, 0), "start,call 1,reused 1,return 1,result");
	assert_tells(fixture,
	             "SELECT instance, source_instance, attempts FROM reused_call JOIN pi_call USING (instance, ref)",
	             "3|2|0");
	assert_false(reuses(fixture, starts_with(fixture, "One", ""), 1));
	assert_false(reuses(fixture, starts_with(fixture, "Three", RESUME), 1));
	assert_false(reuses(fixture, starts_with(fixture, "One", "{\"resume\":true,\"rerun\":[\"P\"]}"), 1));
	assert_false(reuses(fixture, starts_with(fixture, "One", "{\"resume\":true,\"no_cache\":true}"), 1));
}

static void result_and_its_copies_serve_one_call_in_order(void **state)
{
	struct machine_fixture *fixture = *state;
	completes(fixture, computes(fixture, "Three"), 2, FILE_NAMED("out"));
	for (uint64_t instance = 2; instance <= 3; instance++) {
		starts_with(fixture, "Three", RESUME);
		for (uint32_t ref = 1; ref <= 3; ref++)
			assert_int_equal(reuses(fixture, instance, ref), ref < 3);
	}
	completes(fixture, 3, 3, FILE_NAMED("out"));
	starts_with(fixture, "Three", RESUME);
	for (uint32_t ref = 1; ref <= 3; ref++)
		reuses(fixture, 4, ref);
	assert_tells(fixture, "SELECT source_instance, source_ref FROM reused_call WHERE instance = 4", "1|1,1|2,3|3");
}

static void copy_outlives_its_source_but_is_no_younger(void **state)
{
	struct machine_fixture *fixture = *state;
	computes(fixture, "WithCache");
	idles(fixture, HOUR);
	assert_true(reuses(fixture, starts_with(fixture, "WithCache", ""), 1));
	controls(fixture, 1, CONTROL_DELETE);
	assert_true(reuses(fixture, starts_with(fixture, "WithCache", ""), 1));
	idles(fixture, HOUR);
	assert_false(reuses(fixture, starts_with(fixture, "WithCache", RESUME), 1));
	sets(fixture, "retention", "1m");
	expires(fixture);
	assert_tells(fixture, KEYS, "0");
}

static void late_hit_is_a_miss_that_uses_no_retry(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t origin = computes(fixture, "One");
	uint64_t instance = starts_with(fixture, "One", RESUME);
	controls(fixture, origin, CONTROL_RELEASE_FILES);
	Log__Returned hit = looks_up(fixture, instance, 1);
	assert_int_equal(hit.reused_instance, origin);
	controls(fixture, origin, CONTROL_DELETE);
	results(fixture, instance, &hit, 1);
	assert_tells(fixture, "SELECT state, attempts FROM pi_call ORDER BY instance DESC LIMIT 1", "ready|0");
	assert_tells(fixture, KEYS, "0");
}

static void puts_secret(struct machine_fixture *fixture)
{
	asks(fixture,
	     &ENTRY_PUT_SECRET(.name = BYTES("a"), .envelope = BYTES("0123456789abcdef0123456789abcdef0123456789")));
}

static void key_is_that_of_the_attempt(void **state)
{
	struct machine_fixture *fixture = *state;
	puts_secret(fixture);
	for (int leader_knows = 0; leader_knows < 2; leader_knows++) {
		uint64_t instance = starts_with(fixture, "WithSecret", "");
		Log__Returned success = LOG_RETURNED(.ref = 1, .attempt = assigns(fixture, instance, 1),
		                                     .value = BYTES(FILE_NAMED("out")), .metadata = BYTES(""));
		const struct definition *process = call_of(fixture, instance, 1)->process;
		success.secrets_hash = leader_knows ? reuse_secrets_hash(fixture->machine, process, MSEC_NEVER) : 0;
		puts_secret(fixture);
		results(fixture, instance, &success, 1);
		assert_tells(fixture, KEYS, leader_knows ? "1" : "0");
		assert_false(reuses(fixture, starts_with(fixture, "WithSecret", RESUME), 1));
	}
	computes(fixture, "WithSecret");
	assert_true(reuses(fixture, starts_with(fixture, "WithSecret", RESUME), 1));
	asks(fixture, &ENTRY_DELETE_SECRET(.name = BYTES("a")));
	for (int version = 1; version <= 3; version++)
		puts_secret(fixture);
	assert_false(reuses(fixture, starts_with(fixture, "WithSecret", RESUME), 1));
}

static void undos_and_their_calls_have_no_keys(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t instance = computes(fixture, "WithUndo");
	fails_for_good(fixture, instance, 2, assigns(fixture, instance, 2), "no");
	const struct call *undo = call_of(fixture, instance, 3);
	assert_false(reuse_is_wanted(fixture->machine, undo));
	completes(fixture, instance, 3, FILE_NAMED("out"));
	assert_tells(fixture, KEYS, "0");
}

static void job_begins_after_its_look_up(void **state)
{
	struct machine_fixture *fixture = *state;
	const Log__Assignment miss = LOG_ASSIGNMENT(.instance = starts_with(fixture, "WithJob", RESUME), .ref = 1);
	Log__Entry admission = ENTRY_ASSIGNED(.node = BYTES(""), .calls = LOG_ONE(&miss), .n_calls = 1);
	controls(fixture, miss.instance, CONTROL_PAUSE);
	machine_fixture_apply(fixture, &admission);
	controls(fixture, miss.instance, CONTROL_RESUME);
	assert_tells(fixture, "SELECT count(*) FROM job", "0");
	machine_fixture_apply(fixture, &admission);
	machine_fixture_apply(fixture, &admission);
	assert_tells(fixture, "SELECT count(*) FROM job", "1");
}

static void older_version_stores_no_key(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_REUSE - 1;
	registers(fixture,
	          "import File\nprocess P(f: File) -> File { exec = [\"p\"] } workflow W(f: File) -> File { P(f) }");
	completes(fixture, starts(fixture, "W", "{\"f\":" FILE_NAMED("in") "}"), 1, FILE_NAMED("out"));
	assert_tells(fixture, KEYS, "0");
}

static void finishes(struct machine_fixture *fixture, uint64_t instance, uint64_t attempt)
{
	fixture->now++;
	results(fixture, instance,
	        &LOG_RETURNED(.ref = 1, .attempt = attempt, .value = BYTES(FILE_NAMED("out")), .metadata = BYTES("")),
	        1);
}

static void rerun_outdates_attempts_that_have_begun(void **state)
{
	struct machine_fixture *fixture = *state;
	uint64_t attempt = assigns(fixture, starts_with(fixture, "One", ""), 1);
	uint64_t unrelated = assigns(fixture, starts_with(fixture, "Three", ""), 1);
	uint64_t waiting = starts_with(fixture, "One", "");
	starts_with(fixture, "One", "{\"rerun\":[\"P\"]}");
	finishes(fixture, 1, attempt);
	finishes(fixture, 2, unrelated);
	assert_false(reuses(fixture, starts_with(fixture, "One", RESUME), 1));
	assert_true(reuses(fixture, starts_with(fixture, "Three", RESUME), 1));
	completes(fixture, waiting, 1, FILE_NAMED("out"));
	assert_true(reuses(fixture, starts_with(fixture, "One", RESUME), 1));
}

static void no_cache_replaces_earlier_results_for_good(void **state)
{
	struct machine_fixture *fixture = *state;
	for (int releases = 0; releases < 2; releases++) {
		computes(fixture, "One");
		uint64_t slow = starts_with(fixture, "One", ""), attempt = assigns(fixture, slow, 1);
		uint64_t replacing = starts_with(fixture, "One", NO_CACHE);
		assert_true(reuses(fixture, starts_with(fixture, "One", RESUME), 1));
		completes(fixture, replacing, 1, FILE_NAMED("out"));
		uint64_t last = starts_with(fixture, "One", RESUME);
		assert_int_equal(looks_up(fixture, last, 1).reused_instance, replacing);
		controls(fixture, replacing, releases ? CONTROL_RELEASE_FILES : CONTROL_DELETE);
		expires(fixture);
		finishes(fixture, slow, attempt);
		assert_int_equal(looks_up(fixture, last, 1).reused_instance, releases ? replacing : 0);
		completes(fixture, last, 1, FILE_NAMED("out"));
	}
	sets(fixture, "retention", "1m");
	idles(fixture, HOUR);
	expires(fixture);
	assert_tells(fixture, "SELECT count(*) FROM outdated_result", "0");
}

#define RECORD "{\"n\":1,\"j\":{\"a\":1,\"b\":\" \"}}"
#define INDENTED "{ \"j\": {\"a\": 1,\r\n\"b\": \" \"}, \"n\": 1 }"

static uint64_t starts_on(struct machine_fixture *fixture, const char *record, const char *options)
{
	char args[200];
	snprintf(args, sizeof args, "{\"r\":[%s]}", record);
	registers(fixture, "type R = [{n: Number, j: Json}?]\nprocess P(r: R) -> Json { exec = [\"p\"] cache = 1h }\n"
	                   "workflow W(r: R) -> Json { P(r) }");
	fixture->now++;
	asks(fixture, &ENTRY_START(.process = BYTES("W"), .args = bytes_of(args), .reuse = bytes_of(options)));
	return fixture->answer.number;
}

static void layout_of_arguments_is_not_in_the_key(void **state)
{
	struct machine_fixture *fixture = *state;
	completes(fixture, starts_on(fixture, INDENTED, ""), 1, "1");
	assert_true(reuses(fixture, starts_on(fixture, RECORD, ""), 1));
	assert_false(reuses(fixture, starts_on(fixture, "{\"n\":1.0,\"j\":{\"a\":1,\"b\":\" \"}}", ""), 1));
	assert_false(reuses(fixture, starts_on(fixture, "{\"n\":1,\"j\":{\"b\":\" \",\"a\":1}}", ""), 1));
	assert_false(reuses(fixture, starts_on(fixture, "{\"n\":1,\"j\":{\"a\":1,\"b\":\"\"}}", ""), 1));
}

static void older_key_is_found_until_it_is_outdated(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_NORMAL_KEYS - 1;
	completes(fixture, starts_on(fixture, RECORD, ""), 1, "1");
	assert_false(reuses(fixture, starts_on(fixture, INDENTED, NO_CACHE), 1));
	completes(fixture, 2, 1, "2");
	assert_tells(fixture, "SELECT count(DISTINCT key) FROM step_result", "2");
	fixture->version = 0;
	uint64_t waiting = starts_on(fixture, INDENTED, "");
	assert_int_equal(looks_up(fixture, waiting, 1).reused_instance, 2);
	uint64_t replacing = starts_on(fixture, RECORD, NO_CACHE);
	completes(fixture, replacing, 1, "3");
	controls(fixture, replacing, CONTROL_DELETE);
	assert_false(reuses(fixture, waiting, 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(newest_result_is_reused_only_on_request),
		MACHINE_TEST(result_and_its_copies_serve_one_call_in_order),
		MACHINE_TEST(copy_outlives_its_source_but_is_no_younger),
		MACHINE_TEST(late_hit_is_a_miss_that_uses_no_retry),
		MACHINE_TEST(key_is_that_of_the_attempt),
		MACHINE_TEST(undos_and_their_calls_have_no_keys),
		MACHINE_TEST(job_begins_after_its_look_up),
		MACHINE_TEST(rerun_outdates_attempts_that_have_begun),
		MACHINE_TEST(no_cache_replaces_earlier_results_for_good),
		MACHINE_TEST(layout_of_arguments_is_not_in_the_key),
		MACHINE_TEST(older_key_is_found_until_it_is_outdated),
		MACHINE_TEST(older_version_stores_no_key),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
