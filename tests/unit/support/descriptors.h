/* A machine that has few descriptors left for this process. */
#ifndef CLUSTERD_TESTS_DESCRIPTORS_H
#define CLUSTERD_TESTS_DESCRIPTORS_H

#include <stddef.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <cmocka.h>

#include <sys/resource.h>
#include <unistd.h>

static struct rlimit descriptors_before;

/* So many new ones it gets, and no more. */
static inline void limit_descriptors(int count)
{
	int lowest = dup(STDERR_FILENO);
	close(lowest);
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &descriptors_before), 0);
	const struct rlimit tight = {(rlim_t)(lowest + count), descriptors_before.rlim_max};
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &tight), 0);
}

static inline void unlimit_descriptors(void)
{
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &descriptors_before), 0);
}

#endif
