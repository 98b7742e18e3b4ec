/* Uploads files to the store of the connected node, and downloads them from whichever node has them. */
#include "files.h"

#include "ask.h"
#include "input.h"
#include "pack/pack.h"
#include "records/lost_file.h"
#include "transfer_progress.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "executor/files/file_io.h"
#include "os/clock.h"
#include "queries/files.h"
#include "queries/instance_statements.h"
#include "wire/crypto/digest.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIECE_SIZE (1U << 20)
#define RENEW_MS 1000
#define RENEW_MS_PER_FILE 20
#define TRIES 3 /* another node may take over the connection, or the node with the file may fail */

static int ask_program(struct context *context, Clusterd__Wire__Request *request, struct slice payload,
                       struct reply *ret_reply)
{
	int code = client_ask(context->client, request, payload, ret_reply, &context->error);
	if (code != 0 || ret_reply->response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM)
		return code;
	reply_finish(ret_reply);
	error_set(&context->error, ERR_INVALID, "unexpected response from the node (expected a file)");
	return ERR_INVALID;
}

/* ---- Uploading ---- */

int open_regular_file(const char *path, uint64_t *ret_size, struct error *error)
{
	struct stat status = {0};
	int descriptor = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (descriptor < 0)
		return error_set(error, ERR_IO, "cannot read %s: %s", path, strerror(errno));
	if (fstat(descriptor, &status) != 0 || !S_ISREG(status.st_mode)) {
		close(descriptor);
		return error_set(error, ERR_INVALID, "%s is not a regular file%s", path,
		                 S_ISDIR(status.st_mode) ? "; a list of files takes a pattern such as 'DIRECTORY/*'"
		                                         : "");
	}
	*ret_size = (uint64_t)status.st_size;
	return descriptor;
}

struct upload {
	struct context *context;
	int descriptor;
	const char *path;
	uint64_t start; /* of the content in the open file */
	struct file_id *file;
	struct buffer piece;
	bool is_program; /* of `submit`, which the node stores apart from files */
};

/* A node deletes an unused file after some minutes, so a command looks up its earlier uploads while it makes more. */
static struct {
	struct file_ids files;
	msec renewed;
} uploads;

static void renew_uploads(struct context *context)
{
	if (monotonic_ms() - uploads.renewed < RENEW_MS + RENEW_MS_PER_FILE * (msec)uploads.files.count)
		return;
	for (size_t i = 0; i < uploads.files.count; i++) {
		if (!cluster_has_file(context, uploads.files.all[i].hash))
			break; /* The write that needs the file reports it. */
	}
	uploads.renewed = monotonic_ms();
}

void forget_uploads(void)
{
	file_ids_finish(&uploads.files);
}

static int read_piece(struct upload *upload, uint64_t offset)
{
	uint64_t left = upload->file->size - offset;
	size_t size = left < PIECE_SIZE ? (size_t)left : PIECE_SIZE;
	renew_uploads(upload->context);
	buffer_clear(&upload->piece);
	ssize_t got = lseek(upload->descriptor, (off_t)(upload->start + offset), SEEK_SET) >= 0
	                      ? file_read_all(upload->descriptor, buffer_reserve(&upload->piece, size), size)
	                      : -1;
	if (got != (ssize_t)size)
		return error_set(&upload->context->error, ERR_IO, "cannot read %s: %s", upload->path,
		                 got < 0 ? strerror(errno) : "the file shrank while it was being read");
	upload->piece.size = size;
	return 0;
}

static int compute_hash(struct upload *upload)
{
	struct digest *digest = digest_create();
	struct transfer_progress progress = {.verb = "hashing", .path = upload->path};
	int code = 0;
	for (uint64_t at = 0; at < upload->file->size && code == 0; at += upload->piece.size) {
		transfer_progress_show(&progress, at, upload->file->size);
		code = read_piece(upload, at);
		digest_add(digest, buffer_slice(&upload->piece));
	}
	transfer_progress_clear(&progress);
	digest_end(digest, upload->file->hash);
	digest_destroy(digest);
	return code;
}

/* A scoped token can use a file only once the servers know that it has uploaded it. */
static int claim_file(struct context *context, char *hash, char *proof)
{
	return try_ask(context, REQUEST(claim_file, ClaimFile, .hash = hash, .proof = proof), NULL);
}

static int send_pieces(struct upload *upload, struct transfer_progress *progress)
{
	Clusterd__Wire__UploadProgram body = CLUSTERD__WIRE__UPLOAD_PROGRAM__INIT;
	struct reply reply;
	int code;
	body.file = !upload->is_program;
	body.hash = upload->file->hash;
	body.size = upload->file->size;
	buffer_clear(&upload->piece);
	while ((code = ask_program(upload->context, REQUEST_WITH(upload_program, &body), buffer_slice(&upload->piece),
	                           &reply)) == 0) {
		bool done = reply.response->program->stored || body.hash[0] == '\0';
		body.upload = reply.response->program->upload;
		body.offset = reply.response->program->offset;
		if (reply.response->program->unrecorded)
			print_error("warning: " UNRECORDED_UPLOAD_WARNING);
		if (reply.response->program->proof[0] != '\0')
			code = claim_file(upload->context, body.hash, reply.response->program->proof);
		reply_finish(&reply);
		if (done)
			return code;
		if (body.offset >= body.size)
			return error_set(&upload->context->error, ERR_INVALID, "the node did not confirm the upload");
		transfer_progress_show(progress, body.offset, body.size);
		if ((code = read_piece(upload, body.offset)) != 0)
			return code;
	}
	if (!upload->is_program)
		error_prefix(&upload->context->error, "cannot upload %s", upload->path);
	return code;
}

/* Without a hash, the node only checks the size. */
static int send_file(struct upload *upload)
{
	struct transfer_progress progress = {.verb = "uploading", .path = upload->path};
	int code = send_pieces(upload, &progress);
	transfer_progress_clear(&progress);
	return code;
}

int upload_range(struct context *context, int descriptor, const char *path, uint64_t start, bool only_hash,
                 struct file_id *file)
{
	struct upload upload = {context, descriptor, path, start, file, BUFFER_EMPTY, false};
	file->hash[0] = '\0';
	/* A file over the limit is refused before it is read. */
	int code = file->size > PIECE_SIZE ? send_file(&upload) : 0;
	if (code == 0 || (only_hash && code == ERR_DENIED)) /* A dry run needs no right to upload. */
		code = compute_hash(&upload);
	/* Before it confirms a large file, the node verifies the copy that it has, or syncs the new one. */
	bool is_slow = file->size > PIECE_SIZE && !only_hash && !context->timeout_given;
	if (is_slow)
		client_set_timeout(context->client, MSEC_NEVER);
	for (int i = 0; !only_hash && (i == 0 ? code == 0 : code == ERR_NOT_FOUND && i < TRIES); i++)
		code = send_file(&upload);
	if (is_slow)
		client_set_timeout(context->client, context->timeout);
	if (code == 0 && !only_hash)
		file_ids_add(&uploads.files, file);
	buffer_finish(&upload.piece);
	return code;
}

int upload_program(struct context *context, int descriptor, const char *path, struct file_id *file)
{
	struct upload upload = {context, descriptor, path, 0, file, BUFFER_EMPTY, true};
	int code = compute_hash(&upload);
	for (int i = 0; i == 0 ? code == 0 : code == ERR_NOT_FOUND && i < TRIES; i++)
		code = send_file(&upload);
	buffer_finish(&upload.piece);
	return code;
}

int upload_open_file(struct context *context, int descriptor, const char *path, bool only_hash, struct file_id *file)
{
	return upload_range(context, descriptor, path, 0, only_hash, file);
}

int upload_file(struct context *context, const char *path, bool only_hash, struct file_id *ret_file)
{
	int descriptor = open_regular_file(path, &ret_file->size, &context->error);
	if (descriptor < 0)
		return descriptor;
	int code = upload_open_file(context, descriptor, path, only_hash, ret_file);
	close(descriptor);
	return code;
}

/* ---- Downloading ---- */

/* A scoped token needs a server's proof that it may read the file. */
static int ask_for_proof(struct context *context, Clusterd__Wire__ReadProgram *read, struct buffer *proof)
{
	struct reply reply;
	int code = try_ask(context, REQUEST(open_file, OpenFile, .hash = read->hash), &reply);
	if (code != 0)
		return code;
	buffer_append_slice(proof, reply.payload);
	read->proof = unconst(buffer_string(proof));
	reply_finish(&reply);
	return 0;
}

static int find_file(struct context *context, Clusterd__Wire__ReadProgram *read, uint64_t *ret_size)
{
	struct reply reply;
	int code = ask_program(context, REQUEST(find_file, FindFile, .hash = read->hash, .proof = read->proof),
	                       SLICE(""), &reply);
	if (code != 0)
		return code;
	read->node = reply.response->program->node;
	*ret_size = reply.response->program->size;
	reply_finish(&reply);
	return 0;
}

static int find_with_proof(struct context *context, Clusterd__Wire__ReadProgram *read, struct buffer *proof,
                           uint64_t *ret_size)
{
	int code = find_file(context, read, ret_size);
	if (code == ERR_DENIED && (code = ask_for_proof(context, read, proof)) == 0)
		code = find_file(context, read, ret_size);
	return code;
}

bool cluster_has_file(struct context *context, const char *hash)
{
	Clusterd__Wire__ReadProgram read = {.hash = unconst(hash)};
	struct buffer proof = BUFFER_EMPTY;
	uint64_t size;
	int code = find_with_proof(context, &read, &proof, &size);
	buffer_finish(&proof);
	return code == 0;
}

int download_into(struct context *context, const char *hash, int descriptor, const char *name)
{
	Clusterd__Wire__ReadProgram body = CLUSTERD__WIRE__READ_PROGRAM__INIT;
	struct digest *digest = digest_create();
	struct transfer_progress progress = {.verb = "downloading", .path = name};
	char found[DIGEST_SIZE];
	uint64_t size = 0;
	int failures = 0;
	body.hash = unconst(hash);
	body.size = PIECE_SIZE;
	struct buffer proof = BUFFER_EMPTY;
	int code = find_with_proof(context, &body, &proof, &size);
	while (code == 0 && body.offset < size) {
		struct reply reply;
		if (!isatty(descriptor))
			transfer_progress_show(&progress, body.offset, size);
		code = ask_program(context, REQUEST_WITH(read_program, &body), SLICE(""), &reply);
		if (code != 0) {
			code = ++failures < TRIES ? find_file(context, &body, &size) : code;
			continue;
		}
		if (file_write_all(descriptor, reply.payload) != 0)
			code = error_set(&context->error, ERR_IO, "%s", strerror(errno));
		digest_add(digest, reply.payload);
		body.offset = reply.payload.size != 0 ? body.offset + reply.payload.size : size;
		reply_finish(&reply);
	}
	transfer_progress_clear(&progress);
	buffer_finish(&proof);
	digest_end(digest, found);
	digest_destroy(digest);
	if (code == 0 && strcmp(found, hash) != 0)
		code = error_set(&context->error, ERR_CORRUPT, "its content has the SHA-256 %s instead of %s", found,
		                 hash);
	if (code != 0)
		error_prefix(&context->error, "cannot download %s", name);
	return code;
}

static bool hash_local_file(struct context *context, const char *path, struct file_id *ret_file)
{
	struct upload upload = {.context = context, .path = path, .file = ret_file};
	if ((upload.descriptor = open_regular_file(path, &ret_file->size, &context->error)) < 0)
		return false;
	bool is_known = compute_hash(&upload) == 0;
	close(upload.descriptor);
	buffer_finish(&upload.piece);
	return is_known;
}

/* Renames the file at `path` if it is an input or is read-only, unless its content has that hash. A command that has not
 * uploaded the inputs itself knows them by the hashes in the instance's arguments. */
static int keep_old_file(struct context *context, const char *path, const char *hash)
{
	struct stat status;
	struct file_id old;
	struct slice row = {0};
	if (lstat(path, &status) != 0 || !S_ISREG(status.st_mode))
		return 0;
	bool is_input = is_remembered_input(&status);
	bool is_writable = (status.st_mode & 0222) != 0 && access(path, W_OK) == 0;
	if (!is_input && is_writable && context->joined_instance == 0)
		return 0;
	bool is_known = hash_local_file(context, path, &old);
	if (is_known && strcmp(old.hash, hash) == 0)
		return 0;
	if (is_known && !is_input && context->joined_instance != 0) /* Without an answer, the file is kept. */
		is_input = try_row(context, SQL(SQL_HAS_ARGUMENT, DECIMAL(context->joined_instance), old.hash), &row) !=
		                   0 ||
		           row.size != 0;
	if (!is_input && is_writable)
		return 0;
	const char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
	char *kept = mem_format("%.*s" REPLACED_FILES "/%s", (int)(name - path), path, name);
	int reserved, code = 0;
	file_make_parents(AT_FDCWD, kept, 0777);
	for (unsigned number = 2;
	     (reserved = open(kept, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) < 0 && errno == EEXIST; number++) {
		mem_free(kept);
		kept = mem_format("%.*s" REPLACED_FILES "/%s-%u", (int)(name - path), path, name, number);
	}
	if (reserved < 0 || rename(path, kept) != 0)
		code = error_set(&context->error, ERR_IO, "cannot keep %s as %s: %s", path, kept, strerror(errno));
	else
		print_error("warning: the download replaces %s, which is %s; the old file is kept as %s", path,
		            is_input ? "an input" : "read-only", kept);
	if (reserved >= 0 && code != 0)
		unlink(kept);
	if (reserved >= 0)
		close(reserved);
	mem_free(kept);
	return code;
}

int download_file(struct context *context, const char *hash, const char *path, mode_t mode)
{
	const char *slash = strrchr(path, '/');
	char *partial = mem_format("%.*s.download-XXXXXX", slash != NULL ? (int)(slash - path) + 1 : 0, path);
	mode_t mask = umask(0);
	umask(mask);
	int descriptor = mkostemp(partial, O_CLOEXEC);
	int code = descriptor >= 0 ? download_into(context, hash, descriptor, path) : 0;
	if (code == 0 && descriptor >= 0)
		code = keep_old_file(context, path, hash);
	if (code == 0 && (descriptor < 0 || fchmod(descriptor, mode & ~mask) != 0 || fsync(descriptor) != 0 ||
	                  rename(partial, path) != 0))
		code = error_set(&context->error, ERR_IO, "cannot write %s: %s", path, strerror(errno));
	if (descriptor >= 0 && code != 0)
		unlink(partial);
	if (descriptor >= 0)
		close(descriptor);
	mem_free(partial);
	return code;
}

int make_directories(const char *path, struct error *error)
{
	struct stat status;
	char *inside = mem_format("%s/", path);
	int failure = file_make_parents(AT_FDCWD, inside, 0777) != 0 ? errno : EEXIST;
	mem_free(inside);
	if (stat(path, &status) == 0 && S_ISDIR(status.st_mode))
		return 0;
	return error_set(error, ERR_IO, "cannot create the directory %s: %s", path, strerror(failure));
}

/* ---- Referring to files ---- */

static void warn_if_absent(struct context *context, struct slice text)
{
	struct file_id file;
	if (json_check(text, NULL) == 0 && file_value_read(json_trim(text), &file, NULL) &&
	    try_ask(context, REQUEST(find_file, FindFile, .hash = file.hash), NULL) == ERR_NOT_FOUND)
		print_error("warning: no reachable node has the file %s; upload it with `clusterctl file put`",
		            file.hash);
}

/* If the query fails, the limit stays. */
void allow_time_for_files(struct context *context, struct slice text)
{
	struct buffer hashes = BUFFER_EMPTY;
	struct json_writer json = {.out = &hashes};
	struct file_mention mention = {.end = NULL};
	struct slice row;
	if (!file_mention_next(text, &mention))
		return;
	json_begin_array(&json, NULL);
	do
		json_write_string(&json, NULL, mention.hash);
	while (file_mention_next(text, &mention));
	json_end_array(&json);
	int code = try_row(context, SQL(FILE_ANY_STORED, buffer_string(&hashes)), &row);
	if (code == 0 && row.size != 0)
		allow_time(context, MSEC_NEVER);
	else if (code == 0 || code == ERR_DENIED) /* The node denies the query above to a confined token. */
		warn_if_absent(context, text);
	buffer_finish(&hashes);
}
