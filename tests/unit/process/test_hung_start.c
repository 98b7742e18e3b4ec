/* A start that hangs before it executes its program is killed after its time limit. The new process hangs here because its
 * cgroup.procs is a FIFO without a reader. The test takes as long as that limit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/memory.h"
#include "process/launch.h"
#include "sandbox/isolation.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* Returns a process that stands for the runner. It exits with 0 if the start has been killed and reported. */
static pid_t start_hung(const char *fifo, const char *user)
{
	pid_t runner = fork();
	if (runner != 0)
		return runner;
	const struct isolation_request request = {.user = slice_of(user), .search = SLICE(""), .cgroup = slice_of(fifo)};
	char program[] = "/bin/true";
	char *const argv[] = {program, nullptr};
	const struct launch launch = {argv, argv + 1, "/", -1, {-1, -1, -1}, .isolation = &request};
	int failure = 0, status = 0;
	pid_t pid = launch_start(&launch, &failure);
	bool is_killed = pid > 0 && waitpid(pid, &status, 0) == pid && WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL;
	fprintf(stderr, "%s\n", isolation_failure());
	_exit(!is_killed || failure != ETIMEDOUT || strstr(isolation_failure(), "took more than 30 s") == nullptr);
}

static void both_kinds_of_start_time_out(void **)
{
	const char *parent = getenv("TMPDIR");
	char *directory = mem_format("%s/hung.XXXXXX", parent != nullptr ? parent : "/tmp");
	assert_non_null(mkdtemp(directory));
	char *fifo = mem_format("%s/cgroup.procs", directory);
	assert_int_equal(mkfifo(fifo, 0600), 0);
	const pid_t in_shared_memory = start_hung(fifo, ""), in_copy = start_hung(fifo, "nobody");
	int shared_status = -1, copy_status = -1;
	waitpid(in_shared_memory, &shared_status, 0);
	waitpid(in_copy, &copy_status, 0);
	unlink(fifo);
	rmdir(directory);
	mem_free(fifo);
	mem_free(directory);
	assert_int_equal(shared_status, 0);
	assert_int_equal(copy_status, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(both_kinds_of_start_time_out)};
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
