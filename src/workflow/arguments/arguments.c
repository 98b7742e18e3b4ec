/* Command-line arguments as JSON. The node uses this to start workflows and jobs, and the simulator uses it too. */
#include "workflow/arguments/arguments.h"

#include "base/duration.h"
#include "base/json.h"
#include "lang/parser.h"

#include <stdio.h>

static bool starts_like_json(struct slice word)
{
	const char *first = json_skip_space(word.data, word.data + word.size);
	return first < word.data + word.size && (*first == '{' || *first == '[' || *first == '"');
}

static int duration_from_word(struct slice word, const char *what, struct buffer *out, struct error *error)
{
	msec duration;
	if (parser_duration(word, &duration) != 0)
		return error_set(error, ERR_INVALID,
		                 "%s must be a duration such as 90s or 2h, or a number of milliseconds, not \"%.*s\"",
		                 what, SLICE_ARGS(word));
	buffer_append_decimal(out, duration);
	return 0;
}

int argument_from_word(const struct type *type, struct slice word, const char *what, struct buffer *out,
                       struct buffer *warning, struct error *error)
{
	struct error syntax = {0};
	type = type_required(type);
	if (type->kind == TYPE_TEXT) {
		json_quote(out, word);
		return 0;
	}
	if (type->kind == TYPE_DURATION && warning != NULL && warning->size == 0)
		duration_warn_without_unit(what, word, warning);
	if (json_check(word, &syntax) == 0) {
		buffer_append_slice(out, word);
		return 0;
	}
	if (type->kind == TYPE_DURATION)
		return duration_from_word(word, what, out, error);
	if (starts_like_json(word) && type->kind != TYPE_OPEN)
		return error_set(error, ERR_INVALID, "%s is not valid JSON: %s", what, syntax.text);
	if (starts_like_json(word) && warning != NULL && warning->size == 0)
		buffer_format(warning, "%s is not valid JSON and is passed as a string: %s", what, syntax.text);
	json_quote(out, word);
	return 0;
}

static bool is_by_name(const struct definition *definition, struct slice word)
{
	struct json_iterator members;
	struct slice key;
	struct slice value;
	if (definition->kind != DEFINITION_JOB || json_check(word, NULL) != 0 || json_kind(word) != JSON_OBJECT)
		return false;
	json_iterate(&members, word);
	if (!json_next(&members, &key, &value))
		return true;
	for (uint32_t i = 0; i < definition->param_count; i++) {
		if (json_key_equal(key, definition->params[i].name))
			return true;
	}
	return false;
}

int arguments_from_words(const struct definition *definition, const char *const *words, size_t count,
                         struct buffer *out, struct buffer *warning, struct error *error)
{
	if (definition->open && (count > 1 || (count == 1 && !starts_like_json(slice_of(words[0])))))
		return error_set(
			error, ERR_INVALID,
			"%.*s takes its arguments as one JSON object, such as '{\"name\": \"value\"}', because "
			"it declares no parameters",
			SLICE_ARGS(definition->name));
	if (count == 1 && (definition->open || is_by_name(definition, slice_of(words[0])))) {
		buffer_append_string(out, words[0]);
		return 0;
	}
	if (count > definition->param_count)
		return error_set(error, ERR_INVALID, "%.*s%.*s takes %u argument%s, not %zu",
		                 SLICE_ARGS(definition->name), SLICE_ARGS(definition->signature),
		                 definition->param_count, definition->param_count == 1 ? "" : "s", count);
	int code = 0;
	buffer_append_char(out, '{');
	for (size_t i = 0; i < count && code == 0; i++) {
		const struct param *param = &definition->params[i];
		char what[160];
		snprintf(what, sizeof what, "argument %zu (%.*s)", i + 1, SLICE_ARGS(param->name));
		if (i > 0)
			buffer_append_char(out, ',');
		json_quote(out, param->name);
		buffer_append_char(out, ':');
		code = argument_from_word(param->type, slice_of(words[i]), what, out, warning, error);
	}
	buffer_append_char(out, '}');
	return code;
}
