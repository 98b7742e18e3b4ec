/* The leader proposes a value only when its files are on a majority of the voters, so that they survive whatever the log
 * survives. Results and requests wait here while the host makes the copies.
 *
 * A file that a type locates must exist. Any other hash that a value mentions is a file if the table stored_file says so
 * (file_records.c). What has waited is handled again from the start, and may then wait for further files. */
#include "base/memory.h"
#include "coordinator/state/machine.h"
#include "node/calls/internal.h"
#include "workflow/code/signature.h"

#include <assert.h>

struct held {
	uint64_t token;
	struct file_wait wait;
	struct file_ids files;   /* that are being copied */
	struct file_ids settled; /* of this and earlier waits, each also without its size */
	uint64_t voters[RAFT_MEMBERS_MAX];
	size_t voter_count;
	uint64_t copy_term;      /* in which the copying began */
	struct returned outcome; /* of a call; its texts are in `wait` */
	UT_hash_handle hh;
};

static void release(struct node *node, struct held *held)
{
	node->calls->held_bytes -= text_slice(held->wait.message).size + text_slice(held->wait.payload).size;
	if (held->wait.call.instance != 0)
		transfers_end_result(node, held->wait.call);
	text_release(held->wait.message);
	text_release(held->wait.payload);
	file_ids_finish(&held->files);
	file_ids_finish(&held->settled);
	mem_free(held);
}

bool files_needed(struct node *node, struct file_ids *files)
{
	const struct held *resumed = node->calls->resumed;
	size_t kept = 0;
	if (files->count == 0 || node->host->calls.replicate == NULL)
		return false;
	file_ids_unique(files); /* A mention now follows the typed file with its hash. */
	for (size_t i = 0; i < files->count; i++) {
		const struct file_id file = files->all[i];
		bool repeats = file.size == FILE_SIZE_UNKNOWN && kept > 0 &&
		               strcmp(files->all[kept - 1].hash, file.hash) == 0;
		if (!repeats && (resumed == NULL || !file_ids_contain(&resumed->settled, &file)))
			files->all[kept++] = file;
	}
	files->count = kept;
	file_records_resolve(node, files);
	return files->count > 0;
}

size_t files_held_bytes(const struct node *node)
{
	return node->calls->held_bytes;
}

void files_list_awaited(const struct node *node, struct file_ids *files)
{
	for (const struct held *held = node->calls->held; held != NULL; held = held->hh.next) {
		for (size_t i = 0; i < held->files.count; i++)
			file_ids_add(files, &held->files.all[i]);
	}
}

bool files_list_pending(const struct node *node, struct file_ids *files)
{
	for (const struct held *held = node->calls->held; held != NULL; held = held->hh.next) {
		for (size_t i = 0; i < held->settled.count; i++)
			file_ids_add_hash(files, slice_of(held->settled.all[i].hash), FILE_SIZE_UNKNOWN);
	}
	file_ids_unique(files);
	return node->calls->sites.settled && sequencer_waiting(node->calls->sequencer) == 0;
}

static struct held *add_wait(struct node *node, const struct file_wait *take_wait)
{
	struct held *held = mem_zero(sizeof *held);
	held->token = ++node->calls->last_token;
	held->wait = *take_wait;
	if (held->wait.call.instance != 0)
		transfers_begin_result(node, held->wait.call, held->wait.member);
	held->wait.term = raft_term(node->raft);
	HASH_ADD(hh, node->calls->held, token, sizeof held->token, held);
	node->calls->held_bytes += text_slice(held->wait.message).size + text_slice(held->wait.payload).size;
	for (size_t i = 0; node->calls->resumed != NULL && i < node->calls->resumed->settled.count; i++)
		file_ids_add(&held->settled, &node->calls->resumed->settled.all[i]);
	return held;
}

uint64_t files_add_wait(struct node *node, const struct file_wait *take_wait)
{
	return add_wait(node, take_wait)->token;
}

static void replicate(struct node *node, struct held *held)
{
	held->copy_term = raft_term(node->raft);
	held->voter_count = node_voters(node, true, held->voters);
	node->host->calls.replicate(node->context, held->token, &held->files, held->wait.member, held->voters,
	                            held->voter_count);
}

static void hold(struct node *node, struct held *held, const struct file_ids *files)
{
	assert(files->count > 0);
	for (const struct file_id *file = files->all; file < files->all + files->count; file++) {
		file_ids_add(&held->files, file);
		file_ids_add(&held->settled, file);
		file_ids_add_hash(&held->settled, slice_of(file->hash), FILE_SIZE_UNKNOWN);
	}
	file_ids_unique(&held->settled);
	replicate(node, held);
}

void files_hold(struct node *node, const struct file_ids *files, const struct file_wait *take_wait)
{
	hold(node, add_wait(node, take_wait), files);
}

static bool voters_have_changed(const struct node *node, const struct held *held)
{
	uint64_t voters[RAFT_MEMBERS_MAX];
	size_t count = node_voters(node, true, voters);
	return count != held->voter_count || memcmp(voters, held->voters, count * sizeof *voters) != 0;
}

static void resume_held(struct node *node, struct held *held, const struct error *failure)
{
	HASH_DELETE(hh, node->calls->held, held);
	node->calls->resumed = held;
	if (!node->failed)
		held->wait.resume(node, &held->wait, failure);
	node->calls->resumed = NULL;
	release(node, held);
}

void node_files_replicated(struct node *node, uint64_t token, const struct error *failure)
{
	struct held *held;
	HASH_FIND(hh, node->calls->held, &token, sizeof token, held);
	if (held == NULL)
		return;
	if (held->copy_term != raft_term(node->raft)) /* Another leader may have let a full server delete a copy. */
		held->settled.count = 0;
	if (node->leader && voters_have_changed(node, held)) {
		replicate(node, held);
		return;
	}
	if (failure == NULL)
		file_records_propose(node, FILE_REFERENCED, &held->files, 0);
	resume_held(node, held, failure);
}

void node_image_resolved(struct node *node, uint64_t token, const struct image_record *record,
                         const struct error *failure)
{
	struct held *held;
	HASH_FIND(hh, node->calls->held, &token, sizeof token, held);
	if (held == NULL)
		return;
	held->wait.image = record;
	resume_held(node, held, failure);
}

void files_resume(struct node *node, uint64_t token)
{
	node_image_resolved(node, token, NULL, NULL);
}

void files_forget(struct node *node, uint64_t connection)
{
	struct held *held;
	struct held *next;
	HASH_ITER (hh, node->calls->held, held, next) {
		if (connection != 0 && held->wait.connection != connection)
			continue;
		HASH_DELETE(hh, node->calls->held, held);
		release(node, held);
	}
}

void files_cancel(struct node *node, uint64_t connection, uint32_t stream)
{
	struct held *held = node->calls->held;
	while (held != NULL && (held->wait.connection != connection || held->wait.stream != stream))
		held = held->hh.next;
	if (held == NULL)
		return;
	HASH_DELETE(hh, node->calls->held, held);
	release(node, held);
}

/* The attempt does not count as failed: like any call whose node is lost, it runs again. */
static void run_again(struct node *node, struct call_id id)
{
	node_calls_closed(node, id);
	const struct call *call = node_calls_open(node, id.instance, id.ref);
	if (call != NULL && call->state <= CALL_RUNNING && call->attempt <= id.attempt)
		node_calls_offer(node, call, false);
}

static void resume_result(struct node *node, const struct file_wait *wait, const struct error *failure)
{
	if (!node->calls->sites.leading || wait->term != raft_term(node->raft))
		return; /* its node reports it to the next leader */
	const struct site *site = site_of(node, wait->member);
	if (failure != NULL && (site == NULL || !site->reported)) {
		run_again(node, wait->call);
		return;
	}
	struct returned returned = node->calls->resumed->outcome;
	if (failure != NULL && returned.outcome == OUTCOME_RETURNED) { /* A call that has failed keeps its own error. */
		returned.outcome = OUTCOME_FAILED;
		returned.retryable = true;
		returned.value = text_create(slice_of(failure->text));
		returned.metadata = NULL;
	} else {
		returned.value = text_hold(wait->payload);
		returned.metadata = wait->message->size != 0 ? text_hold(wait->message) : NULL;
	}
	sequencer_add(node->calls->sequencer, wait->call.instance, &returned);
}

void files_add_result(struct node *node, const struct call *call, struct returned *take_returned)
{
	struct call_id id = call_key((struct call_id){call->owner->id, take_returned->ref, take_returned->attempt});
	struct file_ids files = {0};
	struct report *report;
	bool has_returned = take_returned->outcome == OUTCOME_RETURNED;
	take_returned->secrets_hash = call->secrets_attempt == id.attempt ? call->secrets_hash : 0;
	if (has_returned)
		file_ids_add_values(&files, required_result_files(call->process), text_slice(take_returned->value));
	file_ids_add_mentions(&files, text_slice(take_returned->value));
	if (take_returned->metadata != NULL)
		file_ids_add_mentions(&files, text_slice(take_returned->metadata));
	if (files_needed(node, &files)) {
		HASH_FIND(hh, node->calls->reports, &id, sizeof id, report);
		const struct file_wait wait = {
			.resume = resume_result,
			.member = report != NULL ? report->member : node->id,
			.call = id,
			.message = take_returned->metadata != NULL ? take_returned->metadata : text_create(SLICE("")),
			.payload = take_returned->value,
		};
		struct held *held = add_wait(node, &wait);
		held->outcome = *take_returned;
		hold(node, held, &files);
	} else {
		sequencer_add(node->calls->sequencer, id.instance, take_returned);
		node->calls->task_results += has_returned && call->owner->workflow->step != NULL;
	}
	file_ids_finish(&files);
}
