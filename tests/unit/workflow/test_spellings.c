/* Ordinary spellings of sizes, durations, signals, variables and schedules in source files. Each means the same as a spelling of the
 * first release, and is refused while the cluster runs state machine version 2. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/duration.h"
#include "base/memory.h"
#include "registry_fixture.h"
#include "workflow/jobs/job.h"

#include <signal.h>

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

static int register_at(uint64_t version, const char *source)
{
	struct source_file file = {.path = SLICE("t.flow"), .text = slice_of(source)};
	struct registration registration;
	buffer_clear(&fixture.text);
	int code = registry_register_at(fixture.registry, version, &file, 1, NULL, 0, false, &registration,
	                                &fixture.text, &fixture.error);
	if (code == 0)
		registration_finish(&registration);
	return code;
}

static int register_job_at(uint64_t version, const char *setting)
{
	char *source = mem_format("job j { exec = [\"true\"]\n %s }", setting);
	int code = register_at(version, source);
	mem_free(source);
	return code;
}

static void assert_reported(const char *part)
{
	if (strstr(buffer_string(&fixture.text), part) == NULL)
		fail_msg("expected \"%s\" in: %s", part, buffer_string(&fixture.text));
}

static const struct job_settings *job_with_new_spelling(const char *setting)
{
	if (register_job_at(2, setting) == 0)
		fail_msg("version 2 accepts %s", setting);
	assert_reported("needs state machine version 3");
	if (register_job_at(3, setting) != 0)
		fail_msg("%s", buffer_string(&fixture.text));
	return registry_find(fixture.registry, SLICE("j"), 0)->job;
}

static void sizes_may_be_written_as_in_docker_and_kubernetes(void **state)
{
	static const char *const binary[] = {"memory = \"256M\"",     "memory = \"256Mi\"", "memory = \"256m\"",
	                                     "memory = 256M",         "memory = 256m",      "memory = 256MiB",
	                                     "memory = \"0.25 GiB\"", "memory = 0.25 GiB"};
	(void)state;
	for (size_t i = 0; i < sizeof binary / sizeof *binary; i++)
		assert_int_equal(job_with_new_spelling(binary[i])->memory, 256 << 20);
	assert_int_equal(job_with_new_spelling("memory = \"256MB\"")->memory, 256000000);
	assert_int_equal(job_with_new_spelling("disk = 1G")->disk, 1 << 30);
	assert_int_not_equal(register_job_at(3, "memory = \"1,5G\""), 0);
	assert_reported("`memory` takes a size");
}

static void durations_may_have_fractions_several_units_and_quotes(void **state)
{
	static const char *const settings[] = {"timeout = 1h30m", "timeout = 1.5h", "timeout = \"5400s\"",
	                                       "timeout = \"1h 30m\""};
	(void)state;
	for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
		assert_int_equal(job_with_new_spelling(settings[i])->timeout, 5400000);
	const char *workflow = "workflow W() -> () { sleep(1m05s) }";
	assert_int_not_equal(register_at(2, workflow), 0);
	assert_reported("needs state machine version 3");
	assert_int_equal(register_at(3, workflow), 0);
	assert_int_not_equal(register_job_at(3, "backoff = 1m backoff_max = \"30s\""), 0);
	assert_reported("shorter than `backoff`");
}

static void malformed_durations_are_refused(void **state)
{
	static const char *const texts[] = {"",    "5",     "h",    "1h30", "30m1h", "1s1s", "0.5ms", "1.h",
	                                    ".5h", "1..5h", "1,5h", "-5s",  "05s",   "5s ",  "1M"};
	int64_t ms = 7;
	(void)state;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		assert_int_equal(duration_parse(slice_of(texts[i]), &ms), ERR_INVALID);
	assert_int_equal(duration_parse(SLICE("104249991d24h"), &ms), ERR_LIMIT);
	assert_int_equal(duration_parse(SLICE("99999999999999999999999999d"), &ms), ERR_LIMIT);
	assert_int_equal(ms, 7);
}

static void signals_variables_and_schedules_have_their_usual_forms(void **state)
{
	(void)state;
	assert_int_equal(job_with_new_spelling("stop_signal = \"SIGINT\"")->stop_signal, SIGINT);
	assert_int_equal(job_with_new_spelling("stop_signal = SIGHUP")->stop_signal, SIGHUP);
	assert_int_equal(job_with_new_spelling("stop_signal = \"quit\"")->stop_signal, SIGQUIT);
	assert_true(slice_is(job_with_new_spelling("env = {FOO: \"1\"}")->env[0].name, "FOO"));
	job_with_new_spelling("type = periodic schedule = \"0/15 22-2 ? * fri-Monday\"");
	job_with_new_spelling("type = periodic schedule = \"@every 5m\"");
}

static void spellings_of_the_first_release_need_no_new_version(void **state)
{
	(void)state;
	assert_int_equal(
		register_job_at(2, "memory = \"1.5GiB\" disk = 2000000 timeout = 90s stop_signal = \"INT\"\n"
	                           "env = {\"FOO\": \"${BAR}\"} type = periodic schedule = \"*/15 1-3 * JAN fri-sun\""),
		0);
	assert_string_equal(buffer_string(&fixture.text), "");
}

static void variable_in_env_stays_literal_with_a_warning(void **state)
{
	(void)state;
	assert_int_equal(register_job_at(3, "env = {PORT: \"${CLUSTERD_PORT_HTTP}\"}"), 0);
	assert_reported("warning: variables are not expanded in `env`");
	assert_true(
		slice_is(registry_find(fixture.registry, SLICE("j"), 0)->job->env[0].value, "${CLUSTERD_PORT_HTTP}"));
}

static void a_stored_warning_counts_cr_as_a_line_end_only_from_version_9(void **state)
{
	(void)state;
	const char *source = "job j { exec = [\"true\"]\n\renv = {A: \"${CLUSTERD_PORT_HTTP}\"} }\r\n";
	assert_int_equal(register_at(8, source), 0);
	assert_reported("t.flow:2:12: warning");
	assert_reported("\xEF\xBF\xBD"
	                "env = {A: \"${CLUSTERD_PORT_HTTP}\"} }\n");
	assert_int_equal(register_at(9, source), 0);
	assert_reported("t.flow:3:11: warning");
}

static void hyphen_in_a_job_name_is_explained(void **state)
{
	(void)state;
	assert_int_not_equal(register_at(3, "job my-web-1 { exec = [\"true\"] }"), 0);
	assert_reported("a job's name cannot contain \"-\"");
	assert_reported("write my_web_1");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(sizes_may_be_written_as_in_docker_and_kubernetes),
		TEST(durations_may_have_fractions_several_units_and_quotes),
		TEST(malformed_durations_are_refused),
		TEST(signals_variables_and_schedules_have_their_usual_forms),
		TEST(spellings_of_the_first_release_need_no_new_version),
		TEST(variable_in_env_stays_literal_with_a_warning),
		TEST(a_stored_warning_counts_cr_as_a_line_end_only_from_version_9),
		TEST(hyphen_in_a_job_name_is_explained),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
