/* Tells the leader which files this node stores: each upload, and all files after a start. The leader can then tell a
 * reference to a file from any other hash (node/calls/file_records.c).
 *
 * The last response of an upload waits for that. If the leader does not respond, as without a quorum, the node announces
 * by gossip that it has unrecorded files, and acknowledges its uploads once that has had time to spread. The
 * node cannot tell a missing quorum from being cut off, where the leader hears nothing, so that response warns. If the
 * leader responds that something may refer to the file already, the upload also waits until a majority has it. */
#include "base/json.h"
#include "records/node_faults.h"
#include "records/stored_file_event.h"
#include "stored_files/internal.h"

#include <stdlib.h>

#define ANNOUNCE_MS 1000 /* after the first upload that is still waiting */
#define SPREAD_MS 1000
#define RETRY_MS 500
#define ANSWER_MS 5000

struct report {
	char hash[FILE_HASH_SIZE];
	msec added;
	bool waits; /* for the following response */
	uint64_t connection;
	uint32_t stream;
	Clusterd__Wire__Program response;
	STAILQ_ENTRY(report) link;
	STAILQ_ENTRY(report) upload_link;
};

struct reports {
	STAILQ_HEAD(, report) all;
	STAILQ_HEAD(, report) uploads; /* those that wait, in the same order */
	struct alarm alarm;
	struct question question;
	size_t sent; /* the request in progress has this many of the first reports */
	msec retry_at;
	msec announced; /* MSEC_NEVER: the node does not say that it has unrecorded files */
};

static struct report *add_report(struct replicator *replicator, const char *hash)
{
	struct report *report = mem_zero(sizeof *report);
	memcpy(report->hash, hash, sizeof report->hash);
	STAILQ_INSERT_TAIL(&replicator->reports->all, report, link);
	alarm_advance(replicator, &replicator->reports->alarm, replicator->now);
	return report;
}

static void respond(struct replicator *replicator, struct report *report, const struct error *failure)
{
	if (failure != NULL)
		action_refuse(replicator, report->connection, report->stream, failure);
	else
		action_respond(replicator, report->connection, report->stream, &report->response);
	mem_free(report->response.proof);
}

static struct report *take_first_upload(struct reports *reports)
{
	struct report *report = STAILQ_FIRST(&reports->uploads);
	STAILQ_REMOVE_HEAD(&reports->uploads, upload_link);
	report->waits = false;
	return report;
}

void reports_upload_copied(struct replicator *replicator, struct report *take_report, const struct error *failure)
{
	respond(replicator, take_report, failure);
	mem_free(take_report);
}

/* If there are voters, an upload must be copied to a majority of them. */
static void remove_first(struct replicator *replicator, const uint64_t *voters, size_t voter_count)
{
	struct reports *reports = replicator->reports;
	struct report *report = STAILQ_FIRST(&reports->all);
	struct file_id file;
	assert(!report->waits || report == STAILQ_FIRST(&reports->uploads));
	STAILQ_REMOVE_HEAD(&reports->all, link);
	file_key_set(&file, report->hash, report->response.size);
	if (!report->waits)
		mem_free(report);
	else if (voter_count == 0)
		reports_upload_copied(replicator, take_first_upload(reports), NULL);
	else
		majority_copy_upload(replicator, take_first_upload(reports), file, voters, voter_count);
}

static void send_reports(struct replicator *replicator)
{
	struct reports *reports = replicator->reports;
	struct file_action *action = question_ask(replicator, &reports->question, ANSWER_MS);
	Clusterd__Wire__RecordFiles body = CLUSTERD__WIRE__RECORD_FILES__INIT;
	char *hashes[STORED_FILES_MAX];
	uint64_t sizes[STORED_FILES_MAX];
	reports->sent = 0;
	for (struct report *report = STAILQ_FIRST(&reports->all); report != NULL && reports->sent < STORED_FILES_MAX;
	     report = STAILQ_NEXT(report, link), reports->sent++) {
		struct local_file *file = local_files_find(replicator, report->hash);
		if (file == NULL)
			continue;
		file->used = replicator->now; /* The leader counts the grace period from this request. */
		sizes[body.n_sizes++] = file->id.size;
		hashes[body.n_hashes++] = action_copy(action, report->hash, sizeof report->hash);
	}
	body.hashes = action_copy(action, hashes, body.n_hashes * sizeof *hashes);
	body.sizes = action_copy(action, sizes, body.n_sizes * sizeof *sizes);
	body.kept_ms = (uint64_t)replicator->options.kept;
	action->request->body_case = CLUSTERD__WIRE__REQUEST__BODY_RECORD_FILES;
	action->request->record_files = action_copy(action, &body, sizeof body);
}

static void on_alarm(struct replicator *replicator, void *owner)
{
	struct reports *reports = owner;
	msec now = replicator->now;
	const struct report *first = STAILQ_FIRST(&reports->all);
	if (first == NULL)
		reports->announced = MSEC_NEVER;
	else if (!first->waits || now >= first->added + ANNOUNCE_MS)
		reports->announced = msec_earlier(reports->announced, now);
	action_gossip(replicator, KEY_HAS_UNRECORDED_FILES, reports->announced != MSEC_NEVER ? "1" : "");
	if (first == NULL)
		return;
	while (!STAILQ_EMPTY(&reports->uploads) && now - SPREAD_MS >= reports->announced) {
		struct report *upload = take_first_upload(reports);
		upload->response.unrecorded = true;
		respond(replicator, upload, NULL);
	}
	alarm_set(replicator, &reports->alarm, now + RETRY_MS);
	if (reports->question.stream == 0 && now >= reports->retry_at)
		send_reports(replicator);
}

static size_t read_voters(struct slice payload, uint64_t ret_voters[FILE_VOTERS_MAX])
{
	struct json_iterator voters;
	struct slice key, voter;
	size_t count = 0;
	if (payload.size == 0 || json_check(payload, NULL) != 0 || json_kind(payload) != JSON_ARRAY)
		return 0;
	json_iterate(&voters, payload);
	while (count < FILE_VOTERS_MAX && json_next(&voters, &key, &voter))
		ret_voters[count++] = strtoull(voter.data, NULL, 10); /* a bracket follows */
	return count;
}

static void on_reply(struct replicator *replicator, struct question *question, const struct peer_reply *reply)
{
	struct reports *reports = question->owner;
	uint64_t voters[FILE_VOTERS_MAX];
	size_t voter_count = read_voters(reply->payload, voters);
	for (; reply->code == 0 && reports->sent > 0; reports->sent--)
		remove_first(replicator, voters, voter_count);
	reports->retry_at = replicator->now + (reply->code == 0 ? 0 : RETRY_MS);
	alarm_advance(replicator, &reports->alarm, replicator->now);
}

void replicator_uploaded(struct replicator *replicator, msec now, uint64_t connection, uint32_t stream,
                         const char *hash, const Clusterd__Wire__Program *response)
{
	struct file_id file;
	file_key_set(&file, hash, response->size);
	replicator_add(replicator, now, &file); /* The client relies on this copy, so it is no longer a mere cache. */
	replicator_confirm(replicator, now, file.hash);
	struct report *report = add_report(replicator, file.hash);
	report->added = now;
	report->waits = true;
	report->connection = connection;
	report->stream = stream;
	report->response = *response;
	report->response.proof = mem_string(response->proof);
	STAILQ_INSERT_TAIL(&replicator->reports->uploads, report, upload_link);
}

/* Each search repeats its list, so that is not added behind reports that are stuck. */
void reports_add(struct replicator *replicator, const struct file_ids *files)
{
	for (size_t i = 0; i < files->count && replicator->reports->announced == MSEC_NEVER; i++) {
		if (local_files_find(replicator, files->all[i].hash) != NULL)
			add_report(replicator, files->all[i].hash);
	}
}

void replicator_report_all(struct replicator *replicator)
{
	struct file_ids files = {0};
	replicator_confirm(replicator, replicator->now, NULL); /* Clients may have done so before the start. */
	local_files_list(replicator, false, &files);
	reports_add(replicator, &files);
	file_ids_finish(&files);
}

void reports_create(struct replicator *replicator)
{
	struct reports *reports = replicator->reports = mem_zero(sizeof *reports);
	STAILQ_INIT(&reports->all);
	STAILQ_INIT(&reports->uploads);
	reports->announced = MSEC_NEVER;
	reports->alarm = (struct alarm){.ring = on_alarm, .owner = reports};
	reports->question = (struct question){.answered = on_reply, .owner = reports};
}

void reports_destroy(struct replicator *replicator)
{
	while (!STAILQ_EMPTY(&replicator->reports->all))
		remove_first(replicator, NULL, 0);
	question_cancel(replicator, &replicator->reports->question);
	alarm_set(replicator, &replicator->reports->alarm, MSEC_NEVER);
	mem_free(replicator->reports);
}
