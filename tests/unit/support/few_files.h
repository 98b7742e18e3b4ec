/* A process that has too many files open, until it is said that somebody waits for one. */
#ifndef CLUSTERD_TESTS_FEW_FILES_H
#define CLUSTERD_TESTS_FEW_FILES_H

#include "os/log.h"

#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

static struct rlimit files_before;
static unsigned files_missed; /* so often somebody had to wait */

static void files_come_back(void)
{
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &files_before), 0);
	log_set_sink(NULL);
}

/* From whatever thread has to wait. */
static void files_are_missed(enum log_level level, const char *module, const char *text)
{
	(void)level;
	(void)module;
	if (strstr(text, "retrying") == NULL)
		return;
	files_missed++;
	setrlimit(RLIMIT_NOFILE, &files_before);
}

static void files_run_out(void)
{
	int next = dup(STDERR_FILENO);
	close(next);
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &files_before), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)next, files_before.rlim_max}), 0);
	log_set_sink(files_are_missed);
}

#endif
