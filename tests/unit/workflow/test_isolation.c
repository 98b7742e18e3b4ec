/* The isolation settings of processes and jobs. tests/cluster/security/isolation.sh tests what they do. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/memory.h"
#include "registry_fixture.h"
#include "workflow/jobs/job.h"
#include "workflow/registry/owners.h"
#include "workflow/registry/trust.h"

static struct registry_fixture fixture;

static int setup(void **state)
{
	(void)state;
	registry_fixture_init(&fixture);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	registry_fixture_finish(&fixture);
	return 0;
}

static const struct definition *registered(const char *source, const char *name)
{
	if (registry_fixture_register(&fixture, source, false) != 0)
		fail_msg("%s", buffer_string(&fixture.text));
	return registry_find(fixture.registry, slice_of(name), 0);
}

static void variant_inherits_and_can_opt_out(void **state)
{
	(void)state;
	const struct definition *base = registered(
		"process A() -> Text { exec = [\"a\"] user = \"u\" read_only = [\"/a/\", \"/b c\"] }", "A");
	const struct isolation_settings *isolation = &base->settings.isolation;
	assert_true(isolation_asks_for_sandbox(isolation));
	assert_int_equal(isolation->read_only_count, 2);
	assert_true(slice_is(isolation->read_only[0], "/a"));
	isolation = &registered("process B = A { timeout = 1s }", "B")->settings.isolation;
	assert_true(isolation_asks_for_sandbox(isolation));
	isolation = &registered("process C = A { sandbox = false }", "C")->settings.isolation;
	assert_false(isolation_asks_for_sandbox(isolation));
	assert_true(slice_is(isolation->user, "u"));
}

static void old_nodes_get_no_isolated_work(void **state)
{
	(void)state;
	static const char *const settings[] = {"user = \"u\"", "sandbox = true", "read_only = \"/a\"",
	                                       "writable = \"/a\""};
	assert_int_equal(registered("job j { exec = [\"a\"] }", "j")->job->on_count, 0);
	for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
		char *source = mem_format("job j { exec = [\"a\"] %s on = \"gpu\" }", settings[i]);
		const struct job_settings *job = registered(source, "j")->job;
		assert_int_equal(job->on_count, i == 0 ? 1 : 2);
		assert_true(i == 0 || (job->on[1].without && slice_is(job->on[1].text, TAG_NO_SANDBOX)));
		mem_free(source);
		registry_fixture_finish(&fixture);
		registry_fixture_init(&fixture);
		source = mem_format("process P() -> Text { exec = [\"a\"] %s }", settings[i]);
		assert_int_equal(registered(source, "P")->since, 3);
		mem_free(source);
	}
}

static void invalid_settings_are_refused(void **state)
{
	(void)state;
	static const char *const rows[][2] = {
		{"exec = [\"a\"] user = \"\"", "the name of a user"},
		{"exec = [\"a\"] user = \"a:b\"", "the name of a user"},
		{"exec = [\"a\"] user = 0", "the name of a user"},
		{"exec = [\"a\"] sandbox = 1", "true or false"},
		{"exec = [\"a\"] read_only = \"/\"", "absolute paths"},
		{"exec = [\"a\"] read_only = [\"/a\", \"b\"]", "absolute paths"},
		{"exec = [\"a\"] writable = \"/a/../b\"", "absolute paths"},
		{"exec = [\"a\"] writable = \"/a\" sandbox = false", "needs `sandbox = true`"},
		{"user = \"u\"", "cannot isolate a worker"},
		{"job = j sandbox = true", "set them in the job `j`"},
	};
	registered("job j { exec = [\"a\"] }", "j");
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char *source = mem_format("process P() -> Text { %s }", rows[i][0]);
		if (registry_fixture_register(&fixture, source, false) == 0 ||
		    strstr(buffer_string(&fixture.text), rows[i][1]) == NULL)
			fail_msg("%s: %s", rows[i][0], buffer_string(&fixture.text));
		mem_free(source);
	}
}

/* Returns the version that the first definition has afterwards, or NULL if the registration is refused. */
static const struct definition *registered_by(enum registrar registrar, const char *source)
{
	const struct source_file file = {.path = SLICE("a.flow"), .text = slice_of(source)};
	struct registration registration;
	struct error error;
	if (registry_register_as(fixture.registry, MACHINE_VERSION, false, registrar, &file, 1, NULL, 0, false,
	                         &registration, NULL, &error) != 0) {
		assert_int_equal(error.code, ERR_DENIED);
		return NULL;
	}
	const struct definition *definition = registration.entries[0].definition;
	registration_finish(&registration);
	return definition;
}

static bool avoids(const struct definition *job, const char *tag)
{
	for (uint32_t i = 0; i < job->job->on_count; i++) {
		if (job->job->on[i].without && slice_is(job->job->on[i].text, tag))
			return true;
	}
	return false;
}

static void same_text_gets_a_version_only_for_other_trust(void **state)
{
	(void)state;
	static const char plain[] = "job j { exec = [\"a\"] }";
	static const char sandboxed[] = "job j { exec = [\"a\"] sandbox = true }";
	const struct definition *stored = registered_by(REGISTRAR_UNRECORDED, plain);
	assert_true(trust_is_implied(stored) && stored->job->on_count == 0);
	const struct definition *writers = registered_by(REGISTRAR_WRITER, plain);
	assert_true(writers->version == 2 && !trust_is_implied(writers));
	assert_true(writers->job->task_hash != stored->job->task_hash);
	assert_true(avoids(writers, TAG_NO_ISOLATION));
	assert_int_equal(writers->since, FEATURE_DEFAULT_ISOLATION);
	const struct definition *admins = registered_by(REGISTRAR_ADMIN, plain);
	assert_true(admins->version == 3 && admins->job->task_hash != writers->job->task_hash);
	assert_true(!avoids(admins, TAG_NO_ISOLATION));
	assert_ptr_equal(registered_by(REGISTRAR_WRITER, plain), admins);
	stored = registered_by(REGISTRAR_UNRECORDED, sandboxed);
	assert_false(trust_is_implied(stored));
	assert_ptr_equal(registered_by(REGISTRAR_WRITER, sandboxed), stored);
	assert_ptr_equal(registered_by(REGISTRAR_ADMIN, sandboxed), stored);
}

static void variant_of_a_writers_process_stays_a_writers(void **state)
{
	(void)state;
	registered_by(REGISTRAR_WRITER, "process A() -> Text { exec = [\"a\"] }");
	assert_null(registered_by(REGISTRAR_ADMIN, "process B = A { trusted = true }"));
	const struct definition *variant = registered_by(REGISTRAR_ADMIN, "process B = A { timeout = 1s }");
	assert_int_equal(variant->settings.isolation.registrar, REGISTRAR_WRITER);
}

static void writer_sets_no_variables_of_a_stored_process(void **state)
{
	(void)state;
	static const char call[] = "workflow W() -> Text { A() with { env = {X: \"1\"} } }";
	registered_by(REGISTRAR_UNRECORDED, "process A() -> Text { exec = [\"a\"] }");
	assert_null(registered_by(REGISTRAR_WRITER, call));
	assert_non_null(registered_by(REGISTRAR_ADMIN, call));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(variant_inherits_and_can_opt_out, setup, teardown),
		cmocka_unit_test_setup_teardown(old_nodes_get_no_isolated_work, setup, teardown),
		cmocka_unit_test_setup_teardown(invalid_settings_are_refused, setup, teardown),
		cmocka_unit_test_setup_teardown(same_text_gets_a_version_only_for_other_trust, setup, teardown),
		cmocka_unit_test_setup_teardown(variant_of_a_writers_process_stays_a_writers, setup, teardown),
		cmocka_unit_test_setup_teardown(writer_sets_no_variables_of_a_stored_process, setup, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
