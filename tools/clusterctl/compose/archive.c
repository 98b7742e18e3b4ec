/* Reads the source of an import, and streams it to a node. The packer decides what is sent, and tar writes the archive. */
#include "storage.h"

#include "ask.h"

#include "executor/files/file_io.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <unistd.h>
#include <xxhash.h>

#define PIECE_SIZE (1U << 20)

static char piece[PIECE_SIZE];

static int fail(struct compose *compose, const char *source)
{
	error_prefix(&compose->context->error, "cannot import %s", source);
	return report(compose->context);
}

/* Times do not count, so another checkout of the same files is no change. */
static bool digest_entry(XXH3_state_t *state, const struct pack_entry *entry, const char *name)
{
	const struct stat *status = &entry->status;
	const uint64_t facts[] = {status->st_mode, status->st_uid, status->st_gid,
	                          entry->kind != PACK_DIRECTORY ? (uint64_t)status->st_size : 0};
	int file = entry->kind == PACK_FILE ? open(entry->path, O_RDONLY | O_CLOEXEC) : -1;
	ssize_t size = entry->kind == PACK_LINK ? readlink(entry->path, piece, PATH_MAX) : 0;
	if (size < 0 || (entry->kind == PACK_FILE && file < 0))
		return false;
	XXH3_128bits_update(state, name, strlen(name) + 1);
	XXH3_128bits_update(state, facts, sizeof facts);
	do
		XXH3_128bits_update(state, piece, (size_t)size);
	while (file >= 0 && (size = read(file, piece, sizeof piece)) > 0);
	return (file < 0 || close(file) == 0) && size >= 0;
}

static void leave_out_secret(struct pack *pack, const char *path)
{
	struct stat secret;
	for (size_t i = 0; (i > 0 || stat(path, &secret) == 0) && i < pack->count; i++) {
		struct pack_entry *entry = pack->entries[i];
		if (entry->kind == PACK_FILE && entry->status.st_dev == secret.st_dev &&
		    entry->status.st_ino == secret.st_ino) {
			entry->kind = PACK_LEFT_OUT;
			entry->remark = "holds a secret";
		}
	}
}

bool archive_is_kept(const struct compose_import *import, const char *path)
{
	for (size_t i = 0; i < import->kept.count; i++) {
		if (compose_path_within(path, import->kept.all[i]))
			return true;
	}
	return false;
}

static bool has_mount_within(const struct compose *compose, const char *path)
{
	const struct compose_job *job;
	for (size_t i = 0; (job = compose_job_at(compose, i)) != NULL; i++) {
		for (size_t k = 1; k < job->parts.count; k += 2) {
			if (compose_path_within(job->parts.all[k], path))
				return true;
		}
	}
	return false;
}

/* Within a path with `once`, a repository is the application's data. A directory's entries follow it in the pack. */
static void leave_out_histories(const struct compose *compose, const struct compose_import *import, struct pack *pack)
{
	const char *history = NULL;
	for (size_t i = 1; i < pack->count && strcmp(import->seed, "once") != 0; i++) {
		struct pack_entry *entry = pack->entries[i];
		if (entry->kind == PACK_LEFT_OUT)
			continue;
		if (history != NULL && compose_path_within(entry->path, history)) {
			entry->remark = NULL;
		} else if (strcmp(strrchr(entry->path, '/'), "/.git") == 0 && !archive_is_kept(import, entry->path) &&
		           !has_mount_within(compose, entry->path)) {
			history = entry->path;
			entry->remark =
				"belongs to Git; if it is data, give its path `seed: once` before the first import";
		} else {
			continue;
		}
		pack->file_count -= entry->kind != PACK_DIRECTORY;
		pack->bytes -= entry->kind == PACK_FILE ? (uint64_t)entry->status.st_size : 0;
		entry->kind = PACK_LEFT_OUT;
	}
}

int archive_select(struct compose *compose, const struct compose_import *import, bool is_first, struct pack *pack,
                   char ret_digest[ARCHIVE_DIGEST_SIZE])
{
	struct error *error = &compose->context->error;
	struct compose_words omitted = {0};
	for (size_t i = 0; i < import->omitted.count; i++)
		compose_words_add(&omitted, &compose->arena, import->omitted.all[i]);
	for (size_t i = 0; i < import->kept.count && !is_first; i++)
		compose_words_add(&omitted, &compose->arena, import->kept.all[i]);
	int code = compose_select_source(compose, import->source, &omitted, true, pack, error);
	leave_out_histories(compose, import, pack);
	for (size_t i = 0; i < compose->project.secret_paths.count; i++)
		leave_out_secret(pack, compose->project.secret_paths.all[i]);
	XXH3_state_t *state = XXH3_createState();
	XXH3_128bits_reset(state);
	for (size_t i = 0; i < pack->count && code == 0; i++) {
		const struct pack_entry *entry = pack->entries[i];
		if (entry->kind != PACK_LEFT_OUT && !archive_is_kept(import, entry->path) &&
		    !digest_entry(state, entry, entry->path + strlen(import->source)))
			code = error_set(error, ERR_IO, "cannot read %.200s: %s", entry->path, strerror(errno));
	}
	XXH128_hash_t hash = XXH3_128bits_digest(state);
	XXH3_freeState(state);
	snprintf(ret_digest, ARCHIVE_DIGEST_SIZE, "%016" PRIx64 "%016" PRIx64, hash.high64, hash.low64);
	return code == 0 ? EXIT_DONE : fail(compose, import->source);
}

/* A copy of a database that is running would be damaged. */
static int check_unchanged(const struct pack *pack, struct error *error)
{
	for (size_t i = 0; i < pack->count; i++) {
		const struct pack_entry *entry = pack->entries[i];
		struct stat now;
		if (entry->kind != PACK_LEFT_OUT &&
		    ((i == 0 ? stat : lstat)(entry->path, &now) != 0 ||
		     memcmp(&now.st_ctim, &entry->status.st_ctim, sizeof now.st_ctim) != 0))
			return error_set(error, ERR_CONFLICT,
			                 "%.200s has changed while it was read; stop the program that writes to it",
			                 entry->path);
	}
	return 0;
}

static int send_piece(struct context *context, Clusterd__Wire__ContinueVolume *body, size_t size)
{
	int code = client_ask(context->client, REQUEST_WITH(continue_upload, body), (struct slice){piece, size}, NULL,
	                      &context->error);
	body->offset += size;
	return code;
}

static int stream(struct context *context, struct program_call call, Clusterd__Wire__ContinueVolume *body)
{
	struct program *tar = NULL;
	int ends[2];
	if (pipe2(ends, O_CLOEXEC) != 0)
		return error_set(&context->error, ERR_IO, "%s", strerror(errno));
	call.output_file = ends[1];
	int code = program_start(&call, &tar, &context->error);
	close(ends[1]);
	for (ssize_t size; code == 0 && (size = file_read_all(ends[0], piece, sizeof piece)) > 0;)
		code = send_piece(context, body, (size_t)size);
	close(ends[0]);
	if (code == 0)
		return program_finish(tar, NULL, &context->error);
	program_destroy(tar);
	return code;
}

int archive_upload(struct compose *compose, const struct pack *pack, Clusterd__Wire__VolumeFiles *begin)
{
	static const char to_content[] = "--transform=s/.*/" COMPOSE_FILE_CONTENT "/"; /* only for a single file */
	static const char *const env[] = {NULL};                                       /* TAR_OPTIONS must not apply */
	struct context *context = compose->context;
	const char *source = pack->entries[0]->path;
	bool is_file = !S_ISDIR(pack->entries[0]->status.st_mode);
	struct buffer names = BUFFER_EMPTY;
	struct reply reply;
	for (size_t i = 0; i < pack->count; i++) {
		if (pack->entries[i]->kind != PACK_LEFT_OUT)
			buffer_format(&names, "./%s%c",
			              is_file ? strrchr(source, '/') + 1
			              : i > 0 ? pack->entries[i]->path + strlen(source) + 1
			                      : "",
			              '\0');
	}
	/* clang-format off */
	const char *const argv[] = {"tar", "--create", "--file=-", "--format=posix", "--numeric-owner", "--sparse",
	                            "--xattrs", "--xattrs-include=user.*", "--xattrs-include=system.posix_acl_*",
	                            "--no-recursion", "--null", "--files-from=-", is_file ? "--dereference" : NULL,
	                            to_content, NULL};
	/* clang-format on */
	const struct program_call call = {.argv = argv,
	                                  .env = env,
	                                  .directory = is_file ? compose_path_clean(&compose->arena, source, "..")
	                                                       : source,
	                                  .input = buffer_slice(&names)};
	Clusterd__Wire__ContinueVolume body = {.node = begin->node};
	int code = try_ask(context, REQUEST_WITH(prepare_volume, begin), &reply);
	if (code == 0) {
		body.transfer = (uint64_t)json_get_number(reply.payload, "transfer");
		reply_finish(&reply);
		code = stream(context, call, &body);
	}
	if (code == 0 && (code = check_unchanged(pack, &context->error)) == 0)
		code = send_piece(context, &body, 0);
	if (code != 0 && body.transfer != 0)
		cancel_transfer(context, REQUEST_WITH(continue_upload, &body));
	buffer_finish(&names);
	return code == 0 ? EXIT_DONE : fail(compose, source);
}
