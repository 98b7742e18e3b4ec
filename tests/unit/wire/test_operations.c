/* The rules of src/queries that clusterctl and the node share, where a running cluster cannot easily show them. */
#include "queries/bulk_run.h"
#include "queries/own_jobs.h"
#include "queries/request_builder.h"
#include "queries/volume_deletion.h"
#include "records/bytes.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name

static bool give(struct client_operation *operation, size_t index, int code, const char *payload)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	response.rows = &(Clusterd__Wire__Rows){.truncated = false};
	return operation->take(operation, index, &(struct operation_result){code, "no", &response, slice_of(payload)});
}

/* Answers the operation's next request, which must have this type. */
static bool answer(struct client_operation *operation, unsigned type, int code, const char *payload)
{
	assert_int_equal(operation->prepare(operation), 1);
	assert_int_equal(operation->requests[0].body_case, type);
	return give(operation, 0, code, payload);
}

static struct client_operation *give_up(struct volume_deletion *deletion)
{
	const Clusterd__Wire__VolumeFiles files = {.job = unconst("db"), .name = unconst("data"), .stamp = unconst("")};
	volume_deletion_begin(deletion, &files, "a");
	assert_true(answer(&deletion->operation, BODY(MEASURE_VOLUME), 0, "[]"));
	assert_true(answer(&deletion->operation, BODY(CHANGE_VOLUME), 0, ""));
	return &deletion->operation;
}

static void a_deletion_fails_if_the_node_is_gone(void **)
{
	struct volume_deletion deletion;
	struct client_operation *operation = give_up(&deletion);
	assert_true(answer(operation, BODY(QUERY), 0, "[]"));
	assert_true(answer(operation, BODY(BEGIN_VOLUME), ERR_NOT_FOUND, ""));
	assert_false(answer(operation, BODY(MEASURE_VOLUME), ERR_NOT_FOUND, ""));
}

static void a_deletion_spares_a_newer_volume(void **)
{
	struct volume_deletion deletion;
	struct client_operation *operation = give_up(&deletion);
	assert_true(answer(operation, BODY(QUERY), 0, "[[1]]"));
	assert_int_equal(operation->prepare(operation), 0);
	assert_int_equal(operation->refusal.code, 0);
}

static void note(struct bulk_run *run, const struct action_outcome *outcome)
{
	buffer_format(run->context, "%u%c ", (unsigned)outcome->id, "odsr"[outcome->kind]);
}

static void begin_pausing(struct bulk_run *run, struct buffer *notes)
{
	*run = (struct bulk_run){
		.filter.before_id = 9, .pass = PASS_REST, .page_size = 5, .left = 9, .report = note, .context = notes};
	assert_int_equal(action_find("pause", &run->action, nullptr), 0);
	bulk_run_begin(run, 5);
	assert_true(answer(&run->operation, BODY(QUERY), 0, "[[1],[2],[3]]"));
	assert_int_equal(run->operation.prepare(&run->operation), 3);
}

static void only_an_instance_that_still_matches_is_refused(void **)
{
	struct bulk_run run;
	struct buffer notes = BUFFER_EMPTY;
	begin_pausing(&run, &notes);
	assert_true(give(&run.operation, 2, ERR_CONFLICT, ""));
	assert_true(give(&run.operation, 1, 0, ""));
	assert_true(give(&run.operation, 0, ERR_NOT_FOUND, ""));
	assert_true(answer(&run.operation, BODY(QUERY), 0, "[[3]]"));
	assert_int_equal(run.operation.prepare(&run.operation), 0);
	bulk_run_finish(&run);
	assert_string_equal(buffer_string(&notes), "1s 2d 3r ");
	buffer_finish(&notes);
}

static void an_action_before_an_error_is_reported(void **)
{
	struct bulk_run run;
	struct buffer notes = BUFFER_EMPTY;
	begin_pausing(&run, &notes);
	assert_true(give(&run.operation, 0, 0, ""));
	assert_false(give(&run.operation, 1, ERR_TIMEOUT, ""));
	bulk_run_finish(&run);
	assert_string_equal(buffer_string(&notes), "1d ");
	buffer_finish(&notes);
}

static int define(const char *name, const char *options)
{
	Clusterd__Wire__SourceFile file = {.path = unconst(name), .text = to_bytes(slice_of(options))};
	Clusterd__Wire__Request *request = REQUEST(register_, Register, .n_files = 1,
	                                           .files = (Clusterd__Wire__SourceFile *[]){&file});
	struct arena arena = {0};
	assert_true(own_jobs_are_requested(request));
	int code = own_jobs_define(request, &arena, &(struct error){0});
	assert_true(code != 0 || !own_jobs_are_requested(request));
	assert_string_equal(file.path, name);
	arena_finish(&arena);
	return code;
}

/* The checker of definitions refuses what a value of the wrong kind leads to. */
static void own_jobs_take_only_known_options(void **)
{
	const char *const names[] = {OWN_BACKUP, OWN_BACKUP_SETUP, OWN_INGRESS, OWN_WEBHOOK, OWN_HEARTBEAT};
	for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
		assert_int_equal(define(names[i], " {} "), 0);
		assert_int_equal(define(names[i], ""), ERR_INVALID);
		assert_int_equal(define(names[i], "[]"), ERR_INVALID);
		assert_int_equal(define(names[i], "{\"url\":\"x\"}"), ERR_INVALID);
	}
	assert_int_equal(define(OWN_BACKUP, "{\"env\":[1,\"A\"],\"secret\":2,\"node\":{},\"keep-last\":[]}"), 0);
	assert_int_equal(define(OWN_INGRESS, "{\"front\":1,\"nodes\":\"a\",\"acme\":[]}"), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_deletion_fails_if_the_node_is_gone),
		cmocka_unit_test(a_deletion_spares_a_newer_volume),
		cmocka_unit_test(only_an_instance_that_still_matches_is_refused),
		cmocka_unit_test(an_action_before_an_error_is_reported),
		cmocka_unit_test(own_jobs_take_only_known_options),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
