/* Stores an isolation request in an order file. The structure comes first, and then everything that it points to, in
 * the order of the tables below. The reader is the same program, and only has to set the pointers. */
#include "sandbox/isolation.h"

#include <stdalign.h>
#include <string.h>

#define AT(name) offsetof(struct isolation_request, name)
#define COUNT(array) (sizeof(array) / sizeof *(array))

static const size_t texts[] = {
	AT(user),         AT(cgroup),        AT(program),       AT(search),          AT(image),
	AT(templates),    AT(node_address),  AT(node_dns),      AT(tasks_directory), AT(runtime.program),
	AT(root_changes), AT(host_name),     AT(hosts),         AT(directory),       AT(outputs),
	AT(person.node),  AT(person.output), AT(person.errors), AT(person.runner),   AT(own_tmp),
	AT(own_shm)};
static const size_t lists[] = {AT(read_only),        AT(writable),       AT(hidden),         AT(allowed_read_only),
                               AT(allowed_writable), AT(allowed_users),  AT(volume_sources), AT(volume_targets),
                               AT(template_paths),   AT(template_files), AT(mount_sources),  AT(mount_targets),
                               AT(sysctl_names),     AT(sysctl_values),  AT(volume_seeds),   AT(volume_subpaths)};

static size_t padded(size_t size)
{
	return (size + alignof(struct slice) - 1) / alignof(struct slice) * alignof(struct slice);
}

static void pack_text(struct slice text, struct buffer *out)
{
	size_t size = padded(text.size + 1);
	char *at = memset(buffer_reserve(out, size), 0, size);
	if (text.size != 0)
		memcpy(at, text.data, text.size);
	out->size += size;
}

void isolation_request_pack(const struct isolation_request *request, struct buffer *out)
{
	const char *base = (const char *)request;
	buffer_append(out, request, sizeof *request);
	for (size_t i = 0; i < COUNT(texts); i++)
		pack_text(*(const struct slice *)(const void *)(base + texts[i]), out);
	for (size_t i = 0; i < COUNT(lists); i++) {
		const struct isolation_paths *list = (const void *)(base + lists[i]);
		for (size_t k = 0; k < list->count; k++)
			buffer_append(out, &list->all[k], sizeof *list->all);
		for (size_t k = 0; k < list->count; k++)
			pack_text(list->all[k], out);
	}
}

/* Returns the address after the text. */
static char *unpack_text(struct slice *text, char *at)
{
	text->data = at;
	return at + padded(text->size + 1);
}

const struct isolation_request *isolation_request_unpack(void *memory)
{
	char *base = memory;
	char *at = base + sizeof(struct isolation_request);
	for (size_t i = 0; i < COUNT(texts); i++)
		at = unpack_text((void *)(base + texts[i]), at);
	for (size_t i = 0; i < COUNT(lists); i++) {
		struct isolation_paths *list = (void *)(base + lists[i]);
		struct slice *all = (void *)at;
		list->all = all;
		at += list->count * sizeof *all;
		for (size_t k = 0; k < list->count; k++)
			at = unpack_text(&all[k], at);
	}
	return memory;
}
