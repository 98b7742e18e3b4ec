/* See personal_settings.h. */
#include "workflow/jobs/personal_settings.h"

#include "lang/parser.h"
#include "records/node_tags.h"
#include "workflow/registry/unit.h"

#include <stdio.h>

#define DEFAULT_CPU 1000

/* The first line of the settings is line 1 in a diagnostic, and the placeholder is the last setting. */
#define SOURCE_FORMAT "job personal { %.*s\nexec = [\"personal\"] }"

struct stated {
	bool cpu, retries, on_lost, requeue;
	struct buffer *text; /* The settings of the partition are blanked in it, because the compiler lacks them. */
	struct personal_definition *compiled;
};

static bool is_for_people(uint64_t version, struct slice key)
{
	if (version < FEATURE_PERSONAL_GROUPS && (slice_is(key, "group") || slice_is(key, "stop_children")))
		return false;
	for (size_t i = 0; i < job_rule_count; i++) {
		if (slice_is(key, job_rules[i].name))
			return (job_rules[i].flags & FOR_PEOPLE) != 0;
	}
	return true; /* The checker refuses an unknown setting, and suggests a known one. */
}

static int take_partition(const struct syntax_setting *setting, struct stated *stated, struct error *error)
{
	bool is_name = slice_is(setting->key.text, "partition");
	struct slice text = setting->value->text;
	text = setting->value->kind == SYNTAX_VALUE_STRING ? (struct slice){text.data + 1, text.size - 2} : SLICE("");
	if ((is_name ? partition_check_name : partition_check_tag)(text, error) != 0)
		return ERR_INVALID;
	_Static_assert(PARTITION_NAME_MAX == PARTITION_TAG_MAX, "One size serves for both.");
	snprintf(is_name ? stated->compiled->partition : stated->compiled->partition_tag, PARTITION_NAME_MAX + 1,
	         "%.*s", SLICE_ARGS(text));
	memset(stated->text->data + setting->span.offset, ' ', setting->span.size);
	return 0;
}

static int check_keys(uint64_t version, const struct syntax_file *file, struct stated *stated, struct error *error)
{
	if (file->declaration_count != 1)
		return error_set(error, ERR_INVALID,
		                 "the settings of a personal job must be lines such as `timeout = 5m`");
	const struct syntax_settings *settings = file->declarations[0].settings;
	for (uint32_t i = 0; i + 1 < settings->count; i++) {
		struct slice key = settings->entries[i].key.text;
		if ((slice_is(key, "partition") || slice_is(key, "partition_on")) &&
		    take_partition(&settings->entries[i], stated, error) != 0)
			return ERR_INVALID;
		if (!is_for_people(version, key))
			return error_set(error, ERR_DENIED, "a personal job cannot have the setting `%.*s`",
			                 SLICE_ARGS(key));
		stated->cpu |= slice_is(key, "cpu");
		stated->retries |= slice_is(key, "retries");
		stated->on_lost |= slice_is(key, "on_lost");
		stated->requeue |= slice_is(key, "requeue");
	}
	return 0;
}

/* A text that cannot be parsed is left to the compiler, which explains why. */
static int check_syntax(uint64_t version, struct slice text, struct stated *stated, struct error *error)
{
	struct source source = {.path = SLICE(""), .text = text};
	struct syntax syntax = {0};
	struct diagnostics diagnostics = {0};
	int parsed = parser_parse(&source, 1, &syntax, &diagnostics, NULL);
	int code = parsed == 0 ? check_keys(version, &syntax.files[0], stated, error) : 0;
	if (parsed == 0 || parsed == ERR_INVALID)
		syntax_finish(&syntax);
	diagnostics_finish(&diagnostics);
	return code;
}

static int compile(uint64_t version, struct slice text, struct registration *ret_registration, struct error *error)
{
	const struct source_file file = {.path = SLICE("settings"), .text = text};
	struct buffer diagnostics = BUFFER_EMPTY;
	struct registry *empty;
	int code = registry_create(&empty);
	if (code != 0)
		return code;
	code = registry_register_at(empty, version, &file, 1, NULL, 0, true, ret_registration, &diagnostics, error);
	const char *first = strstr(buffer_string(&diagnostics), "error: ");
	if (code != 0 && first != NULL)
		error_set(error, code, "the job's settings are invalid: %.*s",
		          (int)strcspn(first + strlen("error: "), "\n"), first + strlen("error: "));
	buffer_finish(&diagnostics);
	registry_destroy(empty);
	return code;
}

static int check_values(const struct job_settings *settings, struct error *error)
{
	if (settings->cpu == 0)
		return error_set(error, ERR_INVALID,
		                 "each task of a personal job must reserve some CPU; the default is 1");
	if (settings->is_confined && !settings->by_writer && settings->priority > PERSONAL_PRIORITY_MAX)
		return error_set(error, ERR_DENIED,
		                 "permission denied: a personal token allows a priority of at most %u",
		                 PERSONAL_PRIORITY_MAX);
	for (uint32_t i = 0; i < settings->port_count; i++) {
		if (settings->ports[i].number != 0 || settings->port_addresses[i] != 0)
			return error_set(
				error, ERR_DENIED,
				"a personal job cannot have a fixed port; `ports = [\"%.*s\"]` gives it a free one",
				SLICE_ARGS(settings->ports[i].name));
	}
	return 0;
}

struct quota job_needs_at_once(const struct job_settings *settings, uint64_t memory)
{
	int64_t tasks = settings->group || settings->placement == JOB_RANDOM ? settings->count : 1;
	int64_t most = INT64_MAX / 2 / tasks;
	return (struct quota){.of = {tasks * settings->cpu, tasks * ((int64_t)memory < most ? (int64_t)memory : most),
	                             tasks * resource_request_count(&settings->resources, SLICE(RESOURCE_GPU))}};
}

void job_enter_partition(struct job_settings *settings, const char *name, const char *tag, struct arena *arena)
{
	bool has_all = strcmp(tag, ALL_NODES) == 0;
	settings->partition = slice_of(name);
	settings->on = job_tags_without(settings, slice_of(has_all ? TAG_ONLY_SELECTED : tag), arena);
	settings->on[settings->on_count++].without = has_all;
}

int personal_definition_compile(uint64_t version, const struct personal_job *job,
                                struct personal_definition *ret_compiled, struct error *error)
{
	struct buffer text = BUFFER_EMPTY;
	struct stated stated = {.text = &text, .compiled = ret_compiled};
	ret_compiled->partition[0] = ret_compiled->partition_tag[0] = '\0';
	if (job->settings.size > PERSONAL_SETTINGS_MAX)
		return error_set(error, ERR_LIMIT, "the settings of a personal job can have at most %u bytes",
		                 PERSONAL_SETTINGS_MAX);
	buffer_format(&text, SOURCE_FORMAT, SLICE_ARGS(job->settings));
	int code = personal_check_owner(job->owner, error);
	code = code != 0 ? code : check_syntax(version, buffer_slice(&text), &stated, error);
	code = code != 0 ? code : compile(version, buffer_slice(&text), &ret_compiled->registration, error);
	buffer_finish(&text);
	if (code != 0)
		return code;
	struct definition *definition = &ret_compiled->definition;
	*definition = *ret_compiled->registration.entries[0].definition;
	snprintf(ret_compiled->name, sizeof ret_compiled->name, PERSONAL_NAME_PREFIX "%.*s", SLICE_ARGS(job->owner));
	definition->name = slice_of(ret_compiled->name);
	struct job_settings *settings = definition->job;
	settings->owner = slice_of(ret_compiled->name + strlen(PERSONAL_NAME_PREFIX));
	settings->is_confined = job->is_confined;
	settings->by_writer = job->by_writer;
	settings->cpu = stated.cpu ? settings->cpu : DEFAULT_CPU;
	settings->retries = stated.retries ? settings->retries : 0;
	settings->fail_lost |= !stated.on_lost; /* The lost copy may still write to the same files. */
	settings->starts_once = settings->retries == 0 && settings->fail_lost && !(stated.requeue && settings->requeue);
	ret_compiled->is_unlimited = settings->timeout == NO_TIME_LIMIT;
	if (ret_compiled->is_unlimited)
		settings->timeout = settings->timeout_signal_before = settings->timeout_signal = 0;
	if (ret_compiled->partition[0] != '\0' && ret_compiled->partition_tag[0] != '\0')
		job_enter_partition(settings, ret_compiled->partition, ret_compiled->partition_tag,
		                    &ret_compiled->registration.unit->arena);
	code = check_values(settings, error);
	if (code != 0)
		personal_definition_finish(ret_compiled);
	return code;
}

void personal_definition_finish(struct personal_definition *compiled)
{
	registration_finish(&compiled->registration);
}
