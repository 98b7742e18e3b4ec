/* `job files`: fetches the working files of a submitted job from the nodes that ran the last attempts of its tasks, and
 * deletes them there. Nothing is deleted before its copy is on the local disk, and no local file is overwritten. */
#include "ask.h"
#include "interrupt.h"
#include "jobs/job_query.h"
#include "kept_directory.h"
#include "logs.h"

#include "base/memory.h"
#include "os/file.h"
#include "queries/jobs.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

struct attempt {
	uint64_t task, allocation, node;
	bool is_done; /* The task's files need no deletion, or must not be deleted. */
};

struct fetch {
	struct context *context;
	struct job_ref job;
	const char *directory; /* If this is NULL, the command only deletes. */
	bool deletes;
	uint64_t ended, fetched, failed; /* These count tasks. */
};

static int fetch_files(struct fetch *fetch, const struct attempt *attempt)
{
	struct context *context = fetch->context;
	Clusterd__Wire__ContinueVolume stream = CLUSTERD__WIRE__CONTINUE_VOLUME__INIT;
	char *target = mem_format("%s/%" PRIu64, fetch->directory, attempt->task);
	stream.node = attempt->node;
	int code = kept_directory_ask(
		context,
		REQUEST(fetch_task_files, FetchTaskFiles, .node = attempt->node, .allocation = attempt->allocation),
		&stream.transfer);
	if (code == 0 && stream.transfer != 0) {
		code = kept_directory_download(context, REQUEST_WITH(continue_upload, &stream), &stream, target);
		fetch->fetched += code == 0;
	}
	mem_free(target);
	return code;
}

/* A node that has no output of the task answers with ERR_NOT_FOUND. fetch_files has shown that the node itself is there. */
static int fetch_output(const struct fetch *fetch, const struct attempt *attempt, bool standard_error)
{
	struct context *context = fetch->context;
	const struct source source = {.context = context,
	                              .allocation = attempt->allocation,
	                              .node = attempt->node,
	                              .standard_error = standard_error};
	char *path = mem_format("%s/%" PRIu64 ".%s", fetch->directory, attempt->task,
	                        standard_error ? "stderr" : "stdout");
	char *stage = mem_format("%s.partial-%016" PRIx64, path, random_id());
	struct reply reply;
	int file = -1;
	int code = 0;
	interrupt_defer();
	for (int64_t offset = 0, size = 1; size > 0 && code == 0 && !interrupt_has_come(); offset += size) {
		if ((code = read_piece(&source, offset, PIECE_SIZE, &reply)) != 0) {
			code = code == ERR_NOT_FOUND && offset == 0 ? 0 : code;
			break;
		}
		offset = (int64_t)reply.response->output->offset;
		size = (int64_t)reply.payload.size;
		if (size > 0 && file < 0)
			file = open(stage, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
		if (size > 0 && (file < 0 || file_write_all(file, reply.payload) != 0))
			code = error_set(&context->error, ERR_IO, "cannot write %s: %s", path, strerror(errno));
		reply_finish(&reply);
	}
	if (file >= 0)
		close(file);
	if (file >= 0 &&
	    (code != 0 || interrupt_has_come() || (code = kept_directory_install(context, stage, path)) != 0))
		unlink(stage);
	interrupt_allow();
	mem_free(stage);
	mem_free(path);
	return code;
}

static void fetch_task(struct fetch *fetch, struct attempt *attempt)
{
	int code = fetch_files(fetch, attempt);
	for (int stream = 0; stream < 2 && code == 0 && fetch->deletes; stream++)
		code = fetch_output(fetch, attempt, stream == 1);
	if (code == 0)
		return;
	print_error("cannot fetch the files of task %" PRIu64 ": %s", attempt->task, fetch->context->error.text);
	attempt->is_done = true;
	fetch->failed++;
}

static int sync_directory(const char *path)
{
	int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int code = directory >= 0 && syncfs(directory) == 0
	                   ? EXIT_DONE
	                   : FAIL_WITH(EXIT_FAILED, "cannot sync %s: %s", path, strerror(errno));
	if (directory >= 0)
		close(directory);
	return code;
}

/* Sends one request to each node. */
static void delete_files(struct fetch *fetch, struct attempt *attempts, size_t count)
{
	uint64_t *ids = mem_array(count + 1, sizeof *ids);
	for (const struct attempt *first = attempts; first < attempts + count; first++) {
		size_t id_count = 0;
		uint64_t unused;
		for (struct attempt *attempt = attempts + count; !first->is_done && attempt-- > first;) {
			if (!attempt->is_done && attempt->node == first->node) {
				ids[id_count++] = attempt->allocation;
				attempt->is_done = true;
			}
		}
		if (id_count == 0 ||
		    kept_directory_ask(fetch->context,
		                       REQUEST(delete_task_files, DeleteTaskFiles, .node = first->node,
		                               .job = fetch->job.id, .allocations = ids, .n_allocations = id_count),
		                       &unused) == 0)
			continue;
		print_error("cannot delete the files of task %" PRIu64 " and the others on its node: %s", first->task,
		            fetch->context->error.text);
		fetch->failed += id_count;
	}
	mem_free(ids);
}

static int fetch_page(struct fetch *fetch, struct slice rows, uint64_t *ret_next)
{
	struct attempt *attempts = mem_array(json_count(rows), sizeof *attempts);
	size_t count = 0;
	JSON_EACH (row, rows) {
		struct attempt *attempt = &attempts[count++];
		*attempt = (struct attempt){(uint64_t)cell_number(row, 0), (uint64_t)cell_number(row, 1),
		                            (uint64_t)cell_number(row, 2), .is_done = cell_number(row, 3) == 0};
		*ret_next = attempt->task + 1;
		fetch->ended += !attempt->is_done;
		if (!attempt->is_done && fetch->directory != NULL)
			fetch_task(fetch, attempt);
	}
	int code = fetch->deletes && fetch->directory != NULL ? sync_directory(fetch->directory) : EXIT_DONE;
	if (code == EXIT_DONE && fetch->deletes)
		delete_files(fetch, attempts, count);
	mem_free(attempts);
	return code;
}

static int prepare(struct fetch *fetch, const char *job, bool *ret_is_active)
{
	struct context *context = fetch->context;
	struct slice row;
	int code = find_job(context, job, &fetch->job);
	if (code != EXIT_DONE || (code = ask_row(context, SQL(JOB_IS_SUBMITTED, fetch->job.text), &row)) != EXIT_DONE)
		return code;
	if (row.size == 0)
		return FAIL_WITH(EXIT_FAILED, "there is no job %s", job);
	if (cell_number(row, 1) == 0 && !fetch->deletes) /* Other batch jobs have output to free. */
		return FAIL_WITH(EXIT_FAILED,
		                 "job %s keeps no files; only a program does that was submitted without --here", job);
	*ret_is_active = cell_is(row, 0, "pending") || cell_is(row, 0, "running");
	if (fetch->directory == NULL)
		return EXIT_DONE;
	char *path = mem_format("%s/", fetch->directory);
	if (file_make_parents(AT_FDCWD, path, 0777) != 0)
		code = FAIL_WITH(EXIT_FAILED, "cannot create %s: %s", fetch->directory, strerror(errno));
	mem_free(path);
	return code;
}

int run_job_files(struct context *context, const struct arguments *arguments)
{
	struct fetch fetch = {.context = context,
	                      .directory = arguments->value_count > 1 ? arguments->values[1] : NULL,
	                      .deletes = flag_given(arguments, "--delete")};
	struct slice rows;
	bool is_active = false;
	if (fetch.directory == NULL ? !fetch.deletes : fetch.directory[0] == '\0')
		return FAIL_WITH(EXIT_USAGE, "give the directory for the files, or --delete");
	int code = prepare(&fetch, arguments->values[0], &is_active);
	for (uint64_t next = 0; code == EXIT_DONE;) {
		code = ask_json(context, SQL(LAST_ATTEMPTS, fetch.job.text, DECIMAL(next)), &rows);
		if (code != EXIT_DONE || json_count(rows) == 0)
			break;
		code = fetch_page(&fetch, rows, &next);
	}
	if (code == EXIT_DONE && fetch.directory != NULL)
		fprintf(stderr, "fetched the files of %" PRIu64 " of %" PRIu64 " finished task%s%s\n", fetch.fetched,
		        fetch.ended, fetch.ended == 1 ? "" : "s",
		        fetch.fetched + fetch.failed < fetch.ended ? "; the others have none" : "");
	if (code == EXIT_DONE && is_active)
		fprintf(stderr, "job %s has not ended, so more files may follow\n", fetch.job.text);
	return code == EXIT_DONE && fetch.failed > 0 ? EXIT_FAILED : code;
}
