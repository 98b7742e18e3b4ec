/* The table definition_reference, and the archives of images that it keeps. */
#include "catalog/tables/file_references.h"
#include "job_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>
#include <sqlite3.h>

#define ROWS "SELECT name, version, kind, substr(target, 1, 9), target_version FROM definition_reference"
#define IMAGE "image = \"oci-archive:i.tar\""

/* The archive's hash starts with `mark`, and that of its one part with the next character. */
static void registers_with_archive(struct machine_fixture *fixture, const char *source, char mark)
{
	char hashes[2][80];
	for (int i = 0; i < 2; i++)
		snprintf(hashes[i], sizeof hashes[i], "%c%063d:9000000", mark + i, 0);
	Log__Attachment attachments[] = {
		LOG_ATTACHMENT(.path = BYTES("oci-archive:i.tar"), .hash = bytes_of(hashes[0]), .content = BYTES("")),
		LOG_ATTACHMENT(.path = BYTES("oci-archive:i.tar//0"), .hash = bytes_of(hashes[1]),
	                       .content = BYTES("")),
		LOG_ATTACHMENT(.path = BYTES("t.in"), .hash = BYTES("0123456789abcdef0123456789abcdef"),
	                       .content = BYTES("{{ secret(\"in_file\") }}"))};
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES("test.flow"), .text = bytes_of(source));
	Log__Entry command = ENTRY_REGISTER();
	command.register_->files = LOG_ONE(&file);
	command.register_->n_files = 1;
	command.register_->attachments = LOG_ALL(attachments, 3);
	command.register_->n_attachments = 3;
	machine_fixture_apply(fixture, &command);
}

static void register_all_kinds(struct machine_fixture *fixture)
{
	registers(fixture, "process P() -> X { exec = [\"a\"] secrets = {S: \"old\"} }");
	registers(fixture, "process P() -> X { exec = [\"b\", \"old\"] }  workflow W() -> X { P@1() }");
	registers(fixture, "job k { type = worker exec = [\"k\"] prepare = \"make\" writable = \"/w\" }");
	registers_with_archive(fixture,
	                       "job j { " IMAGE " secrets = {S: \"in_env\"} templates = {\"/t\": \"t.in\"}"
	                       " mounts = {\"/a\": {host: \"/srv/\"}, \"/b\": {host: \"/etc/b\", read_only: true}} }",
	                       '1');
}

static const char all_rows[] = "P|1|secret|old|0,W|1|definition|P|1,j|1|file|100000000|0,j|1|host_path|/srv|0,"
			       "j|1|secret|in_env|0,j|1|secret|in_file|0,k|1|host_path|/w|0,k|1|prepared||0";

static void registration_stores_what_a_definition_names(void **state)
{
	register_all_kinds(*state);
	assert_tells(*state, ROWS, all_rows);
}

static void the_first_entry_of_version_7_fills_in_older_definitions(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = 6;
	register_all_kinds(fixture);
	assert_tells(fixture, "SELECT count(*) FROM definition_reference", "0");
	fixture->version = 7;
	opens_session(fixture);
	assert_tells(fixture, ROWS, all_rows);
}

static void note_mark(void *marks, const struct file_reference *reference)
{
	((char *)marks)[reference->hash.data[0] - '1'] = reference->hash.data[0];
}

static void assert_kept(const struct machine_fixture *fixture, const char *expected)
{
	char marks[] = "------";
	struct error error;
	if (catalog_file_references(fixture->path, &(struct file_search){.reference = note_mark, .context = marks},
	                            &error) != 0)
		fail_msg("%s", error.text);
	assert_string_equal(marks, expected);
}

static void an_archive_is_kept_while_a_definition_that_can_run_is_bound_to_it(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = 6;
	registers_with_archive(fixture, "job j { " IMAGE " }  process P() -> X { job = j }", '1');
	registers(fixture, "workflow W() -> X { P() }");
	registers_with_archive(fixture, "job j { " IMAGE " }  process P() -> X { job = j }", '3');
	registers(fixture, "process Mentions() -> X { exec = [\"j\"] }");
	registers_with_archive(fixture, "job j { " IMAGE " }  process P() -> X { job = j }", '5');
	assert_kept(fixture, "123456");
	fixture->version = 7;
	opens_session(fixture);
	assert_kept(fixture, "12--56");
	registers(fixture, "workflow W() -> X { P() }");
	assert_kept(fixture, "----56");

	sqlite3 *database; /* A workflow function is bound to nothing, and calls the version that is then the newest. */
	assert_int_equal(sqlite3_open(fixture->path, &database), SQLITE_OK);
	assert_int_equal(
		sqlite3_exec(
			database,
			"INSERT INTO pi_call_row (instance, ref, process, version, state, kind, attempts, called_ms,"
			" attempt, step) VALUES (1, 1, 'P', 2, 'ready', 'process', 0, 1, 0, 0)",
			NULL, NULL, NULL),
		SQLITE_OK);
	sqlite3_close(database);
	assert_kept(fixture, "--3456");
}

/* The program's hash begins with the digit, and the job is stopped before it has completed. */
static void stops_program(struct machine_fixture *fixture, char digit, const char *before, const char *size)
{
	char source[400];
	snprintf(source, sizeof source, "job j%c { %s program = {path: \"p\", sha256: \"%c%063d\",%s} }", digit, before,
	         digit, 0, size);
	stops(fixture, runs(fixture, source));
}

static void the_settings_decide_whether_a_program_stays_for_a_retry(void **state)
{
	struct machine_fixture *fixture = *state;
	fixture->version = FEATURE_PEOPLE - 1;
	stops_program(fixture, '1', "exec = [\"./p\"]", " size: 1048576");
	assert_tells(fixture, "SELECT count(*) FROM definition_reference", "0");
	fixture->version = FEATURE_PEOPLE;
	stops_program(fixture, '2', "exec = [\"./p\"]", " size: 1048577");
	stops_program(fixture, '3', "exec = [\"./p\"] count = 2 max_failures = 2", " size: 1048577");
	stops_program(fixture, '4', "exec = [\"./p\", \"max_failures\"]", " size: 1048577");
	stops_program(fixture, '5', "exec = [\"./p\", \"a, size: 1\"]", " size: 1048577");
	stops_program(fixture, '6', "exec = [\"./p\"]", "size:1");
	sqlite3 *database; /* The fixture's commands come from no token. */
	assert_int_equal(sqlite3_open(fixture->path, &database), SQLITE_OK);
	assert_int_equal(sqlite3_exec(database, "UPDATE job SET started_by = 'ann'", NULL, NULL, NULL), SQLITE_OK);
	sqlite3_close(database);
	assert_kept(fixture, "1-3--6");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		MACHINE_TEST(registration_stores_what_a_definition_names),
		MACHINE_TEST(the_first_entry_of_version_7_fills_in_older_definitions),
		MACHINE_TEST(an_archive_is_kept_while_a_definition_that_can_run_is_bound_to_it),
		MACHINE_TEST(the_settings_decide_whether_a_program_stays_for_a_retry),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
