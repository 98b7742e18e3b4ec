/* What a task may have on this machine, where the kernel does not see to it: processes with their threads, resident memory, and bytes in
 * its working directory. RLIMIT_NPROC counts all that a user has, in whatever task, and not what root has; a disk has no limit for a
 * directory. So the node looks: at three numbers of the whole machine ten times a second, and closely, on a thread, when these have grown
 * by so much that one task may be over its limit, and now and then. */
#include "executor/tasks/allocations_internal.h"

#include "base/memory.h"
#include "net/jobs_watch.h"
#include "os/log.h"
#include "process/processes.h"
#include "process/resident.h"
#include "process/strays.h"
#include "store/room.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uthash.h>

#define LOOK_MS 100
#define LOOK_CLOSELY_MS 10000 /* also when nothing has grown */
#define MEMORY_MS 2000        /* the same while a memory limit is enforced: memory that others free hides a task's growth */
#define PARTS 8               /* grown by such a part of the smallest limit: a close look */
#define START_ROOM (32u << 20)  /* bytes that a node needs to start, and to get so far that it ends what nobody wants */
#define LITTLE (1u << 20)       /* ending a task that has no more makes no room */
#define FEW 100                 /* files: likewise */
#define ENDED_FOR_ROOM_MAX 100
#define REST 4                /* times as long as the last close look took nothing is looked at closely */

struct subject {
	struct task_limit limit; /* the directory is its own */
	pid_t supervisor;        /* of a close look; 0: not known */
	uint64_t count;          /* found */
	uint64_t bytes;
	uint64_t root_bytes;
	uint64_t resident_bound; /* the sum of its resident set sizes, which is quick to read but too high */
	const struct process *largest;
	struct resident resident; /* its processes are measured only if the bound exceeds the limit */
	UT_hash_handle hh;
};

struct task_limits {
	struct loop *loop;
	struct loop_timer *timer;
	struct jobs *jobs;
	struct loop_watch *watch;
	char *directory;
	int threads_file; /* /proc/loadavg */
	struct subject *subjects;
	struct close_look *looking; /* NULL: none is under way */
	uint64_t threads;           /* of the machine, at the last close look */
	uint64_t used;              /* bytes of the file system */
	uint64_t resident;          /* bytes of the machine */
	msec looked_at;
	msec rest_until;
	task_limit_exceeded *exceeded;
	void *context;
};

struct close_look {
	struct job job;
	struct task_limits *limits;
	struct subject *subjects; /* copies */
	size_t count;
	msec since;
	struct processes processes;
};

/* ---- The close look, on the thread ---- */

static int order_by_supervisor(const void *left, const void *right)
{
	pid_t a = ((const struct subject *)left)->supervisor;
	pid_t b = ((const struct subject *)right)->supervisor;
	return (a > b) - (a < b);
}

/* Whose it is, by the supervisor above it. */
static struct subject *owner_of(const struct close_look *look, const struct process *process)
{
	for (size_t steps = 0; process != NULL && steps < look->processes.count; steps++) {
		const struct subject key = {.supervisor = process->parent};
		struct subject *subject = key.supervisor > 1 ? bsearch(&key, look->subjects, look->count, sizeof key,
		                                                       order_by_supervisor)
		                                             : NULL;
		if (subject != NULL)
			return subject;
		process = processes_find(&look->processes, process->parent);
	}
	return NULL;
}

static void count_processes(struct close_look *look)
{
	processes_list(&look->processes);
	for (size_t i = 0; i < look->count; i++) {
		const struct process *command = processes_find(&look->processes, look->subjects[i].limit.pid);
		look->subjects[i].supervisor = command != NULL ? command->parent : 0;
	}
	qsort(look->subjects, look->count, sizeof *look->subjects, order_by_supervisor);
	for (size_t i = 0; i < look->processes.count; i++) {
		struct subject *owner = owner_of(look, &look->processes.all[i]);
		if (owner == NULL)
			continue;
		owner->count += look->processes.all[i].threads;
		owner->resident_bound += look->processes.all[i].resident;
		if (owner->largest == NULL || look->processes.all[i].resident > owner->largest->resident)
			owner->largest = &look->processes.all[i];
	}
}

static void measure_memory(struct close_look *look)
{
	for (struct subject *subject = look->subjects; subject < look->subjects + look->count; subject++) {
		subject->resident.files = subject->limit.memory > 0 ? resident_of_root(subject->limit.pid) : 0;
		subject->resident_bound += subject->resident.files;
	}
	for (size_t i = 0; i < look->processes.count; i++) {
		struct subject *owner = owner_of(look, &look->processes.all[i]);
		if (owner != NULL && owner->limit.memory > 0 && owner->resident_bound > owner->limit.memory)
			resident_add(&owner->resident, &look->processes.all[i]);
	}
}

/* What the directory takes on its disk, in bytes or in files, as far as it has to be known. Names of one file share it. */
static uint64_t directory_takes(char *path, bool in_files, uint64_t enough)
{
	char *const paths[] = {path, NULL};
	uint64_t takes = 0;
	FTSENT *entry;
	FTS *walk = fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
	while (walk != NULL && takes <= enough && (entry = fts_read(walk)) != NULL) {
		if (entry->fts_info == FTS_DP || entry->fts_statp == NULL || entry->fts_info == FTS_NS)
			continue;
		uint64_t names = S_ISDIR(entry->fts_statp->st_mode) ? 1 : (uint64_t)entry->fts_statp->st_nlink;
		takes += (in_files ? 1 : (uint64_t)entry->fts_statp->st_blocks * 512) / (names > 0 ? names : 1);
	}
	if (walk != NULL)
		fts_close(walk);
	return takes;
}

/* The same for an entry of a task's directory. */
static uint64_t entry_takes(const char *directory, const char *name, bool in_files, uint64_t enough)
{
	char *path = mem_format("%s/%s", directory, name);
	uint64_t takes = directory_takes(path, in_files, enough);
	mem_free(path);
	return takes;
}

static void look_closely(struct job *job)
{
	struct close_look *look = (struct close_look *)job;
	bool count = false;
	bool measure = false;
	for (size_t i = 0; i < look->count; i++) {
		const struct task_limit *limit = &look->subjects[i].limit;
		count = count || limit->processes > 0;
		measure = measure || limit->memory > 0;
		if (limit->disk > 0)
			look->subjects[i].bytes = directory_takes(limit->directory, false, limit->disk);
		if (limit->root_disk > 0)
			look->subjects[i].root_bytes = entry_takes(limit->directory, "../" TASK_ROOT_CHANGES, false, limit->root_disk);
	}
	if (count || measure)
		count_processes(look);
	if (measure)
		measure_memory(look);
}

/* ---- What came of it ---- */

static void judge(const struct task_limits *limits, const struct subject *seen)
{
	struct subject *subject;
	char text[160];
	HASH_FIND(hh, limits->subjects, &seen->limit.id, sizeof seen->limit.id, subject);
	if (subject == NULL)
		return; /* it has ended meanwhile */
	if (seen->limit.processes > 0 && seen->count > seen->limit.processes + seen->limit.uncounted) {
		snprintf(text, sizeof text, "it had %" PRIu64 " processes and threads; the limit is %" PRIu64,
		         seen->count - seen->limit.uncounted, seen->limit.processes);
		limits->exceeded(limits->context, seen->limit.id, 0, "too many processes", text);
	} else if (seen->largest != NULL && resident_total(&seen->resident) > seen->limit.memory) {
		snprintf(text, sizeof text, "it used %" PRIu64 " bytes; the limit is %" PRIu64, resident_total(&seen->resident),
		         seen->limit.memory);
		limits->exceeded(limits->context, seen->limit.id, seen->largest->pid, "out of memory", text);
	} else if (seen->limit.disk > 0 && seen->bytes > seen->limit.disk) {
		snprintf(text, sizeof text, "its working directory used %" PRIu64 " bytes; the limit is %" PRIu64, seen->bytes,
		         seen->limit.disk);
		limits->exceeded(limits->context, seen->limit.id, 0, "disk usage too high", text);
	} else if (seen->root_bytes > seen->limit.root_disk) {
		snprintf(text, sizeof text, "its changes to the image used %" PRIu64 " bytes; the limit is %" PRIu64,
		         seen->root_bytes, seen->limit.root_disk);
		limits->exceeded(limits->context, seen->limit.id, 0, "disk usage too high", text);
	}
}

static void look_done(struct job *job)
{
	struct close_look *look = (struct close_look *)job;
	struct task_limits *limits = look->limits;
	msec now = loop_now(limits->loop);
	limits->looking = NULL;
	limits->looked_at = now;
	limits->rest_until = now + REST * (now - look->since);
	for (size_t i = 0; i < look->count; i++) {
		judge(limits, &look->subjects[i]);
		mem_free(look->subjects[i].limit.directory);
	}
	mem_free(look->subjects);
	processes_finish(&look->processes);
	mem_free(look);
}

static void begin_look(struct task_limits *limits)
{
	struct close_look *look = mem_zero(sizeof *look);
	size_t count = HASH_COUNT(limits->subjects);
	look->job.run = look_closely;
	look->job.done = look_done;
	look->limits = limits;
	look->since = loop_now(limits->loop);
	look->subjects = mem_zero(count * sizeof *look->subjects);
	for (const struct subject *subject = limits->subjects; subject != NULL; subject = subject->hh.next) {
		struct subject *copy = &look->subjects[look->count++];
		copy->limit = subject->limit;
		copy->limit.directory = mem_string(subject->limit.directory);
	}
	limits->looking = look;
	jobs_give(limits->jobs, &look->job);
}

/* ---- A start without room ---- */

static bool has_room(const char *directory, bool *ret_lacks_files)
{
	struct statvfs status;
	if (statvfs(directory, &status) != 0)
		return true;
	*ret_lacks_files = room_lacks_files(&status);
	return !*ret_lacks_files && room_bytes(&status) >= START_ROOM;
}

/* The task may still run and replace a directory with a link. fts notices that only if it may change the current directory, which is
 * safe here, because the node has not started its threads yet. */
static void remove_tree(char *path)
{
	char *const paths[] = {path, NULL};
	FTSENT *entry;
	FTS *walk = fts_open(paths, FTS_PHYSICAL | FTS_XDEV, NULL);
	while (walk != NULL && (entry = fts_read(walk)) != NULL) {
		if (entry->fts_info != FTS_D)
			remove(entry->fts_accpath);
	}
	if (walk != NULL)
		fts_close(walk);
}

static uint64_t task_takes(const char *directory, bool in_files)
{
	return entry_takes(directory, "work", in_files, UINT64_MAX) + entry_takes(directory, TASK_ROOT_CHANGES, in_files, UINT64_MAX) +
	       (in_files ? 0 : retention_large_output(directory, false));
}

/* The directory of the task that takes most, in bytes or in files, where it works; the caller's. NULL: none takes more than a little.
 * `*ret_total` is what all such tasks take together. */
static char *find_largest(const char *root, bool in_files, uint64_t *ret_total)
{
	struct dirent *entry;
	char *largest = NULL;
	uint64_t most = in_files ? FEW : LITTLE;
	DIR *directory = opendir(root);
	*ret_total = 0;
	while (directory != NULL && (entry = readdir(directory)) != NULL) {
		char *task = mem_format("%s/%s", root, entry->d_name);
		uint64_t takes = strtoull(entry->d_name, NULL, 10) > 0 ? task_takes(task, in_files) : 0;
		mem_free(task);
		*ret_total += takes > (in_files ? FEW : LITTLE) ? takes : 0;
		if (takes <= most)
			continue;
		most = takes;
		mem_free(largest);
		largest = mem_format("%s/%s", root, entry->d_name);
	}
	if (directory != NULL)
		closedir(directory);
	return largest;
}

/* First what it has written is removed, so that its end can be written down. */
static void end_for_room(const char *directory)
{
	static const char why[] = "disk usage too high: the node ran out of disk space";
	char *work = mem_format("%s/work", directory);
	log_write(LOG_ERROR, "jobs", "killing the task and removing %s: %s", work, why);
	remove_tree(work);
	strays_end(directory);
	retention_large_output(directory, true);
	remove_tree(work); /* what it has written meanwhile */
	char *changes = mem_format("%s/" TASK_ROOT_CHANGES, directory);
	remove_tree(changes);
	mem_free(changes);
	task_reason_write(directory, why, END_CAUSE_NONE);
	mem_free(work);
}

void allocations_make_room(const char *directory)
{
	char *root = realpath(directory, NULL); /* as tasks know it */
	char *largest;
	bool lacks_files;
	uint64_t total;
	for (int i = 0; root != NULL && i < ENDED_FOR_ROOM_MAX && !has_room(root, &lacks_files); i++) {
		largest = find_largest(root, lacks_files, &total);
		/* If the tasks together take less than a start needs, something else has filled the disk. */
		bool helps = largest != NULL && (i > 0 || total >= (lacks_files ? ROOM_RESERVE_FILES : START_ROOM));
		if (helps)
			end_for_room(largest);
		mem_free(largest);
		if (!helps)
			break;
	}
	free(root);
}

/* ---- A disk that fills up later ---- */

void allocations_each_directory(const struct allocations *allocations, directory_user_visitor *visit, void *context)
{
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		const Clusterd__Wire__TaskCall *call = task->order->call;
		visit(context, &(struct directory_user){.directory = task->directory,
		                                        .name = to_slice(call->is_step ? call->process : task->order->job_name),
		                                        .instance = call->is_step ? call->instance : 0,
		                                        .is_batch = task->order->batch && task->state == TASK_RUNNING,
		                                        .job = task_job(task),
		                                        .allocation = task->id});
	}
}

bool allocations_kill(struct allocations *allocations, uint64_t id, const char *what, const char *why)
{
	const struct task *task = task_find(allocations, id);
	if (task == NULL || task->state != TASK_RUNNING)
		return false;
	task_exceeded(allocations, id, 0, what, why);
	return true;
}

/* ---- The glance ---- */

/* Threads of the machine: "0.00 0.01 0.05 1/123 4567". */
static uint64_t read_threads(const struct task_limits *limits)
{
	char text[128];
	unsigned long long threads;
	ssize_t size = limits->threads_file >= 0 ? pread(limits->threads_file, text, sizeof text - 1, 0) : -1;
	text[size > 0 ? size : 0] = '\0';
	return sscanf(text, "%*s %*s %*s %*u/%llu", &threads) == 1 ? threads : 0;
}

static uint64_t read_used(const struct task_limits *limits)
{
	struct statvfs status;
	if (statvfs(limits->directory, &status) != 0)
		return 0;
	return (uint64_t)(status.f_blocks - status.f_bfree) * (status.f_frsize > 0 ? status.f_frsize : status.f_bsize);
}

static bool has_grown(uint64_t *before, uint64_t now, uint64_t limit)
{
	if (now < *before)
		*before = now;
	return limit != UINT64_MAX && now - *before >= limit / PARTS;
}

static void on_time(void *context)
{
	struct task_limits *limits = context;
	uint64_t processes = UINT64_MAX;
	uint64_t disk = UINT64_MAX;
	uint64_t memory = UINT64_MAX;
	msec now = loop_now(limits->loop);
	for (const struct subject *subject = limits->subjects; subject != NULL; subject = subject->hh.next) {
		if (subject->limit.processes > 0 && subject->limit.processes < processes)
			processes = subject->limit.processes;
		if (subject->limit.disk > 0 && subject->limit.disk < disk)
			disk = subject->limit.disk;
		if (subject->limit.root_disk > 0 && subject->limit.root_disk < disk)
			disk = subject->limit.root_disk;
		if (subject->limit.memory > 0 && subject->limit.memory < memory)
			memory = subject->limit.memory;
	}
	if (limits->subjects == NULL)
		return;
	loop_timer_set(limits->timer, now + LOOK_MS);
	if (limits->looking != NULL || now < limits->rest_until)
		return;
	uint64_t threads = processes != UINT64_MAX ? read_threads(limits) : 0;
	uint64_t used = disk != UINT64_MAX ? read_used(limits) : 0;
	uint64_t resident = memory != UINT64_MAX ? resident_of_machine() : 0;
	bool more_threads = has_grown(&limits->threads, threads, processes);
	bool more_used = has_grown(&limits->used, used, disk);
	bool more_resident = has_grown(&limits->resident, resident, memory);
	msec interval = memory != UINT64_MAX ? MEMORY_MS : LOOK_CLOSELY_MS;
	if (!more_threads && !more_used && !more_resident && now < limits->looked_at + interval)
		return;
	limits->threads = threads;
	limits->used = used;
	limits->resident = resident;
	begin_look(limits);
}

/* ---- The door ---- */

int task_limits_create(struct loop *loop, const char *directory,
                       task_limit_exceeded *exceeded, void *context,
                       struct task_limits **ret_limits, struct error *error)
{
	struct jobs *jobs;
	int code = jobs_create("task-limits", &jobs);
	if (code != 0)
		return error_set(error, code, "cannot start the task monitoring thread");
	struct task_limits *limits = mem_zero(sizeof *limits);
	limits->loop = loop;
	limits->jobs = jobs;
	limits->watch = jobs_watch(loop, jobs);
	limits->timer = loop_timer_create(loop, on_time, limits);
	limits->directory = mem_string(directory);
	limits->threads_file = open("/proc/loadavg", O_RDONLY | O_CLOEXEC);
	limits->exceeded = exceeded;
	limits->context = context;
	*ret_limits = limits;
	return 0;
}

void task_limits_destroy(struct task_limits *limits)
{
	struct subject *subject;
	struct subject *next;
	if (limits == NULL)
		return;
	HASH_ITER (hh, limits->subjects, subject, next)
		task_limits_remove(limits, subject->limit.id);
	loop_watch_destroy(limits->watch);
	jobs_destroy(limits->jobs);
	loop_timer_destroy(limits->timer);
	if (limits->threads_file >= 0)
		close(limits->threads_file);
	mem_free(limits->directory);
	mem_free(limits);
}

void task_limits_add(struct task_limits *limits, const struct task_limit *limit)
{
	if (limit->processes == 0 && limit->disk == 0 && limit->root_disk == 0 && limit->memory == 0)
		return;
	task_limits_remove(limits, limit->id);
	if (limits->subjects == NULL)
		loop_timer_set(limits->timer, loop_now(limits->loop) + LOOK_MS);
	struct subject *subject = mem_zero(sizeof *subject);
	subject->limit = *limit;
	subject->limit.directory = mem_string(limit->directory);
	HASH_ADD(hh, limits->subjects, limit.id, sizeof subject->limit.id, subject);
}

void task_limits_remove(struct task_limits *limits, uint64_t id)
{
	struct subject *subject = NULL;
	if (limits != NULL)
		HASH_FIND(hh, limits->subjects, &id, sizeof id, subject);
	if (subject == NULL)
		return;
	HASH_DELETE(hh, limits->subjects, subject);
	mem_free(subject->limit.directory);
	mem_free(subject);
}
