/* Lets a full server delete the released files of workflows without their grace period.
 *
 * That period also protects a write that has counted this server's copy, but that its catalog does not have yet. Only the
 * leader knows of such writes. So a file passes these stages, and any use of it, as by the leader, starts them again:
 *
 *   ASKED    A search has found it released and without any other reference, and the server has asked the leader.
 *            Each write that counts on this copy had begun before that.
 *   CLEARED  No backup was running, and each such write had failed or was in the log, up to `index`.
 *   SAFE     A search of a catalog with that index has found no reference either.
 *
 * The leader cannot know of two kinds of future writes, so their files are left to the grace period: those of a client that
 * has uploaded or looked up the file, and the result of a step on this node that has not reached the leader. */
#include "base/json_reader.h"
#include "stored_files/internal.h"

struct releases {
	struct question question;
	uint64_t index;
};

void replicator_confirm(struct replicator *replicator, msec now, const char *hash)
{
	struct local_file *file = hash != NULL ? local_files_find(replicator, hash) : local_files_first(replicator);
	if (hash != NULL)
		replicator_use(replicator, now, hash);
	for (; file != NULL; file = hash != NULL ? NULL : file->hh.next) {
		file->confirmed_until = now + replicator->options.kept;
		file->release = RELEASE_NONE;
	}
}

void replicator_note_output(struct replicator *replicator, const char *hash)
{
	local_files_find(replicator, hash)->outputs++;
}

void releases_note_kept(struct local_file *file)
{
	file->outputs -= file->outputs > 0;
}

static void on_reply(struct replicator *replicator, struct question *question, const struct peer_reply *reply)
{
	struct releases *releases = question->owner;
	struct buffer text = BUFFER_EMPTY;
	bool answered = reply->code == 0 && reply->payload.size > 0 && json_check(reply->payload, NULL) == 0;
	struct slice pending = answered ? reply->payload : SLICE("");
	uint64_t index = (uint64_t)json_get_number(pending, "index");
	JSON_EACH (hash, json_get(pending, "hashes"))
		replicator_use(replicator, replicator->now, json_text(hash, &text));
	buffer_finish(&text);
	releases->index = index > releases->index ? index : releases->index;
	for (struct local_file *file = local_files_first(replicator); file != NULL; file = file->hh.next) {
		if (file->release == RELEASE_ASKED)
			file->release = index != 0 ? RELEASE_CLEARED : RELEASE_NONE;
	}
}

static void ask_leader(struct replicator *replicator)
{
	struct file_action *action = question_ask(replicator, &replicator->releases->question, RESPONSE_MS);
	Clusterd__Wire__RecordFiles body = CLUSTERD__WIRE__RECORD_FILES__INIT;
	body.list_pending = true;
	action->request->body_case = CLUSTERD__WIRE__REQUEST__BODY_RECORD_FILES;
	action->request->record_files = action_copy(action, &body, sizeof body);
}

void releases_searched(struct replicator *replicator, uint64_t applied)
{
	const struct releases *releases = replicator->releases;
	bool asks = false;
	for (struct local_file *file = local_files_first(replicator); file != NULL; file = file->hh.next) {
		if (!replicator->full || !file->released || file->outputs > 0 ||
		    replicator->now < file->confirmed_until) {
			file->release = RELEASE_NONE;
		} else if (file->release == RELEASE_CLEARED && applied >= releases->index) {
			file->release = RELEASE_SAFE;
		} else if (file->release == RELEASE_NONE && releases->question.stream == 0) {
			file->release = RELEASE_ASKED;
			asks = true;
		}
	}
	if (asks)
		ask_leader(replicator);
}

void replicator_list_released(const struct replicator *replicator, struct file_ids *files)
{
	for (const struct local_file *file = local_files_first(replicator); replicator->full && file != NULL;
	     file = file->hh.next) {
		if (file->release != RELEASE_SAFE)
			continue;
		assert(!file->referenced && file->outputs == 0);
		file_ids_add(files, &file->id);
	}
}

void releases_create(struct replicator *replicator)
{
	replicator->releases = mem_zero(sizeof *replicator->releases);
	replicator->releases->question = (struct question){.answered = on_reply, .owner = replicator->releases};
}

void releases_destroy(struct replicator *replicator)
{
	question_cancel(replicator, &replicator->releases->question);
	mem_free(replicator->releases);
}
