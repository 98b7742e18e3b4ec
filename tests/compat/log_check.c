/* Walks the bytes of a log entry, because they are what an older server sees: a field with its default value is not there. */
#include "compat/log_check.h"

#include "coordinator/command.h"
#include "proto/log.pb-c.h"
#include "proto/log_macros.h"

#include <assert.h>

/* A field of the message `owner`, or a value of the enum `owner`. */
struct declaration {
	const char *owner, *name;
	uint32_t number, since;
	const char *type; /* of a field */
};

#define FIELD(message, name, number, since, type) {#message, #message "." #name, number, since, #type},
#define VALUE(type, name, number, since) {#type, #name, number, since, NULL},
static const struct declaration fields[] = {LOG_FIELDS(FIELD){0}};
static const struct declaration values[] = {LOG_VALUES(VALUE){0}};

static const struct declaration *find(const struct declaration *list, const char *owner, uint64_t number)
{
	for (; list->owner != NULL; list++) {
		if (list->number == number && strcmp(list->owner, owner) == 0)
			return list;
	}
	return NULL;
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

static struct slice take_content(const char **at, unsigned wire_type)
{
	const char *begin = *at;
	if (wire_type == PROTOBUF_C_WIRE_TYPE_VARINT) {
		take_varint(at);
	} else if (wire_type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED) {
		uint64_t size = take_varint(&begin);
		*at = begin + size;
	} else {
		*at += wire_type == PROTOBUF_C_WIRE_TYPE_64BIT ? 8 : 4;
	}
	return (struct slice){begin, (size_t)(*at - begin)};
}

/* `content` is one number, or several packed ones. */
static const char *find_newer_value(const char *type, struct slice content, uint32_t version)
{
	for (const char *at = content.data; at < content.data + content.size;) {
		const struct declaration *value = find(values, type, take_varint(&at));
		if (value == NULL || value->since > version)
			return value != NULL ? value->name : type;
	}
	return NULL;
}

static const char *find_newer(const ProtobufCMessageDescriptor *message, struct slice bytes, uint32_t version)
{
	const char *newer = NULL;
	bool has_cause = false; /* With two actions, Rollout.version holds an enum value. */
	for (const char *at = bytes.data; at < bytes.data + bytes.size && newer == NULL;) {
		unsigned tag = (unsigned)take_varint(&at);
		struct slice content = take_content(&at, tag & 7);
		const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(message, tag >> 3);
		const struct declaration *declared = find(fields, message->short_name, field->id);
		assert(declared != NULL);
		if (strcmp(declared->name, "Rollout.action") == 0)
			has_cause = content.data[0] == ROLLOUT_UNDO || content.data[0] == ROLLOUT_JUDGE;
		if (declared->since > version)
			newer = declared->name;
		else if (field->type == PROTOBUF_C_TYPE_MESSAGE)
			newer = find_newer(field->descriptor, content, version);
		else if (has_cause && strcmp(declared->name, "Rollout.version") == 0)
			newer = find_newer_value("VerdictCause", content, version);
		else if (find(values, declared->type, 0) != NULL) /* Every enum has the value 0. */
			newer = find_newer_value(declared->type, content, version);
	}
	return newer;
}

const char *log_check_find_newer(struct slice entry, uint32_t version)
{
	return find_newer(&log__entry__descriptor, entry, version);
}
