/* Tests of the names of images, and of what the state machine remembers about them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "machine_fixture.h"

#include "base/memory.h"
#include "coordinator/state/jobs/images.h"
#include "workflow/jobs/image_name.h"

#include <stdio.h>

#define DIGEST(digit) "sha256:" digit "123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define APP "docker.io/library/app@"

static void remembers(struct machine_fixture *fixture, const char *name, const char *manifests, const char *description)
{
	Log__Entry command = ENTRY_IMAGE(.name = bytes_of(name), .manifests = bytes_of(manifests),
	                                 .description = bytes_of(description));
	machine_fixture_apply(fixture, &command);
}

static void names_are_completed_as_by_docker(void **state)
{
	static const char *const cases[][4] = {
		{"postgres", "docker.io/library/postgres", "latest", "clusterd.registry.docker.io"},
		{"team/app:1.2", "docker.io/team/app", "1.2", "clusterd.registry.docker.io"},
		{"index.docker.io/app:1", "docker.io/library/app", "1", "clusterd.registry.docker.io"},
		{"localhost/app", "localhost/app", "latest", "clusterd.registry.localhost"},
		{"Host:5000/a/b:c", "host:5000/a/b", "c", "clusterd.registry.host_5000"},
		{"[::1]:5000/app:1@" DIGEST("0"), "[::1]:5000/app", "", "clusterd.registry.___1__5000"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct image_name name;
		image_name_parse(slice_of(cases[i][0]), &name);
		char *secret = image_login_secret(name.registry);
		assert_string_equal(name.repository, cases[i][1]);
		assert_string_equal(name.tag, cases[i][2]);
		assert_string_equal(name.digest, cases[i][2][0] == '\0' ? DIGEST("0") : "");
		assert_string_equal(secret, cases[i][3]);
		mem_free(secret);
	}
}

static void a_record_is_completed_and_belongs_to_its_repository(void **state)
{
	struct machine_fixture *fixture = *state;
	struct image_record record;
	remembers(fixture, APP DIGEST("0"), "[1]", "");
	remembers(fixture, APP DIGEST("0"), "", "{}");
	assert_true(machine_image(fixture->machine, SLICE("app:2"), SLICE(DIGEST("0")), &record));
	assert_true(slice_is(record.manifests, "[1]") && slice_is(record.description, "{}"));
	assert_false(machine_image(fixture->machine, SLICE("other:2"), SLICE(DIGEST("0")), &record));
	assert_tells(fixture, "SELECT manifests, description FROM image", "[1]|{}");
}

static void a_full_table_loses_the_oldest_that_is_not_in_use(void **state)
{
	struct machine_fixture *fixture = *state;
	const Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES("a.flow"),
	                                             .text = BYTES("job web { image = \"app:1\" }"));
	const Log__Attachment pin = LOG_ATTACHMENT(.path = BYTES(IMAGE_PIN_PREFIX "app:1 " DIGEST("0")),
	                                           .hash = BYTES("99aa06d3014798d86001c324468d497f"),
	                                           .content = BYTES(""));
	Log__Entry command = ENTRY_REGISTER(.files = LOG_ONE(&file), .n_files = 1, .attachments = LOG_ONE(&pin),
	                                    .n_attachments = 1);
	char name[32];
	char *const jobs[] = {(char[]){"web"}};
	machine_fixture_apply(fixture, &command);
	assert_true(slice_is(machine_image_in_use(fixture->machine, SLICE("library/app:1"), jobs, 1), DIGEST("0")));
	assert_int_equal(machine_image_in_use(fixture->machine, SLICE("app:2"), jobs, 1).size, 0);
	remembers(fixture, APP DIGEST("0"), "used", "");
	fixture->now += 10;
	remembers(fixture, APP DIGEST("1"), "unused", "");
	fixture->now += 10;
	machine_fixture_begin(fixture);
	for (int i = 1; i < KNOWN_IMAGES_MAX; i++) {
		snprintf(name, sizeof name, "a@%d", i);
		remembers(fixture, name, "", "");
	}
	machine_fixture_commit(fixture);
	assert_tells(fixture, "SELECT count(*), group_concat(manifests, '') FROM image", "1000|used");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(names_are_completed_as_by_docker),
		MACHINE_TEST(a_record_is_completed_and_belongs_to_its_repository),
		cmocka_unit_test_setup_teardown(a_full_table_loses_the_oldest_that_is_not_in_use, machine_setup,
	                                        machine_teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
