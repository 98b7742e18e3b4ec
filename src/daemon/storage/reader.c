#include "daemon/storage/reader.h"

#include "base/memory.h"
#include "catalog/catalog.h"
#include "daemon/storage/snapshots.h"
#include "net/jobs_watch.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/queue.h>
#include <unistd.h>

#define SPARE_THREADS 2
#define OWN_THREADS 2
#define PROBLEM_THREADS 1
#define ALL_THREADS (QUERY_THREADS + SPARE_THREADS + OWN_THREADS + PROBLEM_THREADS)
#define LEAVE_MS 2000 /* A stopping node waits this long for the queries that it has cancelled. */
#define TURNS_MAX 64 /* that one thread is given in advance */

/* What the threads read from. The jobs that they are at may outlive the reader: who is the last closes it. */
struct source {
	atomic_uint users;
	char *catalog_path;
	struct query_reader *queries[ALL_THREADS][VIEW_KINDS]; /* each of its thread; opened by its first one */
	pthread_mutex_t lock; /* for the next two */
	struct shared_pool running;
	TAILQ_HEAD(, reader_job) queue; /* the queries that no thread has yet */
};

struct thread {
	struct jobs *jobs;
	struct loop_watch *watch;
	unsigned waiting; /* or running */
};

struct reader {
	struct thread queries[ALL_THREADS];
	struct thread copies;
	struct source *source;
	char *copy_directory;
	LIST_HEAD(, reader_job) given;
	reader_done *done;
	void *context;
	struct shared_pool accepted;
	uint64_t next_copy;
};

struct reader_job {
	struct job job;
	struct reader *reader; /* the loop's */
	struct source *source;
	struct pool_claim accepted, running; /* of a query */
	TAILQ_ENTRY(reader_job) queued;
	LIST_ENTRY(reader_job) link;
	atomic_bool unwanted; /* who asked has gone */
	struct reader_answer answer;
	char *sql;
	char **parameters;
	char *parameter_types;
	struct query_viewer viewer;
	char *workflows; /* The viewer points to this copy. */
	size_t parameter_count;
	uint32_t row_limit;
	msec time_limit;
	char *copy_path;
	struct catalog_view *view;
};

/* Lets a thread run one query. If the turn comes without one, the thread chooses it when it gets there. So no query is
 * stuck behind a slow one, and a thread need not wait for the loop between two queries. */
struct turn {
	struct job job;
	struct reader *reader; /* only for the loop */
	struct source *source;
	size_t thread;
	struct reader_job *query;
};

static void source_leave(struct source *source)
{
	if (atomic_fetch_sub(&source->users, 1) != 1)
		return;
	for (size_t i = 0; i < ALL_THREADS; i++) {
		for (size_t kind = 0; kind < VIEW_KINDS; kind++)
			query_reader_close(source->queries[i][kind]);
	}
	pthread_mutex_destroy(&source->lock);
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
	pthread_mutex_init(&reader->source->lock, NULL);
	TAILQ_INIT(&reader->source->queue);
	reader->source->running.limits = (struct pool_limits){"SQL readers", .common = QUERY_THREADS, .spare = SPARE_THREADS,
	                                                      .own = OWN_THREADS, .problems = PROBLEM_THREADS};
	reader->accepted.limits = (struct pool_limits){"pending SQL queries", .common = READER_QUEUE_MAX, .spare = 128,
	                                               .own = READER_QUEUE_MAX, .light = 32, .problems = 32};
	reader->source->catalog_path = mem_string(catalog_path);
	reader->copy_directory = mem_string(copy_directory);
	reader->done = done;
	reader->context = context;
	int code = 0;
	for (size_t i = 0; i < ALL_THREADS && code == 0; i++)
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
	mem_free(job->workflows);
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

static void stop_running(struct reader_job *job)
{
	pthread_mutex_lock(&job->source->lock);
	pool_claim_release(&job->running);
	pthread_mutex_unlock(&job->source->lock);
}

static void turn_drop(struct job *base)
{
	struct turn *turn = (struct turn *)base;
	if (turn->query != NULL) {
		stop_running(turn->query);
		job_destroy(turn->query);
	}
	source_leave(turn->source);
	mem_free(turn);
}

static void thread_leave(struct thread *thread, void (*drop)(struct job *job))
{
	loop_watch_destroy(thread->watch);
	jobs_abandon(thread->jobs, drop);
}

void reader_destroy(struct reader *reader)
{
	struct reader_job *job;
	if (reader == NULL)
		return;
	LIST_FOREACH (job, &reader->given, link) {
		pool_claim_release(&job->accepted);
		job->unwanted = true;
	}
	pthread_mutex_lock(&reader->source->lock);
	while ((job = TAILQ_FIRST(&reader->source->queue)) != NULL) {
		TAILQ_REMOVE(&reader->source->queue, job, queued);
		pool_claim_release(&job->running);
		job_destroy(job);
	}
	pthread_mutex_unlock(&reader->source->lock);
	for (size_t i = 0; i < ALL_THREADS; i++)
		thread_leave(&reader->queries[i], turn_drop);
	thread_leave(&reader->copies, job_drop);
	/* An open connection keeps the WAL from being removed, and the node then stops without a checksum of its catalog. */
	for (int waited = 0; waited < LEAVE_MS && reader->source->users > 1; waited++)
		usleep(1000);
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

/* Takes the query whose turn it is from the queue. Returns NULL if the pool has room for none. */
static struct reader_job *next_query(struct source *source)
{
	struct reader_job *next = NULL;
	struct reader_job *job;
	pthread_mutex_lock(&source->lock);
	TAILQ_FOREACH(job, &source->queue, queued) {
		if ((next == NULL || pool_claim_precedes(&job->running, &next->running)) && pool_claim_fits(&job->running, 1))
			next = job;
	}
	if (next != NULL) {
		TAILQ_REMOVE(&source->queue, next, queued);
		pool_claim_resize(&next->running, 1);
	}
	pthread_mutex_unlock(&source->lock);
	return next;
}

static void turn_run(struct job *base)
{
	struct turn *turn = (struct turn *)base;
	if (turn->query == NULL && (turn->query = next_query(turn->source)) == NULL)
		return;
	struct reader_job *job = turn->query;
	struct query_reader **queries = &job->source->queries[turn->thread][query_viewer_kind(&job->viewer)];
	struct error *error = &job->answer.error;
	if (is_wanted(job) && *queries == NULL)
		job->answer.code = query_reader_open_for(job->source->catalog_path, &job->viewer, queries, error);
	if (job->answer.code == 0) {
		query_reader_set_viewer(*queries, &job->viewer);
		query_reader_heed(*queries, is_unwanted, job);
		job->answer.code = query_run_typed(*queries, job->sql, (const char *const *)job->parameters,
		                                   job->parameter_types, (uint32_t)job->parameter_count, job->row_limit,
		                                   job->time_limit, &job->answer.result, error);
	}
	stop_running(job);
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
	job->reader->copies.waiting -= job->sql == NULL;
	pool_claim_release(&job->accepted);
	LIST_REMOVE(job, link);
	job->reader->done(job->reader->context, &job->answer);
	job_destroy(job);
}

static struct reader_job *job_create(struct reader *reader, uint64_t connection, uint32_t stream, void (*run)(struct job *))
{
	struct reader_job *job = mem_zero(sizeof *job);
	job->job.run = run;
	job->job.done = job_done;
	job->reader = reader;
	job->source = reader->source;
	atomic_fetch_add(&reader->source->users, 1);
	LIST_INSERT_HEAD(&reader->given, job, link);
	job->answer.connection = connection;
	job->answer.stream = stream;
	return job;
}

static void turn_done(struct job *base);

static void give_turn(struct reader *reader, size_t thread, struct reader_job *query)
{
	struct turn *turn = mem_zero(sizeof *turn);
	*turn = (struct turn){{.run = turn_run, .done = turn_done}, reader, reader->source, thread, query};
	atomic_fetch_add(&reader->source->users, 1);
	reader->queries[thread].waiting++;
	jobs_give(reader->queries[thread].jobs, &turn->job);
}

/* Returns whether it has started any query. */
static bool use_idle_threads(struct reader *reader)
{
	bool started = false;
	for (size_t i = 0; i < ALL_THREADS; i++) {
		if (reader->queries[i].waiting != 0)
			continue;
		struct reader_job *query = next_query(reader->source);
		if (query == NULL)
			break;
		give_turn(reader, i, query);
		started = true;
	}
	return started;
}

static void give_turn_in_advance(struct reader *reader)
{
	size_t best = 0;
	unsigned fewest = TURNS_MAX;
	for (size_t i = 0; i < ALL_THREADS; i++) {
		if (reader->queries[i].waiting != 0 && reader->queries[i].waiting < fewest) {
			fewest = reader->queries[i].waiting;
			best = i;
		}
	}
	if (fewest < TURNS_MAX)
		give_turn(reader, best, NULL);
}

static void turn_done(struct job *base)
{
	struct turn *turn = (struct turn *)base;
	turn->reader->queries[turn->thread].waiting--;
	use_idle_threads(turn->reader);
	if (turn->query != NULL)
		job_done(&turn->query->job);
	turn->query = NULL;
	turn_drop(base);
}

void reader_report_pools(struct reader *reader, struct pool_report *report)
{
	pthread_mutex_lock(&reader->source->lock);
	shared_pool_report(&reader->source->running, report);
	pthread_mutex_unlock(&reader->source->lock);
	shared_pool_report(&reader->accepted, report);
}

int reader_query(struct reader *reader, uint64_t connection, uint32_t stream, const struct node_query *query,
                 struct error *error)
{
	struct pool_claim accepted = {0};
	if (pool_claim_take(&accepted, &reader->accepted, query->user, error) != 0)
		return ERR_BUSY;
	struct reader_job *job = job_create(reader, connection, stream, NULL);
	job->accepted = accepted;
	job->sql = mem_string(query->sql);
	job->parameter_types = mem_string(query->parameter_types != NULL ? query->parameter_types : "");
	job->viewer = query->viewer;
	if (query->viewer.workflows != nullptr)
		job->viewer.workflows = job->workflows = mem_string(query->viewer.workflows);
	job->parameter_count = query->parameter_count;
	job->parameters = mem_array(query->parameter_count, sizeof *job->parameters);
	for (size_t i = 0; i < query->parameter_count; i++)
		job->parameters[i] = mem_string(query->parameters[i]);
	job->row_limit = query->row_limit;
	job->time_limit = msec_earlier(query->time_limit, READER_TIME_MAX);
	pthread_mutex_lock(&reader->source->lock);
	pool_claim_set(&job->running, &reader->source->running, query->user, 0);
	TAILQ_INSERT_TAIL(&reader->source->queue, job, queued);
	pthread_mutex_unlock(&reader->source->lock);
	if (!use_idle_threads(reader))
		give_turn_in_advance(reader);
	return 0;
}

int reader_copy(struct reader *reader, uint64_t connection, uint32_t stream)
{
	if (reader->copies.waiting >= READER_QUEUE_MAX)
		return ERR_BUSY;
	struct reader_job *job = job_create(reader, connection, stream, copy_job_run);
	reader->copies.waiting++;
	job->copy_path = mem_format("%s/copy-%" PRIu64 ".db", reader->copy_directory, reader->next_copy++);
	jobs_give(reader->copies.jobs, &job->job);
	return 0;
}

void reader_hash(struct reader *reader, uint64_t index)
{
	struct reader_job *job = job_create(reader, 0, 0, hash_job_run);
	reader->copies.waiting++;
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
