#include "daemon/storage/reader.h"

#include "base/memory.h"
#include "catalog/catalog.h"
#include "daemon/storage/snapshots.h"
#include "net/jobs_watch.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <sys/queue.h>
#include <unistd.h>

/* What the threads read from. The jobs that they are at may outlive the reader: who is the last closes it. */
struct source {
	atomic_uint users;
	char *catalog_path;
	struct query_reader *queries[QUERY_THREADS]; /* each of its thread; opened by its first one */
};

struct thread {
	struct jobs *jobs;
	struct loop_watch *watch;
	unsigned waiting; /* or running */
};

struct reader {
	struct thread queries[QUERY_THREADS];
	struct thread copies;
	struct source *source;
	char *copy_directory;
	LIST_HEAD(, reader_job) given;
	reader_done *done;
	void *context;
	unsigned waiting;
	uint64_t next_copy;
};

struct reader_job {
	struct job job;
	struct reader *reader; /* the loop's */
	struct source *source;
	struct thread *thread; /* the loop's */
	size_t number;         /* of the thread, for a query */
	LIST_ENTRY(reader_job) link;
	atomic_bool unwanted; /* who asked has gone */
	struct reader_answer answer;
	char *sql;
	char **parameters;
	char *parameter_types;
	size_t parameter_count;
	uint32_t row_limit;
	msec time_limit;
	char *copy_path;
	struct catalog_view *view;
};

static void source_leave(struct source *source)
{
	if (atomic_fetch_sub(&source->users, 1) != 1)
		return;
	for (size_t i = 0; i < QUERY_THREADS; i++)
		query_reader_close(source->queries[i]);
	mem_free(source->catalog_path);
	mem_free(source);
}

static int thread_start(struct thread *thread, const char *name, struct loop *loop)
{
	int code = jobs_create(name, &thread->jobs);
	if (code != 0)
		return code;
	thread->watch = jobs_watch(loop, thread->jobs);
	return 0;
}

int reader_create(struct loop *loop, const char *catalog_path, const char *copy_directory, reader_done *done, void *context,
                  struct reader **ret_reader, struct error *error)
{
	struct reader *reader = mem_zero(sizeof *reader);
	reader->source = mem_zero(sizeof *reader->source);
	reader->source->users = 1;
	reader->source->catalog_path = mem_string(catalog_path);
	reader->copy_directory = mem_string(copy_directory);
	reader->done = done;
	reader->context = context;
	int code = 0;
	for (size_t i = 0; i < QUERY_THREADS && code == 0; i++)
		code = thread_start(&reader->queries[i], "reader", loop);
	if (code == 0)
		code = thread_start(&reader->copies, "copies", loop);
	if (code != 0) {
		reader_destroy(reader);
		return error_set(error, code, "cannot start the query threads");
	}
	*ret_reader = reader;
	return 0;
}

static void job_destroy(struct reader_job *job)
{
	query_result_finish(&job->answer.result);
	for (size_t i = 0; i < job->parameter_count; i++)
		mem_free(job->parameters[i]);
	mem_free(job->parameters);
	mem_free(job->parameter_types);
	mem_free(job->sql);
	mem_free(job->copy_path);
	catalog_view_close(job->view);
	source_leave(job->source);
	mem_free(job);
}

static void job_drop(struct job *base)
{
	struct reader_job *job = (struct reader_job *)base;
	if (job->copy_path != NULL)
		unlink(job->copy_path);
	job_destroy(job);
}

static void thread_leave(struct thread *thread)
{
	loop_watch_destroy(thread->watch);
	jobs_abandon(thread->jobs, job_drop);
}

void reader_destroy(struct reader *reader)
{
	if (reader == NULL)
		return;
	for (size_t i = 0; i < QUERY_THREADS; i++)
		thread_leave(&reader->queries[i]);
	thread_leave(&reader->copies);
	source_leave(reader->source);
	mem_free(reader->copy_directory);
	mem_free(reader);
}

static bool is_unwanted(const void *job)
{
	return ((const struct reader_job *)job)->unwanted;
}

static bool is_wanted(struct reader_job *job)
{
	bool unwanted = is_unwanted(job);
	if (unwanted)
		job->answer.code = error_set(&job->answer.error, ERR_CLOSED, "query cancelled: the client disconnected");
	return !unwanted;
}

static void query_job_run(struct job *base)
{
	struct reader_job *job = (struct reader_job *)base;
	struct query_reader **queries = &job->source->queries[job->number];
	struct error *error = &job->answer.error;
	if (is_wanted(job) && *queries == NULL)
		job->answer.code = query_reader_open(job->source->catalog_path, queries, error);
	if (job->answer.code == 0) {
		query_reader_heed(*queries, is_unwanted, job);
		job->answer.code = query_run_typed(*queries, job->sql, (const char *const *)job->parameters,
		                                   job->parameter_types, (uint32_t)job->parameter_count, job->row_limit,
		                                   job->time_limit, &job->answer.result, error);
	}
}

static void copy_job_run(struct job *base)
{
	struct reader_job *job = (struct reader_job *)base;
	if (is_wanted(job))
		job->answer.code = snapshots_copy(job->source->catalog_path, job->copy_path, &job->answer.error);
	job->answer.copy_path = job->copy_path;
}

static void hash_job_run(struct job *base)
{
	struct reader_job *job = (struct reader_job *)base;
	if (job->answer.code == 0)
		job->answer.code = catalog_view_hash(job->view, &job->answer.hash, &job->answer.error);
	catalog_view_close(job->view);
	job->view = NULL;
}

static void job_done(struct job *base)
{
	struct reader_job *job = (struct reader_job *)base;
	job->reader->waiting--;
	job->thread->waiting--;
	LIST_REMOVE(job, link);
	job->reader->done(job->reader->context, &job->answer);
	job_destroy(job);
}

static struct reader_job *job_create(struct reader *reader, struct thread *thread, uint64_t connection, uint32_t stream,
                                     void (*run)(struct job *))
{
	struct reader_job *job = mem_zero(sizeof *job);
	job->job.run = run;
	job->job.done = job_done;
	job->reader = reader;
	job->thread = thread;
	thread->waiting++;
	job->source = reader->source;
	atomic_fetch_add(&reader->source->users, 1);
	LIST_INSERT_HEAD(&reader->given, job, link);
	job->answer.connection = connection;
	job->answer.stream = stream;
	reader->waiting++;
	return job;
}

int reader_query(struct reader *reader, uint64_t connection, uint32_t stream, const struct node_query *query)
{
	size_t number = 0; /* of the thread with the fewest */
	if (reader->waiting >= READER_QUEUE_MAX)
		return ERR_BUSY;
	for (size_t i = 1; i < QUERY_THREADS; i++)
		number = reader->queries[i].waiting < reader->queries[number].waiting ? i : number;
	struct reader_job *job = job_create(reader, &reader->queries[number], connection, stream, query_job_run);
	job->number = number;
	job->sql = mem_string(query->sql);
	job->parameter_types = mem_string(query->parameter_types != NULL ? query->parameter_types : "");
	job->parameter_count = query->parameter_count;
	job->parameters = mem_array(query->parameter_count, sizeof *job->parameters);
	for (size_t i = 0; i < query->parameter_count; i++)
		job->parameters[i] = mem_string(query->parameters[i]);
	job->row_limit = query->row_limit;
	job->time_limit = msec_earlier(query->time_limit, READER_TIME_MAX);
	jobs_give(job->thread->jobs, &job->job);
	return 0;
}

int reader_copy(struct reader *reader, uint64_t connection, uint32_t stream)
{
	if (reader->waiting >= READER_QUEUE_MAX)
		return ERR_BUSY;
	struct reader_job *job = job_create(reader, &reader->copies, connection, stream, copy_job_run);
	job->copy_path = mem_format("%s/copy-%" PRIu64 ".db", reader->copy_directory, reader->next_copy++);
	jobs_give(reader->copies.jobs, &job->job);
	return 0;
}

void reader_hash(struct reader *reader, uint64_t index)
{
	struct reader_job *job = job_create(reader, &reader->copies, 0, 0, hash_job_run);
	job->answer.hashed = index;
	job->answer.code = catalog_view_open(reader->source->catalog_path, &job->view, &job->answer.error);
	jobs_give(reader->copies.jobs, &job->job);
}

void reader_closed(struct reader *reader, uint64_t connection, uint32_t stream)
{
	struct reader_job *job;
	LIST_FOREACH(job, &reader->given, link) {
		if (job->answer.connection == connection && (stream == 0 || job->answer.stream == stream))
			job->unwanted = true;
	}
}
