/* Computes a digest of what a builder's cache compares: the keys of `build`, the Dockerfile, its base images, and the
 * names, modes and contents of the files that it copies. It does not depend on the checkout's place, owner or times. */
#include "build.h"

#include "apps/compose/dockerfile.h"
#include "base/hex.h"
#include "base/json_reader.h"

#include <dirent.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct digest {
	struct arena *arena;
	const struct compose_build *build;
	EVP_MD_CTX *state;
	const char *context; /* the directory that is being read */
	const char *ignored; /* its .dockerignore */
};

static void add(struct digest *digest, struct slice bytes)
{
	EVP_DigestUpdate(digest->state, &(uint64_t){bytes.size}, sizeof(uint64_t));
	EVP_DigestUpdate(digest->state, bytes.data, bytes.size);
}

/* The build may not have seen a change that was made after it began. */
static bool is_settled(const struct digest *digest, const struct stat *status)
{
	const struct timespec *start = &digest->build->start;
	return status->st_ctim.tv_sec != start->tv_sec ? status->st_ctim.tv_sec < start->tv_sec
	                                               : status->st_ctim.tv_nsec < start->tv_nsec;
}

/* With `text`, the content is appended to that too. */
static bool add_content(struct digest *digest, const char *path, struct buffer *text)
{
	static char piece[1 << 16];
	struct stat status;
	ssize_t size = -1;
	int file = open(path, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return false;
	while ((size = read(file, piece, sizeof piece)) > 0) {
		add(digest, (struct slice){piece, (size_t)size});
		if (text != NULL)
			buffer_append(text, piece, (size_t)size);
	}
	add(digest, SLICE(""));
	bool whole = size == 0 && fstat(file, &status) == 0 && is_settled(digest, &status);
	close(file);
	return whole;
}

static const char *add_text(struct digest *digest, const char *path)
{
	struct buffer text = BUFFER_EMPTY;
	const char *kept = add_content(digest, path, &text) ? compose_format(digest->arena, "%s", buffer_string(&text))
	                                                    : NULL;
	buffer_finish(&text);
	return kept;
}

static int is_child(const struct dirent *entry)
{
	return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): PATH_MAX limits it */
static bool add_tree(struct digest *digest, const char *path)
{
	const char *name = path + strlen(digest->context);
	char target[PATH_MAX];
	struct dirent **children = NULL;
	struct stat status;
	if (name[0] != '\0' && dockerfile_ignores(digest->ignored, name + 1))
		return true;
	if (lstat(path, &status) != 0 || !is_settled(digest, &status))
		return false;
	add(digest, slice_of(compose_format(digest->arena, "%o %s", name[0] != '\0' ? status.st_mode : 0, name)));
	if (S_ISLNK(status.st_mode)) {
		ssize_t size = readlink(path, target, sizeof target);
		add(digest, (struct slice){target, size > 0 ? (size_t)size : 0});
		return size > 0;
	}
	if (!S_ISDIR(status.st_mode))
		return S_ISREG(status.st_mode) && add_content(digest, path, NULL);
	int count = scandir(path, &children, is_child, alphasort);
	bool known = count >= 0;
	for (int i = 0; i < count; i++) {
		known = known && add_tree(digest, compose_format(digest->arena, "%s/%s", path, children[i]->d_name));
		free(children[i]);
	}
	free(children);
	return known;
}

static bool exists(struct digest *digest, const char *start, const char *end)
{
	return access(compose_format(digest->arena, "%s%s", start, end), F_OK) == 0;
}

/* A builder follows a link in a source's own path, by rules of its own. Builders differ in whether they read the
 * .dockerignore of an additional context. */
static bool add_source(struct digest *digest, const char *context, bool is_additional, const char *pattern)
{
	char real[PATH_MAX];
	glob_t found = {0};
	if (context[0] != '/' || realpath(context, real) == NULL || strpbrk(real, "*?[\\") != NULL ||
	    exists(digest, real, "/.containerignore"))
		return false;
	digest->context = arena_string(digest->arena, slice_of(real));
	digest->ignored = exists(digest, real, "/.dockerignore")
	                          ? add_text(digest, compose_format(digest->arena, "%s/.dockerignore", real))
	                          : "";
	pattern = compose_path_clean(digest->arena, real, pattern + strspn(pattern, "/"));
	bool known = digest->ignored != NULL && compose_path_within(pattern, real) &&
	             glob(pattern, GLOB_PERIOD, NULL, &found) == 0;
	digest->ignored = is_additional ? "" : digest->ignored;
	for (size_t i = 0; known && i < found.gl_pathc; i++) {
		const char *path = found.gl_pathv[i];
		const char *name = strrchr(path, '/');
		if (strcmp(name, "/.") != 0 && strcmp(name, "/..") != 0)
			known = realpath(path, real) != NULL && strcmp(real, path) == 0 && add_tree(digest, path);
	}
	globfree(&found);
	return known;
}

static bool add_base(struct digest *digest, const char *name)
{
	const char *identity = digest->build->identify_base(digest->build->context, name);
	add(digest, slice_of(identity != NULL ? identity : ""));
	return identity != NULL;
}

static bool add_inputs(struct digest *digest, struct slice service)
{
	struct arena *arena = digest->arena;
	const struct compose_words *words = &digest->build->job->build;
	const char *context = words->all[words->count - 1];
	const char *file = words->all[0] + strlen("--file=");
	struct slice keys = json_get(service, "build");
	struct slice contexts = json_get(keys, "additional_contexts");
	struct dockerfile_inputs inputs;
	struct json_iterator members;
	struct slice key;
	struct slice value;
	add(digest, json_get(service, "platform"));
	for (json_iterate(&members, keys); json_next(&members, &key, &value);) {
		if (!slice_is(key, "context") && !slice_is(key, "dockerfile") &&
		    !slice_is(key, "additional_contexts")) {
			add(digest, key);
			add(digest, value);
		}
	}
	const char *text = json_keep(arena, json_get(keys, "dockerfile_inline"));
	if (context[0] != '/' || exists(digest, file, ".dockerignore") || exists(digest, file, ".containerignore") ||
	    json_kind(contexts) == JSON_ARRAY || (text[0] == '\0' && (text = add_text(digest, file)) == NULL) ||
	    !dockerfile_read(arena, text, &inputs))
		return false;
	bool known = true;
	/* A context that is not copied from may take the place of a stage or a base image. */
	for (json_iterate(&members, json_kind(contexts) == JSON_OBJECT ? contexts : SLICE("{}"));
	     json_next(&members, &key, &value);)
		known = known && compose_pair_value(&inputs.sources, arena_string(arena, key)) != NULL;
	for (size_t i = 0; known && i < inputs.bases.count; i++)
		known = json_kind(json_get(contexts, inputs.bases.all[i])) != JSON_STRING &&
		        add_base(digest, inputs.bases.all[i]);
	for (size_t i = 0; known && i < inputs.sources.count; i += 2) {
		const char *from = inputs.sources.all[i];
		const char *directory = from[0] == '\0' ? context : json_keep(arena, json_get(contexts, from));
		known = directory[0] != '\0' ? add_source(digest, directory, from[0] != '\0', inputs.sources.all[i + 1])
		                             : add_base(digest, from);
	}
	return known;
}

const char *compose_build_inputs(struct compose *compose, const struct compose_build *build)
{
	struct digest digest = {.arena = &compose->arena, .build = build, .state = EVP_MD_CTX_new()};
	struct slice service = json_get(json_get(json_trim(compose->input.json), "services"), build->job->service);
	unsigned char sum[EVP_MAX_MD_SIZE];
	unsigned size = 0;
	bool known = digest.state != NULL && EVP_DigestInit(digest.state, EVP_sha256()) == 1 &&
	             add_inputs(&digest, service) && EVP_DigestFinal(digest.state, sum, &size) == 1;
	EVP_MD_CTX_free(digest.state);
	char *text = arena_alloc(&compose->arena, 2 * size + 1);
	hex_encode(sum, size, text);
	return known ? text : NULL;
}
