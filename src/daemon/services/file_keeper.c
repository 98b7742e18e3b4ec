/* Periodically searches the catalog for the files that it refers to, and passes them to the store.
 *
 * A file that is below a majority is missing on some server, so it is enough that each one asks the voters about the
 * files that it has lacked in two searches in a row. */
#include "daemon/services/file_keeper.h"

#include "base/log.h"
#include "base/memory.h"
#include "coordinator/file_inventory.h"
#include "net/jobs_watch.h"
#include "node/member_view.h"
#include "os/clock.h"

#include <stdio.h>

#define FIRST_MS 1000
#define PERIOD_MS 30000
#define IDLE_PERIOD_MS 150000
#define REST_FACTOR 20 /* the pause after a search is at least this many times as long as the search */
#define COMMIT_POLL_MS 20
#define NAMED_FILES_MAX 3

struct file_keeper {
	struct loop *loop;
	struct node *node;
	struct programs *programs;
	char *catalog_path;
	msec grace;
	msec period;
	msec idle_period; /* while the catalog refers to no file */
	struct jobs *jobs;
	struct loop_watch *watch;
	struct loop_timer *timer;
	uint64_t settled_index; /* the last search was at this log index and left nothing to do; 0: no */
	struct search *next;    /* starts when the catalog has committed its index; NULL: none */
	uint64_t losses;        /* programs_losses at the last search */
	bool warned;
	bool lacks_files; /* after the last search */
	struct file_check census, handover;
	char scarce[FILE_HASH_SIZE];
	bool hands_over;
};

struct search {
	struct job job; /* first */
	struct file_keeper *keeper;
	char *catalog_path;
	uint64_t index;
	msec started;
	bool current; /* the node had caught up with its leader */
	struct file_inventory files;
	bool lacked_files; /* in the search before it */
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

static void start_census(struct file_keeper *keeper, const struct search *search)
{
	uint64_t voters[RAFT_MEMBERS_MAX];
	if (search->result == 0 && search->current && !keeper->census.running) {
		size_t count = node_voters(keeper->node, true, voters);
		file_keeper_scarce_file(keeper); /* keeps the last result until there is a new one */
		programs_check(keeper->programs, &keeper->census, false,
		               search->lacked_files ? &search->files.required : &(struct file_ids){0}, voters, count);
	}
}

static void search_done(struct job *job)
{
	struct search *search = (struct search *)job;
	struct file_keeper *keeper = search->keeper;
	msec now = loop_now(keeper->loop);
	msec rest = (now - search->started) * REST_FACTOR;
	keeper->settled_index = 0;
	bool uses_files = search->result != 0 || !search->current || search->files.mentioned.count > 0 ||
	                  search->files.has_unused;
	msec period = uses_files ? keeper->period : keeper->idle_period;
	if (!search->current) /* a new server fetches its files as soon as it has caught up */
		period = msec_earlier(period, FIRST_MS);
	if (search->result < 0 && !keeper->warned)
		log_write(LOG_WARNING, "programs", "cannot find out which files are in use, so none is deleted: %s",
		          search->error.text);
	keeper->warned = search->result < 0;
	if (search->result == 0 && search->current) {
		keeper->losses = programs_losses(keeper->programs);
		keeper->lacks_files = programs_referenced(keeper->programs, &search->files.mentioned) > 0;
		programs_record(keeper->programs, &search->files.unrecorded);
		node_files_reviewed(keeper->node, &search->files, keeper->grace);
		bool has_work = keeper->lacks_files || keeper->census.running || search->files.has_unused;
		keeper->settled_index = has_work ? 0 : search->index;
		programs_expire_until(keeper->programs, search->started);
	}
	start_census(keeper, search);
	msec pause = rest > period ? rest : period;
	loop_timer_set(keeper->timer, now + pause);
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
	search->lacked_files = keeper->lacks_files;
	keeper->next = search;
	start_search(keeper);
}

const char *file_keeper_scarce_file(struct file_keeper *keeper)
{
	const struct file_ids *scarce = &keeper->census.scarce;
	if (!keeper->census.running)
		snprintf(keeper->scarce, sizeof keeper->scarce, "%s", scarce->count > 0 ? scarce->all[0].hash : "");
	return keeper->scarce;
}

static void describe_failure(const struct file_keeper *keeper, struct error *error)
{
	const struct file_check *check = &keeper->handover;
	struct buffer names = BUFFER_EMPTY;
	struct gossip_member member;
	for (size_t i = 0; i < check->scarce.count && i < NAMED_FILES_MAX; i++)
		buffer_format(&names, "%s%s", i == 0 ? ", such as " : ", ", check->scarce.all[i].hash);
	for (size_t i = 0, named = 0; i < PROGRAM_VOTERS_MAX; i++) {
		if (gossip_find(node_gossip(keeper->node), check->lacking[i], &member))
			buffer_format(&names, "%s%s", named++ == 0 ? ", to " : " and ", member.name);
	}
	error_set(error, ERR_CONFLICT, "the node stays, because it could not copy %zu of its %zu stored files%s: %s",
	          check->files - check->confirmed, check->files, buffer_string(&names), check->failure.text);
	buffer_finish(&names);
}

/* An agent does not know which of them vote. */
static size_t list_servers(const struct file_keeper *keeper, uint64_t servers[PROGRAM_VOTERS_MAX])
{
	size_t count = 0;
	struct gossip_member member;
	struct slice role;
	for (uint64_t id = 0; gossip_next(node_gossip(keeper->node), id, &member); id = member.id) {
		if (count < PROGRAM_VOTERS_MAX && gossip_is_live(&member) &&
		    gossip_value(&member, GOSSIP_KEY_ROLE, &role) && slice_is(role, "server"))
			servers[count++] = member.id;
	}
	return count;
}

/* It includes the files that nothing refers to, because this node may have the only copy of a recent upload. */
static void begin_handover(struct file_keeper *keeper)
{
	uint64_t targets[RAFT_MEMBERS_MAX];
	struct file_ids files = {0};
	size_t count = keeper->catalog_path != NULL ? node_voters(keeper->node, false, targets)
	                                            : list_servers(keeper, targets);
	programs_list_own(keeper->programs, &files);
	programs_check(keeper->programs, &keeper->handover, true, &files, targets, count);
	keeper->hands_over = true;
	file_ids_finish(&files);
}

struct file_handover file_keeper_hand_over(struct file_keeper *keeper, bool begin)
{
	const struct file_check *check = &keeper->handover;
	if (programs_is_empty(keeper->programs))
		return (struct file_handover){.done = true};
	if (begin || !keeper->hands_over)
		begin_handover(keeper);
	struct file_handover state = {.done = !check->running, .files = check->files, .copied = check->confirmed};
	if (check->failure.code != 0)
		describe_failure(keeper, &state.failure);
	return state;
}

int file_keeper_create(struct loop *loop, struct node *node, struct programs *programs, const char *catalog_path,
                       msec grace, struct file_keeper **ret_keeper, struct error *error)
{
	if (catalog_path == NULL) {
		*ret_keeper = mem_zero(sizeof **ret_keeper);
		**ret_keeper = (struct file_keeper){.node = node, .programs = programs};
		return 0;
	}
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
	programs_end_check(keeper->programs, &keeper->census);
	programs_end_check(keeper->programs, &keeper->handover);
	if (keeper->catalog_path != NULL) {
		loop_timer_destroy(keeper->timer);
		loop_watch_destroy(keeper->watch);
		jobs_abandon(keeper->jobs, search_drop);
	}
	if (keeper->next != NULL)
		search_drop(&keeper->next->job);
	mem_free(keeper->catalog_path);
	mem_free(keeper);
}
