/* Evaluates the operators and functions of the language on JSON texts. The engine calls it during reduction, so nothing
 * here may depend on anything but the operands. */
#include "workflow/compiler/operation.h"

#include "base/json.h"
#include "base/json_reader.h"
#include "base/memory.h"
#include "base/name_map.h"
#include "lang/parser.h"
#include "workflow/types/file_value.h"
#include "workflow/types/number.h"

#include <assert.h>
#include <stdlib.h>

struct evaluation {
	const struct slice *operands;
	uint32_t count;
	size_t limit;
	struct buffer *out;
	struct buffer first; /* scratch space, released after the operation */
	struct buffer second;
	const char *failure;
};

const char *operation_name(enum operation operation)
{
	static const char *const names[] = {
		"+",         "-",    "*",       "/",     "%",     "negate", "duration", "concatenate", "==",
		"!=",        "<",    "<=",      ">",     ">=",    "!",      "len",      "range",       "contains",
		"split",     "join", "flatten", "text",  "match", "paths",  "number",   "slice",       "presence",
		"exit_code", "as",   "len",     "index", "fail",  "unique", "min",      "max",         "sum",
	};
	_Static_assert(sizeof names / sizeof names[0] == OPERATION_SUM + 1, "one name for each operation");
	return names[operation];
}

static bool fits(const struct evaluation *evaluation)
{
	return evaluation->out->size <= evaluation->limit;
}

static void give_bool(struct evaluation *evaluation, bool value)
{
	buffer_append_string(evaluation->out, value ? "true" : "false");
}

/* What is between the quotes of a string or the brackets of a list. */
static struct slice inside(struct slice json)
{
	return (struct slice){json.data + 1, json.size - 2};
}

static struct slice characters(struct slice string, struct buffer *scratch)
{
	buffer_clear(scratch);
	json_unquote(scratch, string);
	return (struct slice){buffer_string(scratch), scratch->size};
}

/* --- numbers --- */

static void calculate(struct evaluation *evaluation, char sign, struct number left, struct slice right)
{
	struct number result;
	evaluation->failure = number_calculate(sign, left, number_parse(right), &result);
	if (evaluation->failure == NULL)
		number_print(result, evaluation->out);
}

static void give_duration(struct evaluation *evaluation)
{
	struct number ms = number_parse(evaluation->operands[0]);
	int64_t whole;
	if (ms.real < 0)
		evaluation->failure = "negative duration";
	else if (ms.real > (double)DURATION_MAX_MS)
		evaluation->failure = "duration overflow";
	else
		buffer_append_decimal(evaluation->out,
		                      number_to_integer(ms, &whole) ? whole : (int64_t)(ms.real + 0.5));
}

static void give_range(struct evaluation *evaluation)
{
	int64_t bounds[2] = {0, 0};
	for (uint32_t i = 0; i < evaluation->count; i++) {
		if (!number_to_integer(number_parse(evaluation->operands[i]), &bounds[2 - evaluation->count + i])) {
			evaluation->failure = "a bound is not a 64-bit integer";
			return;
		}
	}
	buffer_append_char(evaluation->out, '[');
	for (int64_t i = bounds[0]; i < bounds[1] && fits(evaluation); i++) {
		if (i != bounds[0])
			buffer_append_char(evaluation->out, ',');
		buffer_append_decimal(evaluation->out, i);
	}
	buffer_append_char(evaluation->out, ']');
}

/* --- comparison --- */

struct member {
	struct buffer key;
	struct slice value;
};

static int by_key(const void *left, const void *right)
{
	const struct member *first = left;
	const struct member *second = right;
	return slice_compare(buffer_slice(&first->key), buffer_slice(&second->key));
}

static void canonical_object(struct slice json, struct buffer *out)
{
	struct json_iterator iterator;
	struct slice key;
	size_t count = json_count(json);
	struct member *members = mem_array(count + 1, sizeof *members);
	json_iterate(&iterator, json);
	for (size_t i = 0; json_next(&iterator, &key, &members[i].value); i++)
		operation_canonical((struct slice){key.data - 1, key.size + 2}, &members[i].key);
	qsort(members, count, sizeof *members, by_key);
	buffer_append_char(out, '{');
	for (size_t i = 0; i < count; i++) {
		buffer_append_slice(out, buffer_slice(&members[i].key));
		operation_canonical(members[i].value, out);
		buffer_finish(&members[i].key);
	}
	buffer_append_char(out, '}');
	mem_free(members);
}

void operation_canonical(struct slice json, struct buffer *out)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice item;
	struct number number;
	int64_t integer;
	switch (json_kind(json)) {
	case JSON_NUMBER:
		number = number_parse(json);
		if (number_to_integer(number, &integer))
			buffer_append_decimal(out, integer);
		else
			buffer_format(out, "%a", number.real);
		break;
	case JSON_STRING:
		buffer_append_char(out, '"');
		json_unquote(out, json);
		break;
	case JSON_ARRAY:
		buffer_append_char(out, '[');
		for (json_iterate(&iterator, json); json_next(&iterator, &key, &item);)
			operation_canonical(item, out);
		break;
	case JSON_OBJECT:
		canonical_object(json, out);
		break;
	default:
		buffer_append_slice(out, json);
	}
	buffer_append_char(out, '\0'); /* no value contains one, so it ends each unambiguously */
}

/* Compares with the canonical form in evaluation->first. */
static bool equals_first(struct evaluation *evaluation, struct slice json)
{
	buffer_clear(&evaluation->second);
	operation_canonical(json, &evaluation->second);
	return slice_equal(buffer_slice(&evaluation->first), buffer_slice(&evaluation->second));
}

static bool equal(struct evaluation *evaluation)
{
	operation_canonical(evaluation->operands[0], &evaluation->first);
	return equals_first(evaluation, evaluation->operands[1]);
}

static int compare(struct evaluation *evaluation, const struct slice operands[2])
{
	if (json_kind(operands[0]) == JSON_NUMBER)
		return number_compare(number_parse(operands[0]), number_parse(operands[1]));
	return slice_compare(characters(operands[0], &evaluation->first), characters(operands[1], &evaluation->second));
}

/* Returns -1 if no item is equal to the value. */
static int64_t position(struct evaluation *evaluation, struct slice list, struct slice value)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice item;
	operation_canonical(value, &evaluation->first);
	json_iterate(&iterator, list);
	for (int64_t i = 0; json_next(&iterator, &key, &item); i++)
		if (equals_first(evaluation, item))
			return i;
	return -1;
}

static void give_match(struct evaluation *evaluation)
{
	int64_t found = position(evaluation, evaluation->operands[1], evaluation->operands[0]);
	if (found < 0)
		buffer_append_string(evaluation->out, "\"_\"");
	else
		buffer_format(evaluation->out, "\"%lld\"", (long long)found);
}

static bool contains(struct evaluation *evaluation)
{
	if (json_kind(evaluation->operands[0]) == JSON_ARRAY)
		return position(evaluation, evaluation->operands[0], evaluation->operands[1]) >= 0;
	struct slice whole = characters(evaluation->operands[0], &evaluation->first);
	struct slice part = characters(evaluation->operands[1], &evaluation->second);
	return memmem(whole.data, whole.size, part.data, part.size) != NULL;
}

/* --- texts and lists --- */

/* Appends the items of a list to the list that `out` has opened. */
static void append_items(struct buffer *out, struct slice list)
{
	struct slice items = json_trim(inside(list));
	if (items.size > 0 && out->size > 1)
		buffer_append_char(out, ',');
	buffer_append_slice(out, items);
}

static void give_format(struct evaluation *evaluation)
{
	buffer_append_char(evaluation->out, '"');
	for (uint32_t i = 0; i < evaluation->count && fits(evaluation); i++) {
		struct slice string = evaluation->operands[i];
		if (json_kind(string) != JSON_STRING) {
			buffer_clear(&evaluation->first);
			json_quote(&evaluation->first, string);
			string = buffer_slice(&evaluation->first);
		}
		buffer_append_slice(evaluation->out, inside(string));
	}
	buffer_append_char(evaluation->out, '"');
}

static void give_concatenation(struct evaluation *evaluation)
{
	if (json_kind(evaluation->operands[0]) == JSON_STRING) {
		give_format(evaluation);
		return;
	}
	buffer_append_char(evaluation->out, '[');
	append_items(evaluation->out, evaluation->operands[0]);
	append_items(evaluation->out, evaluation->operands[1]);
	buffer_append_char(evaluation->out, ']');
}

static void give_flattened(struct evaluation *evaluation)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice list;
	buffer_append_char(evaluation->out, '[');
	for (json_iterate(&iterator, evaluation->operands[0]); json_next(&iterator, &key, &list);)
		append_items(evaluation->out, list);
	buffer_append_char(evaluation->out, ']');
}

static void give_unique(struct evaluation *evaluation)
{
	struct name_map seen = {0};
	buffer_append_char(evaluation->out, '[');
	JSON_EACH (item, evaluation->operands[0]) {
		buffer_clear(&evaluation->first);
		operation_canonical(item, &evaluation->first);
		if (name_map_add(&seen, buffer_slice(&evaluation->first), evaluation))
			buffer_format(evaluation->out, "%s%.*s", evaluation->out->size > 1 ? "," : "",
			              SLICE_ARGS(item));
	}
	buffer_append_char(evaluation->out, ']');
	name_map_finish(&seen);
}

/* `sign` is 1 for the largest value, and -1 for the smallest. The best item so far is decoded only once. */
static void give_extreme(struct evaluation *evaluation, int sign)
{
	const struct slice *operands = evaluation->operands;
	struct slice best = {0};
	struct number best_number = {0};
	if (evaluation->count == 2) {
		buffer_append_slice(evaluation->out, operands[sign * compare(evaluation, operands) < 0]);
		return;
	}
	JSON_EACH (item, operands[0]) {
		bool is_number = json_kind(item) == JSON_NUMBER;
		if (best.size != 0) {
			int order = is_number ? number_compare(number_parse(item), best_number)
			                      : slice_compare(characters(item, &evaluation->second),
			                                      buffer_slice(&evaluation->first));
			if (sign * order <= 0)
				continue;
		}
		best = item;
		if (is_number)
			best_number = number_parse(item);
		else
			characters(item, &evaluation->first);
	}
	if (best.size == 0)
		evaluation->failure = "empty list";
	else
		buffer_append_slice(evaluation->out, best);
}

static void give_min(struct evaluation *evaluation)
{
	give_extreme(evaluation, -1);
}

static void give_max(struct evaluation *evaluation)
{
	give_extreme(evaluation, 1);
}

static void give_sum(struct evaluation *evaluation)
{
	struct number sum = number_exact(0);
	JSON_EACH (item, evaluation->operands[0]) {
		if ((evaluation->failure = number_calculate('+', sum, number_parse(item), &sum)) != NULL)
			return;
	}
	number_print(sum, evaluation->out);
}

static bool starts_character(char byte)
{
	return ((unsigned char)byte & 0xC0) != 0x80;
}

static int64_t character_count(struct slice text)
{
	int64_t count = 0;
	for (size_t i = 0; i < text.size; i++)
		count += starts_character(text.data[i]);
	return count;
}

static void give_length(struct evaluation *evaluation)
{
	buffer_append_decimal(evaluation->out,
	                      character_count(characters(evaluation->operands[0], &evaluation->first)));
}

static void give_split(struct evaluation *evaluation)
{
	struct slice rest = characters(evaluation->operands[0], &evaluation->first);
	struct slice separator = characters(evaluation->operands[1], &evaluation->second);
	const char *found;
	if (separator.size == 0) {
		evaluation->failure = "empty separator";
		return;
	}
	buffer_append_char(evaluation->out, '[');
	while (fits(evaluation) && (found = memmem(rest.data, rest.size, separator.data, separator.size)) != NULL) {
		size_t size = (size_t)(found - rest.data);
		json_quote(evaluation->out, (struct slice){rest.data, size});
		buffer_append_char(evaluation->out, ',');
		rest = (struct slice){found + separator.size, rest.size - size - separator.size};
	}
	json_quote(evaluation->out, rest);
	buffer_append_char(evaluation->out, ']');
}

static void give_joined(struct evaluation *evaluation)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice item;
	buffer_append_char(evaluation->out, '"');
	json_iterate(&iterator, evaluation->operands[0]);
	for (bool first = true; fits(evaluation) && json_next(&iterator, &key, &item); first = false) {
		if (!first)
			buffer_append_slice(evaluation->out, inside(evaluation->operands[1]));
		buffer_append_slice(evaluation->out, inside(item));
	}
	buffer_append_char(evaluation->out, '"');
}

static void give_paths(struct evaluation *evaluation)
{
	file_inputs_as_paths(evaluation->operands[1], evaluation->operands[0], evaluation->out);
}

static void give_number(struct evaluation *evaluation)
{
	struct slice text = json_trim(characters(evaluation->operands[0], &evaluation->first));
	bool negative = text.size > 0 && text.data[0] == '-';
	size_t from = negative || (text.size > 1 && text.data[0] == '+' && text.data[1] != '-');
	while (from + 1 < text.size && text.data[from] == '0' && text.data[from + 1] >= '0' &&
	       text.data[from + 1] <= '9')
		from++;
	buffer_append_string(evaluation->out, negative ? "-" : "");
	buffer_append(evaluation->out, text.data + from, text.size - from);
	struct slice json = buffer_slice(evaluation->out);
	if (json_check(json, NULL) != 0 || json_trim(json).size != json.size || json_kind(json) != JSON_NUMBER)
		evaluation->failure = "the text is not a number";
}

/* Where a bound of a slice lies among `count` items. A negative one counts from the end. */
static int64_t slice_bound(struct evaluation *evaluation, uint32_t operand, int64_t count)
{
	int64_t bound = operand == 1 ? 0 : count;
	struct slice json = evaluation->operands[operand];
	if (json_kind(json) != JSON_NULL && !number_to_integer(number_parse(json), &bound))
		evaluation->failure = "a bound is not a 64-bit integer";
	if (bound < 0)
		return bound < -count ? 0 : count + bound;
	return bound < count ? bound : count;
}

static void slice_list(struct evaluation *evaluation)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice item;
	int64_t count = (int64_t)json_count(evaluation->operands[0]);
	int64_t from = slice_bound(evaluation, 1, count);
	int64_t to = slice_bound(evaluation, 2, count);
	buffer_append_char(evaluation->out, '[');
	json_iterate(&iterator, evaluation->operands[0]);
	for (int64_t i = 0; i < to && json_next(&iterator, &key, &item); i++) {
		if (i > from)
			buffer_append_char(evaluation->out, ',');
		if (i >= from)
			buffer_append_slice(evaluation->out, item);
	}
	buffer_append_char(evaluation->out, ']');
}

static size_t character_offset(struct slice text, int64_t index)
{
	size_t at = 0;
	while (at < text.size && (!starts_character(text.data[at]) || index-- > 0))
		at++;
	return at;
}

static void give_slice(struct evaluation *evaluation)
{
	if (json_kind(evaluation->operands[0]) == JSON_ARRAY) {
		slice_list(evaluation);
		return;
	}
	struct slice text = characters(evaluation->operands[0], &evaluation->first);
	int64_t count = character_count(text);
	size_t from = character_offset(text, slice_bound(evaluation, 1, count));
	size_t to = character_offset(text, slice_bound(evaluation, 2, count));
	json_quote(evaluation->out, (struct slice){text.data + from, to > from ? to - from : 0});
}

/* --- optional values --- */

static void give_presence(struct evaluation *evaluation)
{
	if (json_kind(evaluation->operands[0]) == JSON_NULL)
		buffer_append_string(evaluation->out, "\"null\"");
	else
		buffer_format(evaluation->out, "{\"some\":%.*s}", SLICE_ARGS(evaluation->operands[0]));
}

/* Failure is a structural type that programs spell out, compare and pass on, so it cannot gain a member. The code is
 * read from the message, which starts with it; that of a job first names the task and the node. */
static void give_exit_code(struct evaluation *evaluation)
{
	static const char prefix[] = "exit code ";
	struct slice cause = SLICE("\"\"");
	struct slice quoted = SLICE("\"\"");
	long long code;
	json_member(evaluation->operands[0], SLICE("cause"), &cause);
	json_member(evaluation->operands[0], SLICE("message"), &quoted);
	const char *message = characters(quoted, &evaluation->first).data;
	const char *colon = strncmp(message, "task ", 5) == 0 ? strstr(message, ": ") : NULL;
	if (colon != NULL)
		message = colon + 2;
	const char *digits = strncmp(message, prefix, sizeof prefix - 1) == 0 ? message + sizeof prefix - 1 : "";
	struct slice number = {digits, strspn(digits, "0123456789")};
	if (json_key_equal(inside(cause), SLICE("error")) && number.size > 0 &&
	    json_integer(number, 0, 255, &code) == 0)
		buffer_append_decimal(evaluation->out, code);
	else
		buffer_append_string(evaluation->out, "null");
}

/* --- dispatch --- */

static bool test(enum operation operation, struct evaluation *evaluation)
{
	switch (operation) {
	case OPERATION_EQUAL:
		return equal(evaluation);
	case OPERATION_NOT_EQUAL:
		return !equal(evaluation);
	case OPERATION_LESS:
		return compare(evaluation, evaluation->operands) < 0;
	case OPERATION_LESS_OR_EQUAL:
		return compare(evaluation, evaluation->operands) <= 0;
	case OPERATION_GREATER:
		return compare(evaluation, evaluation->operands) > 0;
	case OPERATION_GREATER_OR_EQUAL:
		return compare(evaluation, evaluation->operands) >= 0;
	case OPERATION_NOT:
		return json_kind(evaluation->operands[0]) == JSON_FALSE;
	default:
		assert(operation == OPERATION_CONTAINS);
		return contains(evaluation);
	}
}

int operation_apply(enum operation operation, const struct slice *operands, uint32_t count, size_t limit,
                    struct buffer *out, struct error *error)
{
	static void (*const functions[OPERATION_SUM + 1])(struct evaluation *) = {
		[OPERATION_DURATION] = give_duration, [OPERATION_CONCATENATE] = give_concatenation,
		[OPERATION_LENGTH] = give_length,     [OPERATION_RANGE] = give_range,
		[OPERATION_SPLIT] = give_split,       [OPERATION_JOIN] = give_joined,
		[OPERATION_FLATTEN] = give_flattened, [OPERATION_FORMAT] = give_format,
		[OPERATION_MATCH] = give_match,       [OPERATION_PATHS] = give_paths,
		[OPERATION_NUMBER] = give_number,     [OPERATION_SLICE] = give_slice,
		[OPERATION_PRESENCE] = give_presence, [OPERATION_EXIT_CODE] = give_exit_code,
		[OPERATION_UNIQUE] = give_unique,     [OPERATION_MIN] = give_min,
		[OPERATION_MAX] = give_max,           [OPERATION_SUM] = give_sum,
	};
	struct evaluation evaluation = {.operands = operands, .count = count, .limit = limit, .out = out};
	if (operation <= OPERATION_REMAINDER)
		calculate(&evaluation, operation_name(operation)[0], number_parse(operands[0]), operands[1]);
	else if (operation == OPERATION_NEGATE)
		calculate(&evaluation, '-', number_exact(0), operands[0]);
	else if (functions[operation] != NULL)
		functions[operation](&evaluation);
	else
		give_bool(&evaluation, test(operation, &evaluation));
	buffer_finish(&evaluation.first);
	buffer_finish(&evaluation.second);
	if (evaluation.failure != NULL)
		return error_set(error, ERR_INVALID, "%s", evaluation.failure);
	if (!fits(&evaluation))
		return error_set(error, ERR_LIMIT, "the result is larger than %zu bytes (setting value_max)", limit);
	return 0;
}
