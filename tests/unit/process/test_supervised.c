/* What is found of a task after the daemon, the starter or its supervisor has died. */
#include "supervisor_fixture.h"

#include <poll.h>
#include <sys/syscall.h>

static void one_that_runs_is_found_again(void **state)
{
	(void)state;
	start_shell("read -r x <../go; exit 4");
	char path[120];
	snprintf(path, sizeof path, "%s/go", run.directory);
	assert_int_equal(mkfifo(path, 0600), 0);
	wait_for_start();
	int pid = run.pid;
	restart();
	adopt();
	wait_for_start();
	assert_int_equal(run.pid, pid);
	int file = open(path, O_WRONLY | O_CLOEXEC);
	assert_int_equal(write(file, "x\n", 2), 2);
	close(file);
	wait_for_end();
	assert_int_equal(run.how.code, 4);
}

static void one_that_ended_meanwhile_is_told_with_its_code(void **state)
{
	(void)state;
	start_shell("exit 9");
	wait_for_end();
	restart();
	adopt();
	wait_for_end();
	assert_int_equal(run.how.code, 9);
}

static void directory_without_a_start_is_lost_and_nothing_is_started_there(void **state)
{
	(void)state;
	adopt();
	wait_for_end();
	assert_true(run.how.lost);
	supervised_release(run.supervised);
	run.told = 0;
	start_shell("touch ready");
	wait_for_end();
	assert_true(run.how.lost);
	assert_false(name_is_there());
}

static void one_that_cannot_be_looked_at_is_looked_at_later(void **state)
{
	(void)state;
	start_shell("exit 3");
	wait_for_end();
	for (int count = 0; count < 4; count++) {
		restart();
		limit_descriptors(count);
		adopt();
		run_for(20);
		unlimit_descriptors();
		wait_for_end();
		assert_int_equal(run.how.code, 3);
	}
	turn_to("two");
	start_shell("sleep 1000");
	wait_for_start();
	for (int count = 0; count < 4; count++) {
		restart();
		limit_descriptors(count);
		adopt();
		run_for(20);
		unlimit_descriptors();
		wait_for_start();
	}
	supervised_kill(run.supervised);
	wait_for_end();
	assert_false(run.how.lost);
}

static void one_that_runs_is_not_started_again(void **state)
{
	(void)state;
	start_shell("echo started; touch ready; sleep 1000");
	wait_for_start();
	wait_until_count(name_is_there, 1, 1);
	int pid = run.pid;
	restart();
	start_shell("echo twice; sleep 1000");
	wait_for_start();
	assert_int_equal(run.pid, pid);
	assert_int_equal(commands() <= 2, 1);
	supervised_kill(run.supervised);
	wait_for_end();
	assert_file("stdout.0", "started\n");
}

static void killed_supervisor_is_lost_and_leaves_nothing(void **state)
{
	(void)state;
	start_shell("setsid sleep 1000 & touch ready; sleep 1000");
	wait_for_start();
	wait_until_count(name_is_there, 1, 1);
	wait_until_count(commands, 3, 3);
	kill(supervisor_of(run.pid), SIGKILL);
	wait_for(&run.told, "ended");
	assert_true(run.how.lost);
	assert_int_equal(run.how.code, -1);
	wait_until_count(commands, 0, 0);
}

static void killed_supervisor_leaves_nothing_of_which_home_is_elsewhere(void **state)
{
	(void)state;
	/* Where they have a control group they leave it, if they may. They are still counted here, by the end of the other name. */
	start_shell("for top in /sys/fs/cgroup /sys/fs/cgroup/unified; do"
	            " [ -w $top/cgroup.procs ] && echo $$ >$top/cgroup.procs; done;"
	            "export OTHER_HOME=$HOME HOME=/; setsid sleep 1000 & touch ready; sleep 1000");
	wait_for_start();
	wait_until_count(name_is_there, 1, 1);
	wait_until_count(commands, 3, 3);
	kill(supervisor_of(run.pid), SIGKILL);
	wait_for(&run.told, "ended");
	assert_true(run.how.lost);
	wait_until_count(commands, 0, 0);
}

/* The next daemon finds what is left. */
static void end_supervisor_without_a_daemon(int number)
{
	pid_t supervisor = supervisor_of(run.pid);
	struct pollfd ended = {.fd = (int)syscall(SYS_pidfd_open, supervisor, 0), .events = POLLIN};
	assert_true(ended.fd >= 0);
	restart();
	kill(supervisor, number);
	assert_int_equal(poll(&ended, 1, DEADLINE_MS), 1);
	close(ended.fd);
	wait_until_count(supervisors_left, 0, 0);
	adopt();
}

static void supervisor_that_was_killed_without_a_daemon_is_lost(void **state)
{
	(void)state;
	start_shell("setsid sleep 1000 & touch ready; sleep 1000");
	wait_for_start();
	wait_until_count(commands, 3, 3);
	end_supervisor_without_a_daemon(SIGKILL);
	wait_for(&run.told, "ended");
	assert_true(run.how.lost);
	wait_until_count(commands, 0, 0);
}

/* First the daemon is stopped, then all that is left is told to end. */
static void one_that_ends_when_the_machine_is_shut_down_is_lost(void **state)
{
	(void)state;
	start_shell("trap 'exit 0' TERM; touch ready; while :; do sleep 0.01; done");
	wait_for_start();
	wait_until_count(name_is_there, 1, 1);
	end_supervisor_without_a_daemon(SIGTERM);
	wait_for_end();
	assert_true(run.how.lost);
}

static void record_that_is_not_whole_does_not_count(void **state)
{
	char path[120];
	struct runner_exit how;
	(void)state;
	const struct runner_exit written = {.code = 3, .text = "why\nnot"};
	assert_int_equal(supervised_write_exit(run.directory, &written, NULL), 0);
	assert_int_equal(supervised_read_exit(run.directory, &how), 0);
	assert_string_equal(how.text, "why not");
	snprintf(path, sizeof path, "%s/exit", run.directory);
	struct stat status;
	assert_int_equal(stat(path, &status), 0);
	for (off_t size = status.st_size - 1; size >= 0; size--) {
		assert_int_equal(truncate(path, size), 0);
		assert_int_equal(supervised_read_exit(run.directory, &how), ERR_NOT_FOUND);
	}
}

static pid_t find_starter(void)
{
	DIR *all = opendir("/proc");
	struct dirent *entry;
	pid_t starter = 0;
	while ((entry = readdir(all)) != NULL) {
		pid_t pid = (pid_t)atoi(entry->d_name);
		char path[64];
		char comm[32] = "";
		snprintf(path, sizeof path, "/proc/%d/comm", (int)pid);
		int file = pid > 0 ? open(path, O_RDONLY | O_CLOEXEC) : -1;
		if (file < 0)
			continue;
		ssize_t size = read(file, comm, sizeof comm - 1);
		close(file);
		if (size > 0 && strcmp(comm, "clusterd-start\n") == 0 && supervisor_of(pid) == getpid())
			starter = pid;
	}
	closedir(all);
	assert_true(starter > 0);
	return starter;
}

static void starter_that_was_killed_is_started_again(void **state)
{
	char path[120];
	(void)state;
	start_shell("sleep 1000 &"); /* Its runner takes no other task. */
	wait_for_end();
	supervised_release(run.supervised);
	run.supervised = NULL;
	pid_t starter = find_starter();
	kill(starter, SIGKILL);
	assert_int_equal(waitid(P_PID, (id_t)starter, &(siginfo_t){0}, WEXITED | WNOWAIT), 0);
	snprintf(run.directory, sizeof run.directory, "%s/two", run.top);
	snprintf(path, sizeof path, "%s/work", run.directory);
	assert_int_equal(mkdir(run.directory, 0700), 0);
	assert_int_equal(mkdir(path, 0700), 0);
	run.told = 0;
	start_shell("exit 6");
	wait_for_end();
	assert_int_equal(run.how.code, 6);
}

/* A process like a daemon, with several that run, is killed; all go on, and are found again. */
static void all_go_on_when_the_daemon_is_killed(void **state)
{
	enum { COUNT = 3 };
	(void)state;
	close_supervisors();
	pid_t daemon = fork();
	assert_true(daemon >= 0);
	if (daemon == 0) {
		char directory[60];
		open_supervisors();
		snprintf(directory, sizeof directory, "%.50s", run.directory);
		for (int i = 0; i < COUNT; i++) {
			char path[120];
			snprintf(run.directory, sizeof run.directory, "%s%d", directory, i);
			snprintf(path, sizeof path, "%s/work", run.directory);
			if (mkdir(run.directory, 0700) != 0 || mkdir(path, 0700) != 0)
				_exit(1);
			start((const char *const[]){"sleep", "1000", NULL});
		}
		for (;;)
			loop_run(run.loop);
	}
	wait_until_count(commands, COUNT, COUNT);
	kill(daemon, SIGKILL);
	assert_int_equal(waitpid(daemon, NULL, 0), daemon);
	open_supervisors();
	assert_int_equal(commands(), COUNT);
	for (int i = 0; i < COUNT; i++) {
		char directory[100];
		snprintf(directory, sizeof directory, "%s/one%d", run.top, i);
		run.started = 0;
		run.told = 0;
		run.supervised = supervised_adopt(run.runners, directory, &handler, NULL);
		wait_for_start();
		supervised_stop(run.supervised);
		wait_for(&run.told, "ended");
		assert_int_equal(run.how.signal, SIGTERM);
		supervised_release(run.supervised);
		run.supervised = NULL;
	}
}

int main(int argc, char **argv)
{
	runners_main(argc, argv);
	const struct CMUnitTest tests[] = {
		FACT(one_that_runs_is_found_again),
		FACT(one_that_ended_meanwhile_is_told_with_its_code),
		FACT(directory_without_a_start_is_lost_and_nothing_is_started_there),
		FACT(one_that_cannot_be_looked_at_is_looked_at_later),
		FACT(one_that_runs_is_not_started_again),
		FACT(killed_supervisor_is_lost_and_leaves_nothing),
		FACT(killed_supervisor_leaves_nothing_of_which_home_is_elsewhere),
		FACT(supervisor_that_was_killed_without_a_daemon_is_lost),
		FACT(one_that_ends_when_the_machine_is_shut_down_is_lost),
		FACT(record_that_is_not_whole_does_not_count),
		FACT(starter_that_was_killed_is_started_again),
		FACT(all_go_on_when_the_daemon_is_killed),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
