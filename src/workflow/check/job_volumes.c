/* Checks the volumes of a job, and refuses the settings under which a task could not stay with its own. */
#include "workflow/check/check_settings.h"

static bool lies_in(struct slice path, struct slice directory)
{
	return path.size >= directory.size && memcmp(path.data, directory.data, directory.size) == 0 &&
	       (path.size == directory.size || path.data[directory.size] == '/');
}

bool volume_name_is_valid(struct slice name)
{
	name = name_short(name);
	for (size_t i = 0; i < name.size; i++) {
		char c = name.data[i];
		if (!(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z') && !(c >= '0' && c <= '9') && c != '_' &&
		    c != '-')
			return false;
	}
	return name.size > 0 && name.size <= VOLUME_NAME_SIZE_MAX;
}

bool volume_import_is_valid(struct slice name)
{
	return volume_name_is_valid(name) && name_prefix(name).size == 0 && name.size <= VOLUME_IMPORT_SIZE_MAX;
}

bool volume_path_is_valid(struct slice path)
{
	if (path.size > 0 && path.data[0] == '/')
		return path.size > 1 && isolation_path_is_valid(path);
	return path.size > 0 && check_path_fault(path) == NULL;
}

static const char *path_fault(const struct setting_context *context, struct slice path)
{
	const struct job_settings *job = context->definition->job;
	if (!volume_path_is_valid(path))
		return "a volume needs the path of a directory, without empty, `.` or `..` parts";
	if (path.data[0] == '/' && job->isolation.sandbox == SANDBOX_OFF)
		return "without a sandbox, the path of a volume must be relative to the working directory";
	if (path.data[0] != '/' && settings_get(context, "image") != NULL)
		return "in an image, the path of a volume must be absolute";
	for (uint32_t i = 0; i < job->volume_count; i++) {
		if (lies_in(path, job->volumes[i].path) || lies_in(job->volumes[i].path, path))
			return "a volume cannot lie in another volume";
	}
	for (uint32_t i = 0; i < job->file_count; i++) {
		if (lies_in(job->files[i].path, path) || lies_in(path, job->files[i].path))
			return "this path is also used by `files`";
	}
	return NULL;
}

static void warn_if_hiding(const struct setting_context *context, struct span place, struct slice path)
{
	const struct isolation_settings *isolation = &context->definition->job->isolation;
	for (uint32_t i = 0; i < isolation->read_only_count + isolation->writable_count; i++) {
		bool writable = i >= isolation->read_only_count;
		if (context->checker->version >= FEATURE_CONTAINERS &&
		    slice_equal(path, writable ? isolation->writable[i - isolation->read_only_count]
		                               : isolation->read_only[i]))
			diagnostics_warning(
				context->checker->diagnostics, place,
				"this volume hides the `%s` path %.*s, so the task does not see the host's files there",
				writable ? "writable" : "read_only", SLICE_ARGS(path));
	}
}

static void take_volume(const struct setting_context *context, const struct syntax_entry *entry)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct job_settings *job = context->definition->job;
	struct slice path;
	if (!volume_name_is_valid(entry->key.text)) {
		diagnostics_error(diagnostics, entry->key.span,
		                  "the name of a volume has up to %u letters, digits, `_` and `-`",
		                  VOLUME_NAME_SIZE_MAX);
		return;
	}
	if (!setting_text(context, &entry->key, entry->value, "a path in quotes", &path))
		return;
	if (path_fault(context, path) != NULL) {
		diagnostics_error(diagnostics, entry->value->span, "%s", path_fault(context, path));
		return;
	}
	if (path.data[0] == '/')
		job->isolation.sandbox = SANDBOX_ON;
	warn_if_hiding(context, entry->value->span, path);
	job->volumes[job->volume_count++] = (struct job_volume){
		.name = unit_keep(context->checker->unit, entry->key.text), .path = path};
}

static const char *conflict(const struct job_settings *job)
{
	if (job->type == JOB_SYSTEM)
		return "the tasks of a system job have no fixed numbers; use `writable` for a directory on each node";
	if (job->group)
		return "the tasks of a group are placed together, and cannot each wait for a node";
	if (job->placement == JOB_RANDOM)
		return "a task stays with its volume, so its placement cannot be `random`";
	if (job->update.canary > 0)
		return "a `canary` would share the volume with the task that it replaces";
	if (job->update.stop_first == JOB_STOP_FIRST_OFF)
		return "with `stop_first: false`, two tasks would share a volume";
	if (job->type == JOB_PERIODIC && job->overlap == JOB_OVERLAP_ALLOW)
		return "with `overlap = allow`, two runs would share a volume";
	return NULL;
}

/* Before the first volume of a job is added. */
static void begin_volumes(const struct setting_context *context, struct span place)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct job_settings *job = context->definition->job;
	if (conflict(job) != NULL)
		diagnostics_error(diagnostics, place, "this job cannot have `volumes`: %s", conflict(job));
	if (job->count > JOB_VOLUME_TASKS_MAX)
		diagnostics_error(diagnostics, place, "a job with `volumes` can have at most %u tasks",
		                  JOB_VOLUME_TASKS_MAX);
	if (!volume_name_is_valid(context->declared->syntax->name.text))
		diagnostics_error(diagnostics, place,
		                  "the name of a job with `volumes` has up to %u letters, digits, `_` and `-`",
		                  VOLUME_NAME_SIZE_MAX);
	job->volumes = arena_alloc(&context->checker->unit->arena, JOB_VOLUMES_MAX * sizeof *job->volumes);
	job->update.stop_first = JOB_STOP_FIRST_ON;
}

void job_volumes(struct setting_context *context, const struct syntax_setting *setting)
{
	const struct syntax_value *value = setting->value;
	if (value->kind != SYNTAX_VALUE_OBJECT) {
		setting_refuse(context, &setting->key, value, "an object such as {data: \"/var/lib/data\"}");
		return;
	}
	if (value->entry_count == 0 ||
	    !setting_fits(context, &setting->key, value, value->entry_count, JOB_VOLUMES_MAX))
		return;
	begin_volumes(context, setting->key.span);
	for (uint32_t i = 0; i < value->entry_count; i++)
		take_volume(context, &value->entries[i]);
}

void job_mount_volume(const struct setting_context *context, struct span place, const struct job_volume *volume)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct job_settings *job = context->definition->job;
	if (job->volumes == NULL)
		begin_volumes(context, place);
	for (uint32_t i = 0; i < job->volume_count; i++) {
		if (slice_equal(job->volumes[i].name, volume->name) && job->volumes[i].shared != volume->shared)
			diagnostics_error(diagnostics, place,
			                  "the job has both a shared volume `%.*s` and one of its own",
			                  SLICE_ARGS(volume->name));
	}
	if (job->isolation.sandbox == SANDBOX_OFF)
		diagnostics_error(diagnostics, place, "a mount needs `sandbox = true`");
	if (job->volume_count == JOB_VOLUMES_MAX) {
		diagnostics_error(diagnostics, place, "a job can mount at most %u volumes", JOB_VOLUMES_MAX);
		return;
	}
	warn_if_hiding(context, place, volume->path);
	job->isolation.sandbox = SANDBOX_ON;
	job->volumes[job->volume_count++] = *volume;
}
