#include "net/jobs.h"

#include "base/error.h"
#include "base/memory.h"
#include "net/jobs_pool.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

struct job_list {
	struct job *first;
	struct job **end; /* where the next is hung */
};

struct jobs {
	pthread_t threads[JOBS_THREADS_MAX];
	unsigned thread_count, thread_limit;
	char name[16];
	pthread_mutex_t mutex;
	sem_t wakeups; /* one for each job that is given, and one to end each thread */
	pthread_cond_t done_changed;
	int descriptor;     /* eventfd; counts above 0 while `done` is not empty */
	/* The loop's thread alone looks at these. */
	size_t outstanding; /* given or put by, and not collected */
	struct job *put_by; /* NULL: nothing */
	struct job *ran;    /* here, and not collected; NULL: nothing */

	/* Under the mutex. */
	struct job_list given;
	struct job_list done;
	bool running;                   /* the thread is at a job */
	void (*drop)(struct job *job);  /* abandoned: the thread cleans up when its job has run */
};

static void list_init(struct job_list *list)
{
	list->first = NULL;
	list->end = &list->first;
}

static void list_add(struct job_list *list, struct job *job)
{
	job->next = NULL;
	*list->end = job;
	list->end = &job->next;
}

static struct job *list_take_first(struct job_list *list)
{
	struct job *job = list->first;
	list->first = job->next;
	if (list->first == NULL)
		list->end = &list->first;
	return job;
}

static void announce(struct jobs *jobs)
{
	uint64_t one = 1;
	ssize_t size = write(jobs->descriptor, &one, sizeof one);
	assert(size == (ssize_t)sizeof one);
	(void)size;
}

static void clean_up(struct jobs *jobs)
{
	pthread_cond_destroy(&jobs->done_changed);
	sem_destroy(&jobs->wakeups);
	pthread_mutex_destroy(&jobs->mutex);
	close(jobs->descriptor);
	mem_free(jobs);
}

static void *run_jobs(void *argument)
{
	struct jobs *jobs = argument;
	for (;;) {
		if (sem_wait(&jobs->wakeups) != 0)
			continue; /* interrupted */
		pthread_mutex_lock(&jobs->mutex);
		if (jobs->given.first == NULL)
			break;
		struct job *job = list_take_first(&jobs->given);
		jobs->running = true;
		pthread_mutex_unlock(&jobs->mutex);
		job->run(job);
		pthread_mutex_lock(&jobs->mutex);
		jobs->running = false;
		if (jobs->drop != NULL) {
			pthread_mutex_unlock(&jobs->mutex);
			jobs->drop(job);
			clean_up(jobs);
			return NULL;
		}
		if (jobs->done.first == NULL)
			announce(jobs);
		list_add(&jobs->done, job);
		pthread_cond_signal(&jobs->done_changed);
		pthread_mutex_unlock(&jobs->mutex);
	}
	pthread_mutex_unlock(&jobs->mutex);
	return NULL;
}

/* Signals are for the loop's thread. */
static int start_thread(struct jobs *jobs)
{
	sigset_t all;
	sigset_t before;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	int result = pthread_create(&jobs->threads[jobs->thread_count], NULL, run_jobs, jobs);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (result == 0)
		pthread_setname_np(jobs->threads[jobs->thread_count++], jobs->name);
	return result;
}

int jobs_create(const char *name, struct jobs **ret_jobs)
{
	return jobs_create_pool(name, 1, ret_jobs);
}

int jobs_create_pool(const char *name, unsigned threads, struct jobs **ret_jobs)
{
	struct jobs *jobs = mem_zero(sizeof *jobs);
	assert(strlen(name) < sizeof jobs->name && threads >= 1 && threads <= JOBS_THREADS_MAX);
	memcpy(jobs->name, name, strlen(name) + 1);
	jobs->thread_limit = threads;
	list_init(&jobs->given);
	list_init(&jobs->done);
	jobs->descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (jobs->descriptor < 0) {
		mem_free(jobs);
		return ERR_IO;
	}
	pthread_mutex_init(&jobs->mutex, NULL);
	sem_init(&jobs->wakeups, 0, 0);
	pthread_cond_init(&jobs->done_changed, NULL);
	if (start_thread(jobs) != 0) {
		clean_up(jobs);
		return ERR_IO;
	}
	*ret_jobs = jobs;
	return 0;
}

void jobs_give(struct jobs *jobs, struct job *job)
{
	jobs->outstanding++;
	if (jobs->thread_count < jobs->thread_limit && jobs->thread_count < jobs->outstanding)
		start_thread(jobs); /* if that fails, the job waits for another thread */
	pthread_mutex_lock(&jobs->mutex);
	if (jobs->put_by != NULL)
		list_add(&jobs->given, jobs->put_by);
	list_add(&jobs->given, job);
	pthread_mutex_unlock(&jobs->mutex);
	if (jobs->put_by != NULL)
		sem_post(&jobs->wakeups);
	jobs->put_by = NULL;
	sem_post(&jobs->wakeups); /* behind the unlocking, or who wakes up would wait for it at once */
}

/* Only beside an idle thread: all that it has done was taken from under the mutex, and what it will do is given under it. So what
 * jobs share is never touched by both at once, and each sees what the other did. */
void jobs_put_by(struct jobs *jobs, struct job *job)
{
	assert(jobs_idle(jobs));
	jobs->outstanding++;
	jobs->put_by = job;
}

void jobs_run_here(struct jobs *jobs)
{
	struct job *job = jobs->put_by;
	if (job == NULL)
		return;
	jobs->put_by = NULL;
	jobs->ran = job;
	job->run(job);
}

int jobs_descriptor(const struct jobs *jobs)
{
	return jobs->descriptor;
}

static void finish(struct jobs *jobs, struct job *job)
{
	jobs->outstanding--;
	job->done(job); /* may free it */
}

void jobs_collect(struct jobs *jobs)
{
	uint64_t count;
	struct job *ran = jobs->ran;
	if (ran != NULL) {
		jobs->ran = NULL;
		finish(jobs, ran);
		if (jobs_idle(jobs))
			return;
	}
	pthread_mutex_lock(&jobs->mutex);
	struct job *job = jobs->done.first;
	list_init(&jobs->done);
	/* Under the mutex, so that no job can be added between the two. */
	ssize_t size = read(jobs->descriptor, &count, sizeof count);
	assert(size == (ssize_t)sizeof count || errno == EAGAIN);
	(void)size;
	pthread_mutex_unlock(&jobs->mutex);
	while (job != NULL) {
		struct job *next = job->next;
		finish(jobs, job);
		job = next;
	}
}

void jobs_wait(struct jobs *jobs)
{
	assert(!jobs_idle(jobs));
	pthread_mutex_lock(&jobs->mutex);
	while (jobs->ran == NULL && jobs->done.first == NULL)
		pthread_cond_wait(&jobs->done_changed, &jobs->mutex);
	pthread_mutex_unlock(&jobs->mutex);
}

bool jobs_idle(const struct jobs *jobs)
{
	return jobs->outstanding == 0;
}

void jobs_destroy(struct jobs *jobs)
{
	if (jobs == NULL)
		return;
	while (!jobs_idle(jobs)) {
		jobs_run_here(jobs);
		jobs_wait(jobs);
		jobs_collect(jobs);
	}
	for (unsigned i = 0; i < jobs->thread_count; i++)
		sem_post(&jobs->wakeups);
	for (unsigned i = 0; i < jobs->thread_count; i++)
		pthread_join(jobs->threads[i], NULL);
	clean_up(jobs);
}

static void drop_all(struct job *job, void (*drop)(struct job *job))
{
	while (job != NULL) {
		struct job *next = job->next;
		drop(job);
		job = next;
	}
}

void jobs_abandon(struct jobs *jobs, void (*drop)(struct job *job))
{
	if (jobs == NULL)
		return;
	assert(jobs->put_by == NULL && jobs->ran == NULL && jobs->thread_limit == 1);
	pthread_t thread = jobs->threads[0];
	pthread_mutex_lock(&jobs->mutex);
	struct job *given = jobs->given.first;
	struct job *done = jobs->done.first;
	bool running = jobs->running;
	list_init(&jobs->given);
	list_init(&jobs->done);
	if (running)
		jobs->drop = drop;
	sem_post(&jobs->wakeups);
	pthread_mutex_unlock(&jobs->mutex);
	if (running) { /* what is there belongs to the thread now */
		pthread_detach(thread);
	} else {
		pthread_join(thread, NULL);
		clean_up(jobs);
	}
	drop_all(given, drop);
	drop_all(done, drop);
}
