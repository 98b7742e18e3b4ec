#include "daemon/services/guests.h"

#include "process/child.h"
#include "process/supervisor.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "leftovers.h"
#include "task_output.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "slowness.h"

#define DEADLINE_MS (30000 * slowness())
#define CONNECTION 1
#define EXEC 7

extern char **environ;

static struct {
	char top[64];
	struct loop *loop;
	struct allocations *allocations;
	struct guests *guests;
	struct buffer printed; /* by the guest */
	bool has_started; /* The task can print before the daemon learns this. */
	bool ended;
	int code;
} fixture;

/* ---- Helpers ---- */

static void note_report(void *context, const Clusterd__Wire__TaskReport *report, struct slice output)
{
	(void)context, (void)output;
	fixture.has_started |= report->state == TASK_RUNNING;
}

static int fetch(void *context, struct slice hash, struct buffer *ret_content, struct error *error)
{
	(void)context, (void)hash, (void)ret_content;
	return error_set(error, ERR_NOT_FOUND, "there are no files here");
}

static void take_answer(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Response *response,
                        struct slice payload)
{
	(void)context, (void)connection, (void)stream;
	if (response->error != NULL)
		fail_msg("%s", response->error->text);
	const Clusterd__Wire__Exec *exec = response->exec;
	size_t known = fixture.printed.size - exec->out_offset;
	buffer_append(&fixture.printed, payload.data + known, exec->out_size - known);
	fixture.ended = exec->ended;
	fixture.code = exec->exit_code;
}

static int setup(void **state)
{
	static const struct allocations_handler handler = {.report = note_report, .fetch = fetch};
	struct error error = {0};
	(void)state;
	memset(&fixture, 0, sizeof fixture);
	strcpy(fixture.top, "/tmp/clusterd-test-XXXXXX");
	assert_non_null(mkdtemp(fixture.top));
	const struct allocations_options options = {.directory = fixture.top};
	assert_int_equal(loop_create(&fixture.loop), 0);
	if (allocations_create(fixture.loop, &options, &handler, NULL, &fixture.allocations, &error) != 0 ||
	    guests_create(fixture.loop, fixture.allocations, take_answer, NULL, &fixture.guests, &error) != 0)
		fail_msg("%s", error.text);
	return 0;
}

static void give_up(void *context)
{
	loop_stop(context);
}

static void wait_until(bool (*so)(void))
{
	struct loop_timer *timer = loop_timer_create(fixture.loop, give_up, fixture.loop);
	msec deadline = loop_now(fixture.loop) + DEADLINE_MS;
	bool met;
	while (!(met = so()) && loop_now(fixture.loop) < deadline) {
		loop_timer_set(timer, loop_now(fixture.loop) + 5); /* looks again */
		loop_run(fixture.loop);
	}
	loop_timer_destroy(timer);
	assert_true(met);
}

static bool none_runs(void)
{
	return allocations_running(fixture.allocations) == 0;
}

static int teardown(void **state)
{
	(void)state;
	guests_destroy(fixture.guests);
	allocations_keep_only(fixture.allocations, NULL, 0);
	wait_until(none_runs);
	allocations_destroy(fixture.allocations);
	loop_destroy(fixture.loop);
	buffer_finish(&fixture.printed);
	return remove_tree(fixture.top);
}

static bool task_is_ready(void)
{
	struct buffer out = BUFFER_EMPTY;
	uint64_t offset;
	bool ended;
	int code = allocations_read_output(fixture.allocations, 1, false, 0, 10, &out, &offset, &ended, NULL);
	bool ready = code == 0 && out.size > 0 && fixture.has_started;
	buffer_finish(&out);
	return ready;
}

/* Asks for more, and whether that was all. */
static bool guest_has_ended(void)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ContinueExec body = CLUSTERD__WIRE__CONTINUE_EXEC__INIT;
	body.exec = EXEC;
	body.out_taken = fixture.printed.size;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_CONTINUE_EXEC;
	request.continue_exec = &body;
	guests_request(fixture.guests, CONNECTION, 1, &request, SLICE(""));
	return fixture.ended;
}

/* Beside task 1, to its end. */
static void run_shell(const char *script)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__BeginExec body = CLUSTERD__WIRE__BEGIN_EXEC__INIT;
	char *argv[] = {(char *)(uintptr_t) "sh", (char *)(uintptr_t) "-c", (char *)(uintptr_t)script};
	body.allocation = 1;
	body.exec = EXEC;
	body.argv = argv;
	body.n_argv = 3;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_BEGIN_EXEC;
	request.begin_exec = &body;
	guests_request(fixture.guests, CONNECTION, 1, &request, SLICE(""));
	wait_until(guest_has_ended);
}

/* This program as a task that writes over the end of its environment, where it is seen from outside. */
static void scribble(void)
{
	char **last = environ;
	while (last[1] != NULL)
		last++;
	(*last)[strlen(*last)] = 'x';
	puts("ready");
	fflush(stdout);
	for (;;)
		pause();
}

static void start_scribbler(uint32_t variables)
{
	Clusterd__Wire__TaskVariable variable = CLUSTERD__WIRE__TASK_VARIABLE__INIT;
	Clusterd__Wire__TaskVariable *env[] = {&variable};
	variable.name = to_bytes(SLICE("ONE"));
	variable.value = to_bytes(SLICE("1"));
	char program[200] = "";
	assert_true(readlink("/proc/self/exe", program, sizeof program - 1) > 0);
	ProtobufCBinaryData argv[] = {to_bytes(slice_of(program)), to_bytes(SLICE("scribble"))};
	const Clusterd__Wire__TaskOrder order = {
		.base = PROTOBUF_C_MESSAGE_INIT(&clusterd__wire__task_order__descriptor),
		.id = 1,
		.job = 1,
		.job_name = to_bytes(SLICE("Scribble")),
		.argv = argv,
		.n_argv = 2,
		.env = env,
		.n_env = variables,
		.stop_signal = SIGTERM,
		.stop_grace_ms = 10000,
	};
	allocations_start(fixture.allocations, &order, 0);
	wait_until(task_is_ready);
}

/* ---- Facts ---- */

/* What its shell was started with is what it was given. */
static void assert_environment_ends(uint32_t variables)
{
	start_scribbler(variables);
	run_shell("tr '\\0' '\\n' </proc/$$/environ; exit 3");
	assert_int_equal(fixture.code, 3);
	assert_non_null(strstr(buffer_string(&fixture.printed), "CLUSTERD_JOB_NAME=Scribble\n"));
	assert_null(strstr(buffer_string(&fixture.printed), "/bin/sh\n"));
}

static void environment_of_a_task_that_has_written_over_its_end_is_taken(void **state)
{
	(void)state;
	assert_environment_ends(0);
}

static void so_is_one_with_another_variable(void **state)
{
	(void)state;
	assert_environment_ends(1);
}

int main(int argc, char **argv)
{
	runners_main(argc, argv);
	if (argc == 2 && strcmp(argv[1], "scribble") == 0)
		scribble();
#define FACT(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		FACT(environment_of_a_task_that_has_written_over_its_end_is_taken),
		FACT(so_is_one_with_another_variable),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
