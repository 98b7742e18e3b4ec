/* The commands that have a node do something: they start one of the backup jobs, and follow it. */
#include "support.h"

#include "ask.h"
#include "parts.h"
#include "base/json_writer.h"
#include "queries/backups.h"
#include "queries/workflows.h"
#include "jobs/job_query.h"

#define PIECE_SIZE 65536

static const char *request_of(struct backup *backup, const char *const *words)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_array(&json, NULL);
	while (*words != NULL)
		json_write_string(&json, NULL, *words++);
	json_end_array(&json);
	const char *request = arena_string(&backup->arena, buffer_slice(&text));
	buffer_finish(&text);
	return request;
}

/* Prints what is new in the task's standard error. Returns whether there was any. */
static bool print_messages(struct context *context, Clusterd__Wire__ReadOutput *read)
{
	struct reply reply;
	if (read->allocation == 0 || try_ask_within(context, OBSTACLE_MS, REQUEST_WITH(read_output, read), &reply) != 0)
		return false;
	size_t size = fwrite(reply.payload.data, 1, reply.payload.size, stderr);
	read->offset = (int64_t)(reply.response->output->offset + size);
	reply_finish(&reply);
	return size > 0;
}

/* Another node helps only if the job waits for a place, and not for something like a secret. */
static void explain_wait(struct context *context, const char *name, uint64_t job)
{
	struct buffer told = BUFFER_EMPTY;
	tell_obstacle(context, job, &told);
	if (told.size == 0) {
		tell_any_obstacle(context, job, name, &told);
		if (told.size > 0)
			fprintf(stderr, "To use another node, run `clusterctl backup configure` again with --node.\n");
	}
	buffer_finish(&told);
}

/* A task that is lost with its node starts again on another, so the messages may come from several. */
static int follow(struct backup *backup, const char *name, const char *id, bool attended)
{
	struct context *context = context_of(backup);
	struct waiting waiting = {.context = context, .interval = BACKUP_POLL_MS};
	Clusterd__Wire__ReadOutput read = {.standard_error = true, .size = PIECE_SIZE};
	struct slice row;
	bool has_explained = false;
	const char *consequence = attended ? "nothing more is restored" : "the job continues in the background";
	int code;
	do {
		if ((code = ask_row(context, SQL(BACKUP_RUN_STATE, id), &row)) != EXIT_DONE)
			return code;
		if (cell_number(row, 6) != 0)
			backup_put(backup, backup_format(backup, BACKUP_KEY_QUESTION "%s", id), NULL);
		uint64_t allocation = (uint64_t)cell_number(row, 2);
		read.offset = allocation == read.allocation ? read.offset : 0;
		read.allocation = allocation;
		read.node = (uint64_t)cell_number(row, 3);
		while (print_messages(context, &read))
			continue;
		if (json_is(json_at(row, 0), "pending") && !has_explained && waiting_should_explain(&waiting)) {
			has_explained = true;
			explain_wait(context, name, strtoull(id, NULL, 10));
		}
	} while (cell_number(row, 1) == 0 && (code = wait_more(&waiting, consequence)) == EXIT_DONE);
	bool explained = read.offset > 0 && cell_number(row, 4) != 0;
	if (code == EXIT_DONE && !json_is(json_at(row, 0), "completed"))
		code = explained ? EXIT_FAILED
		                 : backup_fail("job %s is %s%s%s", id, json_keep(&backup->arena, json_at(row, 0)),
		                               json_kind(json_at(row, 5)) == JSON_STRING ? ": " : "",
		                               json_keep(&backup->arena, json_at(row, 5)));
	return code;
}

int backup_dispatch(struct backup *backup, const char *job, uint32_t version, const char *const *request)
{
	const char *words[] = {request != NULL ? request_of(backup, request) : NULL};
	bool attended = request != NULL && strcmp(request[0], "restore") == 0;
	bool restores_files = request != NULL && strcmp(request[0], BACKUP_RESTORE_FILES) == 0;
	const char *prefix = attended ? BACKUP_ATTENDED : restores_files ? BACKUP_ADMIN_KEY : NULL;
	const char *key = prefix != NULL ? backup_format(backup, "%s%016llx", prefix, (unsigned long long)random_id())
	                                 : "";
	struct reply reply;
	const char *found;
	int code = backup_query(backup, DEFINITION_EXISTS, job, &found);
	if (code == EXIT_DONE && found[0] == '\0')
		return backup_fail("no repository is configured; see `clusterctl backup configure --help`");
	if (code == EXIT_DONE &&
	    parts_send(context_of(backup),
	               REQUEST(dispatch_job, DispatchJob, .name = unconst(job), .version = version,
	                       .words = unconst(words), .n_words = request != NULL, .key = unconst(key)),
	               &reply) != 0)
		code = report(context_of(backup));
	if (code != EXIT_DONE)
		return code;
	const char *id = backup_format(backup, "%llu", (unsigned long long)started_id(reply.response->started));
	reply_finish(&reply);
	return follow(backup, job, id, attended);
}

int backup_run_tool(struct backup *backup, const char *const *request)
{
	if (!flag_given(arguments_of(backup), "--password-file"))
		return backup_dispatch(backup, BACKUP_TOOL_JOB, 0, request);
	return FAIL_WITH(EXIT_USAGE, "--password-file needs --repository");
}

static int run(struct backup *backup)
{
	bool paused = false;
	int code = backup_is_paused(backup, &paused);
	if (code != EXIT_DONE)
		return code;
	return paused ? backup_fail(BACKUP_PAUSED_TEXT) : backup_dispatch(backup, BACKUP_JOB, 0, NULL);
}
BACKUP_HANDLER(backup_run, run)

static int verify(struct backup *backup)
{
	if (!flag_given(arguments_of(backup), "--repository"))
		return backup_run_tool(backup, WORDS("verify"));
	int code = backup_use_repository(backup);
	return code != EXIT_DONE ? code : backup_verify(backup);
}
BACKUP_HANDLER(backup_verify, verify)

static int resume(struct backup *backup)
{
	const char *schedule;
	const char *cluster;
	int code = backup_query(backup, BACKUP_SCHEDULE_SQL, NULL, &schedule);
	if (code == EXIT_DONE && schedule[0] == '\0')
		return backup_fail("no backups are scheduled; see `clusterctl backup configure --help`");
	if (code == EXIT_DONE)
		code = backup_status(backup, "cluster", &cluster);
	if (code == EXIT_DONE)
		code = backup_put(backup, BACKUP_KEY_CLUSTER, cluster);
	if (code == EXIT_DONE)
		code = call_command(context_of(backup), "job resume", WORDS(schedule), NULL);
	return code;
}
BACKUP_HANDLER(backup_resume, resume)
BACKUP_HANDLER(backup_take_over, backup_take_over)
