/* The requests about the table stored_file: a node reports its files, an administrator gives one up, or an SDK asks which
 * hashes are those of files. */
#include "base/json_writer.h"
#include "catalog/tables/stored_files.h"
#include "coordinator/state/jobs/jobs.h"
#include "node/api/handlers.h"
#include "node/calls/calls.h"
#include "node/cluster/cluster.h"
#include "node/jobs/jobs.h"
#include "records/node_faults.h"
#include "node/api/namespace_files.h"
#include "wire/crypto/digest.h"
#include "workflow/jobs/backup_jobs.h"
#include "wire/file_rights.h"

/* An SDK asks with so few digits that it does not disclose the hashes in an encrypted value. */
#define ASKED_DIGITS 3
#define ASKED_MAX 256
#define PENDING_FILES_MAX 100000 /* so that their list fits in a response */

/* If something may refer to one of the files already, the payload is a JSON array of the voters. The node then copies its
 * uploads to a majority of them before it acknowledges those. */
static void respond_recorded(struct node *node, uint64_t connection, uint32_t stream, bool must_copy)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	uint64_t voters[RAFT_MEMBERS_MAX];
	if (must_copy) {
		json_begin_array(&json, NULL);
		for (size_t i = 0, count = node_voters(node, true, voters); i < count; i++)
			json_write_uint(&json, NULL, voters[i]);
		json_end_array(&json);
	}
	node_respond(node, connection, stream, &response, buffer_slice(&text));
	buffer_finish(&text);
}

void uploads_recorded(struct node *node, uint64_t index)
{
	struct waiter waiter;
	while (waiters_take(node->waiters, WAIT_FILES, index, 0, &waiter))
		respond_recorded(node, waiter.connection, waiter.stream, waiter.more != 0);
}

static bool may_be_referenced(const struct node *node, const char *hash)
{
	struct stored_file row;
	return mentioned_hashes_may_have(&node->mentioned, hash) ||
	       catalog_stored_file_read(node->catalog, slice_of(hash), &row) != 0 ||
	       slice_is(row.state, STORED_REFERENCED);
}

static void record(const struct request *request, const struct file_ids *files)
{
	struct node *node = request->node;
	bool must_copy = false;
	for (size_t i = 0; i < files->count && !must_copy; i++)
		must_copy = may_be_referenced(node, files->all[i].hash);
	if (file_records_propose(node, FILE_STORED, files, (msec)request->message->record_files->kept_ms)) {
		node->uploads_proposed = raft_last_index(node->raft);
		request_wait(request, WAIT_FILES, node->uploads_proposed, 0, must_copy);
	} else {
		respond_recorded(node, request->connection, request->stream, must_copy);
	}
}

static bool backup_is_running(const struct node *node)
{
	const struct job *job = machine_jobs(node->machine);
	while (job != NULL && !(job->live > 0 && slice_is(job->definition->name, BACKUP_JOB)))
		job = job->hh.next;
	return job != NULL;
}

/* For stored_files/released.c. The lease shows that no later leader has writes of its own. */
static void list_pending(const struct request *request)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	struct node *node = request->node;
	struct file_ids files = {0};
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	if (node->ready && node->host->clock.now(node->context) < raft_lease_end(node->raft) &&
	    !backup_is_running(node) && placing_all_proposed(node) && files_list_pending(node, &files) &&
	    files.count <= PENDING_FILES_MAX) {
		json_begin_object(&json, NULL);
		json_write_uint(&json, "index", raft_last_index(node->raft));
		json_begin_array(&json, "hashes");
		for (size_t i = 0; i < files.count; i++)
			json_write_string(&json, NULL, files.all[i].hash);
		json_end_array(&json);
		json_end_object(&json);
		node_respond(node, request->connection, request->stream, &response, buffer_slice(&text));
	} else {
		request_refuse(request, ERR_BUSY, "the leader cannot tell now which files are needed");
	}
	buffer_finish(&text);
	file_ids_finish(&files);
}

/* A nearly full leader still records files. A node keeps those that it cannot report, so the disk would stay full. */
static bool can_record(struct node *node)
{
	bool has_some_room = node->room == NODE_ROOM_TIGHT || node->room == NODE_ROOM_SCARCE;
	return node->ready && (node->refusal == NULL || has_some_room) && !node_overloaded(node);
}

void request_record_files(const struct request *request)
{
	const Clusterd__Wire__RecordFiles *body = request->message->record_files;
	struct node *node = request->node;
	struct file_ids files = {0};
	bool valid = body->n_hashes == body->n_sizes && body->n_hashes <= STORED_FILES_MAX &&
	             body->kept_ms <= INT64_MAX;
	for (size_t i = 0; i < body->n_hashes && valid; i++) {
		valid = digest_is_hex(slice_of(body->hashes[i])) && body->sizes[i] <= INT64_MAX;
		file_ids_add_hash(&files, slice_of(body->hashes[i]), body->sizes[i]);
	}
	if (!valid)
		request_refuse(request, ERR_INVALID, "expected at most %d hashes, each with a size", STORED_FILES_MAX);
	else if (body->list_pending)
		list_pending(request);
	else if (!can_record(node))
		request_refuse(request, ERR_BUSY, "the leader cannot record files now");
	else
		record(request, &files);
	file_ids_finish(&files);
}

struct listing {
	const struct request *request;
	struct json_writer *json;
	int code;
};

static void write_prefix(void *context, struct slice prefix)
{
	struct listing *listing = context;
	const struct request *request = listing->request;
	int found = request_has_only_own_files(request->message) ? namespace_has_file_with(request, prefix) : 1;
	if (found < 0)
		listing->code = found;
	else if (found == 1)
		json_write_slice(listing->json, NULL, prefix);
}

static bool are_starts_of_hashes(struct slice list)
{
	const size_t step = ASKED_DIGITS + 1;
	bool valid = (list.size + 1) % step == 0 && list.size < ASKED_MAX * step;
	for (size_t i = 0; i < list.size && valid; i++)
		valid = i % step == ASKED_DIGITS ? list.data[i] == ',' : file_is_hash_digit(list.data[i]);
	return valid;
}

/* The response must not omit an acknowledged upload. Returns false if it has refused the request. */
static bool knows_all_uploads(const struct request *request)
{
	struct gossip_member member;
	struct slice value;
	for (uint64_t id = 0; gossip_next(request->node->gossip, id, &member); id = member.id) {
		if (gossip_is_live(&member) && gossip_value(&member, KEY_HAS_UNRECORDED_FILES, &value)) {
			request_refuse(request, ERR_BUSY, "%s has not reported all its files yet", member.name);
			return false;
		}
	}
	return true;
}

void request_list_files(const struct request *request)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct listing listing = {request, &json, 0};
	int code = 0;
	if (!are_starts_of_hashes(request->payload)) {
		request_refuse(request, ERR_INVALID,
		               "expected 1 to %d groups of %d lower-case hex digits, separated by commas", ASKED_MAX,
		               ASKED_DIGITS);
		return;
	}
	if (!knows_all_uploads(request))
		return;
	json_begin_object(&json, NULL);
	json_begin_array(&json, "prefixes");
	for (size_t at = 0; at < request->payload.size && code == 0; at += ASKED_DIGITS + 1)
		code = catalog_stored_files_with(request->node->catalog,
		                                 (struct slice){request->payload.data + at, ASKED_DIGITS}, write_prefix,
		                                 &listing);
	json_end_array(&json);
	json_end_object(&json);
	if (code != 0 || listing.code != 0)
		request_catalog_fails(request);
	else
		respond_text(request, buffer_slice(&text));
	buffer_finish(&text);
}

/* If a server has the file after all, it reports that, and the file counts again. */
void request_forget_file(const struct request *request)
{
	struct slice hash = slice_of(request->message->forget_file->hash);
	uint64_t size = 0;
	Log__Entry command = ENTRY_STORED_FILES(.event = FILE_FORGOTTEN,
	                                        .prefixes = to_bytes(
							(struct slice){hash.data, STORED_FILE_PREFIX_DIGITS}),
	                                        .sizes = &size, .n_sizes = 1);
	if (!digest_is_hex(hash))
		request_refuse(request, ERR_INVALID, "a file is identified by its SHA-256 (64 hex digits)");
	else
		request_propose(request, &command);
}
