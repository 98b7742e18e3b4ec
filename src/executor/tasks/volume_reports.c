/* Keeps the list of this node's volumes that the leader is sent. A thread makes it, and syncs each stamp before it
 * lists that, so the catalog is never ahead of the disk and the loop waits for no sync. The same thread raises the stamps
 * of the volumes in use at intervals. */
#include "base/memory.h"
#include "executor/tasks/allocations_internal.h"
#include "executor/tasks/volume_files.h"
#include "executor/tasks/volume_records.h"
#include "net/jobs_watch.h"

#define RAISE_MS 120000
#define BYTES_PER_MS 100 /* The pause after a list grows with its size, so that many starts cost linear time. */

struct volume_reports {
	struct job job;
	struct allocations *allocations;
	struct jobs *thread; /* NULL until the node has a directory of volumes */
	struct loop_watch *watch;
	struct loop_timer *timer;
	struct buffer list; /* empty: there is no valid one */
	msec raise_at, pause_until;
	bool busy;
	bool changed, replaced; /* since the present list was begun */
	/* The thread has these while it is busy. */
	struct buffer next;
	struct table synced;
	struct used_volume *used;
	size_t used_count, used_capacity;
	struct arena paths;
};

static void schedule(struct volume_reports *reports)
{
	if (!reports->busy)
		loop_timer_set(reports->timer, reports->changed ? reports->pause_until : reports->raise_at);
}

static void make_list(struct job *job)
{
	struct volume_reports *reports = (struct volume_reports *)job;
	for (size_t i = 0; i < reports->used_count; i++)
		volume_note_use(reports->used[i].path, reports->used[i].expected);
	volumes_list(reports->allocations->options.volume_directory,
	             &(struct volume_lists){.job = "", .all = &reports->next, .synced = &reports->synced});
}

static void take_list(struct job *job)
{
	struct volume_reports *reports = (struct volume_reports *)job;
	const struct allocations *allocations = reports->allocations;
	if (!reports->replaced) {
		buffer_clear(&reports->list);
		buffer_append_slice(&reports->list, buffer_slice(&reports->next));
		allocations->handler.volumes_changed(allocations->context);
	}
	reports->pause_until = loop_now(allocations->loop) + (msec)(reports->next.size / BYTES_PER_MS);
	reports->busy = false;
	reports->used_count = 0;
	arena_finish(&reports->paths);
	buffer_finish(&reports->next);
	schedule(reports);
}

static void collect_used(struct volume_reports *reports)
{
	for (const struct task *task = reports->allocations->tasks; task != NULL; task = task->hh.next) {
		for (uint32_t i = 0; task->supervised != NULL && i < task->volume_count; i++) {
			mem_grow(reports->used, reports->used_capacity, reports->used_count + 1);
			reports->used[reports->used_count++] = (struct used_volume){
				arena_string(&reports->paths, slice_of(task->volumes[i].path)),
				task->volumes[i].expected};
		}
	}
}

static void begin_list(void *context)
{
	struct volume_reports *reports = context;
	struct loop *loop = reports->allocations->loop;
	if (loop_now(loop) >= reports->raise_at) {
		reports->raise_at = loop_now(loop) + RAISE_MS;
		collect_used(reports);
	}
	if (reports->thread == NULL && volume_exists(reports->allocations->options.volume_directory) &&
	    jobs_create("stamps", &reports->thread) == 0) {
		reports->watch = jobs_watch(loop, reports->thread);
	}
	reports->changed = reports->replaced = false;
	reports->busy = true;
	if (reports->thread != NULL) {
		jobs_give(reports->thread, &reports->job);
	} else {
		make_list(&reports->job);
		take_list(&reports->job);
	}
}

void allocations_volumes_changed(struct allocations *allocations, bool replaced)
{
	struct volume_reports *reports = allocations->volume_reports;
	if (reports == NULL) {
		reports = allocations->volume_reports = mem_zero(sizeof *reports);
		reports->job = (struct job){.run = make_list, .done = take_list};
		reports->allocations = allocations;
		reports->timer = loop_timer_create(allocations->loop, begin_list, reports);
		reports->raise_at = loop_now(allocations->loop) + RAISE_MS;
	}
	reports->changed = true;
	if (replaced) {
		reports->replaced = true;
		buffer_clear(&reports->list);
		allocations->handler.volumes_changed(allocations->context);
	}
	schedule(reports);
}

struct slice allocations_volume_list(const struct allocations *allocations)
{
	const struct volume_reports *reports = allocations->volume_reports;
	return reports != NULL && reports->list.size != 0 ? buffer_slice(&reports->list) : SLICE("null");
}

void volume_reports_destroy(struct volume_reports *reports)
{
	if (reports == NULL)
		return;
	reports->replaced = true; /* The handler is not called again. */
	loop_watch_destroy(reports->watch);
	jobs_destroy(reports->thread);
	loop_timer_destroy(reports->timer);
	buffer_finish(&reports->list);
	table_finish(&reports->synced);
	mem_free(reports->used);
	mem_free(reports);
}
