/* Builds definitions from a worker's declaration. A step becomes an ordinary process that connected workers serve. A
 * workflow has no program. It has duties instead: process definitions of the same name, under which the dispatcher hands
 * its activations and runs to workers. A plain task is a workflow that also has a step of the same name. */
#include "workflow/code/declaration.h"

#include "base/utf8.h"
#include "workflow/check/check_settings.h"
#include "workflow/code/members.h"
#include "workflow/code/schedule.h"
#include "workflow/code/signature.h"
#include "workflow/code/start_rules.h"
#include "workflow/types/file_value.h"
#include "workflow/types/sent_values.h"

#include <xxhash.h>

#define NAME_SIZE_MAX 128
#define DECLARATIONS_MAX 1000
#define CONCURRENCY_MAX 1000000
#define TIME_MAX ((int64_t)3650 * 86400000)

static bool is_valid_name(struct slice name)
{
	bool valid = name.size >= 1 && name.size <= NAME_SIZE_MAX && name.data[0] >= 'A' && name.data[0] <= 'Z';
	for (size_t i = 1; i < name.size && valid; i++) {
		char c = name.data[i];
		valid = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_';
	}
	return valid;
}

static int read_rate(struct arena *arena, struct slice json, struct process_settings *settings, struct error *error)
{
	struct slice text = {NULL, 0};
	int code = member_text(arena, "rate", json, &text, error);
	const char *expected = code == 0 && text.data != NULL ? check_parse_rate(text, settings) : NULL;
	return expected != NULL ? error_set(error, ERR_INVALID, "rate must be %s", expected) : code;
}

static int read_limit_by(struct arena *arena, uint64_t version, struct slice json, struct definition *definition,
                         struct error *error)
{
	struct slice *name = &definition->settings.limit_by;
	int code = member_text(arena, "limit_by", json, name, error);
	bool known = definition->open || name->data == NULL;
	for (uint32_t i = 0; i < definition->param_count; i++)
		known = known || slice_equal(definition->params[i].name, *name) ||
		        (version >= FEATURE_START_RULES &&
		         slice_equal(definition->params[i].name, limit_by_argument(*name)));
	return code != 0 || known ? code : error_set(error, ERR_INVALID, "limit_by must be the name of a parameter");
}

static int read_settings(struct arena *arena, uint64_t version, struct slice json, struct definition *definition,
                         struct error *error)
{
	struct process_settings *settings = &definition->settings;
	enum { RETRIES, CONCURRENCY, TIMEOUT, START_TIMEOUT, HEARTBEAT, BACKOFF, BACKOFF_MAX, RATE, LIMIT_BY, JITTER };
	const char *jitter = version >= FEATURE_RETRY_TIMES ? "jitter" : NULL;
	const char *const names[] = {"retries",    "concurrency",    "timeout_ms", "start_timeout_ms", "heartbeat_ms",
	                             "backoff_ms", "backoff_max_ms", "rate",       "limit_by",         jitter,
	                             NULL};
	int64_t numbers[RATE] = {[RETRIES] = settings->retries,
	                         [TIMEOUT] = settings->timeout,
	                         [BACKOFF] = settings->backoff,
	                         [BACKOFF_MAX] = settings->backoff_max};
	struct slice values[JITTER + 1] = {0};
	int code = members_read(json, names, values, error);
	for (int i = 0; i < RATE && code == 0; i++) {
		int64_t high = i == RETRIES ? SETTING_RETRIES_MAX : i == CONCURRENCY ? CONCURRENCY_MAX : TIME_MAX;
		code = member_integer(names[i], values[i], i != RETRIES && i < BACKOFF, high, &numbers[i], error);
	}
	if (code != 0 || (code = member_flag("jitter", values[JITTER], &settings->jitter, error)) != 0)
		return code;
	if (numbers[BACKOFF] > numbers[BACKOFF_MAX] && !member_given(values[BACKOFF_MAX]))
		numbers[BACKOFF_MAX] = numbers[BACKOFF];
	settings->retries = (uint32_t)numbers[RETRIES];
	settings->concurrency = (uint32_t)numbers[CONCURRENCY];
	settings->timeout = numbers[TIMEOUT];
	settings->start_timeout = numbers[START_TIMEOUT];
	settings->heartbeat = numbers[HEARTBEAT];
	settings->backoff = numbers[BACKOFF];
	settings->backoff_max = numbers[BACKOFF_MAX];
	code = read_rate(arena, values[RATE], settings, error);
	return code != 0 ? code : read_limit_by(arena, version, values[LIMIT_BY], definition, error);
}

/* "optional" has no value to fill in, so only an offer can use it. */
static bool lacks_default(const struct type *type)
{
	bool lacks = type != NULL && type->parts[0] != NULL && lacks_default(type->parts[0]);
	for (uint32_t i = 0; type != NULL && i < type->member_count && !lacks; i++) {
		const struct type_member *member = &type->members[i];
		lacks = (member->has_default && member->default_json.data == NULL) || lacks_default(member->type);
	}
	return lacks;
}

static int read_signature(struct arena *arena, enum file_types files, struct slice parameters, struct slice result,
                          struct definition *definition, struct error *error)
{
	const struct type *record = NULL;
	definition->open = !member_given(parameters);
	int code = definition->open ? 0 : signature_read_parameters(arena, files, parameters, &record, error);
	if (code != 0)
		return error_prefix(error, "parameters");
	if (signature_read_type(arena, files, result, &definition->result, error) != 0)
		return error_prefix(error, "result");
	if (lacks_default(record) || lacks_default(definition->result))
		return error_set(error, ERR_INVALID,
		                 "in a declaration, an optional parameter or member needs a default");
	definition->param_count = record != NULL ? record->member_count : 0;
	definition->params = arena_alloc(arena, (definition->param_count + 1) * sizeof *definition->params);
	for (uint32_t i = 0; i < definition->param_count; i++) {
		const struct type_member *member = &record->members[i];
		definition->params[i] = (struct param){.name = member->name,
		                                       .type = member->type,
		                                       .has_default = member->has_default,
		                                       .default_json = member->default_json};
	}
	return 0;
}

/* --- the texts of a definition --- */

static void print_signature(const struct definition *definition, struct buffer *out)
{
	buffer_append_string(out, definition->open ? "(..." : "(");
	for (uint32_t i = 0; i < definition->param_count; i++) {
		const struct param *param = &definition->params[i];
		buffer_format(out, "%s%.*s: ", i > 0 ? ", " : "", SLICE_ARGS(param->name));
		type_print(param->type, out);
		if (param->has_default)
			buffer_format(out, " = %.*s", SLICE_ARGS(param->default_json));
	}
	buffer_append_string(out, ") -> ");
	type_print(definition->result, out);
}

static void print_time(const char *name, msec time, struct buffer *out)
{
	if (time != 0)
		buffer_format(out, "  %s = %lld%s\n", name, (long long)(time % 1000 == 0 ? time / 1000 : time),
		              time % 1000 == 0 ? "s" : "ms");
}

static void print_settings(const struct process_settings *settings, struct buffer *out)
{
	buffer_format(out, " {\n  retries = %u\n", settings->retries);
	print_time("timeout", settings->timeout, out);
	print_time("start_timeout", settings->start_timeout, out);
	print_time("heartbeat", settings->heartbeat, out);
	print_time("backoff", settings->backoff, out);
	print_time("backoff_max", settings->backoff_max, out);
	if (settings->jitter)
		buffer_append_string(out, "  jitter = true\n");
	if (settings->concurrency != 0)
		buffer_format(out, "  concurrency = %u\n", settings->concurrency);
	if (settings->rate_count != 0)
		buffer_format(out, "  rate = \"%u/%lldms\"\n", settings->rate_count, (long long)settings->rate_period);
	if (settings->limit_by.size != 0)
		buffer_format(out, "  limit_by = %.*s\n", SLICE_ARGS(settings->limit_by));
	buffer_append_char(out, '}');
}

static void print_defaults(const struct type *type, struct buffer *out)
{
	if (type != NULL && type->parts[0] != NULL)
		print_defaults(type->parts[0], out);
	for (uint32_t i = 0; type != NULL && i < type->member_count; i++) {
		buffer_append_slice(out, type->members[i].default_json);
		buffer_append_char(out, ';');
		print_defaults(type->members[i].type, out);
	}
}

static struct slice keep(struct arena *arena, const struct buffer *text)
{
	return (struct slice){arena_string(arena, buffer_slice(text)), text->size};
}

/* The fingerprint depends on what was declared, and not on how its JSON was written. */
static void describe(struct arena *arena, struct definition *definition)
{
	struct buffer text = BUFFER_EMPTY;
	file_shapes_set(definition, arena);
	print_signature(definition, &text);
	definition->signature = keep(arena, &text);
	buffer_clear(&text);
	buffer_format(&text, "# Declared by a worker\n%s %.*s%.*s",
	              definition->step != NULL ? "task" : definition_kind_name(definition->kind),
	              SLICE_ARGS(definition->name), SLICE_ARGS(definition->signature));
	if (definition->kind == DEFINITION_PROCESS || definition->step != NULL)
		print_settings(&definition->settings, &text);
	if (definition->schedule != NULL)
		buffer_format(&text, "\n# Schedule: %.*s", SLICE_ARGS(definition->schedule->source));
	if (declaration_has_loose_files(definition))
		buffer_append_string(&text, "\n# Loose files");
	if (definition->rules != NULL)
		start_rules_print(definition->rules, &text);
	definition->source = keep(arena, &text);
	for (uint32_t i = 0; i < definition->param_count; i++)
		print_defaults(definition->params[i].type, &text);
	print_defaults(definition->result, &text);
	definition->fingerprint = XXH3_64bits(text.data, text.size);
	buffer_finish(&text);
}

/* --- reading --- */

enum list { STEPS, WORKFLOWS, TASKS, LIST_COUNT };

static void update_step(const struct definition *task)
{
	struct definition *step = (struct definition *)(uintptr_t)task->step;
	*step = *task;
	step->kind = DEFINITION_PROCESS;
	step->step = step->schedule = NULL;
	step->rules = NULL;
}

static int read_one(struct arena *arena, uint64_t version, enum file_types files, struct slice json, bool may_schedule,
                    struct definition *definition, struct error *error)
{
	enum { NAME, PARAMETERS, RESULT, SETTINGS, OPTIONAL, FLOW = OPTIONAL + 2, ON_FAILURE, ON, COUNT };
	const char *names[COUNT + 1] = {"name", "parameters", "result", "settings", may_schedule ? "schedule" : NULL};
	names[OPTIONAL + may_schedule] = version >= FEATURE_LOOSE_FILES ? "loose_files" : NULL;
	if (may_schedule && version >= FEATURE_START_RULES) {
		names[FLOW] = "flow";
		names[ON_FAILURE] = "on_failure";
		names[ON] = "on";
	}
	bool is_loose = false;
	struct slice values[COUNT] = {0};
	definition->name = SLICE("");
	int code = members_read(json, names, values, error);
	if (code != 0 || (code = member_text(arena, "name", values[NAME], &definition->name, error)) != 0)
		return code;
	if (!is_valid_name(definition->name))
		return error_set(
			error, ERR_INVALID,
			"\"%.*s\" is not a valid name: use an upper-case letter, then letters, digits and _, and "
			"at most %d in all",
			SLICE_ARGS(utf8_cut(definition->name, 60)), NAME_SIZE_MAX);
	definition->declared = true;
	check_settings_default(&definition->settings);
	code = member_flag("loose_files", values[OPTIONAL + may_schedule], &is_loose, error);
	if (code == 0)
		code = read_signature(arena, is_loose && files == FILE_TYPES_KNOWN ? FILE_TYPES_LOOSE : files,
		                      values[PARAMETERS], values[RESULT], definition, error);
	bool has_settings = member_given(values[SETTINGS]) && !slice_is(values[SETTINGS], "{}");
	if (code == 0 && has_settings && definition->kind == DEFINITION_WORKFLOW && definition->step == NULL)
		code = error_set(error, ERR_INVALID, "a workflow has no settings");
	if (code == 0 && has_settings)
		code = read_settings(arena, version, values[SETTINGS], definition, error);
	if (code == 0 && may_schedule && member_given(values[OPTIONAL]) &&
	    schedule_read_own(arena, values[OPTIONAL], definition, error) != 0)
		code = error_prefix(error, "schedule");
	if (code == 0)
		code = start_rules_read(arena, values[FLOW], values[ON_FAILURE], values[ON], definition, error);
	if (code != 0)
		return error_prefix(error, "%.*s", SLICE_ARGS(definition->name));
	describe(arena, definition);
	if (files == FILE_TYPES_KNOWN && definition->argument_files.size + definition->result_files.size != 0) {
		struct error ignored; /* A default that has a mode has no plain form. */
		struct definition *plain = arena_alloc(arena, sizeof *plain);
		plain->kind = definition->kind;
		plain->step = definition->step != NULL ? arena_alloc(arena, sizeof *plain->step) : NULL;
		if (read_one(arena, version, FILE_TYPES_PLAIN, json, may_schedule, plain, &ignored) == 0)
			definition->plain = plain;
	}
	if (definition->step != NULL)
		update_step(definition);
	return 0;
}

static int read_list(struct arena *arena, uint64_t version, struct slice json, enum list list, bool may_schedule,
                     struct definition *definitions, uint32_t *count, struct error *error)
{
	struct json_iterator items;
	struct slice key;
	struct slice item;
	enum file_types files = version >= FEATURE_DECLARED_FILES ? FILE_TYPES_KNOWN : FILE_TYPES_UNKNOWN;
	json_iterate(&items, json);
	while (json_next(&items, &key, &item)) {
		struct definition *definition = &definitions[*count];
		definition->kind = list == STEPS ? DEFINITION_PROCESS : DEFINITION_WORKFLOW;
		definition->step = list == TASKS ? arena_alloc(arena, sizeof *definition->step) : NULL;
		int code = read_one(arena, version, files, item, may_schedule, definition, error);
		if (code != 0)
			return code;
		for (uint32_t i = 0; i < *count; i++) {
			if (slice_equal(definitions[i].name, definition->name))
				return error_set(error, ERR_INVALID, "%.*s is declared twice",
				                 SLICE_ARGS(definition->name));
		}
		++*count;
	}
	return 0;
}

int declarations_read(struct arena *arena, uint64_t version, struct slice json, struct definition **ret_definitions,
                      uint32_t *ret_count, bool *ret_newest, struct error *error)
{
	const char *const names[] = {"steps",
	                             "workflows",
	                             ret_newest != NULL ? "tasks" : NULL,
	                             "newest",
	                             version >= FEATURE_START_RULES ? "program" : NULL,
	                             NULL};
	struct slice lists[LIST_COUNT + 2] = {0}, program = {0};
	size_t total = 0;
	int code = json_check(json, error);
	if (code != 0 || (code = members_read(json_trim(json), names, lists, error)) != 0)
		return code;
	if (ret_newest != NULL && (code = member_flag("newest", lists[LIST_COUNT], ret_newest, error)) != 0)
		return code;
	if ((code = member_text(arena, "program", lists[LIST_COUNT + 1], &program, error)) != 0)
		return code;
	if (program.size > NAME_SIZE_MAX || (program.size != 0 && memchr(program.data, '~', program.size) != NULL))
		return error_set(error, ERR_INVALID, "the name of a program can have at most %d bytes, and no ~",
		                 NAME_SIZE_MAX);
	for (size_t i = 0; i < LIST_COUNT; i++) {
		lists[i] = member_given(lists[i]) ? lists[i] : SLICE("[]");
		if (json_kind(lists[i]) != JSON_ARRAY)
			return error_set(error, ERR_INVALID, "%s must be an array", names[i]);
		total += json_count(lists[i]);
	}
	if (total > DECLARATIONS_MAX)
		return error_set(error, ERR_LIMIT, "at most %d steps and workflows can be declared together, not %zu",
		                 DECLARATIONS_MAX, total);
	*ret_definitions = arena_alloc(arena, (total + 1) * sizeof **ret_definitions);
	*ret_count = 0;
	for (enum list list = STEPS; list < LIST_COUNT && code == 0; list++)
		code = read_list(arena, version, lists[list], list, list != STEPS && ret_newest != NULL,
		                 *ret_definitions, ret_count, error);
	return code;
}

void declaration_add_prefix(struct arena *arena, struct slice prefix, struct definition *definition)
{
	if (definition == NULL || prefix.size == 0)
		return;
	definition->name = name_with_prefix(arena, prefix, definition->name);
	if (definition->kind == DEFINITION_JOB)
		definition->job->workflow = name_with_prefix(arena, prefix, definition->job->workflow);
	declaration_add_prefix(arena, prefix, (struct definition *)(uintptr_t)definition->plain);
	declaration_add_prefix(arena, prefix, (struct definition *)(uintptr_t)definition->schedule);
	if (definition->step != NULL)
		update_step(definition);
}

void declaration_complete(struct arena *arena, struct definition *definition, uint32_t version, uint32_t since)
{
	static const struct type any = {.kind = TYPE_JSON};
	definition->version = version;
	definition->since = since;
	if (definition->kind != DEFINITION_WORKFLOW)
		return;
	if (definition->step != NULL)
		update_step(definition);
	struct definition *duties = arena_alloc(arena, DUTY_COUNT * sizeof *duties);
	for (enum duty duty = DUTY_RUN; duty < DUTY_COUNT; duty++) {
		duties[duty] = *definition;
		duties[duty].kind = DEFINITION_PROCESS;
		duties[duty].duty = duty;
		duties[duty].result = &any;
		duties[duty].settings.timeout = 0; /* The worker enforces that of a run. */
		duties[duty].settings.heartbeat = duty >= DUTY_ACTIVATION ? ACTIVATION_HEARTBEAT_MS : 0;
	}
	definition->duties = duties;
}
