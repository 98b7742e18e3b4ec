/* Checks the setting `backup`, which says how each volume of a job is saved. Only `clusterctl backup` acts on it, so it
 * is kept as the JSON text that the table job_setting shows: {"VOLUME": {"method": …, "exec": […], "file": …}}.
 * A key that starts with a slash is the `host` path of a mount, or a `writable` path. */
#include "base/json_writer.h"
#include "workflow/check/check_settings.h"

#define WORDS_MAX 256
#define FILE_NAME_MAX 100

enum { METHOD_STOP, METHOD_LIVE, METHOD_SKIP };

static bool is_file_name(struct slice name)
{
	return name.size > 0 && name.size <= FILE_NAME_MAX && memchr(name.data, '/', name.size) == NULL &&
	       !slice_is(name, ".") && !slice_is(name, "..");
}

static bool is_own_volume(const struct job_settings *job, struct slice name)
{
	for (uint32_t i = 0; i < job->volume_count; i++) {
		if (slice_equal(job->volumes[i].name, name))
			return !job->volumes[i].shared;
	}
	return false;
}

static void take_command(const struct setting_context *context, const struct syntax_entry *volume,
                         struct json_writer *json)
{
	static const char file[] = "the name of a file of up to 100 bytes, without a directory";
	bool has_exec = false;
	json_write_string(json, "method", "command");
	for (uint32_t i = 0; i < volume->value->entry_count; i++) {
		const struct syntax_entry *entry = &volume->value->entries[i];
		struct slice *words;
		struct slice name;
		uint32_t count = 0;
		if (slice_is(entry->key.text, "exec")) {
			if (!setting_texts(context, &entry->key, entry->value, "a list of words in quotes", WORDS_MAX,
			                   &words, &count))
				return;
			has_exec = count > 0;
			json_begin_array(json, "exec");
			for (uint32_t k = 0; k < count; k++)
				json_write_slice(json, NULL, words[k]);
			json_end_array(json);
		} else if (slice_is(entry->key.text, "any_replica") && context->checker->version >= FEATURE_REPLICAS) {
			json_write_bool(json, "any_replica", setting_switch(context, &entry->key, entry->value));
			if (!is_own_volume(context->definition->job, volume->key.text))
				diagnostics_error(context->checker->diagnostics, entry->key.span,
				                  "`any_replica` needs a volume of which each task has its own");
		} else if (!slice_is(entry->key.text, "file")) {
			diagnostics_error(context->checker->diagnostics, entry->key.span,
			                  context->checker->version < FEATURE_REPLICAS
			                          ? "a backup command has exec and file, not `%.*s`"
			                          : "a backup command has exec, file and any_replica, not `%.*s`",
			                  SLICE_ARGS(entry->key.text));
		} else if (setting_text(context, &entry->key, entry->value, file, &name)) {
			if (!is_file_name(name))
				setting_refuse(context, &entry->key, entry->value, file);
			json_write_slice(json, "file", name);
		}
	}
	if (!has_exec)
		setting_refuse(context, &volume->key, volume->value, "a command, as in {exec: [\"./dump\"]}");
}

static bool mounts_only_a_part(const struct job_settings *job, struct slice name)
{
	bool part = false;
	for (const struct job_volume *volume = job->volumes; volume < job->volumes + job->volume_count; volume++) {
		if (!slice_equal(volume->name, name))
			continue;
		if (volume->subpath.size == 0)
			return false;
		part = true;
	}
	return part;
}

static bool is_host_path(const struct setting_context *context, const struct syntax_name *key)
{
	const struct isolation_settings *isolation = &context->definition->job->isolation;
	const struct container_mount *mounts = isolation->container.mounts;
	bool found = false;
	for (uint32_t i = 0; i < isolation->container.mount_count; i++)
		found = found || (mounts[i].from == MOUNT_FROM_HOST && slice_equal(mounts[i].source, key->text));
	for (uint32_t i = 0; i < isolation->writable_count; i++)
		found = found || slice_equal(isolation->writable[i], key->text);
	if (found)
		check_needs_version(context->checker, FEATURE_VOLUME_IMPORTS, key->span, "a host path in `backup`");
	return found;
}

static void take_volume(const struct setting_context *context, const struct syntax_entry *entry,
                        struct json_writer *json)
{
	static const char *const methods[] = {"stop", "live", "skip", NULL};
	const struct job_settings *job = context->definition->job;
	struct diagnostics *diagnostics = context->checker->diagnostics;
	uint32_t index = 0;
	uint32_t method;
	while (index < job->volume_count && !slice_equal(job->volumes[index].name, entry->key.text))
		index++;
	if (index == job->volume_count && !is_host_path(context, &entry->key)) {
		diagnostics_error(diagnostics, entry->key.span, "the job has no volume `%.*s`",
		                  SLICE_ARGS(entry->key.text));
	} else if (entry->value->kind == SYNTAX_VALUE_OBJECT) {
		if (mounts_only_a_part(job, entry->key.text))
			diagnostics_error(diagnostics, entry->key.span,
			                  "a command's output replaces the whole volume, but the job mounts only a "
			                  "`path` of it; use `stop` or `live`, or give that part its own volume");
		take_command(context, entry, json);
	} else if (setting_choice(context, &entry->key, entry->value, methods, &method)) {
		if (method == METHOD_STOP && (job->type != JOB_SERVICE || job->retries != JOB_UNLIMITED))
			diagnostics_error(
				diagnostics, entry->value->span,
				"`stop` needs a service with unlimited `retries`, which starts again afterwards");
		json_write_string(json, "method", methods[method]);
	}
}

void job_backup(struct setting_context *context, const struct syntax_setting *setting)
{
	const struct syntax_value *value = setting->value;
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	if (value->kind != SYNTAX_VALUE_OBJECT) {
		setting_refuse(context, &setting->key, value, "a method for each volume, as in {data: stop}");
		return;
	}
	json_begin_object(&json, NULL);
	for (uint32_t i = 0; i < value->entry_count; i++) {
		json_write_key(&json, value->entries[i].key.text);
		json_begin_object(&json, NULL);
		take_volume(context, &value->entries[i], &json);
		json_end_object(&json);
	}
	json_end_object(&json);
	context->definition->job->backup = slice_of(arena_string(&context->checker->unit->arena, buffer_slice(&text)));
	buffer_finish(&text);
}
