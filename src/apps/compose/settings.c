/* Collects the settings of a job and prints them. Text from the project is always quoted, or checked to be one word, so
 * it cannot add a setting. */
#include "apps/compose/internal.h"

#include "base/json_reader.h"
#include "base/name_index.h"
#include "workflow/jobs/job.h"

#include <ctype.h>

#define WORD_CHARACTERS "abcdefghijklmnopqrstuvwxyz_"
#define LINE_SIZE 100

static const char *keep(struct arena *arena, struct buffer *take_text)
{
	const char *kept = arena_string(arena, slice_of(buffer_string(take_text)));
	buffer_finish(take_text);
	return kept;
}

const char *quote(struct arena *arena, const char *text)
{
	struct buffer out = BUFFER_EMPTY;
	json_quote(&out, slice_of(text));
	return keep(arena, &out);
}

const char *quote_words(struct arena *arena, const struct compose_words *words)
{
	struct buffer out = BUFFER_EMPTY;
	buffer_append_char(&out, '[');
	for (size_t i = 0; i < words->count; i++) {
		buffer_append_string(&out, i > 0 ? ", " : "");
		json_quote(&out, slice_of(words->all[i]));
	}
	buffer_append_char(&out, ']');
	return keep(arena, &out);
}

/* FNV-1a. It is part of the names of volumes, so it must never change. */
unsigned name_hash(const char *name)
{
	uint32_t hash = 2166136261U;
	for (; *name != '\0'; name++)
		hash = (hash ^ (unsigned char)*name) * 16777619U;
	return hash;
}

const char *safe_name(struct arena *arena, const char *name, const char *others, size_t most)
{
	char *safe = arena_string(arena, slice_of(name));
	for (char *at = safe; *at != '\0'; at++) {
		if ((unsigned char)*at > 127 || (!isalnum((unsigned char)*at) && strchr(others, *at) == NULL))
			*at = others[0];
	}
	if (strcmp(safe, name) == 0 && strlen(name) <= most)
		return safe;
	return compose_format(arena, "%.*s%c%08x", (int)most - 9, safe, others[0], name_hash(name));
}

static struct setting *find(struct service *service, const char *name)
{
	struct setting **link = &service->settings;
	while (*link != NULL && strcmp((*link)->name, name) != 0)
		link = &(*link)->next;
	if (*link == NULL)
		*link = arena_alloc(service->translator->arena, sizeof **link);
	(*link)->name = name;
	return *link;
}

void setting_set(struct service *service, const char *name, const char *format, ...)
{
	struct buffer text = BUFFER_EMPTY;
	va_list arguments;
	va_start(arguments, format);
	buffer_formatv(&text, format, arguments);
	va_end(arguments);
	find(service, name)->value = keep(service->translator->arena, &text);
}

void setting_put(struct service *service, const char *name, const char *key, const char *format, ...)
{
	struct arena *arena = service->translator->arena;
	struct setting *setting = find(service, name);
	struct buffer text = BUFFER_EMPTY;
	va_list arguments;
	va_start(arguments, format);
	buffer_formatv(&text, format, arguments);
	va_end(arguments);
	const char *value = keep(arena, &text);
	size_t at = name_index_add(&setting->index, arena, slice_of(key != NULL ? key : value), setting->values.count);
	if (at < setting->values.count) {
		setting->values.all[at] = value;
		return;
	}
	if (key != NULL)
		compose_words_add(&setting->keys, arena, key);
	compose_words_add(&setting->values, arena, value);
}

static bool is_word(const char *text)
{
	return islower((unsigned char)text[0]) && text[strspn(text, WORD_CHARACTERS)] == '\0';
}

static const char *print_key(struct arena *arena, const char *key)
{
	return is_word(key) ? key : quote(arena, key);
}

static bool has_flag(const char *setting, enum setting_flag flag)
{
	return (job_setting_flags(setting) & flag) != 0;
}

/* ---- x-clusterd ---- */

static bool is_backup_file(const struct service *service, const char *setting, const struct value *value)
{
	return strcmp(setting, "backup") == 0 && value->parent != service->extension &&
	       value->parent->parent != service->extension;
}

static const char *key_of(struct service *service, const char *setting, struct value *item)
{
	return strcmp(setting, "backup") == 0 && item->parent->parent == service->extension ? backup_key(service, item)
	                                                                                    : item->key;
}

/* Compose makes a text of any value with a variable. Some settings have no text that looks like a number or Boolean. */
static bool is_scalar_as_text(const char *setting, const struct value *value)
{
	struct slice text = slice_of(value->text);
	bool is_number = isdigit((unsigned char)value->text[0]) &&
	                 value->text[strspn(value->text, "0123456789.")] == '\0' && json_check(text, NULL) == 0;
	bool is_command = value->parent->kind == JSON_ARRAY && strcmp(setting, "ulimits") != 0;
	return has_flag(setting, YAML_SCALARS) && !is_command &&
	       (is_number || slice_is(text, "true") || slice_is(text, "false"));
}

/* YAML does not distinguish a word from a text, so the setting decides. */
/* NOLINTNEXTLINE(misc-no-recursion): JSON_DEPTH limits it */
static const char *print_value(struct service *service, const char *setting, struct value *value)
{
	struct arena *arena = service->translator->arena;
	struct buffer out = BUFFER_EMPTY;
	bool of_target = strcmp(value->key, "port") == 0 && value->parent != service->extension &&
	                 (strcmp(setting, "route") == 0 || strcmp(setting, "metrics") == 0);
	if (of_target && isdigit((unsigned char)value->text[0]))
		return quote(arena, translate_port_name(service, value->text));
	secrets_check_text(service->translator, value, value->text);
	if (value->kind == JSON_STRING) {
		bool word = (has_flag(setting, YAML_WORDS) && is_word(value->text) &&
		             value->parent->kind != JSON_ARRAY && !is_backup_file(service, setting, value)) ||
		            (has_flag(setting, YAML_IMAGE) && value->parent == service->extension &&
		             strcmp(value->text, "image") == 0);
		return word || is_scalar_as_text(setting, value) ? value->text : quote(arena, value->text);
	}
	if (value->kind < JSON_ARRAY)
		return value->kind == JSON_NULL ? "null" : value->text;
	buffer_append_char(&out, value->kind == JSON_ARRAY ? '[' : '{');
	EACH (item, value) {
		buffer_append_string(&out, item > value->items ? ", " : "");
		if (value->kind == JSON_OBJECT)
			buffer_format(&out, "%s: ", print_key(arena, key_of(service, setting, item)));
		buffer_append_string(&out, print_value(service, setting, item));
	}
	buffer_append_char(&out, value->kind == JSON_ARRAY ? ']' : '}');
	return keep(arena, &out);
}

void settings_extend(struct service *service)
{
	struct translator *translator = service->translator;
	value_accept(service->extension);
	if (service->extension->kind != JSON_OBJECT && service->extension->kind != JSON_NULL) {
		refuse(translator, service->extension, "it must be a mapping of job settings");
		return;
	}
	EACH (item, service->extension) {
		bool merges = item->kind == JSON_OBJECT ? has_flag(item->key, MERGES_OBJECT)
		                                        : item->kind == JSON_ARRAY && has_flag(item->key, MERGES_LIST);
		if ((service->one_off != NULL && has_flag(item->key, NOT_FOR_RUN)) || strcmp(item->key, "seed") == 0 ||
		    strcmp(item->key, "per_replica") == 0)
			continue;
		if (!is_word(item->key) || strcmp(item->key, "project") == 0) {
			refuse(translator, item, "this is not a job setting that a service can have; remove it");
		} else if (!merges) {
			setting_set(service, item->key, "%s", print_value(service, item->key, item));
		} else {
			EACH (entry, item)
				setting_put(service, item->key, item->kind == JSON_OBJECT ? entry->key : NULL, "%s",
				            print_value(service, item->key, entry));
		}
	}
}

/* ---- Printing ---- */

static void print_entries(struct arena *arena, const struct setting *setting, struct buffer *out)
{
	size_t size = 0;
	bool object = setting->keys.count != 0;
	for (size_t i = 0; i < setting->values.count; i++)
		size += strlen(setting->values.all[i]) + (object ? strlen(setting->keys.all[i]) : 0) + 6;
	bool lines = size > LINE_SIZE && setting->values.count > 1;
	buffer_append_char(out, object ? '{' : '[');
	for (size_t i = 0; i < setting->values.count; i++) {
		buffer_format(out, "%s%s", i > 0 ? "," : "", lines ? "\n    " : i > 0 ? " " : "");
		if (object)
			buffer_format(out, "%s: ", print_key(arena, setting->keys.all[i]));
		buffer_append_string(out, setting->values.all[i]);
	}
	buffer_format(out, "%s%c", lines ? "\n  " : "", object ? '}' : ']');
}

const char *setting_json(const struct service *service, const char *name)
{
	const struct setting *setting = service->settings;
	struct buffer out = BUFFER_EMPTY;
	while (setting != NULL && strcmp(setting->name, name) != 0)
		setting = setting->next;
	if (setting != NULL && setting->value == NULL)
		print_entries(service->translator->arena, setting, &out);
	const char *text = keep(service->translator->arena, &out);
	text = setting != NULL && setting->value != NULL ? setting->value : text;
	return json_check(slice_of(text), NULL) == 0 ? text : "[]";
}

bool compose_job_names(const struct compose_job *job, const char *name, const char *text)
{
	const struct setting *setting = job->settings;
	while (setting != NULL && strcmp(setting->name, name) != 0)
		setting = setting->next;
	struct slice whole = slice_of(setting != NULL && setting->value != NULL ? setting->value : "");
	bool names = false;
	for (size_t i = 0; setting != NULL && setting->value == NULL && i < setting->values.count; i++)
		names = names || json_is(slice_of(setting->values.all[i]), text);
	if (json_check(whole, NULL) != 0)
		return names;
	JSON_EACH (item, whole)
		names = names || json_is(item, text);
	return names || json_is(whole, text);
}

bool compose_job_has_file(struct arena *arena, const struct compose_job *job, const struct compose_file *file)
{
	return compose_job_names(job, "files", compose_format(arena, COMPOSE_GENERATED "/%s", file->name));
}

const char *settings_print(const struct service *service)
{
	struct buffer out = BUFFER_EMPTY;
	buffer_format(&out, "job %s {\n", service->job->name);
	for (const struct setting *setting = service->settings; setting != NULL; setting = setting->next) {
		buffer_format(&out, "  %s = %s", setting->name, setting->value != NULL ? setting->value : "");
		if (setting->value == NULL)
			print_entries(service->translator->arena, setting, &out);
		buffer_append_char(&out, '\n');
	}
	buffer_append_string(&out, "}\n");
	return keep(service->translator->arena, &out);
}
