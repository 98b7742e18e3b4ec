/* See resources.h. */
#include "workflow/steps/resources.h"

#include "base/json_writer.h"

#include <stdio.h>
#include <string.h>

uint32_t resource_request_count(const struct resource_request *request, struct slice name)
{
	for (uint32_t i = 0; i < request->count; i++) {
		if (slice_equal(request->items[i].name, name))
			return request->items[i].count;
	}
	return 0;
}

static bool consists_of(struct slice text, const char *characters)
{
	for (size_t i = 0; i < text.size; i++) {
		if (text.data[i] == '\0' || strchr(characters, text.data[i]) == NULL)
			return false;
	}
	return text.size > 0;
}

#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define ID_CHARACTERS LOWER "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.:/"

bool resource_name_is_valid(struct slice name)
{
	return name.size <= RESOURCE_NAME_SIZE_MAX && consists_of(name, LOWER "0123456789_") &&
	       consists_of((struct slice){name.data, 1}, LOWER);
}

/* Takes the text up to a separator from `rest`, which has no data once its last part was taken. */
static struct slice take_part(struct slice *rest, char separator)
{
	const char *end = memchr(rest->data, separator, rest->size);
	struct slice part = {rest->data, end != NULL ? (size_t)(end - rest->data) : rest->size};
	*rest = end != NULL ? (struct slice){end + 1, rest->size - part.size - 1} : (struct slice){0};
	return part;
}

static int parse_resource(struct slice text, struct resource_ids *ids, struct error *error)
{
	struct slice rest = text;
	struct resource_id one = {.name = take_part(&rest, '=')};
	if (rest.data == NULL || !resource_name_is_valid(one.name))
		return error_set(error, ERR_INVALID,
		                 "a resource must be a name in lower case and its ids, as in gpu=0,1, not \"%.*s\"",
		                 SLICE_ARGS(text));
	if (resource_ids_count(ids, one.name) > 0)
		return error_set(error, ERR_INVALID, "the resource %.*s is declared twice", SLICE_ARGS(one.name));
	while (rest.data != NULL) {
		one.id = take_part(&rest, ',');
		if (!consists_of(one.id, ID_CHARACTERS))
			return error_set(
				error, ERR_INVALID,
				"an id of the resource %.*s must consist of letters, digits and _-.:/, not \"%.*s\"",
				SLICE_ARGS(one.name), SLICE_ARGS(one.id));
		if (resource_ids_have(ids, &one))
			return error_set(error, ERR_INVALID, "the resource %.*s has the id %.*s twice",
			                 SLICE_ARGS(one.name), SLICE_ARGS(one.id));
		if (ids->count == RESOURCE_IDS_MAX)
			return error_set(error, ERR_INVALID, "a node's resources can have at most %u ids in total",
			                 RESOURCE_IDS_MAX);
		ids->items[ids->count++] = one;
	}
	return 0;
}

int resource_ids_parse(struct slice text, struct resource_ids *ret_ids, struct error *error)
{
	int code = 0;
	ret_ids->count = 0;
	if (text.size > RESOURCE_TEXT_SIZE_MAX)
		return error_set(error, ERR_INVALID,
		                 "a node's resources can have at most %u bytes in total; use shorter ids",
		                 RESOURCE_TEXT_SIZE_MAX);
	while (text.size > 0 && code == 0)
		code = parse_resource(take_part(&text, ' '), ret_ids, error);
	if (code != 0)
		ret_ids->count = 0;
	return code;
}

static bool starts_resource(const struct resource_ids *ids, uint32_t index)
{
	return index == 0 || index == ids->count || !slice_equal(ids->items[index - 1].name, ids->items[index].name);
}

void resource_ids_print(const struct resource_ids *ids, struct buffer *out)
{
	for (uint32_t i = 0; i < ids->count; i++) {
		if (starts_resource(ids, i))
			buffer_format(out, "%s%.*s=", i > 0 ? " " : "", SLICE_ARGS(ids->items[i].name));
		else
			buffer_append_char(out, ',');
		buffer_append_slice(out, ids->items[i].id);
	}
}

uint32_t resource_ids_count(const struct resource_ids *ids, struct slice name)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < ids->count; i++)
		count += slice_equal(ids->items[i].name, name);
	return count;
}

bool resource_ids_have(const struct resource_ids *ids, const struct resource_id *id)
{
	for (uint32_t i = 0; i < ids->count; i++) {
		if (slice_equal(ids->items[i].id, id->id) && slice_equal(ids->items[i].name, id->name))
			return true;
	}
	return false;
}

void resource_ids_remove(struct resource_ids *ids, struct slice text)
{
	struct resource_ids others;
	uint32_t kept = 0;
	resource_ids_parse(text, &others, NULL);
	for (uint32_t i = 0; i < ids->count; i++) {
		if (!resource_ids_have(&others, &ids->items[i]))
			ids->items[kept++] = ids->items[i];
	}
	ids->count = kept;
}

bool resource_ids_choose(struct resource_ids *ids, const struct resource_request *request)
{
	uint32_t all = ids->count;
	uint32_t wanted = 0;
	ids->count = 0;
	for (uint32_t i = 0; i < all; i++) {
		struct slice name = ids->items[i].name;
		if (resource_ids_count(ids, name) < resource_request_count(request, name))
			ids->items[ids->count++] = ids->items[i];
	}
	for (uint32_t i = 0; i < request->count; i++)
		wanted += request->items[i].count;
	return ids->count == wanted;
}

int resource_text_add(struct buffer *text, struct slice more, struct error *error)
{
	struct resource_ids ids;
	if (more.size == 0)
		return error_set(error, ERR_INVALID, "a resource must not be empty");
	buffer_format(text, "%s%.*s", text->size != 0 ? " " : "", SLICE_ARGS(more));
	return resource_ids_parse(buffer_slice(text), &ids, error);
}

void resource_text_to_json(struct slice text, struct buffer *out)
{
	struct json_writer json = {.out = out};
	struct resource_ids ids;
	char name[RESOURCE_NAME_SIZE_MAX + 1];
	if (resource_ids_parse(text, &ids, NULL) != 0 || ids.count == 0)
		return;
	json_begin_object(&json, NULL);
	for (uint32_t i = 0; i < ids.count; i++) {
		snprintf(name, sizeof name, "%.*s", SLICE_ARGS(ids.items[i].name));
		if (starts_resource(&ids, i))
			json_begin_array(&json, name);
		json_write_slice(&json, NULL, ids.items[i].id);
		if (starts_resource(&ids, i + 1))
			json_end_array(&json);
	}
	json_end_object(&json);
}

/* Names and ids have none of JSON's punctuation except the colon, and that only inside their quotes. */
void resource_text_from_json(struct slice json, struct buffer *out)
{
	bool quoted = false;
	for (size_t i = 0; i < json.size; i++) {
		char c = json.data[i];
		if (c == '"')
			quoted = !quoted;
		else if (quoted)
			buffer_append_char(out, c);
		else if (c == ':')
			buffer_append_char(out, '=');
		else if (c == ',')
			buffer_append_char(out, i > 0 && json.data[i - 1] == ']' ? ' ' : ',');
	}
}

static bool lies_in(struct slice path, struct slice directory)
{
	return path.size >= directory.size && memcmp(path.data, directory.data, directory.size) == 0 &&
	       (path.size == directory.size || path.data[directory.size] == '/');
}

static bool is_device(struct slice path)
{
	return lies_in(path, SLICE("/dev")) && !lies_in(path, SLICE("/dev/shm"));
}

bool isolation_names_device(const struct isolation_settings *settings)
{
	for (uint32_t i = 0; i < settings->writable_count; i++) {
		if (is_device(settings->writable[i]))
			return true;
	}
	for (uint32_t i = 0; i < settings->container.mount_count; i++) {
		const struct container_mount *mount = &settings->container.mounts[i];
		if (mount->from == MOUNT_FROM_HOST && !mount->read_only && is_device(mount->source))
			return true;
	}
	return false;
}
