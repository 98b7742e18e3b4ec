/* Splits and completes the names of images in registries. See image_name.h. */
#include "workflow/jobs/image_name.h"

#include "base/memory.h"

#include <stdio.h>

#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789.-:[]"

bool image_registry_parse(struct slice host, char ret_registry[IMAGE_PART_SIZE])
{
	char lower[IMAGE_PART_SIZE] = "";
	for (size_t i = 0; i < host.size && i < IMAGE_NAME_SIZE_MAX; i++)
		lower[i] = (char)(host.data[i] >= 'A' && host.data[i] <= 'Z' ? host.data[i] | 0x20 : host.data[i]);
	if (strspn(lower, HOST_CHARACTERS) != host.size ||
	    (lower[strcspn(lower, ".:")] == '\0' && strcmp(lower, "localhost") != 0))
		return false;
	bool is_default = strcmp(lower, "index." IMAGE_DEFAULT_REGISTRY) == 0;
	snprintf(ret_registry, IMAGE_PART_SIZE, "%s", is_default ? IMAGE_DEFAULT_REGISTRY : lower);
	return true;
}

void image_name_parse(struct slice name, struct image_name *ret_name)
{
	*ret_name = (struct image_name){.registry = IMAGE_DEFAULT_REGISTRY, .tag = "latest"};
	const char *at = memchr(name.data, '@', name.size);
	const char *end = at != NULL ? at : name.data + name.size;
	const char *slash = memchr(name.data, '/', (size_t)(end - name.data));
	bool has_host = slash != NULL && image_registry_parse((struct slice){name.data, (size_t)(slash - name.data)},
	                                                      ret_name->registry);
	const char *path = has_host ? slash + 1 : name.data;
	const char *colon = memchr(path, ':', (size_t)(end - path));
	size_t size = (size_t)((colon != NULL ? colon : end) - path);
	bool official = strcmp(ret_name->registry, IMAGE_DEFAULT_REGISTRY) == 0 && memchr(path, '/', size) == NULL;
	char *repository = mem_format("%s/%s%.*s", ret_name->registry, official ? "library/" : "", (int)size, path);
	snprintf(ret_name->repository, sizeof ret_name->repository, "%s", repository);
	mem_free(repository);
	if (colon != NULL)
		snprintf(ret_name->tag, sizeof ret_name->tag, "%.*s", (int)(end - colon - 1), colon + 1);
	if (at == NULL)
		return;
	snprintf(ret_name->digest, sizeof ret_name->digest, "%.*s", (int)(name.data + name.size - at - 1), at + 1);
	ret_name->tag[0] = '\0';
}

char *image_name_pinned(struct slice name, struct slice digest)
{
	struct image_name parts;
	image_name_parse(name, &parts);
	return mem_format("%s@%.*s", parts.repository, SLICE_ARGS(digest));
}

char *image_name_tagged(struct slice name)
{
	struct image_name parts;
	const char *at = memchr(name.data, '@', name.size);
	image_name_parse((struct slice){name.data, at != NULL ? (size_t)(at - name.data) : name.size}, &parts);
	return mem_format("%s:%s", parts.repository, parts.tag);
}

/* A secret's name has no colon or bracket, and a host has no underscore. */
char *image_login_secret(const char *registry)
{
	bool is_default = strcmp(registry, IMAGE_DEFAULT_HOST) == 0;
	char *name = mem_format(IMAGE_LOGIN_PREFIX "%s", is_default ? IMAGE_DEFAULT_REGISTRY : registry);
	for (char *at = name; *(at += strcspn(at, ":[]")) != '\0';)
		*at = '_';
	return name;
}
