/* Tests that an idle daemon gives freed memory back, and a busy one does not. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "skipping.h"

#include "daemon/spare_memory.h"
#include "process/resident.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BLOCKS 1024
#define BLOCK_SIZE 16384
#define HALF ((uint64_t)BLOCKS * BLOCK_SIZE / 2)

static uint64_t resident(void)
{
	struct resident used = {0};
	resident_add(&used, &(struct process){.pid = getpid(), .parent = getppid()});
	return resident_total(&used);
}

static void memory_is_given_back_only_when_idle(void **state)
{
	static void *volatile blocks[BLOCKS];
	struct spare_memory spare = {.cpu = -1000}; /* it has used a second of CPU time */
	(void)state;
	for (size_t i = 0; i < BLOCKS; i++) {
		void *block = malloc(BLOCK_SIZE);
		assert_non_null(block);
		blocks[i] = memset(block, 1, BLOCK_SIZE);
	}
	uint64_t full = resident();
	for (size_t i = 0; i < BLOCKS - 1; i++) /* the last one keeps the heap from shrinking by itself */
		free(blocks[i]);
	spare_memory_review(&spare, 5000);
	uint64_t busy = resident();
	spare_memory_review(&spare, 500000);
	uint64_t idle = resident();
	free(blocks[BLOCKS - 1]);
#ifndef __GLIBC__
	skip_because("the allocator is not glibc's");
#endif
	assert_true(busy > full - HALF);
	assert_true(idle < full - HALF);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(memory_is_given_back_only_when_idle)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
