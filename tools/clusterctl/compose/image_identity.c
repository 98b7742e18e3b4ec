/* Recognizes an image that the cluster already has, by its layers and settings. Those are in the outline of its archive
 * (executor/images/outline.h), so nothing else has to remember them, and any client finds the images of any release. */
#include "build.h"

#include "ask.h"
#include "files.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#include <xxhash.h>

#define OWN_LABELS "com.docker.compose."

/* Engines differ in their escapes, in the order of members, and in the empty settings that they print. */
/* NOLINTNEXTLINE(misc-no-recursion): JSON_DEPTH limits it */
static uint64_t hash_value(struct arena *arena, struct slice value, uint64_t seed)
{
	struct json_iterator items;
	struct slice key;
	enum json_kind kind = json_kind(value);
	const char *text = kind == JSON_NUMBER ? arena_string(arena, value) : json_keep(arena, value);
	uint64_t hash = XXH3_64bits_withSeed(text, strlen(text), seed);
	JSON_EACH (item, kind == JSON_ARRAY ? value : SLICE(""))
		hash = hash_value(arena, item, hash);
	for (json_iterate(&items, kind == JSON_OBJECT ? value : SLICE("{}")); json_next(&items, &key, &value);) {
		const struct slice quoted = {key.data - 1, key.size + 2};
		if (strncmp(json_keep(arena, quoted), OWN_LABELS, strlen(OWN_LABELS)) != 0)
			hash ^= hash_value(arena, value, hash_value(arena, quoted, seed));
	}
	return hash;
}

const char *compose_image_identity(struct arena *arena, struct slice configuration)
{
	static const char *const keys[] = {"User",       "Env",         "Entrypoint",   "Cmd",
	                                   "WorkingDir", "Volumes",     "ExposedPorts", "Labels",
	                                   "StopSignal", "Healthcheck", "Shell"};
	uint64_t hash = hash_value(arena, json_get(configuration, "architecture"), 0);
	hash = hash_value(arena, json_get(json_get(configuration, "rootfs"), "diff_ids"), hash);
	for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
		hash = hash_value(arena, json_get(json_get(configuration, "config"), keys[i]), hash);
	return compose_format(arena, "%llx", (unsigned long long)hash);
}

static struct slice read_member(struct arena *arena, const char *archive, const char *name)
{
	int file = open(archive, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return SLICE("");
	struct slice text = outline_member(arena, file, name, COMPOSE_SIZE_MAX);
	close(file);
	return json_check(text, NULL) == 0 ? json_trim(text) : SLICE("");
}

struct slice compose_image_read(struct arena *arena, const char *archive)
{
	struct slice manifest = json_at(read_member(arena, archive, "manifest.json"), 0);
	return read_member(arena, archive, json_keep(arena, json_get(manifest, "Config")));
}

int compose_image_fetch(struct context *context, const char *hash, const char *path)
{
	int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (file < 0)
		return errno == EEXIST ? 0 : error_set(&context->error, ERR_IO, "%s: %s", path, strerror(errno));
	int code = download_into(context, hash, file, path);
	if (close(file) != 0 || code != 0)
		unlink(path);
	return code;
}

/* Each failure means only that the image is exported. */
const char *compose_image_find(struct compose *compose, const struct compose_job *job, const char *identity)
{
	struct arena *arena = &compose->arena;
	struct compose_words hashes;
	compose_query(compose, PROJECT_IMAGE_HASHES, job->name, &hashes);
	for (size_t i = 0; i < hashes.count; i++) {
		const char *path = compose_format(arena, "%s/" COMPOSE_GENERATED "/%s", compose->stage, hashes.all[i]);
		if (compose_image_fetch(compose->context, hashes.all[i], path) == 0 &&
		    strcmp(compose_image_identity(arena, compose_image_read(arena, path)), identity) == 0 &&
		    upload_image(compose->context, path, true, &(struct file_id){0}, &(struct outline){0}) == 0)
			return path;
	}
	return NULL;
}
