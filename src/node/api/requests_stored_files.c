/* The requests that change the table stored_file: a node reports its files, or an administrator gives one up. */
#include "node/api/handlers.h"
#include "node/calls/calls.h"
#include "wire/crypto/digest.h"

void request_record_files(const struct request *request)
{
	const Clusterd__Wire__RecordFiles *body = request->message->record_files;
	struct node *node = request->node;
	struct file_ids files = {0};
	if (!request_supported(request, FEATURE_STORED_FILES, "recording files"))
		return;
	bool valid = body->n_hashes == body->n_sizes && body->n_hashes <= STORED_FILES_MAX &&
	             body->kept_ms <= INT64_MAX;
	for (size_t i = 0; i < body->n_hashes && valid; i++) {
		valid = digest_is_hex(slice_of(body->hashes[i])) && body->sizes[i] <= INT64_MAX;
		file_ids_add_hash(&files, slice_of(body->hashes[i]), body->sizes[i]);
	}
	if (!valid)
		request_refuse(request, ERR_INVALID, "expected at most %d hashes, each with a size", STORED_FILES_MAX);
	else if (!node->ready || node->refusal != NULL || node_overloaded(node))
		request_refuse(request, ERR_BUSY, "the leader cannot record files now");
	else if (file_records_propose(node, FILE_STORED, &files, (msec)body->kept_ms))
		request_wait(request, WAIT_FILES, raft_last_index(node->raft), 0, 0);
	else
		respond_text(request, SLICE(""));
	file_ids_finish(&files);
}

/* If a server has the file after all, it reports that, and the file counts again. */
void request_forget_file(const struct request *request)
{
	struct slice hash = slice_of(request->message->forget_file->hash);
	const uint64_t size = 0;
	struct command command = {.kind = COMMAND_STORED_FILES,
	                          .stored_files = {.event = FILE_FORGOTTEN,
	                                           .prefixes = {hash.data, STORED_FILE_PREFIX_DIGITS},
	                                           .sizes = &size,
	                                           .count = 1}};
	if (!digest_is_hex(hash))
		request_refuse(request, ERR_INVALID, "a file is identified by its SHA-256 (64 hex digits)");
	else if (request_supported(request, FEATURE_STORED_FILES, "giving up a file"))
		request_propose(request, &command);
}
