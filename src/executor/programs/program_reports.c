/* Tells the leader which files this node stores: each upload, and all files after a start. The leader can then tell a
 * reference to a file from any other hash (node/calls/file_records.c).
 *
 * The last response of an upload waits for that. If the leader does not respond, as without a quorum, the node announces
 * by gossip that it has unrecorded files, and acknowledges its uploads once that has had time to spread. If the
 * leader responds that something may refer to the file already, the upload also waits until a majority has it. */
#include "base/json.h"
#include "base/memory.h"
#include "base/stored_file_event.h"
#include "executor/programs/programs_internal.h"

#include <stdlib.h>

#define ANNOUNCE_MS 1000 /* after the first upload that is still waiting */
#define SPREAD_MS 1000
#define RETRY_MS 500
#define ANSWER_MS 5000

struct report {
	char hash[DIGEST_SIZE];
	msec added;
	bool waits; /* for the following response */
	uint64_t connection;
	uint32_t stream;
	Clusterd__Wire__Program response;
	STAILQ_ENTRY(report) link;
	STAILQ_ENTRY(report) upload_link;
};

struct file_reports {
	STAILQ_HEAD(, report) all;
	STAILQ_HEAD(, report) uploads; /* those that wait, in the same order */
	struct loop_timer *timer;
	uint32_t stream;                     /* of the request in progress; 0: none */
	size_t sent;                         /* it has this many of the first reports */
	bool recorded;                       /* and has succeeded */
	uint64_t voters[PROGRAM_VOTERS_MAX]; /* to which its uploads must then be copied */
	size_t voter_count;
	msec retry_at;
	msec announced; /* MSEC_NEVER: the node does not say that it has unrecorded files */
};

static struct report *add_report(struct programs *programs, const char *hash)
{
	struct report *report = mem_zero(sizeof *report);
	memcpy(report->hash, hash, sizeof report->hash);
	STAILQ_INSERT_TAIL(&programs->reports->all, report, link);
	loop_timer_set(programs->reports->timer, loop_now(programs->loop));
	return report;
}

static void respond(struct programs *programs, struct report *report, const struct error *failure)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM;
	response.program = &report->response;
	if (!programs->closing && failure != NULL)
		program_refuse(programs, report->connection, report->stream, failure->code, "%s", failure->text);
	else if (!programs->closing)
		programs->handler.answer(programs->context, report->connection, report->stream, &response, SLICE(""));
	mem_free(report->response.proof);
}

static struct report *take_first_upload(struct programs *programs)
{
	struct report *report = STAILQ_FIRST(&programs->reports->uploads);
	STAILQ_REMOVE_HEAD(&programs->reports->uploads, upload_link);
	report->waits = false;
	return report;
}

static void on_copied(struct programs *programs, void *take_report, const struct error *failure)
{
	respond(programs, take_report, failure);
	mem_free(take_report);
}

static void remove_first(struct programs *programs)
{
	struct file_reports *reports = programs->reports;
	struct report *report = STAILQ_FIRST(&reports->all);
	struct file_id file = {.size = report->response.size};
	STAILQ_REMOVE_HEAD(&reports->all, link);
	memcpy(file.hash, report->hash, sizeof file.hash);
	if (!report->waits)
		mem_free(report);
	else if (reports->voter_count == 0)
		on_copied(programs, take_first_upload(programs), NULL);
	else
		copies_spread(programs, &file, reports->voters, reports->voter_count, on_copied,
		              take_first_upload(programs));
}

static void send_reports(struct programs *programs)
{
	struct file_reports *reports = programs->reports;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__RecordFiles body = CLUSTERD__WIRE__RECORD_FILES__INIT;
	char *hashes[STORED_FILES_MAX];
	uint64_t sizes[STORED_FILES_MAX];
	reports->sent = 0;
	for (struct report *report = STAILQ_FIRST(&reports->all); report != NULL && reports->sent < STORED_FILES_MAX;
	     report = STAILQ_NEXT(report, link), reports->sent++) {
		if (program_size(programs, report->hash, &sizes[body.n_hashes]))
			hashes[body.n_hashes++] = report->hash;
	}
	body.hashes = hashes;
	body.sizes = sizes;
	body.n_sizes = body.n_hashes;
	body.kept_ms = (uint64_t)programs->kept;
	request.timeout_ms = ANSWER_MS;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_RECORD_FILES;
	request.record_files = &body;
	reports->stream = program_next_stream(programs);
	programs->handler.ask(programs->context, reports->stream, &request);
}

static void on_timer(void *context)
{
	struct programs *programs = context;
	struct file_reports *reports = programs->reports;
	msec now = loop_now(programs->loop);
	for (; reports->recorded && reports->sent > 0; reports->sent--)
		remove_first(programs);
	reports->recorded = false;
	const struct report *first = STAILQ_FIRST(&reports->all);
	if (first == NULL)
		reports->announced = MSEC_NEVER;
	else if (!first->waits || now >= first->added + ANNOUNCE_MS)
		reports->announced = msec_earlier(reports->announced, now);
	programs->handler.has_unrecorded(programs->context, reports->announced != MSEC_NEVER);
	if (first == NULL)
		return;
	bool can_record = programs->handler.can_record(programs->context);
	while (!STAILQ_EMPTY(&reports->uploads) && (!can_record || now - SPREAD_MS >= reports->announced))
		respond(programs, take_first_upload(programs), NULL);
	loop_timer_set(reports->timer, now + RETRY_MS);
	if (can_record && reports->stream == 0 && now >= reports->retry_at)
		send_reports(programs);
}

static void read_voters(struct file_reports *reports, struct slice payload)
{
	struct json_iterator voters;
	struct slice key, voter;
	reports->voter_count = 0;
	if (payload.size == 0 || json_check(payload, NULL) != 0 || json_kind(payload) != JSON_ARRAY)
		return;
	json_iterate(&voters, payload);
	while (reports->voter_count < PROGRAM_VOTERS_MAX && json_next(&voters, &key, &voter))
		reports->voters[reports->voter_count++] = strtoull(voter.data, NULL, 10); /* a bracket follows */
}

bool reports_answered(struct programs *programs, uint32_t stream, const Clusterd__Wire__Response *response,
                      struct slice payload)
{
	struct file_reports *reports = programs->reports;
	if (reports == NULL || stream != reports->stream)
		return false;
	reports->stream = 0;
	read_voters(reports, payload);
	reports->recorded = response->error == NULL || response->error->code == 0;
	reports->retry_at = loop_now(programs->loop) + (reports->recorded ? 0 : RETRY_MS);
	loop_timer_set(reports->timer, loop_now(programs->loop));
	return true;
}

void reports_add_upload(struct programs *programs, const char *hash, uint64_t connection, uint32_t stream,
                        const Clusterd__Wire__Program *response)
{
	struct report *report = add_report(programs, hash);
	report->added = loop_now(programs->loop);
	report->waits = true;
	report->connection = connection;
	report->stream = stream;
	report->response = *response;
	report->response.proof = mem_string(response->proof);
	STAILQ_INSERT_TAIL(&programs->reports->uploads, report, upload_link);
}

/* The caller repeats its list, so it is not added behind reports that are stuck. */
void programs_record(struct programs *programs, const struct file_ids *files)
{
	if (programs->reports == NULL || programs->reports->announced != MSEC_NEVER)
		return;
	for (size_t i = 0; i < files->count; i++) {
		if (program_stored(programs, files->all[i].hash) != NULL)
			add_report(programs, files->all[i].hash);
	}
}

void reports_create(struct programs *programs)
{
	if (programs->handler.has_unrecorded == NULL)
		return;
	struct file_reports *reports = programs->reports = mem_zero(sizeof *reports);
	STAILQ_INIT(&reports->all);
	STAILQ_INIT(&reports->uploads);
	reports->announced = MSEC_NEVER;
	reports->timer = loop_timer_create(programs->loop, on_timer, programs);
	for (const struct stored *stored = programs->all; stored != NULL; stored = stored->hh.next)
		add_report(programs, stored->hash);
}

void reports_destroy(struct programs *programs)
{
	if (programs->reports == NULL)
		return;
	programs->reports->voter_count = 0;
	while (!STAILQ_EMPTY(&programs->reports->all))
		remove_first(programs);
	loop_timer_destroy(programs->reports->timer);
	mem_free(programs->reports);
	programs->reports = NULL;
}
