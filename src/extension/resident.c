/* Remembers the libraries that stay in memory after they were closed. The dynamic linker keeps one that was linked with
 * -z nodelete, or that has unique symbols, as most C++ code does. It then answers dlopen of that path with the old
 * code, whatever the file contains, so the loader asks here first. */
#include "extension/internal.h"

#include "os/file.h"

#include <dlfcn.h>
#include <unistd.h>
#include <xxhash.h>

struct resident {
	SLIST_ENTRY(resident) entry;
	uint64_t hash;
	const struct clusterd_extension_info *info; /* in the library; NULL if it was no usable extension */
	struct clusterd_extension_info info_copy;
	char path[];
};

int resident_hash(int file, uint64_t *ret_hash)
{
	char block[16384];
	uint64_t hash = 0;
	ssize_t size;
	while ((size = file_read_all(file, block, sizeof block)) > 0)
		hash = XXH3_64bits_withSeed(block, (size_t)size, hash);
	if (size < 0)
		return -1;
	*ret_hash = hash;
	return 0;
}

static const struct resident *find(const struct clusterd_extension *extension)
{
	const struct resident *resident = SLIST_FIRST(&extension->runtime->residents);
	while (resident != NULL && strcmp(resident->path, extension->path) != 0)
		resident = SLIST_NEXT(resident, entry);
	return resident;
}

void resident_note(const struct clusterd_extension *extension)
{
	/* This reference is never released, so that the entry stays true. */
	if (find(extension) != NULL || dlopen(extension->path, RTLD_NOW | RTLD_NOLOAD) == NULL)
		return;
	size_t size = strlen(extension->path) + 1;
	struct resident *resident = mem_zero(sizeof *resident + size);
	memcpy(resident->path, extension->path, size);
	resident->hash = extension->file_hash;
	resident->info = extension->info;
	if (extension->info != NULL)
		resident->info_copy = *extension->info;
	SLIST_INSERT_HEAD(&extension->runtime->residents, resident, entry);
}

/* Truncating a mapped file discards its relocated pages, even if the same bytes are then written again. */
static bool was_overwritten(const struct resident *resident)
{
	return resident->info != NULL && resident->info->start != resident->info_copy.start;
}

int resident_check(const struct clusterd_extension *extension, struct clusterd_error *error)
{
	const struct resident *resident = find(extension);
	if (resident == NULL || (resident->hash == extension->file_hash && !was_overwritten(resident)))
		return 0;
	return clusterd_error_set(error, CLUSTERD_ERR_CONFLICT,
	                          "its earlier code cannot be removed from memory; restart the node, and then load "
	                          "the new %s",
	                          extension->path);
}

void residents_finish(struct extensions *runtime)
{
	while (!SLIST_EMPTY(&runtime->residents)) {
		struct resident *resident = SLIST_FIRST(&runtime->residents);
		SLIST_REMOVE_HEAD(&runtime->residents, entry);
		mem_free(resident);
	}
}
