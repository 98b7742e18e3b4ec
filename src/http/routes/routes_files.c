/* Uploads and downloads the contents of File values, in the chunks that the native requests take. evhttp buffers a
 * whole request, so a file larger than a request body is uploaded in several requests. */
#include "http/internal.h"
#include "records/lost_file.h"
#include "records/version.h"
#include "wire/crypto/digest.h"
#include "workflow/types/file_value.h"
#include "wire/file_rights.h"

#include <stdio.h>
#include <stdlib.h>

#define CHUNK (1u << 20)

struct transfer {
	char hash[DIGEST_SIZE];
	uint64_t size;
	uint64_t offset; /* of the request body in the file, or of the next chunk to download */
	uint64_t node;
	struct digest *digest; /* of what has been downloaded */
	char *proof;           /* that a scoped token may read the file */
};

/* --- uploading ---------------------------------------------------------------------------------------------------- */

static const char *file_name(const struct exchange *exchange)
{
	return parameter_find(exchange, "name") != NULL ? parameter_text(exchange, "name") : "file";
}

static void reply_uploaded(struct exchange *exchange, const Clusterd__Wire__Program *progress)
{
	const struct transfer *transfer = exchange->state;
	char upload[24];
	json_begin_object(&exchange->json, NULL);
	if (progress->stored) {
		json_write_string(&exchange->json, "name", file_name(exchange));
		json_write_uint(&exchange->json, "size", transfer->size);
		json_write_string(&exchange->json, "sha256", transfer->hash);
	} else {
		snprintf(upload, sizeof upload, "%" PRIx64, progress->upload);
		json_write_string(&exchange->json, "upload", upload);
		json_write_uint(&exchange->json, "offset", progress->offset);
	}
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void upload_chunk(struct exchange *exchange, uint64_t upload, uint64_t offset, struct slice bytes);

static void claimed(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	(void)payload;
	reply_uploaded(exchange, &(Clusterd__Wire__Program){.stored = true});
}

/* A scoped token can use a file only once the servers know that it has uploaded it. */
static void claim(struct exchange *exchange, const char *proof)
{
	struct transfer *transfer = exchange->state;
	Clusterd__Wire__ClaimFile *body = native_prepare(exchange, &exchange->native, BODY(CLAIM_FILE));
	body->hash = transfer->hash;
	body->proof = arena_string(&exchange->arena, slice_of(proof));
	native_send(&exchange->native, SLICE(""), claimed);
}

static void chunk_stored(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	const struct transfer *transfer = exchange->state;
	const Clusterd__Wire__Program *progress = response->program;
	uint64_t sent = progress->offset - transfer->offset;
	if (progress->unrecorded) /* The body is a File value, which can have no other member. */
		exchange_set_header(exchange, "Warning", "199 - \"" UNRECORDED_UPLOAD_WARNING "\"");
	if (progress->proof[0] != '\0')
		claim(exchange, progress->proof);
	else if (progress->stored || sent >= exchange->body.size)
		reply_uploaded(exchange, progress);
	else
		upload_chunk(exchange, progress->upload, progress->offset,
		             (struct slice){exchange->body.data + sent, exchange->body.size - sent});
}

static void upload_chunk(struct exchange *exchange, uint64_t upload, uint64_t offset, struct slice bytes)
{
	struct transfer *transfer = exchange->state;
	Clusterd__Wire__UploadProgram *body = native_prepare(exchange, &exchange->native, BODY(UPLOAD_PROGRAM));
	body->file = true;
	body->hash = transfer->hash;
	body->size = transfer->size;
	body->upload = upload;
	body->offset = offset;
	/* Storing the last chunk of a large file includes syncing all of it. */
	native_wait(&exchange->native, (struct slice){bytes.data, bytes.size < CHUNK ? bytes.size : CHUNK},
	            chunk_stored, MSEC_NEVER, NULL);
}

static struct transfer *transfer_create(struct exchange *exchange)
{
	struct transfer *transfer = arena_alloc(&exchange->arena, sizeof *transfer);
	snprintf(transfer->hash, sizeof transfer->hash, "%s", parameter_text(exchange, "sha256"));
	exchange->state = transfer;
	if (parameter_find(exchange, "sha256") == NULL || digest_is_hex(slice_of(parameter_text(exchange, "sha256"))))
		return transfer;
	reply_invalid(exchange, "sha256 must be 64 lower-case hexadecimal digits");
	return NULL;
}

static void upload(struct exchange *exchange)
{
	struct transfer *transfer = transfer_create(exchange);
	bool in_parts = parameter_find(exchange, "size") != NULL;
	if (transfer == NULL)
		return;
	if (!file_name_is_valid(slice_of(file_name(exchange)))) {
		reply_invalid(exchange, "name must be a file name without a directory");
		return;
	}
	uint64_t id = strtoull(parameter_text(exchange, "upload"), NULL, 16);
	transfer->size = in_parts ? (uint64_t)parameter_number(exchange, "size") : exchange->body.size;
	transfer->offset = (uint64_t)parameter_number(exchange, "offset");
	if ((in_parts && transfer->hash[0] == '\0') || (id == 0 && transfer->offset != 0)) {
		reply_invalid(exchange,
		              "an upload in parts needs size and sha256, and after the first part upload and offset");
		return;
	}
	if (transfer->hash[0] == '\0') {
		struct digest *digest = digest_create();
		digest_add(digest, exchange->body);
		digest_end(digest, transfer->hash);
		digest_destroy(digest);
	}
	upload_chunk(exchange, id, transfer->offset, id != 0 ? exchange->body : SLICE(""));
}

/* --- downloading -------------------------------------------------------------------------------------------------- */

static void download_chunk(struct exchange *exchange);

static void chunk_read(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	struct transfer *transfer = exchange->state;
	char found[DIGEST_SIZE];
	transfer->offset += payload.size;
	digest_add(transfer->digest, payload);
	bool last = transfer->offset >= transfer->size;
	if (last)
		digest_end(transfer->digest, found);
	/* Without its last chunk, the response is incomplete for every HTTP client. */
	if (last && strcmp(found, transfer->hash) != 0)
		reply_error(exchange, ERR_CORRUPT, "the stored file is damaged");
	else if (payload.size != 0)
		reply_stream_write(exchange, payload, download_chunk);
	else
		reply_error(exchange, ERR_IO, "the file is shorter than its size");
}

static void download_chunk(struct exchange *exchange)
{
	struct transfer *transfer = exchange->state;
	if (transfer->offset >= transfer->size) {
		reply_stream_end(exchange);
		return;
	}
	Clusterd__Wire__ReadProgram *body = native_prepare(exchange, &exchange->native, BODY(READ_PROGRAM));
	body->node = transfer->node;
	body->proof = transfer->proof;
	body->hash = transfer->hash;
	body->offset = transfer->offset;
	body->size = CHUNK;
	native_send(&exchange->native, SLICE(""), chunk_read);
}

static void release_digest(struct exchange *exchange)
{
	digest_destroy(((struct transfer *)exchange->state)->digest);
}

static void file_found(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	struct transfer *transfer = exchange->state;
	transfer->size = response->program->size;
	transfer->node = response->program->node;
	transfer->digest = digest_create();
	exchange->cleanup = release_digest;
	if (reply_stream_begin(exchange, "application/octet-stream", (int64_t)transfer->size))
		download_chunk(exchange);
}

static void find_file(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice proof)
{
	(void)response;
	struct transfer *transfer = exchange->state;
	Clusterd__Wire__FindFile *body = native_bind(exchange);
	body->proof = transfer->proof = arena_string(&exchange->arena, proof);
	native_send(&exchange->native, SLICE(""), file_found);
}

static void download(struct exchange *exchange)
{
	struct transfer *transfer = transfer_create(exchange);
	if (transfer == NULL)
		return;
	const struct credential *credential = node_credential(exchange->http->node, exchange->identity);
	if (credential == NULL || !(node_needs_file_proof(exchange->http->node, credential->role) ||
	                            confinement_covers_files(credential->kind, credential->scope.namespace))) {
		find_file(exchange, NULL, SLICE(""));
		return;
	}
	Clusterd__Wire__OpenFile *body = native_prepare(exchange, &exchange->native, BODY(OPEN_FILE));
	body->hash = transfer->hash;
	native_send(&exchange->native, SLICE(""), find_file);
}

/* --- listing ------------------------------------------------------------------------------------------------------ */

static void list(struct exchange *exchange)
{
	native_bind(exchange);
	native_send(&exchange->native, slice_of(parameter_text(exchange, "starts")), reply_payload);
}

/* clang-format off */
const struct route file_routes[] = {
	{"POST", "/v1/files", "uploadFile", "Upload a file, or a part of one, and get its File value", upload,
	 .request = BODY(UPLOAD_PROGRAM), .body = "application/octet-stream", .response_header = "Warning",
	 .response = "{name?:string,size?:integer,sha256?:string,upload?:string,offset?:integer}",
	 .parameters = PARAMETERS(
		QUERY("name", AS_TEXT, "The name in the File value; default: file"),
		QUERY("sha256", AS_TEXT, "The hash of the whole file; required for an upload in parts"),
		QUERY("size", AS_NUMBER, "For an upload in parts: the size of the whole file"),
		QUERY("upload", AS_TEXT, "After the first part: from the previous response"),
		QUERY("offset", AS_NUMBER, "After the first part: from the previous response"))},
	{"GET", "/v1/files", "listFiles", "List the first 32 digits of the hashes of stored files", list,
	 .request = BODY(OPEN_FILE), .response = "{prefixes:[string]}",
	 .parameters = PARAMETERS(
		QUERY("starts", AS_TEXT, "Their first 3 digits: at most 256 such groups, separated by commas", .required = true))},
	{"GET", "/v1/files/{sha256}", "downloadFile", "Download a file", download,
	 .request = BODY(FIND_FILE), .response = "application/octet-stream",
	 .parameters = PARAMETERS(PATH("sha256", AS_TEXT, "The hash in the File value", .field = "hash"))},
	{.method = NULL},
};
/* clang-format on */
