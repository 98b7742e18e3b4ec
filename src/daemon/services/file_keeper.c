/* See file_keeper.h. */
#include "daemon/services/file_keeper.h"

#include "base/memory.h"
#include "coordinator/file_inventory.h"
#include "net/jobs_watch.h"
#include "os/clock.h"
#include "os/log.h"

struct file_keeper {
	struct loop *loop;
	struct node *node;
	struct programs *programs;
	char *catalog_path;
	msec grace;
	struct jobs *jobs;
	struct loop_watch *watch;
	struct loop_timer *timer;
	struct search *next; /* starts when the catalog has committed its index; NULL: none */
	bool warned;
};

struct search {
	struct job job; /* first */
	struct file_keeper *keeper;
	char *catalog_path;
	uint64_t index;
	struct file_inventory files;
	int result;
	struct error error;
};

static void search_run(struct job *job)
{
	struct search *search = (struct search *)job;
	const struct file_search request = file_inventory_begin(&search->files, wall_ms());
	search->result = catalog_file_references(search->catalog_path, &request, &search->error);
	file_inventory_end(&search->files);
	search->files.index = search->index;
}

static void search_drop(struct job *job)
{
	struct search *search = (struct search *)job;
	file_inventory_finish(&search->files);
	mem_free(search->catalog_path);
	mem_free(search);
}

static void search_done(struct job *job)
{
	struct search *search = (struct search *)job;
	struct file_keeper *keeper = search->keeper;
	if (search->result < 0 && !keeper->warned)
		log_write(LOG_WARNING, "programs", "cannot find out which files are in use, so none is deleted: %s",
		          search->error.text);
	keeper->warned = search->result < 0;
	replicator_searched(programs_replicator(keeper->programs), loop_now(keeper->loop),
	                    search->result == 0 ? &search->files : NULL);
	programs_wake(keeper->programs);
	if (search->result == 0)
		node_files_reviewed(keeper->node, &search->files, keeper->grace);
	search_drop(job);
}

void file_keeper_turn(struct file_keeper *keeper)
{
	if (keeper == NULL)
		return;
	struct replicator *replicator = programs_replicator(keeper->programs);
	const struct log_position position = node_log_position(keeper->node);
	if (replicator_begin_search(replicator, loop_now(keeper->loop), position)) {
		struct search *search = keeper->next = mem_zero(sizeof *search);
		search->job.run = search_run;
		search->job.done = search_done;
		search->keeper = keeper;
		search->catalog_path = mem_string(keeper->catalog_path);
		search->index = position.applied;
	}
	if (keeper->next != NULL && node_committed_index(keeper->node) >= keeper->next->index) {
		jobs_give(keeper->jobs, &keeper->next->job);
		keeper->next = NULL;
	}
	loop_timer_set(keeper->timer, replicator_search_deadline(replicator));
}

static void on_timer(void *keeper)
{
	file_keeper_turn(keeper);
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
	keeper->grace = grace;
	keeper->jobs = jobs;
	keeper->watch = loop_watch_create(loop, jobs_descriptor(jobs), jobs_on_ready, jobs);
	keeper->timer = loop_timer_create(loop, on_timer, keeper);
	loop_watch_set(keeper->watch, true, false);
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
