/* Checks the setting `mounts` of a job. Whether a path of the host may be used is decided by the node. */
#include "workflow/check/check_settings.h"

#define EXAMPLE "{host: \"/srv/media\"}, {file: \"app.conf\"}, {volume: \"data\"} or {tmpfs: 64MiB}"

static bool lies_in(struct slice path, struct slice directory)
{
	return path.size >= directory.size && memcmp(path.data, directory.data, directory.size) == 0 &&
	       (path.size == directory.size || path.data[directory.size] == '/');
}

static bool is_target(struct slice path)
{
	struct slice own = SLICE("/.clusterd-");
	return path.size > 1 && isolation_path_is_valid(path) && !lies_in(path, SLICE("/proc")) &&
	       !slice_is(path, "/dev") && !(path.size >= own.size && memcmp(path.data, own.data, own.size) == 0);
}

bool container_mount_is_valid(const struct container_mount *mount)
{
	if (mount->from == MOUNT_FROM_HOST)
		return is_target(mount->target) && isolation_path_is_valid(mount->source);
	if (mount->from == MOUNT_FROM_FILES)
		return is_target(mount->target) && mount->source.size > 0 && check_path_fault(mount->source) == NULL;
	return mount->from == MOUNT_FROM_MEMORY && is_target(mount->target) && mount->size > 0 && !mount->read_only;
}

void check_host_path(const struct setting_context *context, struct span span, struct slice path, bool may_be_proc)
{
	if (context->checker->is_strict && (slice_is(path, "/dev") || (lies_in(path, SLICE("/proc")) && !may_be_proc)))
		check_mistake(
			context->checker, span,
			"no node can give a task this path, because a sandbox has its own /dev and /proc; name a "
			"single device, or mount /proc read-only at another path of an image, such as /host/proc");
}

static bool is_shipped(const struct job_settings *job, struct slice path)
{
	for (uint32_t i = 0; i < job->file_count; i++) {
		if (lies_in(job->files[i].path, path))
			return true;
	}
	return false;
}

static void take_source(struct setting_context *context, const struct syntax_entry *entry,
                        struct container_mount *mount)
{
	if (mount->from == MOUNT_FROM_MEMORY) {
		const struct syntax_setting size = {.key = entry->key, .value = entry->value};
		size_t errors = context->checker->diagnostics->error_count;
		setting_bytes(context, &size, NULL, &mount->size);
		if (mount->size == 0 && context->checker->diagnostics->error_count == errors)
			setting_refuse(context, &entry->key, entry->value, "a size of at least a MiB");
		return;
	}
	if (!setting_text(context, &entry->key, entry->value, "a path in quotes", &mount->source))
		return;
	while (mount->source.size > 1 && mount->source.data[mount->source.size - 1] == '/')
		mount->source.size--;
	if (mount->from == MOUNT_FROM_HOST && !isolation_path_is_valid(mount->source))
		setting_refuse(context, &entry->key, entry->value,
		               "an absolute path below /, without `.`, `..` or `//`");
	if (mount->from == MOUNT_FROM_FILES && !is_shipped(context->definition->job, mount->source))
		setting_refuse(context, &entry->key, entry->value, "a file or directory that is in `files`");
}

static bool names_volume(const struct syntax_value *value)
{
	for (uint32_t i = 0; value->kind == SYNTAX_VALUE_OBJECT && i < value->entry_count; i++) {
		if (slice_is(value->entries[i].key.text, "volume"))
			return true;
	}
	return false;
}

static void take_seed(const struct setting_context *context, const struct syntax_entry *entry,
                      struct job_volume *volume)
{
	static const char expected[] = "a file or directory that is in `files`";
	job_need_image(context, &entry->key);
	if (setting_text(context, &entry->key, entry->value, expected, &volume->seed) &&
	    (check_path_fault(volume->seed) != NULL || !is_shipped(context->definition->job, volume->seed)))
		setting_refuse(context, &entry->key, entry->value, expected);
}

/* An empty `import` says that the volume has had none yet. */
static void take_import_or_path(const struct setting_context *context, const struct syntax_entry *entry,
                                struct job_volume *volume)
{
	bool is_path = slice_is(entry->key.text, "path");
	struct slice *text = is_path ? &volume->subpath : &volume->import;
	const char *expected = is_path ? "a relative path in quotes, without empty, `.` or `..` parts"
	                               : "a name of up to 63 letters, digits, `_` and `-`, in quotes";
	check_needs_version(context->checker, FEATURE_VOLUME_IMPORTS, entry->key.span, is_path ? "`path`" : "`import`");
	volume->has_import = volume->has_import || !is_path;
	if (setting_text(context, &entry->key, entry->value, expected, text) &&
	    (is_path ? text->size == 0 || check_path_fault(*text) != NULL
	             : text->size != 0 && !volume_import_is_valid(*text)))
		setting_refuse(context, &entry->key, entry->value, expected);
}

static void take_volume(const struct setting_context *context, const struct syntax_entry *entry, struct slice target)
{
	static const char expected[] = "a name of up to 128 letters, digits, `_` and `-`, in quotes";
	struct job_volume volume = {.path = target};
	for (uint32_t i = 0; i < entry->value->entry_count; i++) {
		const struct syntax_name *key = &entry->value->entries[i].key;
		const struct syntax_value *value = entry->value->entries[i].value;
		bool *flag = slice_is(key->text, "shared")      ? &volume.shared
		             : slice_is(key->text, "read_only") ? &volume.read_only
		             : slice_is(key->text, "copy")      ? &volume.copy
		                                                : NULL;
		if (flag != NULL)
			*flag = setting_switch(context, key, value);
		else if (slice_is(key->text, "file"))
			take_seed(context, &entry->value->entries[i], &volume);
		else if (slice_is(key->text, "import") || slice_is(key->text, "path"))
			take_import_or_path(context, &entry->value->entries[i], &volume);
		else if (!slice_is(key->text, "volume"))
			diagnostics_error(context->checker->diagnostics, key->span,
			                  "the mount of a volume has %s and read_only, but no `%.*s`",
			                  context->checker->version < FEATURE_VOLUME_IMPORTS
			                          ? "shared, copy, file"
			                          : "shared, copy, file, import, path",
			                  SLICE_ARGS(key->text));
		else if (setting_text(context, key, value, expected, &volume.name) &&
		         !volume_name_is_valid(volume.name))
			setting_refuse(context, key, value, expected);
		if (flag == &volume.copy)
			job_need_image(context, key);
	}
	if (volume.copy && volume.seed.size != 0)
		diagnostics_error(context->checker->diagnostics, entry->value->span,
		                  "a volume starts with either the image's files or a `file`, not both");
	if ((volume.has_import || volume.subpath.size != 0) && (volume.copy || volume.seed.size != 0 || !volume.shared))
		diagnostics_error(context->checker->diagnostics, entry->value->span,
		                  "`import` and `path` need a shared volume without `copy` or `file`");
	job_mount_volume(context, entry->key.span, &volume);
}

static void take_mount(struct setting_context *context, const struct syntax_entry *entry, struct container_mount *mount)
{
	static const char *const sources[] = {"host", "file", "tmpfs"}; /* by enum mount_from */
	struct diagnostics *diagnostics = context->checker->diagnostics;
	const struct syntax_value *value = entry->value;
	uint32_t found = 0;
	for (uint32_t i = 0; value->kind == SYNTAX_VALUE_OBJECT && i < value->entry_count; i++) {
		const struct syntax_entry *member = &value->entries[i];
		uint32_t from = 0;
		while (from <= MOUNT_FROM_MEMORY && !slice_is(member->key.text, sources[from]))
			from++;
		if (from <= MOUNT_FROM_MEMORY) {
			mount->from = (enum mount_from)from;
			take_source(context, member, mount);
			found++;
		} else if (slice_is(member->key.text, "read_only")) {
			mount->read_only = setting_switch(context, &member->key, member->value);
		} else if (slice_is(member->key.text, "create")) {
			mount->create = setting_switch(context, &member->key, member->value);
		} else {
			diagnostics_error(diagnostics, member->key.span,
			                  "a mount has host, file, volume or tmpfs, and read_only, but no `%.*s`",
			                  SLICE_ARGS(member->key.text));
		}
	}
	if (found != 1)
		diagnostics_error(diagnostics, value->span, "a mount needs one source: " EXAMPLE);
	else if (mount->create && mount->from != MOUNT_FROM_HOST)
		diagnostics_error(diagnostics, value->span, "only a path of the `host` can have `create`");
	else if (mount->from == MOUNT_FROM_MEMORY && mount->read_only)
		diagnostics_error(diagnostics, value->span, "a tmpfs cannot be read-only");
	else if (mount->from == MOUNT_FROM_HOST)
		check_host_path(context, value->span, mount->source, mount->read_only);
}

static const char *target_fault(const struct job_settings *job, struct slice target)
{
	if (!is_target(target))
		return "a mount needs an absolute path without `.`, `..` or `//`, other than /, /dev and /proc";
	for (uint32_t i = 0; i < job->volume_count; i++) {
		if (slice_equal(job->volumes[i].path, target))
			return "this is also the path of a volume";
	}
	for (uint32_t i = 0; i < job->templates.count; i++) {
		if (lies_in(job->templates.all[i].path, target))
			return "this mount would hide a template";
	}
	return NULL;
}

void job_mounts(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	struct container_settings *container = &job->isolation.container;
	const struct syntax_value *value = setting->value;
	if (!job_container_object(context, setting, "an object such as {\"/media\": {host: \"/srv/media\"}}",
	                          CONTAINER_MOUNTS_MAX))
		return;
	container->mounts = arena_alloc(&context->checker->unit->arena, value->entry_count * sizeof *container->mounts);
	for (uint32_t i = 0; i < value->entry_count; i++) {
		const struct syntax_entry *entry = &value->entries[i];
		struct slice target = unit_keep(context->checker->unit, entry->key.text);
		if (target_fault(job, target) != NULL)
			diagnostics_error(context->checker->diagnostics, entry->key.span, "%s",
			                  target_fault(job, target));
		if (names_volume(entry->value)) {
			take_volume(context, entry, target);
			continue;
		}
		struct container_mount *mount = &container->mounts[container->mount_count++];
		mount->target = target;
		take_mount(context, entry, mount);
		/* An old and a new task would write to the same files. */
		if (mount->from == MOUNT_FROM_HOST && !mount->read_only &&
		    job->update.stop_first == JOB_STOP_FIRST_UNSET)
			job->update.stop_first = JOB_STOP_FIRST_ON;
	}
	if (container->mount_count > 0) /* volumes only need a sandbox */
		job_need_image(context, &setting->key);
}
