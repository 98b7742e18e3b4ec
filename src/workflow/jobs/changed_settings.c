/* See changed_settings.h. */
#include "workflow/jobs/changed_settings.h"

#include "lang/parser.h"
#include "workflow/jobs/job.h"

struct parsed {
	struct source source;
	struct syntax syntax;
	struct diagnostics diagnostics;
	const struct syntax_settings *settings; /* This is NULL unless the text is exactly one declaration. */
};

static void parse(struct parsed *parsed, struct slice text)
{
	*parsed = (struct parsed){.source = {.path = SLICE(""), .text = text}};
	int code = parser_parse(&parsed->source, 1, &parsed->syntax, &parsed->diagnostics, NULL);
	if (code != 0 && code != ERR_INVALID)
		parsed->syntax = (struct syntax){0};
	if (code == 0 && parsed->syntax.files[0].declaration_count == 1)
		parsed->settings = parsed->syntax.files[0].declarations[0].settings;
}

static void parsed_finish(struct parsed *parsed)
{
	syntax_finish(&parsed->syntax);
	diagnostics_finish(&parsed->diagnostics);
}

static bool has_key(const struct syntax_settings *settings, struct slice key)
{
	for (uint32_t i = 0; i < settings->count; i++) {
		if (slice_equal(settings->entries[i].key.text, key))
			return true;
	}
	return false;
}

static bool may_change(struct slice key)
{
	for (size_t i = 0; i < job_rule_count; i++) {
		if (slice_is(key, job_rules[i].name))
			return (job_rules[i].flags & FOR_PEOPLE) != 0 && !slice_is(key, "count") &&
			       !slice_is(key, "indexes");
	}
	return true; /* The checker refuses an unknown setting. */
}

static void append(struct buffer *out, const struct syntax_setting *setting)
{
	buffer_format(out, "  %.*s = %.*s\n", SLICE_ARGS(setting->key.text),
	              SLICE_ARGS(span_text(setting->value->span)));
}

static int merge(const struct syntax_settings *old, const struct syntax_settings *new, struct buffer *out,
                 struct error *error)
{
	if (old == NULL || new == NULL)
		return error_set(error, ERR_INVALID, "the new settings must be lines such as `timeout = 5m`");
	for (uint32_t i = 0; i < new->count; i++) {
		if (!may_change(new->entries[i].key.text))
			return error_set(error, ERR_INVALID, "a retry cannot change `%.*s`; submit the job again",
			                 SLICE_ARGS(new->entries[i].key.text));
	}
	for (uint32_t i = 0; i < old->count; i++) {
		if (!has_key(new, old->entries[i].key.text))
			append(out, &old->entries[i]);
	}
	for (uint32_t i = 0; i < new->count; i++)
		append(out, &new->entries[i]);
	return 0;
}

int job_settings_change(struct slice declaration, struct slice changes, struct buffer *out, struct error *error)
{
	struct buffer text = BUFFER_EMPTY;
	struct parsed old, new;
	buffer_format(&text, "job changed { %.*s\n}", SLICE_ARGS(changes));
	parse(&old, declaration);
	parse(&new, buffer_slice(&text));
	int code = merge(old.settings, new.settings, out, error);
	parsed_finish(&new);
	parsed_finish(&old);
	buffer_finish(&text);
	return code;
}

bool job_settings_are_among(struct slice lines, const char *names)
{
	struct buffer text = BUFFER_EMPTY, name = BUFFER_EMPTY;
	struct parsed parsed;
	buffer_format(&text, "job changed { %.*s\n}", SLICE_ARGS(lines));
	parse(&parsed, buffer_slice(&text));
	bool are_among = parsed.settings != NULL;
	for (uint32_t i = 0; are_among && i < parsed.settings->count; i++) {
		buffer_clear(&name);
		buffer_format(&name, " %.*s ", SLICE_ARGS(parsed.settings->entries[i].key.text));
		are_among = strstr(names, buffer_string(&name)) != NULL;
	}
	parsed_finish(&parsed);
	buffer_finish(&name);
	buffer_finish(&text);
	return are_among;
}

void job_setting_text(struct slice declaration, const char *name, struct buffer *out)
{
	struct parsed parsed;
	parse(&parsed, declaration);
	for (uint32_t i = 0; parsed.settings != NULL && i < parsed.settings->count; i++) {
		if (slice_is(parsed.settings->entries[i].key.text, name))
			buffer_append_slice(out, span_text(parsed.settings->entries[i].value->span));
	}
	parsed_finish(&parsed);
}

bool job_setting_is_one(struct slice name, struct slice value)
{
	struct buffer text = BUFFER_EMPTY;
	struct parsed parsed;
	buffer_format(&text, "job changed { %.*s = %.*s\n}", SLICE_ARGS(name), SLICE_ARGS(value));
	parse(&parsed, buffer_slice(&text));
	bool is_one = parsed.settings != NULL && parsed.settings->count == 1;
	parsed_finish(&parsed);
	buffer_finish(&text);
	return is_one;
}
