#include "base/memory.h"

#include <malloc.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void *checked(void *memory, size_t size)
{
	if (memory == NULL && size != 0) {
		fprintf(stderr, "out of memory (wanted %zu bytes)\n", size);
		abort();
	}
	return memory;
}

/* Lists of freed blocks. A block in list n has at least CLASS_SIZE(n) bytes; these are the sizes that glibc rounds to.
 * Every block comes from malloc, so any thread may free or resize it. */
#define CLASS_COUNT 48
#define CLASS_SIZE(n) (16 * (size_t)(n) + 24)
#define CLASS_BLOCKS 256 /* kept in each list, which is 4.7 MiB if all are full */

struct free_block {
	struct free_block *next;
	size_t count; /* of this block and those behind it */
};

static _Thread_local bool caching;
static _Thread_local struct free_block *free_blocks[CLASS_COUNT];

void mem_cache_start(void)
{
#if defined(__has_feature)
#if __has_feature(address_sanitizer)
	return;
#endif
#endif
#ifndef __SANITIZE_ADDRESS__ /* the sanitizer must see every free */
	caching = true;
#endif
}

void mem_cache_stop(void)
{
	caching = false;
	for (size_t i = 0; i < CLASS_COUNT; i++) {
		while (free_blocks[i] != NULL) {
			struct free_block *block = free_blocks[i];
			free_blocks[i] = block->next;
			free(block);
		}
	}
}

void *mem_alloc(size_t size)
{
	if (size <= CLASS_SIZE(CLASS_COUNT - 1)) {
		size_t class = size > CLASS_SIZE(0) ? (size - CLASS_SIZE(0) + 15) / 16 : 0;
		struct free_block *block = free_blocks[class];
		if (block != NULL) {
			free_blocks[class] = block->next;
			return block;
		}
	}
	return checked(malloc(size), size);
}

/* Larger ones may come as pages that are zero already. */
#define CLEARED_MAX 1024

/* For small sizes calloc of glibc does not take what this thread has just given back, as malloc does. */
void *mem_zero(size_t size)
{
	return size <= CLEARED_MAX ? memset(mem_alloc(size != 0 ? size : 1), 0, size) : checked(calloc(1, size), size);
}

void *mem_array(size_t count, size_t size)
{
	if (count <= CLEARED_MAX && size <= CLEARED_MAX && count * size <= CLEARED_MAX)
		return mem_zero(count * size);
	return checked(calloc(count, size), count != 0 ? size : 0);
}

void *mem_resize(void *memory, size_t size)
{
	return memory == NULL ? mem_alloc(size) : checked(realloc(memory, size), size);
}

void *mem_copy(const void *from, size_t size)
{
	void *memory = mem_alloc(size);
	if (size != 0)
		memcpy(memory, from, size);
	return memory;
}

char *mem_string(const char *string)
{
	return string != NULL ? mem_copy(string, strlen(string) + 1) : NULL;
}

char *mem_format(const char *format, ...)
{
	va_list args;
	va_list again;
	va_start(args, format);
	va_copy(again, args);
	int length = vsnprintf(NULL, 0, format, args);
	va_end(args);
	char *string = mem_alloc((size_t)length + 1);
	vsnprintf(string, (size_t)length + 1, format, again);
	va_end(again);
	return string;
}

void mem_free(void *memory)
{
	if (memory == NULL)
		return;
	/* A block that is smaller than the first class wraps around. */
	size_t class = caching ? (malloc_usable_size(memory) - CLASS_SIZE(0)) / 16 : CLASS_COUNT;
	if (class < CLASS_COUNT) {
		struct free_block *first = free_blocks[class];
		size_t count = first != NULL ? first->count : 0;
		if (count < CLASS_BLOCKS) {
			free_blocks[class] = memory;
			*free_blocks[class] = (struct free_block){first, count + 1};
			return;
		}
	}
	free(memory);
}

size_t mem_grown_(size_t capacity, size_t needed)
{
	size_t grown = capacity < 8 ? 8 : capacity;
	while (grown < needed)
		grown = grown > SIZE_MAX / 2 ? needed : grown * 2;
	return grown;
}
