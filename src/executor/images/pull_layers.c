/* Stores the layers of the image that is being pulled, in the format of sandbox/layers.h.
 *
 * What a layer's directory contains depends on the layers below it, so its name is a hash of their content and its own.
 * An overlay takes only so many directories. The top one therefore gets all the layers that would not fit, and on a file
 * system that cannot hold whiteouts that is the only one. */
#include "executor/images/pull.h"

#include "base/json.h"
#include "executor/images/unpack.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <stdio.h>
#include <unistd.h>

#define OVERLAY_OPTIONS_SIZE 3400 /* of the page that a mount takes, what is left for the paths of the layers */
#define OVERLAY_PATH_EXTRA 90     /* a layer's name, and what bubblewrap adds */
#define IMAGE_LAYERS_MAX 1000

/* A directory of the store. It holds the image's layers from `first` to before `end`. */
struct stored {
	char name[DIGEST_SIZE];
	size_t first;
	size_t end;
	bool known; /* the node had it before this pull */
};

static struct arena arena;
static const char *store;
static struct words contents = {.arena = &arena}; /* the hash of each layer's tar stream */
static struct stored plan[LAYERS_MAX];
static size_t plan_count;

/* Appends the hex digits of each digest in a list of strings, or of objects that have one as `member`. */
static void take_digests(struct slice object, const char *name, const char *member, struct words *hashes)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice value = SLICE("null");
	if (json_kind(object) == JSON_OBJECT)
		json_member(object, slice_of(name), &value);
	if (json_kind(value) != JSON_ARRAY)
		return;
	if (json_count(value) > IMAGE_LAYERS_MAX)
		pull_fail(PULL_FAILED, "it has more than %d layers", IMAGE_LAYERS_MAX);
	for (json_iterate(&iterator, value); json_next(&iterator, &key, &value);) {
		struct image_settings blob = {0};
		if (member != NULL && json_kind(value) == JSON_OBJECT)
			json_member(value, slice_of(member), &value);
		if (json_kind(value) == JSON_STRING)
			blob.pin = (struct slice){value.data + 1, value.size - 2};
		if (image_hash(&blob).size == 0)
			pull_fail(PULL_FAILED, "a layer has no SHA-256 digest");
		words_add(hashes, arena_string(&arena, image_hash(&blob)), NULL);
	}
}

static _Noreturn void fail_to_store(void)
{
	if (errno == ENOSPC || errno == EDQUOT)
		pull_fail(PULL_NO_SPACE, PULL_NO_ROOM);
	pull_fail(PULL_FAILED, "cannot store it: %s", strerror(errno));
}

static size_t most_directories(void)
{
	size_t most = OVERLAY_OPTIONS_SIZE / (strlen(store) + OVERLAY_PATH_EXTRA);
	if (mknod("whiteout", S_IFCHR, 0) != 0 || most == 0)
		return 1;
	return most < LAYERS_MAX ? most : LAYERS_MAX;
}

static const char *name_file(const char *directory)
{
	return path_join(&arena, directory, LAYER_NAME_FILE);
}

static const char *stored_path(size_t index)
{
	return path_join(&arena, store, plan[index].name);
}

static const char *new_path(size_t index)
{
	return text_format(&arena, "layer-%zu", index);
}

static const char *claim_path(size_t index)
{
	return text_format(&arena, PULL_IMAGE "/" LAYERS_DIRECTORY "/%zu", index);
}

/* The lock keeps the daemon from removing the layer between its count of the links and this new one. */
static bool claim(size_t index)
{
	int directory = open(stored_path(index), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool claimed = directory >= 0 && flock(directory, LOCK_SH) == 0 &&
	               link(name_file(stored_path(index)), claim_path(index)) == 0;
	if (!claimed && errno != ENOENT)
		fail_to_store();
	if (directory >= 0)
		close(directory);
	return claimed;
}

void pull_layers_plan(struct slice config, const char *target)
{
	struct slice rootfs = SLICE("null");
	store = path_join(&arena, path_parent(&arena, target), LAYERS_DIRECTORY);
	json_member(config, SLICE("rootfs"), &rootfs);
	take_digests(rootfs, "diff_ids", NULL, &contents);
	if ((mkdir(store, 0700) != 0 && errno != EEXIST) || mkdir(PULL_IMAGE "/" LAYERS_DIRECTORY, 0700) != 0)
		fail_to_store();
	size_t most = most_directories();
	plan_count = contents.count == 0 ? 1 : contents.count < most ? contents.count : most;
	for (size_t i = 0; i < plan_count; i++) {
		struct digest *digest = digest_create();
		plan[i].first = i;
		plan[i].end = i + 1 < plan_count ? i + 1 : contents.count;
		digest_add(digest, slice_of(i > 0 ? plan[i - 1].name : geteuid() == 0 ? "owners" : "one user"));
		for (size_t k = plan[i].first; k < plan[i].end; k++)
			digest_add(digest, slice_of(contents.all[k]));
		digest_end(digest, plan[i].name);
		digest_destroy(digest);
		plan[i].known = claim(i);
	}
}

/* An image may have the same layer twice, such as an empty one. */
static bool is_needed(const char *content)
{
	for (const struct stored *one = plan; one < plan + plan_count; one++) {
		for (size_t k = one->first; !one->known && k < one->end; k++) {
			if (strcmp(contents.all[k], content) == 0)
				return true;
		}
	}
	return false;
}

bool pull_layers_need(size_t index)
{
	for (const struct stored *one = plan; one < plan + plan_count; one++) {
		if (index >= one->first && index < one->end)
			return !one->known;
	}
	return false;
}

/* After its name, the file of a stored layer has a line with the hash of each blob that it was made from. */
void pull_layers_prepare(bool skips)
{
	if (mkdir(PULL_LAYOUT, 0700) != 0 || mkdir(PULL_LAYOUT "/blobs", 0700) != 0 || mkdir(PULL_BLOBS, 0700) != 0)
		fail_to_store();
	for (size_t i = 0; skips && i < plan_count; i++) {
		int file = plan[i].known ? open(claim_path(i), O_RDONLY | O_CLOEXEC) : -1;
		for (size_t k = plan[i].first; file >= 0 && k < plan[i].end; k++) {
			char blob[DIGEST_SIZE] = "";
			if (pread(file, blob, DIGEST_SIZE - 1, (off_t)(k - plan[i].first + 1) * DIGEST_SIZE) > 0 &&
			    digest_is_hex(slice_of(blob)) && !is_needed(contents.all[k]))
				mknod(path_join(&arena, PULL_BLOBS, blob), S_IFREG | 0600, 0);
		}
		if (file >= 0)
			close(file);
	}
}

static void note_unpacking(void)
{
	pull_note_progress(PULL_UNPACKING);
}

/* gzip passes on a blob that is not compressed. Its output comes through a socket, because a read from that can time out. */
static FILE *decompress(const char *blob, struct program **ret_gzip)
{
	static const char *const argv[] = {"gzip", "-dcf", NULL};
	const msec limit = pull_order.timeout * PULL_DISK_PATIENCE;
	const struct timeval patience = {.tv_sec = limit / 1000, .tv_usec = limit % 1000 * 1000};
	struct error error;
	int ends[2];
	int input = open(path_join(&arena, PULL_BLOBS, blob), O_RDONLY | O_CLOEXEC);
	if (input < 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0 ||
	    setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience) != 0)
		pull_fail(PULL_FAILED, "cannot read a layer: %s", strerror(errno));
	const struct program_call call = {
		.argv = argv, .input_file = input, .output_file = ends[1], .message = pull_note_message};
	if (program_start(&call, ret_gzip, &error) != 0)
		pull_fail_with(&error);
	close(input);
	close(ends[1]);
	FILE *output = fdopen(ends[0], "r");
	if (output == NULL)
		pull_fail(PULL_FAILED, "cannot read a layer: %s", strerror(errno));
	return output;
}

struct layer_stream {
	FILE *input;
	struct digest *digest;
};

static ssize_t read_layer(void *context, uint64_t offset, char *ret_bytes, size_t size)
{
	struct layer_stream *stream = context;
	(void)offset;
	size = fread(ret_bytes, 1, size, stream->input);
	digest_add(stream->digest, (struct slice){ret_bytes, size});
	return ferror(stream->input) ? -1 : (ssize_t)size;
}

/* Other images will trust the stored layer, so it must be what the configuration says. If it is, gzip's result does not matter.
 * If its output has ended too early, gzip knows the cause. */
static void unpack(const struct layers *layers, size_t index, const char *blob)
{
	struct error error;
	char found[DIGEST_SIZE];
	struct program *gzip;
	char rest[8 * TAR_BLOCK];
	struct layer_stream stream = {decompress(blob, &gzip), digest_create()};
	struct tar_reader reader = {.read = read_layer, .context = &stream};
	int code = layer_unpack(layers, &reader, note_unpacking, &error);
	tar_finish(&reader);
	while (code == 0 && read_layer(&stream, 0, rest, sizeof rest) > 0)
		continue;
	digest_end(stream.digest, found);
	if (code == 0 && strcmp(found, contents.all[index]) != 0)
		code = error_set(&error, ERR_CORRUPT,
		                 "it does not have the digest that the image's configuration states");
	if (code != 0 && (ferror(stream.input) || feof(stream.input))) {
		if (ferror(stream.input) || !program_wait(gzip, pull_order.timeout * PULL_DISK_PATIENCE))
			program_stop(gzip, ERR_TIMEOUT, "made no progress; see the node option image-timeout");
		program_finish(gzip, NULL, &error);
	} else {
		program_destroy(gzip);
	}
	digest_destroy(stream.digest);
	fclose(stream.input);
	if (code != 0) {
		error_prefix(&error, "layer %zu", index + 1);
		pull_fail_with(&error);
	}
}

static void make_layer(struct layers *layers, size_t index, const struct words *blobs)
{
	const char *root = path_join(&arena, new_path(index), LAYER_ROOT);
	FILE *file = mkdir(new_path(index), 0700) == 0 ? fopen(name_file(new_path(index)), "we") : NULL;
	if (file == NULL || mkdir(root, 0755) != 0 || !layers_add(layers, root))
		fail_to_store();
	fprintf(file, "%s\n", plan[index].name);
	for (size_t k = plan[index].first; k < plan[index].end; k++) {
		unpack(layers, k, blobs->all[k]);
		fprintf(file, "%s\n", blobs->all[k]);
	}
	if (fclose(file) != 0)
		fail_to_store();
}

/* It is claimed before it appears. If another pull has stored the same layer meanwhile, that one is used. */
static void install(size_t index)
{
	for (int tries = 0; tries < 3; tries++) {
		if (link(name_file(new_path(index)), claim_path(index)) != 0)
			break;
		if (rename(new_path(index), stored_path(index)) == 0)
			return;
		if ((errno != ENOTEMPTY && errno != EEXIST) || unlink(claim_path(index)) != 0)
			break;
		if (claim(index))
			return;
	}
	fail_to_store();
}

void pull_layers_store(struct slice manifest)
{
	struct words blobs = {.arena = &arena};
	struct layers layers = {0};
	take_digests(manifest, "layers", "digest", &blobs);
	if (blobs.count != contents.count)
		pull_fail(PULL_FAILED, "its manifest lists %zu layers, but its configuration %zu", blobs.count,
		          contents.count);
	for (size_t i = 0; i < plan_count; i++) {
		if (!plan[i].known)
			make_layer(&layers, i, &blobs);
		else if (!layers_add(&layers, path_join(&arena, stored_path(i), LAYER_ROOT)))
			fail_to_store();
	}
	int directory = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (directory < 0 || syncfs(directory) != 0)
		fail_to_store();
	for (size_t i = 0; i < plan_count; i++) {
		if (!plan[i].known)
			install(i);
	}
}
