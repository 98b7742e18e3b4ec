#include "allocations_fixture.h"

msec __real_loop_wall(const struct loop *loop);
msec __wrap_loop_wall(const struct loop *loop);

msec __wrap_loop_wall(const struct loop *loop)
{
	return __real_loop_wall(loop) + fixture.wall_ahead;
}

static void end_is_reported_until_it_is_acknowledged(void **state)
{
	(void)state;
	start_shell(1, "exit 3");
	wait_until(has_ended, 1);
	assert_int_equal(fixture.told[1].code, 3);
	assert_int_equal(fixture.told[1].job, 7);
	assert_true(fixture.told[1].started_ms > 0);
	restart();
	wait_until(has_ended, 1);
	assert_int_equal(fixture.told[1].code, 3);
	assert_int_equal(fixture.told[1].job, 7);
	int before = fixture.told[1].count;
	allocations_report_all(fixture.allocations);
	while (fixture.told[1].count == before)
		loop_run(fixture.loop);
	allocations_acknowledge(fixture.allocations, 1);
	allocations_acknowledge(fixture.allocations, 1);
	restart();
	allocations_report_all(fixture.allocations);
	start_shell(2, "true");
	wait_until(has_ended, 2);
	assert_int_equal(fixture.told[1].count, 0);
}

static void environment_is_the_documented_one(void **state)
{
	static const char *const names[] = {
		"CLUSTERD_JOB=7\n",         "CLUSTERD_JOB_NAME=Print\n",
		"CLUSTERD_VERSION=2\n",     "CLUSTERD_ALLOCATION=1\n",
		"CLUSTERD_TASK=1\n",        "CLUSTERD_TASKS=4\n",
		"CLUSTERD_ATTEMPT=3\n",     "CLUSTERD_WORKERS=5\n",
		"CLUSTERD_HOSTS=a:1,b:2\n", "CLUSTERD_PORT_HTTP=4711\n",
		"CLUSTERD_NODE=node-1\n",   "CLUSTERD_ADDRESS=127.0.0.77:9189\n",
		"CLUSTERD_SOCKET=/run/s\n", "MINE=x y\n",
	};
	const struct slice argv[] = {SLICE("env")};
	const struct slice hosts[] = {SLICE("a:1"), SLICE("b:2")};
	Clusterd__Wire__TaskOrder order = order_of(1, argv, 1);
	struct buffer out = BUFFER_EMPTY;
	char home[120];
	uint64_t offset;
	bool ended;
	(void)state;
	order.hosts = texts_of(hosts, 2);
	order.n_hosts = 2;
	order.env = list_of_one(&clusterd__wire__task_variable__descriptor);
	order.env[0]->name = to_bytes(SLICE("MINE"));
	order.env[0]->value = to_bytes(SLICE("x y"));
	order.n_env = 1;
	set_port(&order, 4711);
	allocations_start(fixture.allocations, &order, 0);
	wait_until(has_ended, 1);
	assert_int_equal(allocations_read_output(fixture.allocations, 1, false, 0, 100000, &out, &offset, &ended, NULL),
	                 0);
	for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
		if (strstr(buffer_string(&out), names[i]) == NULL)
			fail_msg("%s is not in %s", names[i], buffer_string(&out));
	}
	snprintf(home, sizeof home, "HOME=%s/1/work\n", fixture.directory);
	assert_non_null(strstr(buffer_string(&out), home));
	buffer_finish(&out);
}

#define HASH "0123456789012345678901234567890123456789012345678901234567890123"

static Clusterd__Wire__TaskOrder submitted(uint64_t id)
{
	static struct slice argv[2];
	argv[0] = SLICE("./solve");
	argv[1] = SLICE("x");
	Clusterd__Wire__TaskOrder order = order_of(id, argv, 2);
	order.program = message_of(&clusterd__wire__task_program__descriptor);
	order.program->path = to_bytes(SLICE("solve"));
	order.program->hash = to_bytes(SLICE(HASH));
	order.program->size = 1;
	return order;
}

static bool is_starting(uint64_t id)
{
	return fixture.told[id].count > 0 && fixture.told[id].state == TASK_STARTING;
}

static void task_waits_for_its_program(void **state)
{
	char path[100];
	struct stat status;
	Clusterd__Wire__TaskOrder order = submitted(1);
	(void)state;
	snprintf(path, sizeof path, "%s/program", fixture.top);
	FILE *file = fopen(path, "w");
	assert_non_null(file);
	fputs("#!/bin/sh\necho solved $1\n", file);
	fclose(file);
	assert_int_equal(chmod(path, 0555), 0);
	allocations_start(fixture.allocations, &order, 0);
	assert_int_equal(fixture.wants, 1);
	assert_string_equal(fixture.wanted, HASH);
	wait_until(is_starting, 1);
	allocations_start(fixture.allocations, &order, 0); /* told again */
	allocations_supply(fixture.allocations, SLICE("another"), path, NULL);
	wait_until(is_starting, 1);
	allocations_supply(fixture.allocations, SLICE(HASH), path, NULL);
	wait_until(has_ended, 1);
	assert_int_equal(fixture.told[1].code, 0);
	assert_output(1, "solved x\n");
	assert_int_equal(stat(path, &status), 0);
	assert_int_equal(status.st_nlink, 2); /* it has not been copied */
}

/* The other one has as much of both as it may. */
static void task_that_takes_more_than_it_may_is_ended(void **state)
{
	static const char *const scripts[] = {
		"for i in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do setsid sleep 1000 & done; wait",
		"mkdir a; head -c 5000000 /dev/zero >a/b; sleep 1000",
		"for i in 1 2 3 4 5 6 7 8; do sleep 1000 & done; head -c 1000000 /dev/zero >b; wait",
	};
	(void)state;
	for (uint64_t id = 3; id > 0; id--) {
		const struct slice argv[] = {SLICE("sh"), SLICE("-c"), slice_of(scripts[id - 1])};
		Clusterd__Wire__TaskOrder order = order_of(id, argv, 3);
		order.processes = 10;
		order.disk = 2 << 20;
		order.stop_grace_ms = 100000;
		allocations_start(fixture.allocations, &order, 0);
		if (id == 3)
			wait_until(runs, id);
	}
	wait_until(has_ended, 1);
	assert_non_null(strstr(fixture.told[1].text, "too many processes: it had "));
	assert_non_null(strstr(fixture.told[1].text, "; the limit is 10"));
	wait_until(has_ended, 2);
	assert_non_null(strstr(fixture.told[2].text, "disk usage too high: its working directory used "));
	assert_int_equal(fixture.told[3].state, TASK_RUNNING);
}

static void program_that_cannot_be_had_is_told(void **state)
{
	Clusterd__Wire__TaskOrder order = submitted(1);
	(void)state;
	allocations_start(fixture.allocations, &order, 0);
	allocations_supply(fixture.allocations, SLICE(HASH), NULL, "nobody has it");
	wait_until(has_ended, 1);
	assert_int_equal(fixture.told[1].code, -1);
	assert_string_equal(fixture.told[1].text, "nobody has it");
	restart();
	wait_until(has_ended, 1);
	assert_string_equal(fixture.told[1].text, "nobody has it");
}

static void task_is_stopped_before_its_program_is_here(void **state)
{
	Clusterd__Wire__TaskOrder order = submitted(1);
	(void)state;
	allocations_start(fixture.allocations, &order, 0);
	allocations_stop(fixture.allocations, 1);
	wait_until(has_ended, 1);
	assert_false(fixture.told[1].lost);
	allocations_supply(fixture.allocations, SLICE(HASH), "/nowhere", NULL); /* too late, and no harm */
	order = submitted(2);
	allocations_start(fixture.allocations, &order, 0);
	restart(); /* it was never begun: whoever has ordered it orders it again */
	order = submitted(2);
	allocations_start(fixture.allocations, &order, 0);
	assert_int_equal(fixture.wants, 3);
}

static void files_are_placed_and_missing_ones_are_told(void **state)
{
	const struct slice argv[] = {SLICE("./bin/run")};
	Clusterd__Wire__TaskOrder order = order_of(1, argv, 1);
	(void)state;
	set_file(&order, "bin/run", "abc");
	allocations_start(fixture.allocations, &order, 0);
	wait_until(has_ended, 1);
	assert_int_equal(fixture.told[1].code, 0);
	assert_output(1, "from the file\n");
	order.id = 2;
	set_file(&order, "bin/run", "none");
	allocations_start(fixture.allocations, &order, 0);
	wait_until(has_ended, 2);
	assert_int_equal(fixture.told[2].code, -1);
	assert_string_equal(fixture.told[2].text, "nobody has the file none");
	restart();
	wait_until(has_ended, 2);
	assert_string_equal(fixture.told[2].text, "nobody has the file none");
}

static void command_that_is_not_there_is_told(void **state)
{
	const struct slice argv[] = {SLICE("./nothing")};
	Clusterd__Wire__TaskOrder order = order_of(1, argv, 1);
	(void)state;
	allocations_start(fixture.allocations, &order, 0);
	wait_until(has_ended, 1);
	assert_string_equal(fixture.told[1].text, "could not be executed: ./nothing: No such file or directory");
	assert_int_equal(fixture.told[1].code, -1);
}

/* What is to be its command is in its working directory; or it has ended. */
static bool is_being_executed(uint64_t id)
{
	char work[120];
	char path[300];
	char place[120];
	struct dirent *entry;
	bool found = has_ended(id);
	DIR *directory = opendir("/proc");
	snprintf(work, sizeof work, "%s/%d/work", fixture.directory, (int)id);
	while (!found && (entry = readdir(directory)) != NULL) {
		snprintf(path, sizeof path, "/proc/%s/cwd", entry->d_name);
		ssize_t size = readlink(path, place, sizeof place - 1);
		place[size > 0 ? size : 0] = '\0';
		found = strcmp(place, work) == 0;
	}
	closedir(directory);
	return found;
}

/* Whatever the first one that is missing was to be for. */
static void task_begins_when_the_machine_has_what_it_takes(void **state)
{
	const struct slice argv[] = {SLICE("./run.sh")};
	(void)state;
	for (uint64_t id = 1; id <= 8; id++) {
		Clusterd__Wire__TaskOrder order = order_of(id, argv, 1);
		set_file(&order, "run.sh", "abc");
		limit_descriptors((int)id - 1);
		allocations_start(fixture.allocations, &order, 0);
		run_for(20);
		unlimit_descriptors();
		assert_true(!has_ended(id) || fixture.told[id].code == 0);
	}
	for (uint64_t id = 1; id <= 8; id++) {
		wait_until(has_ended, id);
		assert_int_equal(fixture.told[id].code, 0);
		assert_output(id, "from the file\n");
	}
}

static void command_that_somebody_still_writes_is_waited_for(void **state)
{
	static const char script[] = "#!/bin/sh\necho written\n";
	char path[100];
	(void)state;
	snprintf(path, sizeof path, "%s/program", fixture.top);
	const struct slice argv[] = {slice_of(path)};
	Clusterd__Wire__TaskOrder order = order_of(1, argv, 1);
	int file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0700);
	assert_int_equal(write(file, script, sizeof script - 1), sizeof script - 1);
	allocations_start(fixture.allocations, &order, 0);
	wait_until(is_being_executed, 1);
	close(file);
	wait_until(has_ended, 1);
	assert_string_equal(fixture.told[1].text, "");
	assert_output(1, "written\n");
}

static struct transfer *staged;

static void stage(void *context, struct transfer *transfer)
{
	char path[200];
	(void)context;
	snprintf(path, sizeof path, "%s/%s", transfer->directory, transfer->items[0].path);
	int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	assert_int_equal(write(file, "stored\n", 7), 7);
	close(file);
	staged = transfer;
	loop_stop(fixture.loop);
}

static bool is_staged(uint64_t id)
{
	return staged != NULL || has_ended(id);
}

static void finish_staging(void)
{
	wait_until(is_staged, 1);
	assert_non_null(staged);
	struct transfer *transfer = staged;
	staged = NULL;
	transfer_finish(transfer, NULL);
}

static void start_that_was_refused_gets_its_stored_files_again(void **state)
{
	const struct slice argv[] = {SLICE("cat"), SLICE("input")};
	Clusterd__Wire__TaskOrder order = order_of(1, argv, 2);
	(void)state;
	fixture.store.start = stage;
	restart();
	set_file(&order, "input", HASH ":7");
	allocations_start(fixture.allocations, &order, 0);
	finish_staging();
	limit_descriptors(0);
	run_for(20);
	unlimit_descriptors();
	finish_staging();
	wait_until(has_ended, 1);
	assert_output(1, "stored\n");
}

/* A batch job that ends so has not completed, though its exit code is 0. */
static void that_it_was_told_to_end_is_known_after_a_restart(void **state)
{
	(void)state;
	start_shell(1, "trap 'exit 0' TERM; echo ready; while :; do sleep 0.01; done");
	wait_until(has_printed, 1);
	allocations_stop(fixture.allocations, 1);
	restart();
	wait_until(has_ended, 1);
	assert_int_equal(fixture.told[1].code, 0);
	assert_true(fixture.told[1].asked);
}

static void one_that_runs_goes_on_after_a_restart(void **state)
{
	(void)state;
	start_shell(1, "echo once; exec sleep 1000");
	start_shell(2, "echo once; exec sleep 1000");
	wait_until(runs, 1);
	wait_until(runs, 2);
	wait_until(has_printed, 1);
	msec started_ms = fixture.told[1].started_ms;
	restart();
	wait_until(runs, 1);
	wait_until(runs, 2);
	assert_int_equal(fixture.told[1].started_ms, started_ms);
	assert_int_equal(allocations_running(fixture.allocations), 2);
	start_shell(1, "echo twice");
	allocations_stop(fixture.allocations, 1);
	wait_until(has_ended, 1);
	assert_int_equal(fixture.told[1].signal, SIGTERM);
	assert_output(1, "once\n");
	assert_true(runs(2));
}

static void replace_record(uint64_t id, struct slice bytes)
{
	char *path = mem_format("%s/%d/order", fixture.directory, (int)id);
	FILE *file = fopen(path, "w");
	assert_int_equal(fwrite(bytes.data, 1, bytes.size, file), bytes.size);
	assert_int_equal(fclose(file), 0);
	mem_free(path);
}

static void record_has_no_command_or_environment_and_is_read_only_whole(void **state)
{
	char bytes[1000];
	struct arena arena = {0};
	char *directory = mem_format("%s/1", fixture.directory);
	char *path = mem_format("%s/order", directory);
	(void)state;
	start_shell(1, "exec sleep 1000 # a signed link");
	wait_until(runs, 1);
	FILE *file = fopen(path, "r");
	size_t size = fread(bytes, 1, sizeof bytes, file);
	fclose(file);
	assert_null(memmem(bytes, size, "signed", 6));
	assert_int_equal(task_record_read(directory, &arena)->order->attempt, 3);
	for (size_t shorter = 0; shorter < size; shorter++) {
		replace_record(1, (struct slice){bytes, shorter});
		assert_null(task_record_read(directory, &arena));
	}
	arena_finish(&arena);
	mem_free(directory);
	mem_free(path);
}

static void task_of_release_0_5_keeps_its_volumes_isolation_and_check(void **state)
{
	struct isolation_request request;
	(void)state;
	start_shell(1, "exec sleep 1000");
	start_shell(2, "exec sleep 1000");
	wait_until(runs, 1);
	wait_until(runs, 2);
	replace_record(1, SLICE("{\"allocation\":1,\"job\":9,\"name\":\"db\",\"version\":2,\"task\":4,\"attempt\":1,"
	                        "\"timeout_ms\":0,\"processes\":0,\"disk\":0,\"cpu\":0,\"memory\":0,\"volumes\":1,"
	                        "\"shared_volumes\":[\"media\"],\"sandbox\":1,\"network\":1,\"allowed_calls\":5,"
	                        "\"ulimit_7\":{\"soft\":64,\"hard\":-1},\"image_directory\":1,\"start_directory\":\"/srv\","
	                        "\"image\":\"/images/a\",\"user\":\"www\",\"check\":{\"kind\":0}}\n"));
	replace_record(2, SLICE("{\"job\":8,\"name\":\"web\",\"task\":0,\"volumes\":1,\"check\":{\"kind\":1,\"port\":0,"
	                        "\"interval_ms\":50,\"timeout_ms\":5000,\"failures\":1,\"grace_ms\":0,\"path\":\"\","
	                        "\"exec\":[\"/bin/sh\",\"-c\",\"echo $A >&2; exit 1\"],\"env\":[\"A=old value\"]}}\n"));
	restart();
	assert_true(allocations_use_volume(fixture.allocations, SLICE("db"), SLICE("data"), 4));
	assert_true(allocations_use_volume(fixture.allocations, SLICE("web"), SLICE("data"), 0));
	assert_true(allocations_use_volume(fixture.allocations, SLICE(SHARED_VOLUME_JOB), SLICE("media"), 0));
	assert_false(allocations_use_volume(fixture.allocations, SLICE(SHARED_VOLUME_JOB), SLICE("other"), 0));
	assert_int_equal(allocations_find_isolation(fixture.allocations, 1, NULL, &request, NULL), 0);
	assert_true(request.sandbox && request.network && request.image_directory && slice_is(request.user, "www"));
	assert_true(slice_is(request.image, "/images/a") && slice_is(request.directory, "/srv"));
	assert_true(request.ulimits[7].set && request.ulimits[7].soft == 64 && request.ulimits[7].hard == UINT64_MAX);
	assert_int_equal(request.confinement.allowed_calls, 5);
	wait_until(has_ended, 2);
	assert_non_null(strstr(fixture.told[2].text, "old value"));
}

static bool nothing_is_left(uint64_t id)
{
	(void)id;
	return processes_left() == 0;
}

static void one_whose_directory_was_removed_is_ended_by_the_next_start(void **state)
{
	(void)state;
	start_shell(1, "trap '' TERM; while :; do sleep 1000; done");
	wait_until(runs, 1);
	close_allocations();
	remove_tree(fixture.directory);
	assert_true(processes_left() > 0);
	open_allocations();
	wait_until(nothing_is_left, 0);
}

static void acknowledged_one_is_not_started_again(void **state)
{
	(void)state;
	fixture.acknowledge = true;
	start_shell(1, "echo once");
	wait_until(has_ended, 1);
	fixture.told[1].count = 0;
	start_shell(1, "echo twice");
	wait_until(has_ended, 1);
	assert_int_equal(fixture.told[1].code, 0);
	assert_output(1, "once\n");
}

static void unknown_ones_are_lost(void **state)
{
	const struct slice argv[] = {SLICE("true")};
	Clusterd__Wire__TaskOrder order = order_of(6, argv, 1);
	(void)state;
	allocations_stop(fixture.allocations, 5);
	wait_until(has_ended, 5);
	assert_true(fixture.told[5].lost);
	order.begun = true;
	allocations_start(fixture.allocations, &order, 0);
	wait_until(has_ended, 6);
	assert_true(fixture.told[6].lost);
	assert_int_equal(fixture.told[6].job, 7);
}

static void one_that_was_never_started_is_lost_and_not_started(void **state)
{
	char path[120];
	(void)state;
	snprintf(path, sizeof path, "%s/9", fixture.directory);
	assert_int_equal(mkdir(path, 0700), 0);
	restart();
	wait_until(has_ended, 9);
	assert_true(fixture.told[9].lost);
}

static void those_that_the_group_does_not_know_are_stopped(void **state)
{
	static const uint64_t known[] = {2, 40};
	(void)state;
	for (uint64_t id = 1; id <= 3; id++) {
		start_shell(id, "exec sleep 1000");
		wait_until(runs, id);
	}
	allocations_keep_only(fixture.allocations, known, 2);
	allocations_stop(fixture.allocations, 2);
	wait_until(has_ended, 2);
	wait_until(is_gone, 0);
	assert_false(has_ended(1));
	assert_false(has_ended(3));
}

static bool starts(uint64_t id)
{
	return fixture.told[id].count > 0 && fixture.told[id].state == TASK_STARTING;
}

/* Before its trap is set, it would end at once. */
static bool is_deaf(uint64_t id)
{
	char path[100];
	snprintf(path, sizeof path, "%s/deaf", fixture.top);
	return runs(id) && access(path, F_OK) == 0;
}

static void new_one_waits_for_those_that_the_group_does_not_know(void **state)
{
	static const uint64_t known[] = {2};
	char script[300];
	char go[100];
	(void)state;
	snprintf(go, sizeof go, "%s/go", fixture.top);
	snprintf(script, sizeof script, "trap '' TERM; touch %s/deaf; until [ -e %s ]; do sleep 0.05; done", fixture.top,
	         go);
	start_shell(1, script);
	wait_until(is_deaf, 1);
	allocations_keep_only(fixture.allocations, known, 1);
	start_shell(2, "exit 0");
	wait_until(starts, 2);
	start_shell(3, "exit 0");
	allocations_stop(fixture.allocations, 3); /* it need not wait for that */
	wait_until(has_ended, 3);
	assert_int_equal(fixture.told[3].code, -1);
	assert_true(starts(2));
	close(open(go, O_WRONLY | O_CREAT, 0600));
	wait_until(has_ended, 2);
	assert_int_equal(fixture.told[2].code, 0);
	assert_false(has_ended(1)); /* nobody is told */
}

static void one_that_takes_too_long_is_ended(void **state)
{
	const struct slice argv[] = {SLICE("sleep"), SLICE("1000")};
	Clusterd__Wire__TaskOrder order = order_of(1, argv, 2);
	(void)state;
	order.timeout_ms = 300;
	allocations_start(fixture.allocations, &order, 0);
	wait_until(has_ended, 1);
	assert_string_equal(fixture.told[1].text, "timeout: it ran for longer than 300 ms");
	restart();
	wait_until(has_ended, 1);
	assert_string_equal(fixture.told[1].text, "timeout: it ran for longer than 300 ms");
}

static void clock_that_is_set_ends_no_task_and_removes_no_output(void **state)
{
	const struct slice argv[] = {SLICE("sleep"), SLICE("1000")};
	Clusterd__Wire__TaskOrder order = order_of(1, argv, 2);
	(void)state;
	order.timeout_ms = 3600000;
	allocations_start(fixture.allocations, &order, 0);
	start_shell(2, "echo x");
	wait_until(runs, 1);
	wait_until(has_ended, 2);
	allocations_acknowledge(fixture.allocations, 2);
	fixture.wall_ahead = (msec)48 * 3600000;
	start_shell(3, "true");
	wait_until(has_ended, 3);
	allocations_acknowledge(fixture.allocations, 3);
	assert_output(2, "x\n");
	restart();
	wait_until(runs, 1);
	run_for(50);
	assert_true(runs(1));
}

static void one_that_takes_too_long_has_failed_also_when_it_exits_well(void **state)
{
	/* It ends by itself once its time is over, which this file says. */
	const struct slice argv[] = {SLICE("sh"), SLICE("-c"), SLICE("until [ -e ../reason ]; do sleep 0.01; done")};
	Clusterd__Wire__TaskOrder order = order_of(1, argv, 3);
	(void)state;
	order.stop_signal = SIGURG; /* which is ignored */
	order.timeout_ms = 300;
	order.output = TASK_OUTPUT_UNIT;
	allocations_start(fixture.allocations, &order, 0);
	for (int i = 0; i < 2; i++) {
		wait_until(has_ended, 1);
		assert_int_equal(fixture.told[1].signal, 0);
		assert_int_equal(fixture.told[1].code, -1);
		assert_int_equal(fixture.told[1].outcome, TASK_OUTCOME_NONE);
		assert_string_equal(fixture.told[1].text, "timeout: it ran for longer than 300 ms");
		restart();
	}
}

static void output_is_read_by_its_offset_over_all_files(void **state)
{
	struct buffer out = BUFFER_EMPTY;
	uint64_t offset;
	bool ended;
	(void)state;
	start_shell(
		1,
		"i=1000; while [ $i -lt 2000 ]; do echo $i; i=$((i+1)); done"); /* 5000 bytes, the last 2 to 3 files are left */
	wait_until(has_ended, 1);
	assert_int_equal(allocations_read_output(fixture.allocations, 1, false, -1, 10, &out, &offset, &ended, NULL),
	                 0);
	assert_string_equal(buffer_string(&out), "1998\n1999\n");
	assert_int_equal(offset, 4990);
	assert_true(ended);
	buffer_clear(&out);
	assert_int_equal(allocations_read_output(fixture.allocations, 1, false, 3995, 10, &out, &offset, &ended, NULL),
	                 0);
	assert_string_equal(buffer_string(&out), "1799\n1800\n"); /* from two files */
	assert_int_equal(offset, 3995);
	assert_false(ended);
	buffer_clear(&out);
	assert_int_equal(allocations_read_output(fixture.allocations, 1, false, 0, 5, &out, &offset, &ended, NULL), 0);
	assert_true(offset >= 2000 && offset % 1000 == 0); /* what was before is gone */
	buffer_clear(&out);
	assert_int_equal(allocations_read_output(fixture.allocations, 1, false, 9000, 5, &out, &offset, &ended, NULL),
	                 0);
	assert_int_equal(out.size, 0);
	assert_true(ended);
	assert_int_equal(allocations_read_output(fixture.allocations, 1, true, 0, 5, &out, &offset, &ended, NULL), 0);
	assert_int_equal(out.size, 0);
	assert_int_equal(allocations_read_output(fixture.allocations, 77, false, 0, 5, &out, &offset, &ended, NULL),
	                 ERR_NOT_FOUND);
	buffer_finish(&out);
}

static void start_returning_shell(uint64_t id, const char *script)
{
	const struct slice argv[] = {SLICE("sh"), SLICE("-c"), slice_of(script)};
	Clusterd__Wire__TaskOrder order = order_of(id, argv, 3);
	order.output = TASK_OUTPUT_TEXT;
	order.output_max = 100000;
	allocations_start(fixture.allocations, &order, 0);
}

static void output_is_a_result_only_when_all_of_it_is_there(void **state)
{
	char path[120];
	(void)state;
	start_returning_shell(1, "echo whole");
	wait_until(has_ended, 1);
	assert_int_equal(fixture.told[1].outcome, TASK_OUTCOME_VALUE);
	assert_string_equal(fixture.told[1].output, "\"whole\"");
	/* The second file of 1000 bytes cannot be made. */
	start_returning_shell(2, "mkdir ../stdout.1000; head -c 1100 /dev/zero | tr '\\0' x");
	wait_until(has_ended, 2);
	assert_int_equal(fixture.told[2].code, 0);
	assert_int_equal(fixture.told[2].outcome, TASK_OUTCOME_FAULT);
	assert_string_equal(fixture.told[2].output, "100 bytes of its output could not be saved");
	restart();
	wait_until(has_ended, 2);
	assert_int_equal(fixture.told[2].outcome, TASK_OUTCOME_FAULT);
	snprintf(path, sizeof path, "%s/1", fixture.directory);
	assert_int_equal(remove_tree(path), 0);
	allocations_report_all(fixture.allocations);
	fixture.told[1].count = 0;
	wait_until(has_ended, 1);
	assert_int_equal(fixture.told[1].outcome, TASK_OUTCOME_FAULT);
	assert_non_null(strstr(fixture.told[1].output, "cannot open the output in "));
}

static void old_ones_are_removed_when_they_take_too_much(void **state)
{
	struct buffer out = BUFFER_EMPTY;
	uint64_t offset;
	bool ended;
	(void)state;
	close_allocations();
	fixture.kept_bytes = 40 << 10; /* two directories */
	fixture.acknowledge = true;
	open_allocations();
	for (uint64_t id = 1; id <= 4; id++) {
		start_shell(id, "echo x; mkdir -p deep/er; touch deep/er/file");
		wait_until(has_ended, id);
	}
	assert_int_equal(allocations_read_output(fixture.allocations, 1, false, 0, 5, &out, &offset, &ended, NULL),
	                 ERR_NOT_FOUND);
	assert_output(4, "x\n");
	restart();
	assert_output(4, "x\n");
	assert_int_equal(allocations_read_output(fixture.allocations, 1, false, 0, 5, &out, &offset, &ended, NULL),
	                 ERR_NOT_FOUND);
	buffer_finish(&out);
}

static bool has_log(uint64_t id)
{
	char path[PATH_MAX];
	bool ended;
	return allocations_find_output(fixture.allocations, id, path, sizeof path, &ended, NULL) == 0;
}

static void only_the_size_limit_removes_the_log_of_a_failure(void **state)
{
	(void)state;
	close_allocations();
	fixture.kept = 1;
	fixture.kept_bytes = 40 << 10; /* two directories */
	fixture.acknowledge = true;
	open_allocations();
	for (uint64_t id = 1; id <= 3; id++) {
		start_shell(id, "echo x; exit 1");
		wait_until(has_ended, id);
		restart();
		assert_true(has_log(1) == (id < 3));
	}
	assert_true(has_log(2));
	assert_true(has_log(3));
}

static void machine_has_something_to_give(void **state)
{
	uint32_t cpu;
	uint64_t memory;
	(void)state;
	allocations_capacity(&cpu, &memory);
	assert_true(cpu > 0);
	assert_true(memory > 1 << 20);
}

int main(int argc, char **argv)
{
	runners_main(argc, argv);
	const struct CMUnitTest tests[] = {
		FACT(end_is_reported_until_it_is_acknowledged),
		FACT(environment_is_the_documented_one),
		FACT(task_waits_for_its_program),
		FACT(task_that_takes_more_than_it_may_is_ended),
		FACT(program_that_cannot_be_had_is_told),
		FACT(task_is_stopped_before_its_program_is_here),
		FACT(files_are_placed_and_missing_ones_are_told),
		FACT(command_that_is_not_there_is_told),
		FACT(task_begins_when_the_machine_has_what_it_takes),
		FACT(command_that_somebody_still_writes_is_waited_for),
		FACT(start_that_was_refused_gets_its_stored_files_again),
		FACT(that_it_was_told_to_end_is_known_after_a_restart),
		FACT(one_that_runs_goes_on_after_a_restart),
		FACT(record_has_no_command_or_environment_and_is_read_only_whole),
		FACT(task_of_release_0_5_keeps_its_volumes_isolation_and_check),
		FACT(one_whose_directory_was_removed_is_ended_by_the_next_start),
		FACT(acknowledged_one_is_not_started_again),
		FACT(unknown_ones_are_lost),
		FACT(one_that_was_never_started_is_lost_and_not_started),
		FACT(those_that_the_group_does_not_know_are_stopped),
		FACT(new_one_waits_for_those_that_the_group_does_not_know),
		FACT(one_that_takes_too_long_is_ended),
		FACT(clock_that_is_set_ends_no_task_and_removes_no_output),
		FACT(one_that_takes_too_long_has_failed_also_when_it_exits_well),
		FACT(output_is_read_by_its_offset_over_all_files),
		FACT(output_is_a_result_only_when_all_of_it_is_there),
		FACT(old_ones_are_removed_when_they_take_too_much),
		FACT(only_the_size_limit_removes_the_log_of_a_failure),
		FACT(machine_has_something_to_give),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
