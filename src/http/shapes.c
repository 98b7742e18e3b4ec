/* Translates shapes to JSON Schema; see shapes.h. Shapes are constants, so a malformed one fails an assertion. */
#include "http/shapes.h"

#include "base/memory.h"

#include <assert.h>
#include <ctype.h>
#include <string.h>

static struct slice after(struct slice text, size_t offset)
{
	assert(offset <= text.size);
	return (struct slice){text.data + offset, text.size - offset};
}

/* Removes the text up to the first separator outside brackets, and that separator. Returns the text. */
static struct slice take_until(struct slice *rest, char separator)
{
	struct slice part = {rest->data, 0};
	int depth = 0;
	for (; part.size < rest->size && (depth != 0 || part.data[part.size] != separator); part.size++)
		depth += (strchr("{[(", part.data[part.size]) != NULL) - (strchr("}])", part.data[part.size]) != NULL);
	assert(depth == 0 && part.size != 0);
	*rest = after(*rest, part.size + (part.size < rest->size));
	return part;
}

static bool take_question_mark(struct slice *text)
{
	bool has_one = text->data[text->size - 1] == '?';
	text->size -= has_one;
	return has_one;
}

static struct slice name_of(struct slice definition)
{
	return (struct slice){definition.data, strcspn(definition.data, "{(")};
}

static void write_shape(struct shape_writer *writer, struct slice shape);

static void write_schema(struct shape_writer *writer, const char *key, struct slice shape)
{
	json_begin_object(writer->json, key);
	write_shape(writer, shape);
	json_end_object(writer->json);
}

static void write_members(struct shape_writer *writer, struct slice members)
{
	struct json_writer *json = writer->json;
	struct buffer required = BUFFER_EMPTY;
	struct json_writer names = {.out = &required};
	struct slice others = SLICE("");
	json_begin_array(&names, NULL);
	json_write_string(json, "type", "object");
	json_begin_object(json, "properties");
	while (members.size != 0) {
		struct slice shape = take_until(&members, ',');
		struct slice name = take_until(&shape, ':');
		if (slice_is(name, "*")) {
			others = shape;
			continue;
		}
		if (!take_question_mark(&name))
			json_write_slice(&names, NULL, name);
		json_write_key(json, name);
		write_schema(writer, NULL, shape);
	}
	json_end_object(json);
	json_end_array(&names);
	json_write_raw(json, "required", buffer_slice(&required));
	if (others.size != 0)
		write_schema(writer, "additionalProperties", others);
	buffer_finish(&required);
}

static void write_enum(struct json_writer *json, struct slice words)
{
	json_write_string(json, "type", "string");
	json_begin_array(json, "enum");
	while (words.size != 0)
		json_write_slice(json, NULL, take_until(&words, '|'));
	json_end_array(json);
}

static void write_reference(struct shape_writer *writer, struct slice definition)
{
	size_t i = 0;
	while (i < writer->count && !slice_equal(name_of(writer->definitions[i]), name_of(definition)))
		i++;
	if (i == writer->count) {
		mem_grow(writer->definitions, writer->capacity, writer->count + 1);
		writer->definitions[writer->count++] = definition;
	}
	assert(slice_equal(writer->definitions[i], definition));
	char *path = mem_format("#/components/schemas/%.*s", SLICE_ARGS(name_of(definition)));
	json_write_string(writer->json, "$ref", path);
	mem_free(path);
}

/* A shape without alternatives. */
static void write_term(struct shape_writer *writer, struct slice term)
{
	struct json_writer *json = writer->json;
	struct slice inside = {term.data + 1, term.size - 2};
	if (isupper((unsigned char)term.data[0])) {
		write_reference(writer, term);
	} else if (term.data[0] == '{') {
		write_members(writer, inside);
	} else if (term.data[0] == '(') {
		write_enum(json, inside);
	} else if (term.data[0] == '[') {
		json_write_string(json, "type", "array");
		write_schema(writer, "items", inside);
	} else if (slice_is(term, "cursor")) {
		shape_write(writer, writer->cursor);
	} else if (!slice_is(term, "any")) {
		json_write_slice(json, "type", term);
		if (slice_is(term, "object"))
			json_write_bool(json, "additionalProperties", true);
	}
}

static void write_shape(struct shape_writer *writer, struct slice shape)
{
	struct json_writer *json = writer->json;
	bool nullable = take_question_mark(&shape);
	struct slice rest = shape;
	bool is_single = take_until(&rest, '|').size == shape.size;
	if (is_single && !nullable) {
		write_term(writer, shape);
	} else if (is_single && islower((unsigned char)shape.data[0]) && !slice_is(shape, "object")) {
		json_begin_array(json, "type");
		json_write_slice(json, NULL, shape);
		json_write_string(json, NULL, "null");
		json_end_array(json);
	} else {
		json_begin_array(json, "anyOf");
		while (shape.size != 0)
			write_schema(writer, NULL, take_until(&shape, '|'));
		if (nullable)
			write_schema(writer, NULL, SLICE("null"));
		json_end_array(json);
	}
}

void shape_write(struct shape_writer *writer, const char *shape)
{
	write_shape(writer, slice_of(shape));
}

void shape_write_definitions(struct shape_writer *writer)
{
	for (size_t i = 0; i < writer->count; i++) { /* A definition may add more. */
		struct slice name = name_of(writer->definitions[i]);
		json_write_key(writer->json, name);
		write_schema(writer, NULL, after(writer->definitions[i], name.size));
	}
	mem_free(writer->definitions);
}
