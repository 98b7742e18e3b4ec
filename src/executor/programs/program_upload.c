#include "executor/programs/programs_internal.h"

#include "base/memory.h"
#include "wire/crypto/credential.h"
#include "wire/pool_users.h"
#include "wire/file_rights.h"

#include <inttypes.h>
#include <string.h>

/* One that a client sends: it opens, then adds piece after piece, each when the one before it is acknowledged. Nobody else can add to it:
 * it is known by its number on its own connection only, and ends with that. */

struct upload {
	uint64_t id;
	struct programs *programs;
	uint64_t connection;
	struct part *part;
	struct pool_claim claim;
	uint32_t stream; /* of the request that is to be answered */
	bool busy;   /* the thread is at it */
	bool doomed; /* it goes when the thread has done */
	msec heard;
	bool scoped; /* the token that began it */
	unsigned char identity[TOKEN_IDENTITY_SIZE];
	UT_hash_handle hh; /* by id */
};

static void upload_free(struct upload *upload)
{
	struct programs *programs = upload->programs;
	HASH_DELETE(hh, programs->uploads, upload);
	pool_claim_release(&upload->claim);
	part_destroy(upload->part);
	mem_free(upload);
}

static void upload_drop(struct upload *upload)
{
	if (upload->busy)
		upload->doomed = true;
	else
		upload_free(upload);
}

static void answer(struct programs *programs, uint64_t connection, uint32_t stream, uint64_t id, uint64_t offset, uint64_t size,
                   const char *stored_hash, const char *proof)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Program body = CLUSTERD__WIRE__PROGRAM__INIT;
	body.upload = id;
	body.offset = offset;
	body.size = size;
	body.stored = stored_hash != NULL;
	body.proof = (char *)(uintptr_t)proof;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM;
	response.program = &body;
	if (stored_hash != NULL)
		replicator_uploaded(programs->replicator, loop_now(programs->loop), connection, stream, stored_hash, &body);
	else
		programs->handler.answer(programs->context, connection, stream, &response, SLICE(""));
	programs_wake(programs);
}

static void is_written(struct job *job)
{
	const struct part *part = (struct part *)job;
	struct upload *upload = part->owner;
	struct programs *programs = upload->programs;
	bool whole = part->code == 0 && part->offset == part->size;
	struct buffer proof = BUFFER_EMPTY;
	if (whole && upload->scoped && !programs->closing)
		programs->handler.prove(programs->context, upload->identity, part->hash, &proof);
	upload->busy = false;
	upload->heard = loop_now(programs->loop);
	if (whole)
		program_came(programs, part->hash, part->size);
	if (!programs->closing && !upload->doomed && part->code != 0)
		program_refuse(programs, upload->connection, upload->stream, part->code, "%s", part->error.text);
	else if (!programs->closing && !upload->doomed)
		answer(programs, upload->connection, upload->stream, upload->id, part->offset, part->size,
		       whole ? part->hash : NULL, buffer_string(&proof));
	buffer_finish(&proof);
	if (whole || part->code != 0 || upload->doomed || programs->closing)
		upload_free(upload);
}

static void give(struct upload *upload, uint32_t stream, struct slice bytes)
{
	upload->stream = stream;
	upload->busy = true;
	upload->heard = loop_now(upload->programs->loop);
	part_give(upload->part, bytes);
}

static struct upload *find(const struct programs *programs, uint64_t id, uint64_t connection)
{
	struct upload *upload;
	HASH_FIND(hh, programs->uploads, &id, sizeof id, upload);
	return upload != NULL && upload->connection == connection && !upload->doomed ? upload : NULL;
}

/* Such a caller must show the content, and must not learn whether the node has it. */
static bool is_scoped(const Clusterd__Wire__Request *request)
{
	return request->caller != NULL &&
	       (token_role_is_scoped(request->caller->role) || request_has_only_own_files(request));
}

/* An unconfined caller gets a proof too, so that it claims the file for the namespace that it has chosen. */
static void answer_is_here(struct programs *programs, uint64_t connection, uint32_t stream,
                           const Clusterd__Wire__Request *request)
{
	const Clusterd__Wire__UploadProgram *body = request->upload_program;
	struct buffer proof = BUFFER_EMPTY;
	if (namespace_has_prefix(request->namespace_name))
		programs->handler.prove(programs->context, (unsigned char[TOKEN_IDENTITY_SIZE]){0}, body->hash, &proof);
	answer(programs, connection, stream, 0, body->size, body->size, body->hash, buffer_string(&proof));
	buffer_finish(&proof);
}

static void begin(struct programs *programs, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request)
{
	const Clusterd__Wire__UploadProgram *body = request->upload_program;
	struct pool_claim claim = {0};
	struct error error;
	if (pool_claim_take(&claim, &programs->upload_pool, pool_user_of(request->caller), &error) != 0) {
		program_refuse(programs, connection, stream, error.code, "%s", error.text);
		return;
	}
	struct upload *upload = mem_zero(sizeof *upload);
	while (upload->id == 0 || find(programs, upload->id, connection) != NULL)
		upload->id = random_next(&programs->random);
	upload->programs = programs;
	upload->connection = connection;
	upload->scoped = is_scoped(request) || namespace_has_prefix(request->namespace_name);
	if (is_scoped(request))
		memcpy(upload->identity, request->caller->identity.data, sizeof upload->identity);
	upload->part = part_create(programs, body->hash, body->size, is_written, upload);
	HASH_ADD(hh, programs->uploads, id, sizeof upload->id, upload);
	upload->claim = claim;
	give(upload, stream, SLICE(""));
}

static void go_on(struct programs *programs, uint64_t connection, uint32_t stream, const Clusterd__Wire__UploadProgram *body,
                  struct slice payload)
{
	struct upload *upload = find(programs, body->upload, connection);
	if (upload == NULL)
		program_refuse(programs, connection, stream, ERR_NOT_FOUND,
		               "no upload with this id on this connection; restart the upload");
	else if (upload->busy)
		program_refuse(programs, connection, stream, ERR_CONFLICT, "the previous chunk has not been acknowledged yet");
	else if (strcmp(upload->part->hash, body->hash) != 0 || upload->part->size != body->size)
		program_refuse(programs, connection, stream, ERR_CONFLICT, "the hash or size differs from the start of this upload");
	else if (body->offset != upload->part->offset)
		program_refuse(programs, connection, stream, ERR_CONFLICT,
		               "received a chunk at offset %" PRIu64 ", expected offset %" PRIu64, body->offset, upload->part->offset);
	else if (payload.size == 0 || payload.size > PROGRAM_PIECE_MAX)
		program_refuse(programs, connection, stream, ERR_LIMIT, "a chunk must be 1 to %u bytes long, not %zu", PROGRAM_PIECE_MAX,
		               payload.size);
	else if (payload.size > upload->part->size - upload->part->offset)
		program_refuse(programs, connection, stream, ERR_INVALID,
		               "the upload exceeds the declared size of %" PRIu64 " bytes", upload->part->size);
	else
		give(upload, stream, payload);
}

void upload_request(struct programs *programs, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                    struct slice payload)
{
	const Clusterd__Wire__UploadProgram *body = request->upload_program;
	struct error error = {0};
	bool size_only = body->file && body->hash[0] == '\0';
	if (size_only ? program_check_file_size(programs, body->size, &error) != 0
	              : program_check_as(programs, body->file != 0, slice_of(body->hash), body->size, &error) != 0)
		program_refuse(programs, connection, stream, error.code, "%s", error.text);
	else if (size_only)
		answer(programs, connection, stream, 0, 0, body->size, NULL, "");
	else if (body->upload != 0)
		go_on(programs, connection, stream, body, payload);
	else if (!is_scoped(request) && program_is_here(programs, body->hash, body->size))
		answer_is_here(programs, connection, stream, request);
	else if (payload.size != 0)
		program_refuse(programs, connection, stream, ERR_INVALID, "the request that starts an upload must not contain data");
	else
		begin(programs, connection, stream, request);
}

void uploads_close(struct programs *programs, uint64_t connection)
{
	struct upload *upload;
	struct upload *next;
	HASH_ITER (hh, programs->uploads, upload, next) {
		if (upload->connection == connection)
			upload_drop(upload);
	}
}

void uploads_sweep(struct programs *programs, msec now)
{
	struct upload *upload;
	struct upload *next;
	HASH_ITER (hh, programs->uploads, upload, next) {
		if (!upload->busy && now - upload->heard >= PROGRAM_UPLOAD_IDLE_MS)
			upload_drop(upload);
	}
}

void uploads_finish(struct programs *programs)
{
	struct upload *upload;
	struct upload *next;
	HASH_ITER (hh, programs->uploads, upload, next)
		upload_drop(upload);
}

void programs_report_pool(struct programs *programs, struct pool_report *report)
{
	shared_pool_report(&programs->upload_pool, report);
}
