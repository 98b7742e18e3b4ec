/* Checks the settings `image`, `image_secret` and `command`, and ports with `to`. See workflow/jobs/image.h. */
#include "workflow/check/check_settings.h"
#include "workflow/types/file_value.h"

#include <xxhash.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:[]"

_Static_assert(ISOLATION_PORTS_MAX == JOB_PORTS_MAX, "every port can be forwarded");

/* `data` is NULL if the text does not start with the prefix. */
static struct slice after(struct slice text, struct slice prefix)
{
	if (text.data == NULL || text.size < prefix.size || memcmp(text.data, prefix.data, prefix.size) != 0)
		return (struct slice){0};
	return (struct slice){text.data + prefix.size, text.size - prefix.size};
}

static bool consists_of(struct slice text, const char *characters)
{
	for (size_t i = 0; i < text.size; i++) {
		if (text.data[i] == '\0' || strchr(characters, text.data[i]) == NULL)
			return false;
	}
	return text.size > 0;
}

static bool is_digest(struct slice text)
{
	struct slice digits = after(text, SLICE(IMAGE_DIGEST_PREFIX));
	return digits.size == IMAGE_HASH_DIGITS && consists_of(digits, "0123456789abcdef");
}

struct slice image_archive_path(struct slice name)
{
	struct slice path = after(name, SLICE("oci-archive:"));
	return path.data != NULL ? path : after(name, SLICE("docker-archive:"));
}

bool image_name_is_valid(struct slice name)
{
	struct slice path = image_archive_path(name);
	if (name.size == 0 || name.size > IMAGE_NAME_SIZE_MAX || memchr(name.data, '\0', name.size) != NULL)
		return false;
	if (path.data != NULL)
		return path.size > 0 && check_path_fault(path) == NULL && path.data[path.size - 1] != '/';
	const char *at = memchr(name.data, '@', name.size);
	struct slice tagged = {name.data, at != NULL ? (size_t)(at - name.data) : name.size};
	for (size_t i = 1; i < tagged.size; i++) {
		if (tagged.data[i] == '/' && strchr(":/", tagged.data[i - 1]) != NULL)
			return false;
	}
	return consists_of(tagged, NAME_CHARACTERS) && strchr("-./:", name.data[0]) == NULL &&
	       (at == NULL || is_digest((struct slice){at + 1, name.size - tagged.size - 1}));
}

struct slice image_hash(const struct image_settings *image)
{
	struct file_id id;
	if (image_archive_path(image->name).data == NULL)
		return is_digest(image->pin) ? after(image->pin, SLICE(IMAGE_DIGEST_PREFIX)) : SLICE("");
	bool stored = image->pin.size != 0 && image->pin.size < IMAGE_PIN_SIZE && file_id_parse(image->pin, &id);
	return stored ? (struct slice){image->pin.data, IMAGE_HASH_DIGITS} : SLICE("");
}

static struct slice find_pin(const struct checker *checker, struct slice name)
{
	bool archive = image_archive_path(name).data != NULL;
	for (size_t i = 0; i < checker->attachment_count; i++) {
		const struct attachment *attachment = &checker->attachments[i];
		struct slice digest = after(after(after(attachment->path, SLICE(IMAGE_PIN_PREFIX)), name), SLICE(" "));
		if (archive ? slice_equal(attachment->path, name) : is_digest(digest))
			return unit_keep(checker->unit, archive ? attachment->hash : digest);
	}
	return SLICE("");
}

void setting_image(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char expected[] = "a name such as \"postgres:17\", or a file beside this one such as "
				       "\"oci-archive:web.tar\" or \"docker-archive:web.tar\"";
	struct image_settings *image = &settings_isolation(context)->image;
	struct slice name;
	if (!setting_text(context, &setting->key, setting->value, expected, &name))
		return;
	if (!image_name_is_valid(name)) {
		setting_refuse(context, &setting->key, setting->value, expected);
		return;
	}
	/* A variant must not send the credentials of its base to another registry. */
	*image = (struct image_settings){.name = name, .pin = find_pin(context->checker, name)};
	if (image->pin.size == 0 && image_archive_path(name).data != NULL)
		diagnostics_error(context->checker->diagnostics, setting->value->span,
		                  "the file `%.*s` was not included in the request",
		                  SLICE_ARGS(image_archive_path(name)));
}

void setting_image_secret(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char expected[] = "the name of a secret that holds USER:PASSWORD, in quotes";
	struct image_settings *image = &settings_isolation(context)->image;
	if (!setting_text(context, &setting->key, setting->value, expected, &image->secret))
		return;
	if (!user_secret_name_is_valid(image->secret))
		setting_refuse(context, &setting->key, setting->value, expected);
	else if (image->name.size != 0 ? image_archive_path(image->name).data != NULL
	                               : settings_get(context, "image") == NULL)
		diagnostics_error(context->checker->diagnostics, setting->key.span,
		                  "`image_secret` needs an `image` from a registry");
}

void job_command(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	struct diagnostics *diagnostics = context->checker->diagnostics;
	if (settings_get(context, "image") == NULL)
		diagnostics_error(diagnostics, setting->key.span, "`command` needs `image`; without one, use `exec`");
	else if (settings_get(context, "exec") != NULL)
		diagnostics_error(diagnostics, setting->key.span,
		                  "`exec` replaces both the entry point and the command, so `command` has no effect");
	else if (!context->params_broken)
		setting_command(context, &setting->key, setting->value, true, &job->exec, &job->exec_count);
}

void job_forwarded_port(const struct setting_context *context, const struct syntax_value *value, uint32_t *ret_number)
{
	struct job_settings *job = context->definition->job;
	struct diagnostics *diagnostics = context->checker->diagnostics;
	size_t errors = diagnostics->error_count;
	uint32_t inner = 0;
	for (const struct syntax_entry *entry = value->entries; entry < value->entries + value->entry_count; entry++) {
		if (slice_is(entry->key.text, "to"))
			setting_integer(context, &entry->key, entry->value, 1, UINT16_MAX, &inner);
		else if (slice_is(entry->key.text, "port"))
			setting_integer(context, &entry->key, entry->value, 0, UINT16_MAX, ret_number);
		else if (slice_is(entry->key.text, "address") && context->checker->version >= FEATURE_NETWORKS)
			job_port_address(context, entry);
		else if (slice_is(entry->key.text, "route_only") && context->checker->version >= FEATURE_PROJECTS)
			job_port_route_only(context, entry);
		else
			diagnostics_error(diagnostics, entry->key.span, "a port has `to` and `port`, but no `%.*s`",
			                  SLICE_ARGS(entry->key.text));
	}
	if (inner == 0 && diagnostics->error_count == errors)
		diagnostics_error(diagnostics, value->span,
		                  "this port needs `to`, the number on which the task listens");
	job->isolation.network = true;
	job->isolation.inner_ports[job->port_count] = (uint16_t)inner;
}

/* ---- After all settings ---- */

static void add_secret(const struct setting_context *context, struct slice name, struct secret_uses *uses)
{
	struct secret_use *items = arena_alloc(&context->checker->unit->arena, (uses->count + 1) * sizeof *items);
	uint32_t count = 0;
	for (uint32_t i = 0; i < uses->count; i++) {
		if (!slice_is(uses->items[i].variable, IMAGE_SECRET_VARIABLE))
			items[count++] = uses->items[i];
	}
	if (name.size != 0 && count == SECRET_USES_MAX)
		diagnostics_error(context->checker->diagnostics, context->declared->syntax->name.span,
		                  "`secrets` and `image_secret` name more than %d secrets", SECRET_USES_MAX);
	else if (name.size != 0)
		items[count++] = (struct secret_use){SLICE(IMAGE_SECRET_VARIABLE), name};
	*uses = (struct secret_uses){items, count};
}

static void need_sandbox(const struct setting_context *context, const char *what)
{
	struct isolation_settings *isolation = settings_isolation(context);
	const struct syntax_setting *sandbox = settings_get(context, "sandbox");
	if (isolation->sandbox == SANDBOX_OFF)
		diagnostics_error(context->checker->diagnostics,
		                  sandbox != NULL ? sandbox->key.span : context->declared->syntax->name.span,
		                  "%s needs `sandbox = true`", what);
	isolation->sandbox = SANDBOX_ON;
}

void process_check_image(const struct setting_context *context)
{
	struct process_settings *settings = &context->definition->settings;
	if (settings->isolation.image.name.size == 0)
		return;
	if (settings->exec_count + settings->pool_count == 0 && context->checker->diagnostics->error_count == 0)
		diagnostics_error(context->checker->diagnostics, context->declared->syntax->name.span,
		                  "`image` needs `exec` or `pool` in a process");
	need_sandbox(context, "`image`");
	add_secret(context, settings->isolation.image.secret, &settings->secrets);
}

static void use_entry_point(const struct setting_context *context, struct job_settings *job)
{
	struct command_word *words = arena_alloc(&context->checker->unit->arena, (job->exec_count + 1) * sizeof *words);
	words[0] = (struct command_word){.literal = SLICE(IMAGE_ENTRY_POINT), .param = -1};
	for (uint32_t i = 0; i < job->exec_count; i++)
		words[i + 1] = job->exec[i];
	job->exec = words;
	job->exec_count++;
	job_default_to_docker(context);
}

void job_check_image(const struct setting_context *context)
{
	struct job_settings *job = context->definition->job;
	struct image_settings *image = &job->isolation.image;
	if (job->isolation.network || image->name.size != 0)
		need_sandbox(context, image->name.size != 0      ? "`image`"
		                      : job->networks.count != 0 ? "`network`"
		                                                 : "a port with `to`");
	if (isolation_asks_for_sandbox(&job->isolation) && context->checker->version >= FEATURE_IMAGES)
		job_avoid_tag(context, job, image->name.size != 0 ? TAG_NO_IMAGES : TAG_NO_SANDBOX);
	if (image->name.size == 0)
		return;
	if (settings_get(context, "exec") == NULL && settings_get(context, "script") == NULL)
		use_entry_point(context, job);
	add_secret(context, image->secret, &job->secrets);
	image->own_stop_signal = settings_get(context, "stop_signal") != NULL;
	job->task_hash ^= XXH3_64bits(image->pin.data, image->pin.size);
}
