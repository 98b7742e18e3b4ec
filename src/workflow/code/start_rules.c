/* Reads and checks the rules of start_rules.h. coordinator/state/instances applies them. */
#include "workflow/code/start_rules.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "records/events.h"
#include "records/name_patterns.h"
#include "records/namespace.h"
#include "workflow/check/check_settings.h"
#include "workflow/code/members.h"

#include <xxhash.h>

#define CONCURRENCY_MAX 1000
#define EVENTS_MAX 64
#define TIME_MAX ((int64_t)3650 * 86400000)

static const char *const busy_words[] = {"wait", "skip", "replace"};

static int read_when_busy(struct arena *arena, struct slice json, struct start_rules *rules, struct error *error)
{
	struct slice word = {0};
	int code = member_text(arena, "when_busy", json, &word, error);
	if (code != 0 || word.data == NULL)
		return code;
	rules->when_busy = slice_is(word, "skip") ? WHEN_BUSY_SKIP : WHEN_BUSY_REPLACE;
	if (!slice_is(word, busy_words[rules->when_busy]))
		return error_set(error, ERR_INVALID, "when_busy must be skip or replace");
	if (rules->limits.concurrency > 1)
		return error_set(error, ERR_INVALID, "when_busy allows one instance at a time, so omit concurrency");
	rules->limits.concurrency = 1;
	return 0;
}

static int read_limits(struct arena *arena, struct slice rate, struct slice limit_by,
                       const struct definition *definition, struct process_settings *limits, struct error *error)
{
	struct slice text = {0};
	int code = member_text(arena, "rate", rate, &text, error);
	if (code != 0 || (code = member_text(arena, "limit_by", limit_by, &limits->limit_by, error)) != 0)
		return code;
	const char *expected = text.data != NULL ? check_parse_rate(text, limits) : NULL;
	if (expected != NULL)
		return error_set(error, ERR_INVALID, "rate must be %s", expected);
	bool known = limits->limit_by.data == NULL || (definition->open && limits->limit_by.size != 0);
	for (uint32_t i = 0; i < definition->param_count; i++)
		known = known || slice_equal(definition->params[i].name, limit_by_argument(limits->limit_by));
	return known ? 0 : error_set(error, ERR_INVALID, "limit_by must be the name of a parameter");
}

static int read_flow(struct arena *arena, struct slice json, const struct definition *definition,
                     struct start_rules *rules, struct error *error)
{
	enum { CONCURRENCY, DEBOUNCE, DEBOUNCE_MAX, RATE, LIMIT_BY, WHEN_BUSY, COUNT };
	static const char *const names[] = {"concurrency", "debounce_ms", "debounce_max_ms", "rate", "limit_by",
	                                    "when_busy",   NULL};
	struct slice values[COUNT] = {0};
	int64_t numbers[RATE] = {0};
	if (definition->step != NULL)
		return error_set(error, ERR_INVALID, "a task has the limits of a step, and no flow control");
	int code = members_read(json, names, values, error);
	for (int i = 0; i < RATE && code == 0; i++)
		code = member_integer(names[i], values[i], 1, i == CONCURRENCY ? CONCURRENCY_MAX : TIME_MAX,
		                      &numbers[i], error);
	rules->has_flow = true;
	rules->limits.concurrency = (uint32_t)numbers[CONCURRENCY];
	rules->debounce = numbers[DEBOUNCE];
	rules->debounce_max = numbers[DEBOUNCE_MAX] != 0 ? numbers[DEBOUNCE_MAX]
	                                                 : DEBOUNCES_BY_DEFAULT * rules->debounce;
	if (code != 0 || (code = read_when_busy(arena, values[WHEN_BUSY], rules, error)) != 0 ||
	    (code = read_limits(arena, values[RATE], values[LIMIT_BY], definition, &rules->limits, error)) != 0)
		return code;
	if (rules->debounce_max != 0 && (rules->debounce == 0 || rules->debounce > rules->debounce_max))
		return error_set(error, ERR_INVALID,
		                 "the maximum of a debounce needs a debounce that is no longer than it");
	if (rules->limits.concurrency == 0 && rules->limits.rate_count == 0 && rules->debounce == 0)
		return error_set(error, ERR_INVALID, "flow control needs concurrency, rate, debounce or when_busy");
	return 0;
}

static int read_events(struct arena *arena, struct slice json, const struct definition *definition,
                       struct start_rules *rules, struct error *error)
{
	if (json_kind(json) != JSON_ARRAY || json_count(json) > EVENTS_MAX)
		return error_set(error, ERR_INVALID, "on must be an array of at most %d events", EVENTS_MAX);
	rules->events = arena_alloc(arena, (json_count(json) + 1) * sizeof *rules->events);
	JSON_EACH (item, json) {
		struct slice *name = &rules->events[rules->event_count++];
		*name = SLICE("");
		if (member_text(arena, "an event", item, name, error) != 0 || event_name_check(*name, error) != 0)
			return ERR_INVALID;
	}
	struct slice limit_by = definition->step != NULL ? definition->settings.limit_by : rules->limits.limit_by;
	for (uint32_t i = 0; i <= definition->param_count && rules->event_count != 0; i++) {
		bool is_param = i < definition->param_count;
		struct slice name = is_param ? definition->params[i].name : limit_by_argument(limit_by);
		bool is_needed = is_param ? !definition->params[i].has_default : definition->open && name.size != 0;
		if (is_needed && !slice_is(name, "event") && !slice_is(name, "key") && !slice_is(name, "value"))
			return error_set(error, ERR_INVALID,
			                 "an event gives only the arguments event, key and value, and not %.*s",
			                 SLICE_ARGS(name));
	}
	return 0;
}

int start_rules_read(struct arena *arena, struct slice flow, struct slice on_failure, struct slice on,
                     struct definition *definition, struct error *error)
{
	if (!member_given(flow) && !member_given(on_failure) && !member_given(on))
		return 0;
	struct start_rules *rules = arena_alloc(arena, sizeof *rules);
	*rules = (struct start_rules){0};
	definition->rules = rules;
	int code = member_text(arena, "on_failure", on_failure, &rules->on_failure, error);
	if (code == 0 && member_given(flow))
		code = read_flow(arena, flow, definition, rules, error);
	return code == 0 && member_given(on) ? read_events(arena, on, definition, rules, error) : code;
}

void start_rules_print(const struct start_rules *rules, struct buffer *out)
{
	const struct process_settings *limits = &rules->limits;
	if (limits->limit_by.size != 0)
		buffer_format(out, "\n# For each value of: %.*s", SLICE_ARGS(limits->limit_by));
	if (limits->concurrency != 0)
		buffer_format(out, "\n# Concurrency: %u", limits->concurrency);
	if (limits->rate_count != 0)
		buffer_format(out, "\n# Rate: %u/%lldms", limits->rate_count, (long long)limits->rate_period);
	if (rules->debounce != 0)
		buffer_format(out, "\n# Debounce: %lldms, at most %lldms", (long long)rules->debounce,
		              (long long)rules->debounce_max);
	if (rules->when_busy != WHEN_BUSY_WAIT)
		buffer_format(out, "\n# When busy: %s", busy_words[rules->when_busy]);
	if (rules->on_failure.data != NULL)
		buffer_format(out, "\n# On failure: %.*s", SLICE_ARGS(rules->on_failure));
	for (uint32_t i = 0; i < rules->event_count; i++)
		buffer_format(out, "\n# On event: %.*s", SLICE_ARGS(rules->events[i]));
}

uint64_t start_rules_hash(const struct start_rules *rules)
{
	struct buffer text = BUFFER_EMPTY;
	if (rules != NULL)
		start_rules_print(rules, &text);
	uint64_t hash = XXH3_64bits(text.data, text.size);
	buffer_finish(&text);
	return hash;
}

int start_rules_check_scope(const struct definition *definition, struct slice prefix, struct slice patterns,
                            struct error *error)
{
	const struct start_rules *rules = definition->rules;
	struct arena arena = {0};
	int code = 0;
	for (uint32_t i = 0; rules != NULL && i <= rules->event_count && code == 0; i++) {
		struct slice name = i < rules->event_count ? rules->events[i] : rules->on_failure;
		if (name.size != 0 && !name_patterns_match(patterns, name_with_prefix(&arena, prefix, name)))
			code = error_set(error, ERR_DENIED,
			                 "permission denied: the %s %.*s of %.*s is outside the worker's scope; add a "
			                 "pattern for it to the workflows of its token or job",
			                 i < rules->event_count ? "event" : "failure handler",
			                 SLICE_ARGS(utf8_cut(name, 128)), SLICE_ARGS(definition->name));
	}
	arena_finish(&arena);
	return code;
}

int start_rules_select_args(uint64_t version, const struct definition *workflow, struct slice offered,
                            struct buffer *out, struct error *error)
{
	struct buffer selected = BUFFER_EMPTY;
	struct json_writer json = {.out = &selected};
	json_begin_object(&json, NULL);
	for (uint32_t i = 0; i < workflow->param_count; i++) {
		struct slice value;
		if (json_member(offered, workflow->params[i].name, &value)) {
			json_write_key(&json, workflow->params[i].name);
			json_write_raw(&json, NULL, value);
		}
	}
	json_end_object(&json);
	buffer_clear(out);
	struct slice args = workflow->open ? offered : buffer_slice(&selected);
	int code = definition_accept_sent_args(version, workflow, args, out, error);
	if (code != 0) {
		buffer_clear(out);
		buffer_append_slice(out, args);
	}
	buffer_finish(&selected);
	return code;
}

int start_rules_check_handler(uint64_t version, const struct definition *definition, const struct definition *handler,
                              struct error *error)
{
	static const char *const samples[] = {
		"{\"instance\":1,\"workflow\":\"\",\"key\":null,\"args\":null,\"error\":\"\"}",
		"{\"instance\":1,\"workflow\":\"\",\"key\":\"\",\"args\":null,\"error\":\"\"}",
	};
	struct slice name = utf8_cut(definition->rules->on_failure, 128);
	struct buffer args = BUFFER_EMPTY;
	int code = 0;
	if (handler == NULL || handler->kind != DEFINITION_WORKFLOW || name_prefix(name).size != 0)
		return error_set(
			error, ERR_INVALID,
			"on_failure of %.*s names %.*s, but there is no such workflow or task; declare it first",
			SLICE_ARGS(definition->name), SLICE_ARGS(name));
	for (size_t i = 0; i < sizeof samples / sizeof *samples && code == 0; i++)
		code = start_rules_select_args(version, handler, slice_of(samples[i]), &args, error);
	buffer_finish(&args);
	if (code == 0)
		return 0;
	error_prefix(
		error,
		"%.*s cannot handle the failures of %.*s, which give it instance, workflow, error, and key and args, "
		"which may be null",
		SLICE_ARGS(name), SLICE_ARGS(definition->name));
	return error->code = ERR_INVALID;
}
