/* Compares log entries with the lists that list_log.sh has made of the last release. */
#include "compat/released_log.h"

#include "base/part.h"
#include "coordinator/command.h"
#include "proto/log.pb-c.h"

struct released_message {
	const char *name;
	uint32_t fields[128]; /* ends with 0 */
};

#include "compat/released/0.7/log.inc"

_Static_assert(MACHINE_VERSION <= RELEASED_MACHINE_VERSION + 1, "include the log.inc of the last release");
const uint32_t released_log_version = RELEASED_MACHINE_VERSION;

#define ENDS(name) RELEASED_##name, name
static const struct enumeration {
	const char *message, *field;
	uint32_t released_end, end;
} enumerations[] = {
	{"AllocationChange", "cause", ENDS(CAUSE_END)},
	{"AllocationChange", "event", ENDS(ALLOCATION_EVENT_END)},
	{"AllocationChange", "output", ENDS(OUTPUT_END)},
	{"Control", "action", ENDS(CONTROL_END)},
	{"Drain", "state", ENDS(DRAIN_END)},
	{"JobControl", "action", ENDS(JOB_ACTION_END)},
	{"JobDue", "skip_reason", ENDS(SKIP_END)},
	{"Part", "kind", ENDS(PART_KIND_END)},
	{"Part", "time", ENDS(PART_TIME_END)},
	{"ProjectChange", "action", ENDS(PROJECT_ACTION_END)},
	{"Publish", "kind", ENDS(TOPIC_KIND_END)},
	{"Returned", "cause", ENDS(CAUSE_END)},
	{"Rollout", "action", ENDS(ROLLOUT_ACTION_END)},
	{"Subscribe", "kind", ENDS(TOPIC_KIND_END)},
#ifdef RELEASED_FILE_EVENT_END
	{"StoredFiles", "event", ENDS(FILE_EVENT_END)},
#endif
};

static const struct enumeration *enumeration_of(const ProtobufCMessageDescriptor *message,
                                                const ProtobufCFieldDescriptor *field)
{
	for (size_t i = 0; i < sizeof enumerations / sizeof *enumerations; i++) {
		if (strcmp(enumerations[i].message, message->short_name) == 0 &&
		    strcmp(enumerations[i].field, field->name) == 0)
			return &enumerations[i];
	}
	return NULL;
}

uint32_t released_log_new_values(const ProtobufCMessageDescriptor *message, const ProtobufCFieldDescriptor *field)
{
	const struct enumeration *values = enumeration_of(message, field);
	return values != NULL ? values->end - values->released_end : 0;
}

bool released_log_has_field(const ProtobufCMessageDescriptor *message, const ProtobufCFieldDescriptor *field)
{
	for (size_t i = 0; i < sizeof released_messages / sizeof *released_messages; i++) {
		if (strcmp(released_messages[i].name, message->short_name) != 0)
			continue;
		for (const uint32_t *id = released_messages[i].fields; *id != 0; id++) {
			if (*id == field->id)
				return true;
		}
	}
	return false;
}

static uint64_t take_varint(const char **at)
{
	uint64_t value = 0;
	for (unsigned shift = 0;; shift += 7) {
		unsigned char byte = (unsigned char)*(*at)++;
		value |= (uint64_t)(byte & 0x7F) << shift;
		if (byte < 0x80)
			return value;
	}
}

/* The bytes must be a valid message of this build. */
static const char *find_fault(const ProtobufCMessageDescriptor *message, struct slice bytes)
{
	const char *fault = NULL;
	for (const char *at = bytes.data; at < bytes.data + bytes.size && fault == NULL;) {
		uint64_t tag = take_varint(&at);
		unsigned type = tag & 7;
		const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(message,
		                                                                                (unsigned)(tag >> 3));
		const struct enumeration *values = enumeration_of(message, field);
		uint64_t number = type == PROTOBUF_C_WIRE_TYPE_64BIT   ? 8
		                  : type == PROTOBUF_C_WIRE_TYPE_32BIT ? 4
		                                                       : take_varint(&at);
		if (strcmp(field->name, "machine_version") == 0 && number > released_log_version)
			return NULL; /* It is the first field. */
		if (!released_log_has_field(message, field) || (values != NULL && number >= values->released_end))
			return field->name;
		if (field->type == PROTOBUF_C_TYPE_MESSAGE)
			fault = find_fault(field->descriptor, (struct slice){at, number});
		at += type != PROTOBUF_C_WIRE_TYPE_VARINT ? number : 0;
	}
	return fault;
}

const char *released_log_fault(struct slice entry)
{
	return find_fault(&clusterd__log__entry__descriptor, entry);
}
