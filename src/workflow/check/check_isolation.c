/* Checks the isolation settings, which processes and jobs share. Whether a user or path exists is only known on the
 * node that runs the work. */
#include "workflow/check/check_settings.h"

#include "base/path.h"

#define USER_SIZE_MAX 256

bool isolation_user_is_valid(struct slice name)
{
	for (size_t i = 0; i < name.size; i++) {
		unsigned char c = (unsigned char)name.data[i];
		if (c <= ' ' || c == 0x7F || c == ':' || c == '/')
			return false;
	}
	return name.size > 0 && name.size <= USER_SIZE_MAX;
}

bool isolation_image_user_is_valid(struct slice name)
{
	const char *colon = name.size != 0 ? memchr(name.data, ':', name.size) : NULL;
	if (colon == NULL)
		return isolation_user_is_valid(name);
	size_t size = (size_t)(colon - name.data);
	return isolation_user_is_valid((struct slice){name.data, size}) &&
	       isolation_user_is_valid((struct slice){colon + 1, name.size - size - 1});
}

bool isolation_path_is_valid(struct slice path)
{
	return path.size > 0 && path.size <= SETTING_PATH_SIZE_MAX && path.data[0] == '/' &&
	       memchr(path.data, '\0', path.size) == NULL &&
	       path_stays_inside((struct slice){path.data + 1, path.size - 1});
}

static struct slice *copy_paths(const struct slice *paths, uint32_t count, struct arena *arena)
{
	struct slice *copies = count != 0 ? arena_alloc(arena, count * sizeof *copies) : NULL;
	for (uint32_t i = 0; i < count; i++)
		copies[i] = slice_of(arena_string(arena, paths[i]));
	return copies;
}

/* Only for the settings of a process, whose `container` is empty. */
struct isolation_settings isolation_settings_copy(const struct isolation_settings *settings, struct arena *arena)
{
	struct isolation_settings copy = *settings;
	copy.user = settings->user.size != 0 ? slice_of(arena_string(arena, settings->user)) : SLICE("");
	copy.namespace = settings->namespace.size != 0 ? slice_of(arena_string(arena, settings->namespace)) : SLICE("");
	copy.read_only = copy_paths(settings->read_only, settings->read_only_count, arena);
	copy.writable = copy_paths(settings->writable, settings->writable_count, arena);
	copy.image.name = slice_of(arena_string(arena, settings->image.name));
	copy.image.pin = slice_of(arena_string(arena, settings->image.pin));
	copy.image.secret = slice_of(arena_string(arena, settings->image.secret));
	return copy;
}

struct isolation_settings *settings_isolation(const struct setting_context *context)
{
	struct definition *definition = context->definition;
	return context->rules == job_rules ? &definition->job->isolation : &definition->settings.isolation;
}

static void take_user(const struct setting_context *context, const struct syntax_setting *setting)
{
	static const char expected[] = "the name of a user, in quotes";
	struct slice name;
	if (!setting_text(context, &setting->key, setting->value, expected, &name))
		return;
	bool image = settings_isolation(context)->image.name.size != 0 || settings_get(context, "image") != NULL;
	if (image ? isolation_image_user_is_valid(name) : isolation_user_is_valid(name))
		settings_isolation(context)->user = name;
	else
		setting_refuse(context, &setting->key, setting->value, expected);
}

static void take_sandbox(const struct setting_context *context, const struct syntax_setting *setting)
{
	if (setting->value->kind == SYNTAX_VALUE_TRUE || setting->value->kind == SYNTAX_VALUE_FALSE)
		settings_isolation(context)->sandbox = setting->value->kind == SYNTAX_VALUE_TRUE ? SANDBOX_ON
		                                                                                 : SANDBOX_OFF;
	else
		setting_refuse(context, &setting->key, setting->value, "true or false");
}

static void take_paths(const struct setting_context *context, const struct syntax_setting *setting,
                       struct slice **ret_paths, uint32_t *ret_count)
{
	const struct syntax_value *value = setting->value;
	if (!setting_texts(context, &setting->key, value, "a path, or a list of paths, in quotes", ISOLATION_PATHS_MAX,
	                   ret_paths, ret_count))
		return;
	for (uint32_t i = 0; i < *ret_count; i++) {
		struct slice *path = &(*ret_paths)[i];
		while (path->size > 1 && path->data[path->size - 1] == '/')
			path->size--;
		if (!isolation_path_is_valid(*path))
			setting_refuse(context, &setting->key,
			               value->kind == SYNTAX_VALUE_LIST ? value->items[i] : value,
			               "absolute paths such as \"/srv/data\", below / and without `.`, `..` or `//`");
		check_host_path(context, value->span, *path, false);
	}
	if (*ret_count > 0 && settings_isolation(context)->sandbox == SANDBOX_OFF)
		diagnostics_error(context->checker->diagnostics, setting->key.span, "`%.*s` needs `sandbox = true`",
		                  SLICE_ARGS(setting->key.text));
}

void setting_isolation(struct setting_context *context, const struct syntax_setting *setting)
{
	struct isolation_settings *isolation = settings_isolation(context);
	if (slice_is(setting->key.text, "user"))
		take_user(context, setting);
	else if (slice_is(setting->key.text, "sandbox"))
		take_sandbox(context, setting);
	else if (slice_is(setting->key.text, "read_only"))
		take_paths(context, setting, &isolation->read_only, &isolation->read_only_count);
	else
		take_paths(context, setting, &isolation->writable, &isolation->writable_count);
}

void setting_trusted(struct setting_context *context, const struct syntax_setting *setting)
{
	settings_isolation(context)->trusted = setting_switch(context, &setting->key, setting->value);
}

void settings_check_trusted(const struct setting_context *context)
{
	const struct isolation_settings *isolation = settings_isolation(context);
	const struct definition *definition = context->definition;
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct span name = context->declared->syntax->name.span;
	if (!isolation->trusted || diagnostics->error_count > 0)
		return;
	if (isolation_asks_for_sandbox(isolation))
		diagnostics_error(diagnostics, name,
		                  "trusted work has the files of its node, so it cannot have a sandbox or an image");
	else if (definition->job == NULL && definition->settings.exec_count + definition->settings.pool_count == 0)
		diagnostics_error(diagnostics, name, "`trusted` needs `exec` or `pool` in a process");
}

void job_access(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char *const words[] = {"none", "view", "read", "work", "write", NULL};
	uint32_t index;
	if (setting_choice(context, &setting->key, setting->value, words, &index))
		context->definition->job->access = (enum job_access)(ACCESS_NONE + index);
}

void job_check_access(const struct setting_context *context)
{
	const struct job_settings *job = context->definition->job;
	const char *conflict = job->worker.enabled || job->keys.size != 0
	                               ? "a worker job, or one with `keys`, has a token of its own"
	                       : job->networks.closed ? "with `outbound = false`, its tasks cannot reach their node"
	                                              : NULL;
	if (job->access > ACCESS_NONE && conflict != NULL)
		diagnostics_error(context->checker->diagnostics, settings_get(context, "access")->key.span,
		                  "this job cannot have `access`: %s", conflict);
}

/* It is an error rather than a warning, because the work would run without the isolation that it asks for. */
void process_check_isolation(const struct setting_context *context)
{
	const struct process_settings *settings = &context->definition->settings;
	struct diagnostics *diagnostics = context->checker->diagnostics;
	bool asks = settings->isolation.user.size != 0 || isolation_asks_for_sandbox(&settings->isolation);
	if (!asks || settings->exec_count + settings->pool_count > 0 || diagnostics->error_count > 0)
		return;
	struct diagnostic *diagnostic = diagnostics_error(
		diagnostics, context->declared->syntax->name.span,
		"`user`, `sandbox`, `read_only` and `writable` need `exec` or `pool` in a process");
	if (settings->job != NULL)
		diagnostics_hint(diagnostics, diagnostic, "set them in the job `%.*s`",
		                 SLICE_ARGS(settings->job->name));
	else
		diagnostics_hint(diagnostics, diagnostic, "a node cannot isolate a worker that connects to it");
}
