/* See parts.h. */
#include "parts.h"

#include "ask.h"
#include "workflows/registration.h"

#include "records/version.h"

struct parts {
	Clusterd__Wire__Part **all;
	size_t count, capacity;
};

void parts_begin(struct context *context)
{
	context->parts = arena_alloc(&context->arena, sizeof *context->parts);
}

Clusterd__Wire__Part *parts_append(struct context *context, enum part_kind kind, enum part_time time, const char *name,
                                   struct slice value)
{
	struct parts *parts = context->parts;
	Clusterd__Wire__Part *part = arena_alloc(&context->arena, sizeof *part);
	clusterd__wire__part__init(part);
	part->kind = kind;
	part->time = time;
	part->name = arena_string(&context->arena, slice_of(name));
	part->value = (ProtobufCBinaryData){value.size, (uint8_t *)arena_string(&context->arena, value)};
	if (parts->count == parts->capacity) {
		parts->capacity = 2 * parts->count + 8;
		void *larger = arena_alloc(&context->arena, parts->capacity * sizeof *parts->all);
		parts->all = parts->count > 0 ? memcpy(larger, parts->all, parts->count * sizeof *parts->all) : larger;
	}
	return parts->all[parts->count++] = part;
}

int parts_write_key(struct context *context, const char *key, const char *value)
{
	struct slice text = slice_of(value != NULL ? value : "");
	if (context->parts != NULL)
		parts_append(context, value != NULL ? PART_PUT_KEY : PART_DELETE_KEY, PART_NOW, key, text);
	else if (try_send(context,
	                  value != NULL ? REQUEST(put, Put, .key = unconst(key))
	                                : REQUEST(delete_key, DeleteKey, .key = unconst(key)),
	                  text) != 0)
		return report(context);
	return EXIT_DONE;
}

int parts_send(struct context *context, Clusterd__Wire__Request *request, struct reply *ret_reply)
{
	struct parts *parts = context->parts != NULL ? context->parts : &(struct parts){0};
	request->parts = parts->all;
	request->n_parts = parts->count;
	int code = try_ask(context, request, ret_reply);
	parts->count = code == 0 ? 0 : parts->count;
	return code;
}
