#include "workflow/definitions/definition.h"

#include "base/json_outline.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "workflow/types/encoded_value.h"
#include "workflow/types/sent_values.h"

const char *definition_kind_name(enum definition_kind kind)
{
	static const char *const names[] = {"process", "workflow", "job"};
	return names[kind];
}

/* Which parameter a key names; param_count: none. */
static uint32_t find_param(const struct definition *definition, struct slice key)
{
	uint32_t index = 0;
	while (index < definition->param_count && !json_key_equal(key, definition->params[index].name))
		index++;
	return index;
}

static int refuse_unknown(const struct definition *definition, struct slice key, struct error *error)
{
	struct slice shown = utf8_cut(key, 80);
	if (definition->param_count == 0)
		return error_set(error, ERR_TYPE, "`%.*s` takes no arguments, and `%.*s` was given",
		                 SLICE_ARGS(definition->name), SLICE_ARGS(shown));
	struct slice signature = utf8_cut(definition->signature, 200);
	return error_set(error, ERR_TYPE, "`%.*s` has no parameter `%.*s`; it takes %.*s", SLICE_ARGS(definition->name),
	                 SLICE_ARGS(shown), SLICE_ARGS(signature));
}

/* The arguments as a whole can be a record with unreadable fields. */
static int check_readable(const struct definition *definition, struct slice unreadable, struct error *error)
{
	for (const struct param *param = definition->params; param < definition->params + definition->param_count; param++) {
		if (unreadable_list_has(unreadable, param->name))
			return error_set(error, ERR_TYPE, "argument `%.*s` is missing, because its sender could not read it",
			                 SLICE_ARGS(param->name));
	}
	return 0;
}

/* One value for each parameter, and then ENCODED_MARKER; data NULL: not given. */
static int take_values(uint64_t version, const struct definition *definition, struct slice json,
                       const struct json_outline *outline, struct slice *values, struct error *error)
{
	struct json_iterator iterator = {.first = true};
	struct slice key;
	struct slice value;
	json_iterate(&iterator, json);
	while (json_next_outlined(&iterator, outline, &key, &value)) {
		uint32_t index = find_param(definition, key);
		if (index == definition->param_count && member_lists_unreadable(version, key, value)) {
			if (check_readable(definition, value, error) != 0)
				return ERR_TYPE;
			continue;
		}
		if (index == definition->param_count &&
		    !(json_key_equal(key, SLICE(ENCODED_MARKER)) && value_is_encoded(version, value)))
			return refuse_unknown(definition, key, error);
		values[index] = value;
	}
	return 0;
}

static int append_value(uint64_t version, const struct definition *definition, const struct param *param,
                        struct slice value, struct buffer *out, struct error *error)
{
	json_quote(out, param->name);
	buffer_append_char(out, ':');
	if (value.data == NULL) {
		if (!param->has_default)
			return error_set(error, ERR_TYPE, "argument `%.*s` is missing", SLICE_ARGS(param->name));
		buffer_append_slice(out, param->default_json);
		return 0;
	}
	if (value_is_encoded(version, value)) {
		buffer_append_slice(out, value);
		return definition->declared ? 0
		                            : error_set(error, ERR_TYPE, "argument `%.*s` " ENCODED_FOR_FLOW,
		                                        SLICE_ARGS(param->name));
	}
	int result = type_accept_checked(version, param->type, value, TYPE_ARGUMENT, out, error);
	if (result < 0 && error != NULL)
		error_prefix(error, "argument `%.*s`", SLICE_ARGS(param->name));
	return result;
}

int definition_accept_args(const struct definition *definition, struct slice json, struct buffer *out,
                           struct error *error)
{
	return definition_accept_sent_args(0, definition, json, out, error);
}

struct slice limit_by_argument(struct slice limit_by)
{
	const char *dot = limit_by.size != 0 ? memchr(limit_by.data, '.', limit_by.size) : NULL;
	return dot != NULL ? (struct slice){limit_by.data, (size_t)(dot - limit_by.data)} : limit_by;
}

bool limit_by_find(struct slice limit_by, struct slice args, struct slice *ret_value)
{
	while (!json_member(args, limit_by, ret_value)) {
		struct slice name = limit_by_argument(limit_by);
		if (name.size == limit_by.size || !json_member(args, name, &args) || json_kind(args) != JSON_OBJECT)
			return false;
		limit_by = (struct slice){name.data + name.size + 1, limit_by.size - name.size - 1};
	}
	return true;
}

int limit_by_check(uint64_t version, struct slice limit_by, struct slice args, struct error *error)
{
	struct slice value;
	if (limit_by.size == 0 || limit_by_find(limit_by, args, &value))
		return 0;
	if (!json_member(args, limit_by_argument(limit_by), &value))
		value = args;
	if (version >= FEATURE_START_RULES && value_is_encoded(version, value))
		return error_set(error, ERR_TYPE,
		                 "`limit_by` cannot read \"%.*s\", because the argument is encrypted or larger than the "
		                 "setting value_max; let it name a small parameter, such as the key of an event",
		                 SLICE_ARGS(limit_by));
	return error_set(error, ERR_TYPE, "the argument has no member \"%.*s\", which `limit_by` names",
	                 SLICE_ARGS(limit_by));
}

static int check_limit_by(uint64_t version, const struct definition *definition, struct slice args, struct error *error)
{
	struct slice limit_by = (definition->step != NULL ? definition->step : definition)->settings.limit_by;
	if (limit_by.size == 0 || version < FEATURE_SETTLED_ENDS || value_is_encoded(version, args))
		return 0;
	return limit_by_check(version, limit_by, args, error);
}

static int accept_args(uint64_t version, const struct definition *definition, struct slice json,
                       struct json_outline *outline, struct buffer *out, struct error *error)
{
	size_t before = out->size;
	int result = json_check_outlining(json, outline, error);
	if (result < 0)
		return result;
	json = json_trim(json);
	if (json_kind(json) != JSON_OBJECT)
		return error_set(error, ERR_TYPE, "the arguments must be one JSON object keyed by parameter name");
	if (definition->open) {
		if ((result = check_limit_by(version, definition, json, error)) != 0)
			return result;
		buffer_append_slice(out, json);
		return 0;
	}
	struct slice *values = mem_array((size_t)definition->param_count + 1, sizeof *values);
	result = take_values(version, definition, json, outline, values, error);
	buffer_append_char(out, '{');
	for (uint32_t i = 0; result == 0 && i < definition->param_count; i++) {
		if (i > 0)
			buffer_append_char(out, ',');
		result = append_value(version, definition, &definition->params[i], values[i], out, error);
	}
	if (definition->declared && values[definition->param_count].data != NULL)
		buffer_format(out, "%s\"" ENCODED_MARKER "\":%.*s", definition->param_count > 0 ? "," : "",
		              SLICE_ARGS(values[definition->param_count]));
	buffer_append_char(out, '}');
	struct slice limit_by = definition->settings.limit_by;
	if (result == 0 && limit_by_argument(limit_by).size != limit_by.size)
		result = check_limit_by(version, definition, (struct slice){out->data + before, out->size - before}, error);
	if (result < 0)
		out->size = before;
	mem_free(values);
	return result;
}

int definition_accept_sent_args(uint64_t version, const struct definition *definition, struct slice json,
                                struct buffer *out, struct error *error)
{
	struct json_outline outline = {};
	int result = accept_args(version, definition, json, &outline, out, error);
	json_outline_finish(&outline);
	return result;
}
