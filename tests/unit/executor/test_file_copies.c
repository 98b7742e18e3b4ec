/* The store reports files as replicated only when a majority of the voters has each of them. The voters' responses are
 * scripted here, since real nodes cannot be held between two copies. */
#include "executor/programs/programs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define FILES 40
#define PATIENCE_POLLS 8

enum behaviour { STORES, STALLS_ON_LAST, IS_DEAD, IS_FULL };

static struct {
	struct loop *loop;
	struct programs *programs;
	char directory[64];
	enum behaviour voters[3];
	unsigned stalled_polls;
	unsigned uses_of_first; /* requests for the first file to the first voter */
	bool reported;
	struct error failure;
} fixture;

static void ask(void *context, uint32_t stream, const Clusterd__Wire__Request *request)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Program program = CLUSTERD__WIRE__PROGRAM__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	char text[] = "not enough disk space";
	enum behaviour behaviour = fixture.voters[request->keep_program->node - 1];
	(void)context;
	if (behaviour == IS_DEAD || behaviour == IS_FULL) {
		error.code = behaviour == IS_DEAD ? ERR_NOT_FOUND : ERR_NO_SPACE;
		error.text = text;
		response.error = &error;
	} else {
		program.stored = behaviour == STORES || request->keep_program->size != FILES;
		response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM;
		response.program = &program;
		fixture.uses_of_first += request->keep_program->size == 1 && request->keep_program->node == 1;
		if (!program.stored && ++fixture.stalled_polls == PATIENCE_POLLS)
			loop_stop(fixture.loop);
	}
	programs_answered(fixture.programs, stream, &response, SLICE(""));
}

static void review(void *context)
{
	(void)context;
}

static void replicated(void *context, uint64_t token, const struct error *failure)
{
	(void)context;
	assert_int_equal(token, 7);
	assert_false(fixture.reported);
	fixture.reported = true;
	if (failure != NULL)
		fixture.failure = *failure;
	loop_stop(fixture.loop);
}

static int set_up(void **state)
{
	static const struct programs_handler handler = {.ask = ask, .review = review, .replicated = replicated};
	const msec *kept = *state;
	memset(&fixture, 0, sizeof fixture);
	snprintf(fixture.directory, sizeof fixture.directory, "/tmp/clusterd-copies-XXXXXX");
	if (mkdtemp(fixture.directory) == NULL || loop_create(&fixture.loop) != 0)
		return -1;
	const struct programs_options options = {.directory = fixture.directory, .kept = kept != NULL ? *kept : 0};
	return programs_create(fixture.loop, &options, &handler, NULL, &fixture.programs, NULL);
}

static int tear_down(void **state)
{
	(void)state;
	programs_destroy(fixture.programs);
	loop_destroy(fixture.loop);
	return rmdir(fixture.directory);
}

static void replicate(enum behaviour first, enum behaviour second, enum behaviour third)
{
	static const uint64_t voters[] = {1, 2, 3};
	struct file_ids files = {0};
	fixture.voters[0] = first;
	fixture.voters[1] = second;
	fixture.voters[2] = third;
	for (unsigned i = 1; i <= FILES; i++) {
		struct file_id file = {.size = i};
		snprintf(file.hash, sizeof file.hash, "%064u", i);
		file_ids_add(&files, &file);
	}
	programs_replicate(fixture.programs, 7, &files, 1, voters, 3);
	file_ids_finish(&files);
	loop_run(fixture.loop);
}

static void one_copy_of_one_file_is_not_enough(void **state)
{
	(void)state;
	replicate(STORES, STALLS_ON_LAST, IS_DEAD);
	assert_false(fixture.reported);
	fixture.voters[1] = STORES;
	loop_run(fixture.loop);
	assert_true(fixture.reported);
	assert_int_equal(fixture.failure.code, 0);
}

/* The pauses between the polls add up to more than the time for which a file is kept. */
static void the_first_files_do_not_expire_while_the_last_is_copied(void **state)
{
	(void)state;
	replicate(STORES, STALLS_ON_LAST, IS_DEAD);
	for (int round = 0; round < 10 && fixture.uses_of_first < 3; round++) {
		fixture.stalled_polls = 0;
		loop_run(fixture.loop);
	}
	assert_true(fixture.uses_of_first >= 3);
	assert_false(fixture.reported);
}

static void a_slow_minority_is_not_awaited(void **state)
{
	(void)state;
	replicate(STALLS_ON_LAST, STORES, STORES);
	assert_true(fixture.reported);
	assert_int_equal(fixture.failure.code, 0);
}

static void it_fails_when_no_majority_can_store_it(void **state)
{
	(void)state;
	replicate(STORES, IS_FULL, IS_DEAD);
	assert_int_equal(fixture.failure.code, ERR_NO_SPACE);
	assert_non_null(strstr(fixture.failure.text, "to a majority of the servers: not enough disk space"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(one_copy_of_one_file_is_not_enough, set_up, tear_down),
		cmocka_unit_test_prestate_setup_teardown(the_first_files_do_not_expire_while_the_last_is_copied, set_up,
	                                                 tear_down, &(msec){400}),
		cmocka_unit_test_setup_teardown(a_slow_minority_is_not_awaited, set_up, tear_down),
		cmocka_unit_test_setup_teardown(it_fails_when_no_majority_can_store_it, set_up, tear_down),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
