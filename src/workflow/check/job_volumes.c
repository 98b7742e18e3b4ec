/* Checks the setting `volumes` of a job, and refuses the settings under which two tasks would share a volume. */
#include "workflow/check/check_settings.h"

static bool lies_in(struct slice path, struct slice directory)
{
	return path.size >= directory.size && memcmp(path.data, directory.data, directory.size) == 0 &&
	       (path.size == directory.size || path.data[directory.size] == '/');
}

bool volume_name_is_valid(struct slice name)
{
	for (size_t i = 0; i < name.size; i++) {
		char c = name.data[i];
		if (!(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z') && !(c >= '0' && c <= '9') && c != '_' &&
		    c != '-')
			return false;
	}
	return name.size > 0 && name.size <= VOLUME_NAME_SIZE_MAX;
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
	job->volumes[job->volume_count++] = (struct job_volume){unit_keep(context->checker->unit, entry->key.text),
	                                                        path};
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

void job_volumes(struct setting_context *context, const struct syntax_setting *setting)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct job_settings *job = context->definition->job;
	const struct syntax_value *value = setting->value;
	if (value->kind != SYNTAX_VALUE_OBJECT) {
		setting_refuse(context, &setting->key, value, "an object such as {data: \"/var/lib/data\"}");
		return;
	}
	if (value->entry_count == 0 ||
	    !setting_fits(context, &setting->key, value, value->entry_count, JOB_VOLUMES_MAX))
		return;
	if (conflict(job) != NULL)
		diagnostics_error(diagnostics, setting->key.span, "this job cannot have `volumes`: %s", conflict(job));
	if (job->count > JOB_VOLUME_TASKS_MAX)
		diagnostics_error(diagnostics, setting->key.span, "a job with `volumes` can have at most %u tasks",
		                  JOB_VOLUME_TASKS_MAX);
	if (!volume_name_is_valid(context->declared->syntax->name.text))
		diagnostics_error(diagnostics, setting->key.span,
		                  "the name of a job with `volumes` has up to %u letters, digits, `_` and `-`",
		                  VOLUME_NAME_SIZE_MAX);
	job->volumes = arena_alloc(&context->checker->unit->arena, value->entry_count * sizeof *job->volumes);
	for (uint32_t i = 0; i < value->entry_count; i++)
		take_volume(context, &value->entries[i]);
	job->update.stop_first = JOB_STOP_FIRST_ON;
	job_avoid_nodes_before_0_3(context);
}
