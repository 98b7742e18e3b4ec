/* See request_needs.h. */
#include "wire/request_needs.h"

#include "proto/wire_versions.h"
#include "records/version.h"
#include "wire/request.h"

#include <string.h>

#define DECLARED(name, since, subject, message, field, value) {name, since, subject, message, field, value, NULL},
#define CHECK_VERSION(name, since, ...) \
	_Static_assert((since) <= MACHINE_VERSION, name " is newer than MACHINE_VERSION");
WIRE_TYPE_NEEDS(CHECK_VERSION)
WIRE_FIELD_NEEDS(CHECK_VERSION)

/* A refusal names the first need that is not met. */
/* clang-format off */
static const struct request_need needs[] = {
	WIRE_TYPE_NEEDS(DECLARED)
	WIRE_FIELD_NEEDS(DECLARED)
	{.name = NULL},
};
/* clang-format on */

/* --- finding a field in a request --- */

/* Returns how many values the field has, and where the first is. A member of a `oneof` has none unless it is chosen. */
static size_t find_values(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field,
                          const void **ret_first)
{
	const void *quantifier = (const char *)message + field->quantifier_offset;
	const void *place = (const char *)message + field->offset;
	bool is_repeated = field->label == PROTOBUF_C_LABEL_REPEATED;
	*ret_first = is_repeated ? *(const void *const *)place : place;
	if (is_repeated)
		return *(const size_t *)quantifier;
	return (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0 || *(const uint32_t *)quantifier == field->id;
}

/* A field with its default value is not sent, so an older server does not miss it. */
static bool is_sent(const ProtobufCFieldDescriptor *field, const void *value)
{
	if (field->label == PROTOBUF_C_LABEL_REPEATED)
		return true;
	switch (field->type) {
	case PROTOBUF_C_TYPE_MESSAGE:
		return *(const void *const *)value != NULL;
	case PROTOBUF_C_TYPE_STRING:
		return *(const char *const *)value != NULL && **(const char *const *)value != '\0';
	case PROTOBUF_C_TYPE_BYTES:
		return ((const ProtobufCBinaryData *)value)->len != 0;
	case PROTOBUF_C_TYPE_INT64:
	case PROTOBUF_C_TYPE_SINT64:
	case PROTOBUF_C_TYPE_UINT64:
	case PROTOBUF_C_TYPE_FIXED64:
	case PROTOBUF_C_TYPE_SFIXED64:
	case PROTOBUF_C_TYPE_DOUBLE:
		return *(const uint64_t *)value != 0;
	default:
		return *(const uint32_t *)value != 0;
	}
}

static bool contains(const ProtobufCMessage *message, const struct request_need *need)
{
	const ProtobufCMessageDescriptor *type = message->descriptor;
	bool is_owner = strcmp(type->short_name, need->message) == 0;
	for (const ProtobufCFieldDescriptor *field = type->fields; field < type->fields + type->n_fields; field++) {
		const void *values;
		size_t count = find_values(message, field, &values);
		if (is_owner && field->id == need->field)
			return count > 0 &&
			       (need->value != 0 ? *(const uint32_t *)values == need->value : is_sent(field, values));
		for (size_t i = 0; !is_owner && field->type == PROTOBUF_C_TYPE_MESSAGE && i < count; i++) {
			const ProtobufCMessage *inner = ((const ProtobufCMessage *const *)values)[i];
			if (inner != NULL && contains(inner, need))
				return true;
		}
	}
	return false;
}

const struct request_need *request_next_need(const Clusterd__Wire__Request *request, unsigned version,
                                             const struct request_need *previous)
{
	if (version >= MACHINE_VERSION || request_type_of(request)->route != ROUTE_LEADER)
		return NULL;
	for (const struct request_need *need = previous != NULL ? previous + 1 : needs; need->name != NULL; need++) {
		if (need->since > version &&
		    (need->applies != NULL ? need->applies(request) : contains(&request->base, need)))
			return need;
	}
	return NULL;
}

bool request_need_is_misread(const struct request_need *need, const Clusterd__Wire__Request *request)
{
	return need->since > request_type_of(request)->since;
}

/* --- refusing --- */

int request_need_error(const struct request_need *need, struct error *error)
{
	/* Release 0.N has version N + 1 of the state machine. */
	return error_set(error, ERR_UNSUPPORTED, "%s needs release 0.%u on every server; upgrade all servers first",
	                 need->subject, need->since - 1);
}
