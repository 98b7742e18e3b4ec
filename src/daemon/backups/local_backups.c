/* Schedules a server's own snapshots. Every few seconds the thread prunes the directory, and takes a snapshot if one is
 * due. */
#include "daemon/backups/local_backups.h"

#include "base/memory.h"
#include "daemon/backups/directory.h"
#include "daemon/backups/space.h"
#include "net/jobs_watch.h"
#include "records/node_faults.h"

#include <malloc.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define ROUND_MS 5000
#define DELAY_MS 300000 /* after a start or a failure, unless the interval is shorter */
#define NICENESS 10

struct local_backups {
	struct job job;
	struct loop *loop;
	const struct config *config;
	struct node *node;
	struct jobs *jobs;
	struct loop_watch *watch;
	struct loop_timer *timer;
	atomic_bool cancelled;
	msec due;          /* the next attempt, on the loop's clock */
	msec first_due;    /* the first attempt since the last success */
	struct error last; /* how the last attempt ended */
	/* These belong to the thread during a round. */
	bool takes;
	struct error result;
	struct backup_list list;
};

void local_backups_give_way(const struct config *config)
{
	struct backup_list list;
	backup_directory_prune(config, &list);
}

static msec delay(const struct local_backups *backups)
{
	return msec_earlier(backups->config->backup_every, DELAY_MS);
}

static void run_round(struct job *job)
{
	struct local_backups *backups = (struct local_backups *)job;
	if (backups->takes) {
		setpriority(PRIO_PROCESS, (id_t)gettid(), NICENESS);
		backups->result = (struct error){0};
		backups->result.code = backup_directory_add(backups->config, &backups->cancelled, &backups->result);
#ifdef __GLIBC__
		malloc_trim(0); /* returns SQLite's page caches to the system */
#endif
	}
	backup_directory_prune(backups->config, &backups->list);
}

static void publish(const struct local_backups *backups)
{
	const struct backup_list *list = &backups->list;
	struct buffer text = BUFFER_EMPTY;
	for (size_t i = list->count; i > 0 && list->count - i < BACKUP_COUNT_MAX; i--)
		buffer_format(&text, "%s%lld:%llu", text.size > 0 ? " " : "", (long long)list->times[i - 1],
		              (unsigned long long)list->sizes[i - 1]);
	node_set_backups(backups->node, buffer_string(&text));
	buffer_finish(&text);
}

static void note_attempt(struct local_backups *backups, msec now)
{
	if (backups->result.code != 0 && strcmp(backups->result.text, backups->last.text) != 0)
		log_write(LOG_WARNING, "backup", "cannot take a snapshot of the catalog: %s", backups->result.text);
	if (backups->result.code == 0) {
		log_write(LOG_INFO, "backup", "saved a snapshot of the catalog in %s/backups",
		          backups->config->data_dir);
		backups->due = backups->first_due = now + backups->config->backup_every;
	} else {
		backups->due = now + delay(backups);
	}
	backups->last = backups->result;
}

static void end_round(struct job *job)
{
	struct local_backups *backups = (struct local_backups *)job;
	msec now = loop_now(backups->loop);
	if (backups->cancelled)
		return;
	if (backups->takes)
		note_attempt(backups, now);
	if (backups->list.count == 0) /* they have given way, or somebody has deleted them */
		backups->due = msec_earlier(backups->due, now + delay(backups));
	publish(backups);
	loop_timer_set(backups->timer, now + msec_earlier(ROUND_MS, backups->config->backup_every));
}

/* A node that is not ready may have an empty or old catalog, whose snapshots must not replace good ones. */
static void begin_round(void *context)
{
	struct local_backups *backups = context;
	backups->takes = backups->config->backup_count != 0 && loop_now(backups->loop) >= backups->due &&
	                 node_ready(backups->node);
	jobs_give(backups->jobs, &backups->job);
}

/* The interval continues across a restart. */
static msec first_wait(const struct local_backups *backups)
{
	const struct backup_list *list = &backups->list;
	msec age = list->count > 0 ? loop_wall(backups->loop) - (msec)list->times[list->count - 1] * 1000 : -1;
	msec rest = age >= 0 ? backups->config->backup_every - age : 0;
	return rest > delay(backups) ? rest : delay(backups);
}

int local_backups_create(struct loop *loop, const struct config *config, struct node *node,
                         struct local_backups **ret_backups, struct error *error)
{
	struct jobs *jobs;
	if (jobs_create("backups", &jobs) != 0)
		return error_set(error, ERR_IO, "cannot start the thread for snapshots");
	struct local_backups *backups = mem_alloc(sizeof *backups);
	*backups = (struct local_backups){.job = {.run = run_round, .done = end_round},
	                                  .loop = loop,
	                                  .config = config,
	                                  .node = node,
	                                  .jobs = jobs};
	backup_directory_prune(config, &backups->list);
	backups->due = backups->first_due = loop_now(loop) + first_wait(backups);
	backups->watch = jobs_watch(loop, jobs);
	backups->timer = loop_timer_create(loop, begin_round, backups);
	loop_timer_set(backups->timer, loop_now(loop));
	*ret_backups = backups;
	return 0;
}

void local_backups_destroy(struct local_backups *backups)
{
	if (backups == NULL)
		return;
	backups->cancelled = true;
	loop_watch_destroy(backups->watch);
	jobs_destroy(backups->jobs);
	loop_timer_destroy(backups->timer);
	mem_free(backups);
}

unsigned local_backups_faults(const struct local_backups *backups)
{
	if (backups == NULL || backups->config->backup_count == 0)
		return 0;
	if (backups->last.code != 0)
		return backups->last.code == ERR_NO_SPACE ? FAULT_SNAPSHOT_NO_ROOM : FAULT_SNAPSHOT_FAILED;
	msec late = loop_now(backups->loop) - backups->first_due;
	return late > backups->config->backup_every && late > DELAY_MS ? FAULT_SNAPSHOT_OVERDUE : 0;
}
