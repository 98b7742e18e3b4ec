/*
 * test-cost NAME COMMAND...
 *
 * Runs a test, and appends "PROCESSOR_SECONDS ELAPSED_SECONDS NAME" to the file in CLUSTERD_TEST_COSTS. It adopts the
 * test's orphans, such as the tasks of a killed node, because the system counts only processes that were waited for.
 */
#include <err.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* Returns the command's wait status. */
static int run(char **command)
{
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	pid_t test = fork();
	if (test < 0)
		err(1, "cannot start a process");
	if (test == 0) {
		unsetenv("CLUSTERD_TEST_COSTS");
		unsetenv("CLUSTERD_TEST_NODES");
		execvp(command[0], command);
		err(127, "cannot run %s", command[0]);
	}
	int status = 0;
	for (pid_t ended = 0; ended != test;) {
		ended = wait(&status);
		if (ended < 0)
			err(1, "cannot wait for %s", command[0]);
	}
	while (waitpid(-1, NULL, WNOHANG) > 0)
		continue;
	return status;
}

static double processor_seconds(void)
{
	struct rusage usage;
	struct timeval sum;
	getrusage(RUSAGE_CHILDREN, &usage);
	timeradd(&usage.ru_utime, &usage.ru_stime, &sum);
	return (double)sum.tv_sec + (double)sum.tv_usec / 1e6;
}

int main(int argc, char **argv)
{
	const char *path = getenv("CLUSTERD_TEST_COSTS");
	if (argc < 3 || path == NULL)
		errx(2, "usage: CLUSTERD_TEST_COSTS=FILE test-cost NAME COMMAND...");

	time_t started = time(NULL);
	int status = run(argv + 2);
	FILE *costs = fopen(path, "a");
	if (costs == NULL)
		err(1, "cannot open %s", path);
	fprintf(costs, "%.1f %.0f %s\n", processor_seconds(), difftime(time(NULL), started), argv[1]);
	if (fclose(costs) != 0)
		err(1, "cannot write %s", path);

	if (WIFEXITED(status))
		return WEXITSTATUS(status);
	/* ctest fails a test that crashed, even if its output matches PASS_REGULAR_EXPRESSION. */
	signal(WTERMSIG(status), SIG_DFL);
	raise(WTERMSIG(status));
	return 1;
}
