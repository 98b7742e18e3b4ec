/* Periodically searches the catalog for the files that it refers to, and passes them to the store. */
#include "daemon/services/file_keeper.h"

#include "base/log.h"
#include "base/memory.h"
#include "catalog/tables/file_references.h"
#include "net/jobs_watch.h"

#define FIRST_MS 1000
#define PERIOD_MS 30000
#define IDLE_PERIOD_MS 150000
#define REST_FACTOR 20 /* the pause after a search is at least this many times as long as the search */
#define COMMIT_POLL_MS 20

struct file_keeper {
	struct loop *loop;
	struct node *node;
	struct programs *programs;
	char *catalog_path;
	msec period;
	msec idle_period; /* while the catalog refers to no file */
	struct jobs *jobs;
	struct loop_watch *watch;
	struct loop_timer *timer;
	uint64_t settled_index; /* the last search was at this log index and left nothing to do; 0: no */
	struct search *next;    /* starts when the catalog has committed its index; NULL: none */
	uint64_t losses;        /* programs_losses at the last search */
	bool warned;
};

struct search {
	struct job job; /* first */
	struct file_keeper *keeper;
	char *catalog_path;
	uint64_t index;
	msec started;
	bool current; /* the node had caught up with its leader */
	struct file_ids files;
	size_t unique_at;
	int result;
	struct error error;
};

static void add_file(void *context, struct slice hash, uint64_t size)
{
	struct search *search = context;
	struct file_id id = {.size = size};
	memcpy(id.hash, hash.data, hash.size);
	file_ids_add(&search->files, &id);
	if (search->files.count < search->unique_at)
		return;
	file_ids_unique(&search->files);
	search->unique_at = 2 * search->files.count + 1024;
}

static void search_run(struct job *job)
{
	struct search *search = (struct search *)job;
	search->result = catalog_file_references(search->catalog_path, false, add_file, search, &search->error);
	file_ids_unique(&search->files);
}

static void search_drop(struct job *job)
{
	struct search *search = (struct search *)job;
	file_ids_finish(&search->files);
	mem_free(search->catalog_path);
	mem_free(search);
}

static void search_done(struct job *job)
{
	struct search *search = (struct search *)job;
	struct file_keeper *keeper = search->keeper;
	msec now = loop_now(keeper->loop);
	msec rest = (now - search->started) * REST_FACTOR;
	keeper->settled_index = 0;
	bool uses_files = search->result != 0 || !search->current || search->files.count > 0;
	msec period = uses_files ? keeper->period : keeper->idle_period;
	if (search->result < 0 && !keeper->warned)
		log_write(LOG_WARNING, "programs", "cannot find out which files are in use, so none is deleted: %s",
		          search->error.text);
	keeper->warned = search->result < 0;
	if (search->result == 0 && search->current) {
		keeper->losses = programs_losses(keeper->programs);
		keeper->settled_index = programs_referenced(keeper->programs, &search->files) == 0 ? search->index : 0;
		programs_expire_until(keeper->programs, search->started);
	}
	loop_timer_set(keeper->timer, now + (rest > period ? rest : period));
	search_drop(job);
}

static void start_search(struct file_keeper *keeper)
{
	if (node_committed_index(keeper->node) < keeper->next->index) {
		loop_timer_set(keeper->timer, loop_now(keeper->loop) + COMMIT_POLL_MS);
		return;
	}
	jobs_give(keeper->jobs, &keeper->next->job);
	keeper->next = NULL;
}

static void on_timer(void *context)
{
	struct file_keeper *keeper = context;
	if (keeper->next != NULL) {
		start_search(keeper);
		return;
	}
	msec now = loop_now(keeper->loop);
	uint64_t index = node_applied_index(keeper->node);
	bool current = node_ready(keeper->node);
	/* A node that is behind may hold files that entries it has not seen refer to. Their grace period starts again. */
	if (!current)
		programs_touch_all(keeper->programs);
	if (index != 0 && index == keeper->settled_index && keeper->losses == programs_losses(keeper->programs)) {
		if (current)
			programs_expire_until(keeper->programs, now);
		loop_timer_set(keeper->timer, now + keeper->period);
		return;
	}
	struct search *search = mem_zero(sizeof *search);
	search->job.run = search_run;
	search->job.done = search_done;
	search->keeper = keeper;
	search->catalog_path = mem_string(keeper->catalog_path);
	search->index = index;
	search->started = now;
	search->current = current;
	keeper->next = search;
	start_search(keeper);
}

int file_keeper_create(struct loop *loop, struct node *node, struct programs *programs, const char *catalog_path,
                       msec grace, struct file_keeper **ret_keeper, struct error *error)
{
	struct jobs *jobs;
	int code = jobs_create("file-keeper", &jobs);
	if (code != 0)
		return error_set(error, code, "cannot start the thread that finds unused files");
	struct file_keeper *keeper = mem_zero(sizeof *keeper);
	keeper->loop = loop;
	keeper->node = node;
	keeper->programs = programs;
	keeper->catalog_path = mem_string(catalog_path);
	keeper->period = msec_earlier(grace / 4, PERIOD_MS);
	keeper->idle_period = msec_earlier(grace / 4, IDLE_PERIOD_MS);
	keeper->jobs = jobs;
	keeper->watch = loop_watch_create(loop, jobs_descriptor(jobs), jobs_on_ready, jobs);
	keeper->timer = loop_timer_create(loop, on_timer, keeper);
	loop_watch_set(keeper->watch, true, false);
	loop_timer_set(keeper->timer, loop_now(loop) + msec_earlier(keeper->period, FIRST_MS));
	programs_touch_all(programs); /* however long the start took, nothing expires before the first search */
	programs_expire_until(programs, loop_now(loop));
	*ret_keeper = keeper;
	return 0;
}

void file_keeper_destroy(struct file_keeper *keeper)
{
	if (keeper == NULL)
		return;
	loop_timer_destroy(keeper->timer);
	loop_watch_destroy(keeper->watch);
	jobs_abandon(keeper->jobs, search_drop);
	if (keeper->next != NULL)
		search_drop(&keeper->next->job);
	mem_free(keeper->catalog_path);
	mem_free(keeper);
}
