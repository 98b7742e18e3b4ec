/* Fetches the files that a server's catalog refers to and its disk lacks.
 *
 * Those that were referenced when the server caught up or got its vote are its backlog. Until the backlog is empty,
 * another server may have the only copy of a file, so `status --wait` waits and the leader reports a problem.
 *
 * When a fetch fails, the other servers are asked about the file. It leaves the backlog if waiting cannot make it safer:
 * every other server has answered that it lacks the file, or the file does not fit here and a majority has it. */
#include "coordinator/file_inventory.h"
#include "records/node_faults.h"
#include "stored_files/internal.h"

#define IN_PROGRESS_MAX 128
#define RETRY_MS 1000        /* for the backlog, and a millisecond more for each of its files */
#define OTHER_RETRY_MS 15000 /* at least; other files are retried after a search */
#define GOSSIP_MS 1000

enum missing_state { WAITING, IN_PROGRESS, HAS_FAILED, STATES };

struct missing_file {
	struct file_id id;
	enum missing_state state;
	bool required; /* see struct file_reference */
	bool in_backlog;
	bool scarce;     /* fewer than a majority of the voters have it */
	msec failed_at;  /* 0: no fetch has failed */
	uint64_t search; /* the last one that found it */
	TAILQ_ENTRY(missing_file) link;
	UT_hash_handle hh;
};

struct missing_files {
	struct missing_file *all; /* by id */
	TAILQ_HEAD(, missing_file) lists[STATES];
	size_t in_progress;
	uint64_t searches;
	uint64_t backlog_files, backlog_bytes;
	struct file_id failed_file; /* of the backlog */
	struct error failure;       /* of that file */
	struct alarm start, retry, gossip;
};

static struct missing_file *find(const struct missing_files *missing, const struct file_id *id)
{
	struct missing_file *file;
	struct file_id key;
	file_key_set(&key, id->hash, id->size);
	HASH_FIND(hh, missing->all, &key, sizeof key, file);
	return file;
}

static void set_state(struct replicator *replicator, struct missing_file *file, enum missing_state state)
{
	struct missing_files *missing = replicator->missing;
	TAILQ_REMOVE(&missing->lists[file->state], file, link);
	missing->in_progress -= file->state == IN_PROGRESS;
	file->state = state;
	missing->in_progress += state == IN_PROGRESS;
	if (file->in_backlog && file->failed_at == 0)
		TAILQ_INSERT_HEAD(&missing->lists[state], file, link);
	else
		TAILQ_INSERT_TAIL(&missing->lists[state], file, link);
	alarm_advance(replicator, &missing->start, replicator->now);
}

static void set_in_backlog(struct replicator *replicator, struct missing_file *file, bool in_backlog)
{
	struct missing_files *missing = replicator->missing;
	if (file->in_backlog == in_backlog)
		return;
	bool was_empty = missing->backlog_files == 0;
	file->in_backlog = in_backlog;
	missing->backlog_files = in_backlog ? missing->backlog_files + 1 : missing->backlog_files - 1;
	missing->backlog_bytes += in_backlog ? file->id.size : -file->id.size;
	assert(missing->backlog_files > 0 || missing->backlog_bytes == 0);
	if (was_empty || missing->backlog_files == 0)
		alarm_advance(replicator, &missing->gossip, replicator->now);
}

static void set_scarce(struct replicator *replicator, struct missing_file *file, bool scarce)
{
	if (file->scarce != scarce)
		alarm_advance(replicator, &replicator->missing->gossip, replicator->now + GOSSIP_MS);
	file->scarce = scarce;
}

/* Because of the delay, a file that arrives at once is never gossiped. */
static void set_required(struct replicator *replicator, struct missing_file *file, bool required)
{
	if (file->required != required)
		alarm_advance(replicator, &replicator->missing->gossip, replicator->now + GOSSIP_MS);
	file->required = required;
}

static void forget(struct replicator *replicator, struct missing_file *file)
{
	set_in_backlog(replicator, file, false);
	set_scarce(replicator, file, false);
	set_required(replicator, file, false);
	set_state(replicator, file, WAITING);
	TAILQ_REMOVE(&replicator->missing->lists[WAITING], file, link);
	HASH_DELETE(hh, replicator->missing->all, file);
	mem_free(file);
}

static struct missing_file *find_or_add(struct missing_files *missing, const struct file_id *id)
{
	struct missing_file *file = find(missing, id);
	if (file != NULL)
		return file;
	file = mem_zero(sizeof *file);
	file_key_set(&file->id, id->hash, id->size);
	HASH_ADD(hh, missing->all, id, sizeof file->id, file);
	TAILQ_INSERT_TAIL(&missing->lists[WAITING], file, link);
	return file;
}

size_t missing_update(struct replicator *replicator, const struct file_inventory *inventory, bool to_backlog)
{
	struct missing_files *missing = replicator->missing;
	struct missing_file *file, *next;
	msec retry_before = replicator->now - msec_earlier(replicator->options.kept / 8, OTHER_RETRY_MS);
	missing->searches++;
	for (size_t i = 0; i < inventory->mentioned.count; i++) {
		const struct file_id *id = &inventory->mentioned.all[i];
		if (id->size == FILE_SIZE_UNKNOWN || local_files_find(replicator, id->hash) != NULL)
			continue;
		file = find_or_add(missing, id);
		file->search = missing->searches;
		set_required(replicator, file, file_ids_contain(&inventory->required, id));
		set_scarce(replicator, file, file->scarce && file->required);
		set_in_backlog(replicator, file, file->in_backlog || (to_backlog && file->required));
		if (to_backlog ? file->state != IN_PROGRESS
		               : file->state == HAS_FAILED && file->failed_at <= retry_before)
			set_state(replicator, file, WAITING);
	}
	HASH_ITER (hh, missing->all, file, next) {
		if (file->search != missing->searches)
			forget(replicator, file);
	}
	if (missing->all != NULL)
		alarm_advance(replicator, &missing->start, replicator->now);
	return HASH_COUNT(missing->all);
}

bool missing_file_added(struct replicator *replicator, const struct file_id *id)
{
	struct missing_file *file = find(replicator->missing, id);
	if (file == NULL)
		return false;
	forget(replicator, file);
	return true;
}

static void start_fetches(struct replicator *replicator, void *owner)
{
	struct missing_files *missing = owner;
	struct missing_file *file;
	while (missing->in_progress < IN_PROGRESS_MAX && (file = TAILQ_FIRST(&missing->lists[WAITING])) != NULL) {
		set_state(replicator, file, IN_PROGRESS);
		replicator_fetch(replicator, &file->id, FETCH_MISSING, NULL, 0);
	}
}

static void retry_backlog(struct replicator *replicator, void *owner)
{
	struct missing_files *missing = owner;
	for (struct missing_file *file = missing->all; file != NULL; file = file->hh.next) {
		if (file->in_backlog && file->state == HAS_FAILED)
			set_state(replicator, file, WAITING);
	}
}

void missing_fetch_failed(struct replicator *replicator, const struct file_id *id, const struct error *failure)
{
	struct missing_file *file = find(replicator->missing, id);
	if (file == NULL || file->state != IN_PROGRESS)
		return;
	file->failed_at = replicator->now;
	if (file->required || file->in_backlog)
		lookup_count_copies(replicator, id, failure);
	else
		set_state(replicator, file, HAS_FAILED);
}

void missing_counted(struct replicator *replicator, const struct file_id *id, const struct error *failure,
                     struct copy_count count)
{
	struct missing_files *missing = replicator->missing;
	struct missing_file *file = find(missing, id);
	if (file == NULL || file->state != IN_PROGRESS)
		return;
	bool fits = failure->code != ERR_NO_SPACE && failure->code != ERR_LIMIT;
	set_state(replicator, file, HAS_FAILED);
	set_scarce(replicator, file, file->required && !count.on_majority);
	if (count.all_lack || (!fits && count.on_majority))
		set_in_backlog(replicator, file, false);
	if (!file->in_backlog)
		return;
	alarm_advance(replicator, &missing->retry, replicator->now + RETRY_MS + (msec)missing->backlog_files);
	missing->failed_file = *id;
	if (fits && count.silent != 0)
		error_set(&missing->failure, failure->code,
		          "the server %s may have %s, but does not respond; start it, or give it up with `clusterctl "
		          "member remove`",
		          replicator->cluster.name(replicator->cluster.context, count.silent), id->hash);
	else
		error_set(&missing->failure, failure->code, "cannot fetch %s%s: %s", id->hash,
		          count.on_majority ? "" : ", which is not on a majority of the voters", failure->text);
}

struct file_backlog missing_backlog(const struct replicator *replicator)
{
	const struct missing_files *missing = replicator->missing;
	struct file_backlog backlog = {.files = missing->backlog_files, .bytes = missing->backlog_bytes};
	if (backlog.files == 0)
		return backlog;
	const struct missing_file *file = find(missing, &missing->failed_file);
	if (file != NULL && file->in_backlog)
		backlog.failure = missing->failure.text;
	TAILQ_FOREACH (file, &missing->lists[IN_PROGRESS], link) {
		if (file->in_backlog && file->id.size > replicator->options.piece_size)
			backlog.bytes -= fetches_received(replicator, &file->id);
	}
	return backlog;
}

static void gossip(struct replicator *replicator, void *owner)
{
	struct missing_files *missing = owner;
	const struct file_backlog backlog = missing_backlog(replicator);
	const struct missing_file *scarce = NULL;
	uint64_t files = 0;
	uint64_t bytes = 0;
	char text[96] = "";
	for (const struct missing_file *file = missing->all; file != NULL; file = file->hh.next) {
		scarce = scarce == NULL && file->scarce ? file : scarce;
		files += file->required;
		bytes += file->required ? file->id.size : 0;
	}
	if (backlog.files > 0 || files > 0)
		snprintf(text, sizeof text, "[%" PRIu64 ",%" PRIu64 ",%" PRIu64 ",%" PRIu64 "]", backlog.files,
		         backlog.bytes, files, bytes);
	if (backlog.files > 0)
		alarm_set(replicator, &missing->gossip, replicator->now + GOSSIP_MS);
	action_gossip(replicator, KEY_FILE_BACKLOG, text);
	action_gossip(replicator, KEY_FAULT_FILE, scarce != NULL ? scarce->id.hash : "");
}

void missing_create(struct replicator *replicator)
{
	struct missing_files *missing = replicator->missing = mem_zero(sizeof *missing);
	for (size_t state = 0; state < STATES; state++)
		TAILQ_INIT(&missing->lists[state]);
	missing->start = (struct alarm){.ring = start_fetches, .owner = missing};
	missing->retry = (struct alarm){.ring = retry_backlog, .owner = missing};
	missing->gossip = (struct alarm){.ring = gossip, .owner = missing};
}

void missing_destroy(struct replicator *replicator)
{
	struct missing_files *missing = replicator->missing;
	while (missing->all != NULL)
		forget(replicator, missing->all);
	assert(missing->in_progress == 0 && missing->backlog_files == 0);
	alarm_set(replicator, &missing->start, MSEC_NEVER);
	alarm_set(replicator, &missing->retry, MSEC_NEVER);
	alarm_set(replicator, &missing->gossip, MSEC_NEVER);
	mem_free(missing);
}
