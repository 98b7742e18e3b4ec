/* Gives a task its volumes. A sandbox mounts them; without one, they are symbolic links in the working directory.
 * A volume that the cluster knows to exist is never created again: the task waits until a directory with the
 * right stamp is back (records/volume_stamp.h). */
#include "base/memory.h"
#include "executor/tasks/allocations_internal.h"
#include "executor/tasks/task_pause.h"
#include "executor/tasks/volume_files.h"
#include "executor/tasks/volume_records.h"
#include "os/log.h"
#include "process/strays.h"
#include "process/volume_import.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define RETRY_MS 1000

char *task_volume_path(const struct task *task, const Clusterd__Wire__TaskOrder *order, uint32_t index)
{
	const struct job_volume volume = task_volume(order, index);
	return volume_path(task->allocations->options.volume_directory,
	                   volume_job_name(&volume, to_slice(order->job_name)), volume.name,
	                   volume_task(&volume, order->task));
}

static bool has_writer(const struct allocations *allocations, struct slice job, uint32_t index)
{
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (task->supervised != NULL && task->order->task == index && task_has_volumes_of(task, job))
			return true;
	}
	return false;
}

static bool runs_with(const struct task *task, struct slice shared_volume)
{
	for (uint32_t i = 0; task->supervised != NULL && i < task->order->n_volumes; i++) {
		if (task_volume(task->order, i).shared && slice_equal(task_volume(task->order, i).name, shared_volume))
			return true;
	}
	return false;
}

bool allocations_use_volume(const struct allocations *allocations, struct slice job, struct slice name, uint32_t index)
{
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (slice_is(job, SHARED_VOLUME_JOB) && runs_with(task, name))
			return true;
	}
	return has_writer(allocations, job, index);
}

static void try_again(void *context)
{
	task_files_moved(context, NULL);
}

/* Tasks outlive their daemon, so one from before a rebuild or restore may still run, unknown to this data directory. */
pid_t allocations_stray_writer(const struct allocations *allocations, const char *path, pid_t likely)
{
	struct volume_record record;
	size_t size = strlen(allocations->directory);
	volume_record_read(path, &record);
	bool own = record.member == allocations->options.member &&
	           strncmp(record.writer, allocations->directory, size) == 0 && record.writer[size] == '/';
	return own || record.writer[0] == '\0' ? 0 : strays_find(record.writer, likely);
}

/* A task can already be running on an earlier state if its machine was rolled back together with its memory. */
void task_volumes_expect(struct task *task, const Clusterd__Wire__TaskOrder *order)
{
	task_host_paths_expect(task, order);
	if (task->volumes == NULL && order->n_volumes > 0) {
		task->volumes = arena_alloc(&task->arena, order->n_volumes * sizeof *task->volumes);
		for (; task->volume_count < order->n_volumes; task->volume_count++) {
			char *path = task_volume_path(task, order, task->volume_count);
			task->volumes[task->volume_count].path = arena_string(&task->arena, slice_of(path));
			mem_free(path);
		}
	}
	if (task->holds_order)
		task->order->created_volumes = order->created_volumes;
	for (uint32_t i = 0; i < task->volume_count; i++) {
		struct used_volume *volume = &task->volumes[i];
		const uint64_t *stamps = order->volume_versions;
		volume->expected = 2 * i + 1 < order->n_volume_versions
		                           ? (struct volume_version){stamps[2 * (size_t)i], stamps[2 * (size_t)i + 1]}
		                           : (struct volume_version){0};
		if (task->supervised != NULL && volume->expected.id == 0) { /* it has run since an older release */
			volume_note_use(volume->path, volume->expected);
			allocations_volumes_changed(task->allocations, false);
		} else if (task->state == TASK_RUNNING &&
		           volume_check(volume->path, volume->expected) == VOLUME_BEHIND) {
			task_stop_because(task, "volume", "its disk has been rolled back");
		}
	}
}

void task_volumes_release(const struct task *task)
{
	for (uint32_t i = 0; i < task->volume_count; i++) {
		volume_note_use(task->volumes[i].path, task->volumes[i].expected);
		allocations_volumes_changed(task->allocations, false);
	}
}

/* A new volume takes over the directory that `volume forget` has left, but no copy that was outdated before that.
 * Returns false if such a copy is still in its place. */
static bool set_aside_superseded(const struct task *task, uint32_t index)
{
	const struct job_volume volume = task_volume(task->order, index);
	const char *path = task->volumes[index].path;
	struct slice job = volume_job_name(&volume, to_slice(task->order->job_name));
	struct buffer aside = BUFFER_EMPTY;
	struct volume_record record;
	struct error error;
	volume_record_read(path, &record);
	if (!record.superseded || !volume_exists(path))
		return true;
	bool done = !volume_is_held(path) && !volume_is_mount_point(path) &&
	            volume_set_aside(path, record.member, &aside, &error) == 0;
	if (done) {
		volume_record_remove(path);
		log_write(LOG_WARNING, "jobs",
		          "%s was outdated, and is set aside; to use it, stop the job and run `clusterctl volume adopt "
		          "%.*s %.*s --task %u --from %s`",
		          path, SLICE_ARGS(job), SLICE_ARGS(volume.name), volume_task(&volume, task->order->task),
		          buffer_string(&aside));
	}
	buffer_finish(&aside);
	return done;
}

static enum task_wait find_wait(struct task *task, const struct used_volume *volume, bool created)
{
	const char *path = volume->path;
	enum volume_verdict verdict = created ? volume_check(path, volume->expected) : VOLUME_CURRENT;
	if (verdict == VOLUME_MISSING)
		return TASK_WAIT_VOLUME_MISSING;
	if (verdict != VOLUME_CURRENT)
		return verdict == VOLUME_OUTDATED ? TASK_WAIT_VOLUME_OUTDATED : TASK_WAIT_VOLUME_IN_DOUBT;
	if (volume_is_held(path))
		return TASK_WAIT_VOLUME_EXPORTED;
	task->stray = allocations_stray_writer(task->allocations, path, task->stray);
	return task->stray != 0 ? TASK_WAIT_VOLUME_STRAY : TASK_WAIT_NONE;
}

static void describe_wait(struct task *task, const char *path)
{
	static const char *const texts[TASK_WAITS] = {
		[TASK_WAIT_VOLUME_MISSING] = ALLOCATION_VOLUME_MISSING,
		[TASK_WAIT_VOLUME_OUTDATED] = ALLOCATION_VOLUME_OUTDATED,
		[TASK_WAIT_VOLUME_EXPORTED] = ALLOCATION_VOLUME_EXPORTED,
		[TASK_WAIT_VOLUME_IN_DOUBT] = ALLOCATION_VOLUME_IN_DOUBT,
		[TASK_WAIT_HOST_PATH] = ALLOCATION_HOST_PATH,
	};
	if (task->report.wait == TASK_WAIT_VOLUME_STRAY)
		snprintf(task->text, sizeof task->text, ALLOCATION_VOLUME_STRAY "%.250s; stop the process %d", path,
		         (int)task->stray);
	else if (task->report.wait != TASK_WAIT_NONE)
		snprintf(task->text, sizeof task->text, "%s%s", texts[task->report.wait], path);
}

/* The reason reaches the leader with the task's next report. */
static bool is_unavailable(struct task *task, const Clusterd__Wire__TaskOrder *order)
{
	char before[sizeof task->text];
	memcpy(before, task->text, sizeof before);
	task->text[0] = '\0';
	char *pause = task_pause_path(task->allocations->options.volume_directory, order->job);
	task->report.wait = volume_is_held(pause) ? TASK_WAIT_VOLUME_EXPORTED : TASK_WAIT_NONE;
	describe_wait(task, "that is a path of the host");
	mem_free(pause);
	const char *absent = task_host_paths_check(task);
	if (absent != NULL) {
		task->report.wait = TASK_WAIT_HOST_PATH;
		describe_wait(task, absent);
	}
	for (uint32_t i = 0; i < order->n_volumes && task->report.wait == TASK_WAIT_NONE; i++) {
		const char *path = task->volumes[i].path;
		struct slice import = task_volume(order, i).import;
		bool created = (order->created_volumes >> i & 1) != 0;
		bool superseded = !created && !set_aside_superseded(task, i);
		/* An upload that went to another node must not be replaced by an empty directory. */
		bool lacks_upload = import.size != 0 && !volume_exists(path) &&
		                    volume_import_find(path, import) == IMPORT_ABSENT;
		task->report.wait = find_wait(task, &task->volumes[i], created || superseded || lacks_upload);
		describe_wait(task, path);
	}
	if (task->report.wait != TASK_WAIT_NONE && strcmp(task->text, before) != 0) {
		log_write(LOG_WARNING, "jobs", "task %u of job %.*s is %s", order->task,
		          SLICE_ARGS(to_slice(order->job_name)), task->text);
		allocations_volumes_changed(task->allocations, false);
	}
	return task->report.wait != TASK_WAIT_NONE;
}

/* Activates the upload that any starting task names for a volume, so that an old version which restarts cannot keep a
 * new one waiting. Returns false if running tasks must exit first. */
static bool activate_import(struct allocations *allocations, struct slice name, const char *path)
{
	struct slice import = SLICE("");
	bool is_used = false;
	for (const struct task *task = allocations->tasks; task != NULL; task = task->hh.next) {
		for (uint32_t i = 0; task_is_held(task) && i < task->order->n_volumes; i++) {
			const struct job_volume volume = task_volume(task->order, i);
			if (volume.import.size != 0 && slice_equal(volume.name, name) &&
			    volume_import_find(path, volume.import) >= IMPORT_UPLOADED)
				import = volume.import;
		}
	}
	if (import.size == 0)
		return true;
	bool syncs = volume_import_find(path, import) == IMPORT_UPLOADED_SYNC;
	for (struct task *task = allocations->tasks; task != NULL && syncs; task = task->hh.next) {
		is_used = is_used || runs_with(task, name);
		if (runs_with(task, name))
			task_stop_for_copy(task);
	}
	if (!is_used)
		volume_import_activate(path, import);
	return !is_used;
}

static bool activate_imports(struct task *task, const Clusterd__Wire__TaskOrder *order)
{
	bool ready = true;
	for (uint32_t i = 0; i < order->n_volumes; i++) {
		const char *path = task->volumes[i].path;
		if (task_volume(order, i).shared &&
		    !activate_import(task->allocations, task_volume(order, i).name, path))
			ready = false;
	}
	return ready;
}

bool task_volumes_wait(struct task *task)
{
	struct allocations *allocations = task->allocations;
	const Clusterd__Wire__TaskOrder *order = task->order;
	if (order->n_volumes + order->isolation->n_mounts + order->isolation->n_writable == 0 ||
	    (!has_writer(allocations, to_slice(order->job_name), order->task) && !is_unavailable(task, order) &&
	     activate_imports(task, order)))
		return false;
	task_starts_done(allocations->starts, &task->start);
	if (task->again == NULL)
		task->again = loop_timer_create(allocations->loop, try_again, task);
	loop_timer_set(task->again, loop_now(allocations->loop) + RETRY_MS);
	return true;
}

/* A new volume gets a new id, also in a directory that remains from an earlier one. A full disk must not keep the task
 * from starting, because it may be what can make room. */
static void record_start(const struct task *task, const struct used_volume *volume, bool is_new)
{
	struct volume_record record = {.member = task->allocations->options.member};
	struct error error;
	snprintf(record.writer, sizeof record.writer, "%s", task->directory);
	if (volume_record_write(volume->path, &record, &error) != 0 ||
	    (is_new && volume_renew(volume->path, &(struct volume_stamp){0}, &error) != 0))
		log_write(LOG_WARNING, "jobs", "%s", error.text);
	volume_note_use(volume->path, volume->expected);
	allocations_volumes_changed(task->allocations, is_new);
}

static int link_volume(const char *volume, const char *work, struct slice path, struct error *error)
{
	char *name = mem_format("%s/%.*s", work, SLICE_ARGS(path));
	for (char *slash = strchr(name + strlen(work) + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		mkdir(name, 0755); /* if this fails, so does the link */
		*slash = '/';
	}
	int code = symlink(volume, name) == 0 ? 0
	                                      : error_set(error, ERR_IO, "cannot create %s: %s", name, strerror(errno));
	mem_free(name);
	return code;
}

/* The volume of an image may be open to everybody, so the directory above it keeps the host's users out. A task without a
 * sandbox has to pass through that directory. */
static void guard_volume(const struct task *task, const char *volume)
{
	struct stat status;
	char *parent = mem_format("%.*s", (int)(strrchr(volume, '/') - volume), volume);
	bool found = stat(parent, &status) == 0;
	if (found && task->record.image.len != 0)
		chmod(parent, status.st_mode & 07700);
	else if (found && !task->record.sandbox)
		chmod(parent, (status.st_mode & 07777) | S_IXGRP | S_IXOTH);
	mem_free(parent);
}

int task_volumes_install(const struct task *task, const char *work, struct error *error)
{
	const Clusterd__Wire__TaskOrder *order = task->order;
	int code = 0;
	assert(order->n_volumes == 0 ||
	       !has_writer(task->allocations, to_slice(order->job_name), order->task)); /* invariant 118v */
	for (uint32_t i = 0; i < order->n_volumes && code == 0; i++) {
		const char *path = task->volumes[i].path;
		const struct job_volume volume = task_volume(order, i);
		bool is_new = (order->created_volumes >> i & 1) == 0;
		if (is_new && (code = volume_create(path, error)) != 0)
			error_prefix(error, "no volume in the node's volume-dir");
		if (code == 0) {
			bool is_first = !volume.shared ||
			                !allocations_use_volume(task->allocations, SLICE(SHARED_VOLUME_JOB),
			                                        volume.name, 0);
			record_start(task, &task->volumes[i], is_new && is_first);
			guard_volume(task, path);
		}
		if (code == 0 && !task->record.sandbox)
			code = link_volume(path, work, volume.path, error);
	}
	if (code == 0)
		task_volumes_record_identity(task);
	return code;
}

void task_volumes_describe(const struct task *task, struct isolation_request *request, struct arena *arena)
{
	const Clusterd__Wire__TaskOrder *order = task->order;
	struct slice *sources = arena_alloc(arena, (order->n_volumes + 1) * sizeof *sources);
	struct slice *targets = arena_alloc(arena, (order->n_volumes + 1) * sizeof *targets);
	struct slice *seeds = arena_alloc(arena, (order->n_volumes + 1) * sizeof *seeds);
	struct slice *subpaths = arena_alloc(arena, (order->n_volumes + 1) * sizeof *subpaths);
	for (uint32_t i = 0; i < order->n_volumes; i++) {
		struct slice path = task_volume(order, i).path;
		char *relative = mem_format("%s/work/%.*s", task->directory, SLICE_ARGS(path));
		char *source = task_volume_path(task, order, i);
		sources[i] = slice_of(arena_string(arena, slice_of(source)));
		targets[i] = path.data[0] == '/' ? path : slice_of(arena_string(arena, slice_of(relative)));
		seeds[i] = task_volume(order, i).seed;
		subpaths[i] = task_volume(order, i).subpath;
		mem_free(relative);
		mem_free(source);
	}
	request->shared_volumes = order->shared_volumes;
	request->read_only_volumes = order->read_only_volumes;
	request->copied_volumes = order->copied_volumes;
	request->volume_sources = (struct isolation_paths){sources, (uint32_t)order->n_volumes};
	request->volume_seeds = (struct isolation_paths){seeds, (uint32_t)order->n_volumes};
	request->volume_subpaths = (struct isolation_paths){subpaths, (uint32_t)order->n_volumes};
	request->volume_targets = (struct isolation_paths){targets, (uint32_t)order->n_volumes};
}
