#include "supervisor_fixture.h"

/* ---- Starting and ending ---- */

static void exit_code_is_told_and_written_down(void **state)
{
	struct runner_exit written;
	(void)state;
	start_shell("exit 3");
	wait_for_end();
	assert_int_equal(run.how.code, 3);
	assert_int_equal(run.how.signal, 0);
	assert_true(run.how.started_ms > 0 && run.how.ended_ms >= run.how.started_ms);
	assert_int_equal(supervised_read_exit(run.directory, &written), 0);
	assert_int_equal(written.code, 3);
	assert_int_equal(written.ended_ms, run.how.ended_ms);
	assert_string_equal(written.text, "");
}

static void supervisor_that_has_ended_its_task_takes_the_next_one(void **state)
{
	(void)state;
	start_shell("echo $PPID; cat /dev/zero | head -c 10000 >&2; exit 3");
	wait_for_end();
	pid_t first = parent_that_was_printed();
	turn_to("two");
	start_shell("echo $PPID; pwd >&2");
	wait_for_end();
	assert_int_equal(run.how.code, 0);
	assert_int_equal(parent_that_was_printed(), first);
	char expected[120];
	snprintf(expected, sizeof expected, "%s/work\n", run.directory);
	assert_file("stderr.0", expected);
	turn_to("three");
	start((const char *const[]){"/not/there", NULL});
	wait_for_end();
	assert_true(run.how.not_started);
	turn_to("four");
	start_shell("echo $PPID; kill -KILL $$");
	wait_for_end();
	assert_int_equal(run.how.signal, SIGKILL);
	assert_int_equal(parent_that_was_printed(), first);
	close_supervisors();
	for (int i = 0; !process_is_gone(first) && i < DEADLINE_MS / 5; i++)
		usleep(5000); /* between two looks */
	assert_true(process_is_gone(first));
	open_supervisors();
}

static void supervisor_that_a_task_has_changed_takes_no_other_task(void **state)
{
	(void)state;
	start_shell("prlimit --pid $PPID --nofile=77");
	wait_for_end();
	assert_int_equal(run.how.code, 0);
	turn_to("two");
	start_shell("[ $(ulimit -n) != 77 ]");
	wait_for_end();
	assert_int_equal(run.how.code, 0);
}

static void suspended_supervisor_follows_orders(void **state)
{
	(void)state;
	start_shell("sleep 1000");
	wait_for_start();
	kill(supervisor_of(run.pid), SIGSTOP);
	supervised_kill(run.supervised);
	wait_for_end();
	assert_int_equal(run.how.signal, SIGKILL);
}

static void supervisor_that_was_told_to_stop_takes_no_other_task(void **state)
{
	(void)state;
	start_shell("echo $PPID; touch ready; sleep 1000");
	wait_for_start();
	wait_until_count(name_is_there, 1, 1);
	supervised_stop(run.supervised);
	wait_for_end();
	pid_t first = parent_that_was_printed(); /* until the end it may be in the pipe */
	turn_to("two");
	start_shell("echo $PPID");
	wait_for_end();
	assert_int_not_equal(parent_that_was_printed(), first);
}

/* Killed while it has nothing to do: the daemon has another one started. */
static void supervisor_that_is_gone_is_not_missed(void **state)
{
	(void)state;
	start_shell("echo $PPID");
	wait_for_end();
	pid_t first = parent_that_was_printed();
	assert_int_equal(kill(first, SIGKILL), 0);
	for (int i = 0; kill(first, 0) == 0 && i < DEADLINE_MS / 5; i++)
		usleep(5000); /* between two looks */
	turn_to("two");
	start_shell("echo $PPID");
	wait_for_end();
	assert_int_equal(run.how.code, 0);
	assert_int_not_equal(parent_that_was_printed(), first);
}

static void supervisor_that_cannot_take_an_order_leaves_it_to_another(void **state)
{
	const struct rlimit none = {2, 2}; /* but for poll, which takes no more than that */
	(void)state;
	start_shell("echo $PPID");
	wait_for_end();
	pid_t first = parent_that_was_printed();
	assert_int_equal(prlimit(first, RLIMIT_NOFILE, &none, NULL), 0);
	turn_to("two");
	start_shell("echo $PPID");
	wait_for_end();
	assert_true(run.how.refused); /* The caller then tries again. */
	turn_to("three");
	start_shell("echo $PPID");
	wait_for_end();
	assert_int_equal(run.how.code, 0);
	assert_int_not_equal(parent_that_was_printed(), first);
}

static void signal_that_ended_it_is_told(void **state)
{
	(void)state;
	start_shell("kill -SEGV $$");
	wait_for_end();
	assert_int_equal(run.how.code, -1);
	assert_int_equal(run.how.signal, SIGSEGV);
}

static void what_was_printed_is_in_files_and_nothing_makes_none(void **state)
{
	uint64_t size;
	uint64_t first;
	(void)state;
	start_shell("pwd; echo $HOME >&2; read -r x || echo none");
	wait_for_end();
	char expected[200];
	snprintf(expected, sizeof expected, "%s/work\nnone\n", run.directory);
	assert_file("stdout.0", expected);
	snprintf(expected, sizeof expected, "%s/work\n", run.directory);
	assert_file("stderr.0", expected);
	assert_int_equal(run.how.dropped, 0);
	restart();
	snprintf(expected, sizeof expected, "%s/two", run.top);
	strcpy(run.directory, expected);
	assert_int_equal(mkdir(run.directory, 0700), 0);
	strcat(expected, "/work");
	assert_int_equal(mkdir(expected, 0700), 0);
	start((const char *const[]){"true", NULL});
	wait_for_end();
	assert_int_equal(run.how.code, 0);
	assert_int_equal(output_files("stdout", &size, &first), 0);
	assert_int_equal(output_files("stderr", &size, &first), 0);
}

static void command_that_cannot_be_executed_is_told_why(void **state)
{
	static const struct {
		const char *command;
		const char *text;
	} cases[] = {
		{"no-such-command", "could not be executed: no-such-command: No such file or directory"},
		{"./nothing", "could not be executed: ./nothing: No such file or directory"},
		{"./noise", "could not be executed: exec format error: ./noise is not a binary and has no #! line"},
		{"./script", "could not be executed: ./script: its #! line names /no/such/shell, which does not exist"},
		{"./windows",
		 "could not be executed: ./windows: its #! line names /bin/sh, followed by a carriage return (Windows line ending)"},
		{"plain", "could not be executed: plain: it is in the working directory but not on the PATH; use ./plain"},
		{"./plain", "could not be executed: ./plain: Permission denied: it is not marked as executable"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		char path[120];
		if (i > 0)
			restart();
		snprintf(run.directory, sizeof run.directory, "%s/%zu", run.top, i);
		assert_int_equal(mkdir(run.directory, 0700), 0);
		snprintf(path, sizeof path, "%s/work", run.directory);
		assert_int_equal(mkdir(path, 0700), 0);
		write_script("noise", "\x01\x02\x03");
		write_script("script", "#! /no/such/shell -e\n");
		write_script("windows", "#!/bin/sh\r\n");
		write_script("plain", "#!/bin/sh\n");
		snprintf(path, sizeof path, "%s/work/plain", run.directory);
		chmod(path, 0644);
		start((const char *const[]){cases[i].command, NULL});
		wait_for_end();
		assert_true(run.how.not_started);
		assert_int_equal(run.how.code, -1);
		assert_string_equal(run.how.text, cases[i].text);
		assert_int_equal(run.how.started_ms, 0);
	}
}

/* Whatever the starter and the supervisor need the missing descriptor for. */
static void command_that_was_not_executed_for_want_of_something_is_refused(void **state)
{
	char name[20];
	struct runner_exit written;
	struct rlimit limit;
	(void)state;
	start_shell("sleep 1000");
	wait_for_start();
	pid_t starter = supervisor_of(supervisor_of(run.pid));
	supervised_stop(run.supervised); /* so its supervisor takes no other one */
	wait_for_end();
	assert_int_equal(prlimit(starter, RLIMIT_NOFILE, NULL, &limit), 0);
	for (limit.rlim_cur = 4; run.how.code != 3; limit.rlim_cur++) {
		assert_int_equal(prlimit(starter, RLIMIT_NOFILE, &limit, NULL), 0);
		snprintf(name, sizeof name, "with-%d", (int)limit.rlim_cur);
		turn_to(name);
		start_shell("exit 3");
		wait_for_end();
		assert_true(run.how.refused || run.how.code == 3);
		assert_int_equal(supervised_read_exit(run.directory, &written), run.how.refused ? ERR_NOT_FOUND : 0);
	}
	assert_in_range(limit.rlim_cur, 10, 30); /* one above the first that was enough */
}

static void what_is_refused_is_tried_again_for_a_minute(void **state)
{
	msec since = 0;
	(void)state;
	assert_int_equal(launch_error(EMFILE), ERR_BUSY);
	assert_int_equal(launch_error(ENOENT), ERR_IO);
	assert_int_equal(launch_again(&since, 5000), 6000);
	assert_int_equal(launch_again(&since, 64999), 65999);
	assert_int_equal(launch_again(&since, 65000), MSEC_NEVER);
}

static void arguments_that_the_system_refuses_are_told(void **state)
{
	(void)state;
	char *word = mem_alloc(200001);
	memset(word, 'x', 200000);
	word[200000] = '\0';
	start((const char *const[]){"true", word, NULL});
	mem_free(word);
	wait_for_end();
	assert_true(run.how.not_started);
	assert_non_null(strstr(run.how.text, "too long"));
}

static void environment_and_descriptors_are_its_own_alone(void **state)
{
	(void)state;
	setenv("SUPERVISOR_SECRET", "x", 1);
	start_shell("echo $SUPERVISOR_SECRET; ls /proc/$$/fd");
	wait_for_end();
	unsetenv("SUPERVISOR_SECRET");
	assert_file("stdout.0", "\n0\n1\n2\n");
}

/* ---- Stopping ---- */

static void stop_is_its_signal_to_all_of_its_group(void **state)
{
	(void)state;
	start_shell("trap 'echo heard; exit 7' TERM; sleep 1000 & touch ready; wait");
	wait_for_start();
	wait_until_count(name_is_there, 1, 1);
	supervised_stop(run.supervised);
	wait_for_end();
	assert_int_equal(run.how.code, 7);
	assert_file("stdout.0", "heard\n");
}

static void one_that_ignores_the_stop_is_killed_after_the_grace(void **state)
{
	(void)state;
	run.grace = 100;
	start_shell("trap '' TERM; touch ready; while :; do sleep 1000; done");
	wait_for_start();
	wait_until_count(name_is_there, 1, 1);
	supervised_stop(run.supervised);
	wait_for_end();
	assert_int_equal(run.how.signal, SIGKILL);
}

static void stop_goes_on_without_the_daemon(void **state)
{
	(void)state;
	run.grace = 200;
	start_shell("trap '' TERM; touch ready; while :; do sleep 1000; done");
	wait_for_start();
	wait_until_count(name_is_there, 1, 1);
	supervised_stop(run.supervised);
	restart();
	wait_until_count(commands, 0, 0);
	adopt();
	wait_for_end();
	assert_int_equal(run.how.signal, SIGKILL);
}

static void kill_ends_it_at_once(void **state)
{
	(void)state;
	start_shell("trap '' TERM; setsid sleep 1000 & sleep 1000");
	wait_for_start();
	supervised_kill(run.supervised);
	wait_for_end();
	assert_int_equal(run.how.signal, SIGKILL);
}

static void one_that_is_stopped_before_it_has_started_ends(void **state)
{
	(void)state;
	start_shell("sleep 1000");
	supervised_stop(run.supervised);
	supervised_stop(run.supervised);
	wait_for_end();
	assert_true(run.how.not_started || run.how.signal == SIGTERM);
}

static void signal_to_the_supervisor_is_a_stop(void **state)
{
	(void)state;
	start((const char *const[]){"sleep", "1000", NULL});
	wait_for_start();
	kill(supervisor_of(run.pid), SIGTERM);
	wait_for_end();
	assert_int_equal(run.how.signal, SIGTERM);
}

static void what_it_leaves_behind_is_killed_when_it_ends(void **state)
{
	(void)state;
	start_shell("(setsid sh -c 'setsid sleep 1000 & sleep 1000' &) ; sleep 1000 & exit 0");
	wait_for_end();
	assert_int_equal(run.how.code, 0);
}

static void bomb_of_forks_is_ended(void **state)
{
	(void)state;
	start_shell("n=0; while [ $n -lt 300 ]; do setsid sleep 1000 & n=$((n+1)); done; touch ready; wait");
	wait_for_start();
	wait_until_count(commands, 100, 1000);
	supervised_kill(run.supervised);
	wait_for_end();
	assert_int_equal(run.how.signal, SIGKILL);
	assert_string_equal(run.how.text, "");
}

/* ---- Output ---- */

static void output_without_end_costs_its_files_and_no_more(void **state)
{
	uint64_t size;
	uint64_t first;
	(void)state;
	start_shell("i=0; while [ $i -lt 40000 ]; do echo 0123456789; i=$((i+1)); done; echo last >&2");
	wait_for_end();
	assert_int_equal(run.how.code, 0);
	assert_in_range(output_files("stdout", &size, &first), 1, LOG_FILES);
	assert_in_range(size, (LOG_FILES - 1) * LOG_SIZE, LOG_FILES * LOG_SIZE);
	assert_int_equal(first % LOG_SIZE, 0);
	assert_int_equal(first + size, 40000 * 11); /* names say where each begins */
	assert_file("stderr.0", "last\n");
}

static void full_disk_neither_blocks_nor_ends_it(void **state)
{
	char path[120];
	(void)state;
	snprintf(path, sizeof path, "%s/full", run.top);
	assert_int_equal(mkdir(path, 0700), 0);
	if (mount("none", path, "tmpfs", 0, "size=64k") != 0)
		skip(); /* not allowed here */
	snprintf(run.directory, sizeof run.directory, "%s/full/one", run.top);
	assert_int_equal(mkdir(run.directory, 0700), 0);
	snprintf(run.home, sizeof run.home, "HOME=%s/work", run.directory);
	assert_int_equal(mkdir(run.home + 5, 0700), 0);
	start_shell("dd if=/dev/zero of=fill bs=1024 count=1000 2>/dev/null; head -c 100000 /dev/zero; rm fill; head "
	            "-c 9000 /dev/zero;"
	            "exit 5");
	wait_for_end();
	assert_int_equal(run.how.code, 5);
	assert_true(run.how.dropped > 0);
	assert_int_equal(umount2(path, MNT_DETACH), 0);
}

/* ---- Many ---- */

enum { MANY = 60 };
static int many_left;

static void note_many(void *context, const struct runner_exit *how)
{
	struct supervised **supervised = context;
	assert_int_equal(how->code, 0);
	supervised_release(*supervised);
	if (--many_left == 0)
		run.told = 1;
	loop_stop(run.loop);
}

static void many_at_once_are_all_told(void **state)
{
	static struct supervised *all[MANY];
	const struct supervised_handler many = {.ended = note_many};
	(void)state;
	many_left = MANY;
	for (int i = 0; i < MANY; i++) {
		char directory[100];
		char work[120];
		snprintf(directory, sizeof directory, "%s/many%d", run.top, i);
		snprintf(work, sizeof work, "%s/work", directory);
		assert_int_equal(mkdir(directory, 0700), 0);
		assert_int_equal(mkdir(work, 0700), 0);
		const struct supervised_options options = {
			.directory = directory,
			.argv = (const char *const[]){"true", NULL},
			.stop_signal = SIGTERM,
			.env = (const char *const[]){"PATH=/usr/bin:/bin", run.home, NULL},
			.log_size = LOG_SIZE,
			.log_files = 1,
		};
		assert_int_equal(supervised_start(run.runners, &options, &many, &all[i], &all[i], NULL), 0);
	}
	wait_for(&run.told, "all ended");
}

int main(int argc, char **argv)
{
	runners_main(argc, argv);
	const struct CMUnitTest tests[] = {
		FACT(exit_code_is_told_and_written_down),
		FACT(supervisor_that_has_ended_its_task_takes_the_next_one),
		FACT(supervisor_that_a_task_has_changed_takes_no_other_task),
		FACT(suspended_supervisor_follows_orders),
		FACT(supervisor_that_was_told_to_stop_takes_no_other_task),
		FACT(supervisor_that_is_gone_is_not_missed),
		FACT(supervisor_that_cannot_take_an_order_leaves_it_to_another),
		FACT(signal_that_ended_it_is_told),
		FACT(what_was_printed_is_in_files_and_nothing_makes_none),
		FACT(command_that_cannot_be_executed_is_told_why),
		FACT(command_that_was_not_executed_for_want_of_something_is_refused),
		FACT(what_is_refused_is_tried_again_for_a_minute),
		FACT(arguments_that_the_system_refuses_are_told),
		FACT(environment_and_descriptors_are_its_own_alone),
		FACT(stop_is_its_signal_to_all_of_its_group),
		FACT(one_that_ignores_the_stop_is_killed_after_the_grace),
		FACT(stop_goes_on_without_the_daemon),
		FACT(kill_ends_it_at_once),
		FACT(one_that_is_stopped_before_it_has_started_ends),
		FACT(signal_to_the_supervisor_is_a_stop),
		FACT(what_it_leaves_behind_is_killed_when_it_ends),
		FACT(bomb_of_forks_is_ended),
		FACT(output_without_end_costs_its_files_and_no_more),
		FACT(full_disk_neither_blocks_nor_ends_it),
		FACT(many_at_once_are_all_told),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
