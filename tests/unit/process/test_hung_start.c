/* A start that hangs before it executes its program is killed after its time limit. The new process hangs here because its
 * cgroup.procs is a FIFO without a reader. The test takes as long as that limit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/memory.h"
#include "os/file.h"
#include "process/launch.h"
#include "sandbox/isolation.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr unsigned SUSPENDED_SECONDS = 31;

/* Returns a process that stands for the runner. It exits with the failure of the start, once the new process has ended as
 * that failure says. */
static pid_t start_hung(const char *fifo, const char *user)
{
	pid_t runner = fork();
	if (runner != 0)
		return runner;
	const struct isolation_request request = {
		.user = slice_of(user), .search = SLICE(""), .cgroup = slice_of(fifo)};
	char program[] = "/bin/true";
	char *const argv[] = {program, nullptr};
	const struct launch launch = {argv, argv + 1, "/", -1, {-1, -1, -1}, .isolation = &request};
	int failure = 0, status = 0;
	pid_t pid = launch_start(&launch, &failure);
	if (pid < 0 || waitpid(pid, &status, 0) != pid)
		_exit(ECHILD);
	bool is_reported = strstr(isolation_failure(), "took more than 30 s") != nullptr;
	_exit((failure == 0 ? status == 0 : status == SIGKILL && is_reported) ? failure : EPROTO);
}

static void await_child_of(pid_t runner)
{
	char *path = mem_format("/proc/%d/task/%d/children", (int)runner, (int)runner);
	char text[32];
	while (file_read_start(AT_FDCWD, path, text, sizeof text) == 0)
		poll(nullptr, 0, 1);
	mem_free(path);
}

static int result_of(pid_t runner)
{
	int status = 0;
	return waitpid(runner, &status, 0) == runner && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static void only_a_hung_start_times_out(void **)
{
	const char *parent = getenv("TMPDIR");
	char *directory = mem_format("%s/hung.XXXXXX", parent != nullptr ? parent : "/tmp");
	assert_non_null(mkdtemp(directory));
	char *never = mem_format("%s/never", directory), *soon = mem_format("%s/soon", directory);
	assert_int_equal(mkfifo(never, 0600) | mkfifo(soon, 0600), 0);
	const pid_t in_shared_memory = start_hung(never, ""), in_copy = start_hung(never, "nobody");
	/* This runner is suspended from the moment when its program starts until after the limit. */
	const pid_t suspended = start_hung(soon, "");
	await_child_of(suspended);
	kill(suspended, SIGSTOP);
	int reader = open(soon, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	sleep(SUSPENDED_SECONDS);
	kill(suspended, SIGCONT);
	const int results[] = {result_of(in_shared_memory), result_of(in_copy), result_of(suspended)};
	close(reader);
	unlink(never);
	unlink(soon);
	rmdir(directory);
	mem_free(never);
	mem_free(soon);
	mem_free(directory);
	assert_int_equal(results[0], ETIMEDOUT);
	assert_int_equal(results[1], ETIMEDOUT);
	assert_int_equal(results[2], 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(only_a_hung_start_times_out)};
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
