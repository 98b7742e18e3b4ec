/* See disk_users.h.
 *
 * Each step, task and volume is one user, and so is each other part of the data directory. All files that are not the
 * node's count as one user too, so that no step is ended for what another program has written. */
#include "daemon/storage/disk_users.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "catalog/query.h"
#include "catalog/tables/retention.h"
#include "daemon/storage/freed_space.h"
#include "executor/tasks/volume_files.h"
#include "executor/tasks/volume_records.h"
#include "net/jobs.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/file_glob.h"
#include "os/log.h"
#include "store/room.h"

#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>

#define PATIENCE_MS 5000 /* below the reserve, before a step is ended */
#define REST_FACTOR 10   /* the pause after a survey is this many times as long as the survey */
#define REST_MS 400      /* the shortest pause, once the disk has been full for PATIENCE_MS */
#define NAME_SHOWN 32
#define URGENT_BYTES (ROOM_RESERVE_BYTES / 2) /* this far below the reserve, a step is ended at once */
#define ENDED_FORMAT "its directory used %" PRIu64 " MiB, so the node ended it"

/* The instance that keeps most bytes of stored files, and whether releasing them frees at least half of that. */
static const char largest_instance_sql[] =
	"SELECT instance, i.process, i.state = 'completed' AND 2 * sum(size * intermediate) >= sum(size),"
	" i.finished_ms IS NOT NULL, i.keep_id"
	" FROM (SELECT iif(min(ifnull(instance, 0)) = max(instance), instance, NULL) AS instance,"
	" size, min(intermediate) AS intermediate FROM file_reference"
	" GROUP BY sha256) LEFT JOIN pi_instance AS i ON i.id = instance GROUP BY 1 ORDER BY sum(size) DESC "
	"LIMIT 1";
static const char largest_workflow_sql[] =
	"SELECT process, EXISTS (SELECT 1 FROM pi_instance WHERE" MAY_EXPIRE " GROUP BY " EXPIRY_GROUP " = ''"
	" HAVING count(*) > 100), (SELECT sum(held_bytes) FROM pi_instance WHERE held_by > 0) > 1e6"
	" OR (SELECT count(*) FROM remembered_key) > 1e4 OR (SELECT count(*) FROM idempotency_key) > 1e6"
	" FROM pi_instance GROUP BY 1 ORDER BY count(*) DESC LIMIT 1";

/* The thread uses nothing else, because it is abandoned if a disk hangs. */
struct survey {
	struct job job; /* first */
	struct arena arena;
	struct disk_users *owner; /* only for the loop */
	const char *data, *volumes, *disk, *node;
	struct directory_user *running;
	size_t count, capacity;
	struct kept_results kept;

	uint64_t total, largest;           /* bytes */
	const struct directory_user *step; /* NULL: the largest user is neither a step nor a batch task */
	char text[FAULT_DETAIL_MAX + 1];
	msec took;
};

struct disk_users {
	const struct config *config;
	char *volumes;
	struct executor *executor;
	struct allocations *allocations;
	const struct hold_review *holds;
	struct jobs *thread;
	enum full_disk full;
	msec now, full_since, began, rest_until;
	struct disk_filler filler; /* the last one that a survey has found */
	msec filler_seen;
	char text[FAULT_DETAIL_MAX + 1];
};

/* ---- Measuring, on the thread ---- */

__attribute__((format(printf, 2, 3))) static const char *format(struct survey *survey, const char *pattern, ...)
{
	char text[PATH_MAX];
	va_list arguments;
	va_start(arguments, pattern);
	vsnprintf(text, sizeof text, pattern, arguments);
	va_end(arguments);
	return arena_string(&survey->arena, slice_of(text));
}

static uint64_t measure(const struct survey *survey, const char *path)
{
	uint64_t bytes = 0;
	if (file_same_disk(path, survey->disk))
		volume_measure(path, &bytes, NULL);
	return bytes;
}

static uint64_t measure_data(struct survey *survey, const char *name)
{
	return measure(survey, format(survey, "%s/%s", survey->data, name));
}

/* Counts a user, and returns whether it is the largest so far. */
static bool count_user(struct survey *survey, uint64_t bytes)
{
	survey->total += bytes;
	if (bytes <= survey->largest)
		return false;
	survey->largest = bytes;
	survey->step = NULL;
	return true;
}

/* A command that is cut off could act on something else, so advice that does not fit is left out. */
static void describe(struct survey *survey, const char *user, const char *advice)
{
	const char *size = format(survey, "%" PRIu64 " MiB are used by %s", survey->largest >> 20, user);
	const char *all = format(survey, "%s; %s", size, advice);
	snprintf(survey->text, sizeof survey->text, "%s", strlen(all) < sizeof survey->text ? all : size);
}

static void count_running(struct survey *survey, const struct directory_user *user)
{
	if (!file_same_disk(user->directory, survey->disk) || !count_user(survey, freed_space_measure(user->directory)))
		return;
	const char *name = format(survey, "%.*s", NAME_SHOWN, user->name.data);
	survey->step = user->instance != 0 || user->is_batch ? user : NULL;
	if (user->instance != 0)
		describe(survey, format(survey, "the step %s of workflow %" PRIu64, name, user->instance),
		         format(survey, "use `clusterctl workflow cancel %" PRIu64 "`", user->instance));
	else if (user->job != 0)
		describe(survey, format(survey, "a task of the job %s", name),
		         format(survey, "use `clusterctl job stop %" PRIu64 "`", user->job));
	else
		describe(survey, format(survey, "a child of the pool %s", name), "restart the node");
}

/* A volume is the directory JOB/NAME.TASK. */
static void count_volumes(struct survey *survey)
{
	glob_t found = {0};
	file_glob(slice_of(survey->volumes), "/*/*.*", 0, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		if (!count_user(survey, measure(survey, found.gl_pathv[i])))
			continue;
		struct volume_record record;
		volume_record_read(found.gl_pathv[i], &record);
		char *name = strrchr(found.gl_pathv[i], '/');
		*name++ = '\0';
		const char *job = strrchr(found.gl_pathv[i], '/') + 1, *task = strchr(name, '.') + 1;
		const char *advice = format(survey, "use `clusterctl volume %s %s %.*s --task %s --node %s`",
		                            record.outdated ? "delete" : "move", job, (int)(task - 1 - name), name,
		                            task, record.outdated ? survey->node : "NODE");
		describe(survey, format(survey, "the %s %s/%s", record.outdated ? "old copy" : "volume", job, name),
		         task[strspn(task, "0123456789")] != '\0' ? "see `clusterctl volume list`" : advice);
	}
	globfree(&found);
}

/* Returns a JSON array, or nothing, as on an agent. */
static struct slice first_row(struct survey *survey, const char *sql)
{
	struct query_reader *reader;
	struct query_result result;
	struct error error;
	struct slice row = SLICE("");
	if (query_reader_open(format(survey, "%s/catalog.db", survey->data), &reader, &error) != 0)
		return row;
	if (query_run(reader, sql, NULL, 0, 0, 0, &result, &error) == 0) {
		row = slice_of(arena_string(&survey->arena, json_at(buffer_slice(&result.rows), 0)));
		query_result_finish(&result);
	}
	query_reader_close(reader);
	return row;
}

static void describe_stored_files(struct survey *survey)
{
	struct slice row = first_row(survey, largest_instance_sql);
	long long id = json_number(json_at(row, 0));
	long long keep_id = json_number(json_at(row, 4));
	const char *command = keep_id != 0                   ? "workflow keep --undo"
	                      : json_number(json_at(row, 2)) ? "file release"
	                      : json_number(json_at(row, 3)) ? "workflow delete"
	                                                     : "workflow show";
	if (id == 0)
		describe(survey, "stored files", "see `clusterctl file list`");
	else
		describe(survey,
		         format(survey, "stored files, most by workflow %lld (%.20s)", id,
		                json_keep(&survey->arena, json_at(row, 1))),
		         format(survey, "use `clusterctl %s %lld`", command, keep_id != 0 ? keep_id : id));
}

static void describe_ended_tasks(struct survey *survey)
{
	uint64_t job = survey->kept.largest_job;
	if (2 * survey->kept.bytes < survey->largest)
		describe(survey, "allocations/ended/ in the data directory", "add space");
	else
		describe(survey, "the files and output of batch jobs",
		         format(survey, "use `clusterctl job files %" PRIu64 " job-%" PRIu64 " --delete`", job, job));
}

static void describe_catalog(struct survey *survey)
{
	struct slice row = first_row(survey, largest_workflow_sql);
	const char *name = json_keep(&survey->arena, json_at(row, 0));
	if (name[0] == '\0')
		describe(survey, "the catalog", "add space");
	else
		describe(survey, format(survey, "the catalog (most instances: %.24s)", name),
		         json_number(json_at(row, 2))   ? "use `clusterctl workflow purge`"
		         : json_number(json_at(row, 1)) ? "use `clusterctl setting set retention_count 100`"
		                                        : "add space, or cancel work and lower retention_count");
}

static void run(struct job *job)
{
	static const char *const parts[] = {"images", "backups", "step-logs", "work/trash", "extensions", "damaged"};
	struct survey *survey = (struct survey *)job;
	struct statvfs disk = {0};
	msec began = monotonic_ms();
	for (size_t i = 0; i < survey->count; i++)
		count_running(survey, &survey->running[i]);
	count_volumes(survey);
	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
		if (count_user(survey, measure_data(survey, parts[i])))
			describe(survey, format(survey, "%s/ in the data directory", parts[i]), "add space");
	}
	if (count_user(survey, measure_data(survey, "allocations/ended")))
		describe_ended_tasks(survey);
	if (count_user(survey, measure_data(survey, "programs")))
		describe_stored_files(survey);
	if (count_user(survey, measure_data(survey, "catalog.db") + measure_data(survey, "catalog.db-wal") +
	                               measure_data(survey, "agent.db") + measure_data(survey, "agent.db-wal") +
	                               measure_data(survey, "log")))
		describe_catalog(survey);
	statvfs(survey->disk, &disk);
	uint64_t used = (uint64_t)(disk.f_blocks - disk.f_bfree) * disk.f_frsize;
	if (used > survey->total && count_user(survey, used - survey->total))
		describe(survey, "files of no step, task, volume or workflow", "delete some, or add space");
	survey->took = monotonic_ms() - began;
}

/* ---- On the loop ---- */

static void drop(struct job *job)
{
	struct survey *survey = (struct survey *)job;
	arena_finish(&survey->arena);
	mem_free(survey->running);
	mem_free(survey);
}

/* Returns whether the survey has found a step or task that --protect-disk may end. */
static bool note_filler(struct disk_users *users, const struct survey *survey)
{
	const struct directory_user *step = survey->step;
	if (!users->config->protect_disk || users->full != FULL_DATA || step == NULL ||
	    room_spare_at(survey->data, ROOM_FOR_WORK, 0) >= 0 ||
	    room_spare_at(survey->data, ROOM_FOR_WORK, survey->largest) < 0)
		return false;
	if (step->allocation == 0) { /* An allocation outlives a restart, so its attempt is not lost. */
		users->filler = (struct disk_filler){{step->instance, step->ref, step->attempt}, survey->largest, NULL};
		users->filler_seen = users->now;
	}
	return true;
}

static void protect(struct disk_users *users, const struct survey *survey, msec now)
{
	const struct directory_user *step = survey->step;
	if (!note_filler(users, survey) ||
	    (now - users->full_since < PATIENCE_MS && room_spare_at(survey->data, ROOM_FOR_WORK, URGENT_BYTES) >= 0))
		return;
	char *why = mem_format(ENDED_FORMAT, survey->largest >> 20);
	const char *what = step->instance != 0 ? FILLED_DISK_REASON : TASK_FILLED_DISK_REASON;
	char *message = mem_format("%s: %s", what, why);
	if (step->allocation != 0
	            ? allocations_kill(users->allocations, step->allocation, what, why)
	            : executor_kill(users->executor, (struct executor_key){step->instance, step->ref, step->attempt},
	                            message)) {
		log_write(LOG_WARNING, "store", "%s of %s %" PRIu64 ": %s", step->name.data,
		          step->instance != 0 ? "workflow" : "job", step->instance != 0 ? step->instance : step->job,
		          message);
		users->full_since = now;
	}
	mem_free(message);
	mem_free(why);
}

/* A survey from before the disk last filled up says nothing about that. */
static void take_result(struct job *job)
{
	struct survey *survey = (struct survey *)job;
	struct disk_users *users = survey->owner;
	users->rest_until = users->began + REST_FACTOR * survey->took;
	if (users->now - users->full_since > PATIENCE_MS)
		users->rest_until += REST_MS;
	if (users->began >= users->full_since) {
		memcpy(users->text, survey->text, sizeof users->text);
		protect(users, survey, users->now);
	}
	drop(job);
}

static void add_running(void *context, const struct directory_user *user)
{
	struct survey *survey = context;
	mem_grow(survey->running, survey->capacity, survey->count + 1);
	struct directory_user *copy = &survey->running[survey->count++];
	*copy = *user;
	copy->directory = arena_string(&survey->arena, slice_of(user->directory));
	copy->name.data = arena_string(&survey->arena, user->name);
}

static struct survey *create_survey(struct disk_users *users)
{
	struct survey *survey = mem_zero(sizeof *survey);
	survey->job = (struct job){.run = run, .done = take_result};
	survey->owner = users;
	survey->kept = hold_review_results(users->holds);
	survey->node = arena_string(&survey->arena, slice_of(users->config->name));
	survey->data = arena_string(&survey->arena, slice_of(users->config->data_dir));
	survey->volumes = arena_string(&survey->arena, slice_of(users->volumes));
	survey->disk = users->full == FULL_DATA ? survey->data : survey->volumes;
	executor_each_directory(users->executor, add_running, survey);
	allocations_each_directory(users->allocations, add_running, survey);
	users->began = users->now;
	return survey;
}

/* The step may have ended just before, with a result that could not be written any more. */
void disk_users_note_filler(struct disk_users *users, msec now, struct disk_filler **fillers)
{
	if (users == NULL || !users->config->protect_disk)
		return;
	users->now = now;
	users->full = FULL_DATA;
	struct survey *survey = create_survey(users);
	run(&survey->job);
	note_filler(users, survey);
	drop(&survey->job);
	if (users->filler.bytes == 0 || now - users->filler_seen > PATIENCE_MS)
		return;
	users->filler.next = *fillers;
	*fillers = mem_copy(&users->filler, sizeof users->filler);
}

char *disk_fillers_take(struct disk_filler **fillers, struct executor_key key)
{
	for (; *fillers != NULL; fillers = &(*fillers)->next) {
		struct disk_filler *filler = *fillers;
		if (filler->key.instance != key.instance || filler->key.ref != key.ref)
			continue;
		char *message = mem_format(FILLED_DISK_REASON ": " ENDED_FORMAT, filler->bytes >> 20);
		*fillers = filler->next;
		mem_free(filler);
		return message;
	}
	return NULL;
}

const char *disk_users_review(struct disk_users *users, msec now, enum full_disk full)
{
	users->now = now;
	if (full != users->full) {
		users->full = full;
		users->full_since = now;
		users->text[0] = '\0';
	}
	if (users->thread == NULL && (full == FULL_NONE || jobs_create("disk-users", &users->thread) != 0))
		return users->text;
	jobs_collect(users->thread);
	if (full != FULL_NONE && jobs_idle(users->thread) && now >= users->rest_until)
		jobs_give(users->thread, &create_survey(users)->job);
	return users->text;
}

struct disk_users *disk_users_create(const struct config *config, const char *volume_directory,
                                     struct executor *executor, struct allocations *allocations,
                                     const struct hold_review *holds)
{
	const struct disk_users users = {.config = config,
	                                 .volumes = mem_string(volume_directory),
	                                 .executor = executor,
	                                 .allocations = allocations,
	                                 .holds = holds};
	return mem_copy(&users, sizeof users);
}

void disk_users_destroy(struct disk_users *users)
{
	if (users == NULL)
		return;
	if (users->thread != NULL)
		jobs_abandon(users->thread, drop);
	mem_free(users->volumes);
	mem_free(users);
}
