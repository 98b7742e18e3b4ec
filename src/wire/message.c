#include "wire/message.h"

#include "proto/wire.pb-c.h"

#include <assert.h>
#include <stdint.h>

enum { FIELDS_MAX = 256 }; /* of one type: as many as a set of fields has bits */

/* --- wide types ---------------------------------------------------------------------------------------------------- */

/* protobuf-c visits every field of a type for each message. Requests, responses and log entries have dozens, of
 * which a message uses a few. For those it gets a descriptor that lists only the fields in use; the bytes are the same. */
enum { NARROW_FIELDS = 24 };

struct narrow_type {
	ProtobufCMessageDescriptor type;
	ProtobufCFieldDescriptor fields[NARROW_FIELDS];
	ProtobufCIntRange ranges[NARROW_FIELDS + 1];
};

static void set_add(uint64_t *set, size_t index)
{
	set[index / 64] |= (uint64_t)1 << index % 64;
}

/* Returns the descriptor in `narrow`, or `type` itself if it is small, or none or too many of its fields are used. */
static const ProtobufCMessageDescriptor *narrow_to(const ProtobufCMessageDescriptor *type, const uint64_t *used,
                                                   struct narrow_type *narrow)
{
	unsigned count = 0;
	if (type->n_fields <= NARROW_FIELDS)
		return type;
	for (unsigned word = 0; word * 64 < type->n_fields; word++) {
		for (uint64_t rest = used[word]; rest != 0; rest &= rest - 1, count++) {
			if (count == NARROW_FIELDS)
				return type;
			narrow->fields[count] = type->fields[word * 64 + (unsigned)__builtin_ctzll(rest)];
			narrow->ranges[count] = (ProtobufCIntRange){(int)narrow->fields[count].id, count};
		}
	}
	if (count == 0)
		return type; /* protobuf-c reads the first field without asking whether there is one */
	narrow->ranges[count] = (ProtobufCIntRange){0, count};
	narrow->type = *type;
	narrow->type.fields = narrow->fields;
	narrow->type.field_ranges = narrow->ranges;
	narrow->type.n_fields = narrow->type.n_field_ranges = count;
	return &narrow->type;
}

/* --- unpacking ----------------------------------------------------------------------------------------------------- */

/* protobuf-c builds lists of all fields before it looks at them closely, and merges messages that are given twice by
 * copying what they hold: fine for what a friend has sent. So the bytes are walked once beforehand, after which it sees
 * only what the checks below let through. */
struct scan {
	struct slice bytes;
	struct error *error;
	size_t element_count;
	bool known_only;
	const ProtobufCMessageDescriptor *outermost;
	uint64_t used[FIELDS_MAX / 64]; /* the fields of that type that were found */
};

/* A field as it lies in the message: offsets of the whole are in scan.bytes. */
struct found {
	size_t at; /* of its tag */
	uint64_t tag;
	unsigned wire_type;
	size_t begin; /* of the value, behind a length if there is one */
	size_t end;
	const ProtobufCFieldDescriptor *field; /* NULL: not known */
};

static int malformed(const struct scan *scan, const ProtobufCMessageDescriptor *type, size_t at, const char *what)
{
	return error_set(scan->error, ERR_INVALID, "%s at byte %zu: %s", type->short_name, at, what);
}

static int bad_field(const struct scan *scan, const ProtobufCMessageDescriptor *type, const struct found *found,
                     const char *what)
{
	return error_set(scan->error, ERR_INVALID, "%s.%s at byte %zu %s", type->short_name, found->field->name,
	                 found->at, what);
}

/* Steps over a varint. false: it does not end within `end`, or is longer than ten bytes. */
static inline __attribute__((always_inline)) bool varint(const struct scan *scan, size_t *at, size_t end, uint64_t *ret_value)
{
	uint64_t value = 0;
	if (*at < end && (scan->bytes.data[*at] & 0x80) == 0) {
		*ret_value = (uint64_t)scan->bytes.data[(*at)++];
		return true;
	}
	for (unsigned shift = 0; shift < 70 && *at < end; shift += 7) {
		unsigned char byte = (unsigned char)scan->bytes.data[(*at)++];
		if (shift < 64)
			value |= (uint64_t)(byte & 0x7F) << shift;
		if ((byte & 0x80) == 0) {
			*ret_value = value;
			return true;
		}
	}
	return false;
}

/* Well-formed UTF-8 (Unicode, table 3-7) without NUL. */
static bool is_string(struct slice text)
{
	const unsigned char *at = (const unsigned char *)text.data;
	const unsigned char *end = at + text.size;
	while (at < end) {
		unsigned char first = *at++;
		if (first != 0 && first < 0x80)
			continue;
		unsigned char low = 0x80;
		unsigned char high = 0xBF;
		int more = first < 0xE0 ? 1 : first < 0xF0 ? 2 : 3;
		if (first < 0xC2 || first > 0xF4 || end - at < more)
			return false;
		if (first == 0xE0)
			low = 0xA0;
		else if (first == 0xED)
			high = 0x9F;
		else if (first == 0xF0)
			low = 0x90;
		else if (first == 0xF4)
			high = 0x8F;
		for (; more > 0; more--, low = 0x80, high = 0xBF) {
			if (*at < low || *at > high)
				return false;
			at++;
		}
	}
	return true;
}

static const ProtobufCFieldDescriptor *find_field(const ProtobufCMessageDescriptor *type, uint64_t tag)
{
	if (tag - 1 < type->n_fields && type->fields[tag - 1].id == tag) /* most types count their fields from 1 */
		return &type->fields[tag - 1];
	return tag <= UINT32_MAX >> 3 ? protobuf_c_message_descriptor_get_field(type, (unsigned)tag) : NULL;
}

/* Reads tag and length, moves `at` behind the field. */
static int next_field(const struct scan *scan, const ProtobufCMessageDescriptor *type, size_t *at, size_t end,
                      struct found *found)
{
	uint64_t key;
	uint64_t length = 0;
	found->at = *at;
	if (!varint(scan, at, end, &key) || key > UINT32_MAX || key >> 3 == 0 || *at - found->at > 5)
		return malformed(scan, type, found->at, "invalid field tag");
	found->tag = key >> 3;
	found->wire_type = (unsigned)(key & 7);
	found->field = find_field(type, found->tag);
	found->begin = *at;
	switch (found->wire_type) {
	case PROTOBUF_C_WIRE_TYPE_VARINT:
		if (!varint(scan, at, end, &length))
			return malformed(scan, type, found->at, "unterminated varint");
		found->end = *at;
		return 0;
	case PROTOBUF_C_WIRE_TYPE_64BIT:
		length = 8;
		break;
	case PROTOBUF_C_WIRE_TYPE_32BIT:
		length = 4;
		break;
	case PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED:
		if (!varint(scan, at, end, &length) || *at - found->begin > 5)
			return malformed(scan, type, found->at, "unterminated length");
		found->begin = *at;
		break;
	default:
		return malformed(scan, type, found->at, "unsupported wire type");
	}
	if (length > end - *at)
		return malformed(scan, type, found->at, "the field extends past the end of its message");
	*at += length;
	found->end = *at;
	return 0;
}

static int count_elements(struct scan *scan, const ProtobufCMessageDescriptor *type, size_t count)
{
	scan->element_count += count;
	if (scan->element_count > MESSAGE_ELEMENTS_MAX)
		return error_set(scan->error, ERR_LIMIT, "%s: more than %d elements in one message", type->short_name,
		                 MESSAGE_ELEMENTS_MAX);
	return 0;
}

/* By ProtobufCType. The types that it omits are varints, whose wire type is 0. */
static const unsigned char wire_types[PROTOBUF_C_TYPE_MESSAGE + 1] = {
	[PROTOBUF_C_TYPE_STRING] = PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED,
	[PROTOBUF_C_TYPE_BYTES] = PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED,
	[PROTOBUF_C_TYPE_MESSAGE] = PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED,
	[PROTOBUF_C_TYPE_FIXED32] = PROTOBUF_C_WIRE_TYPE_32BIT,
	[PROTOBUF_C_TYPE_SFIXED32] = PROTOBUF_C_WIRE_TYPE_32BIT,
	[PROTOBUF_C_TYPE_FLOAT] = PROTOBUF_C_WIRE_TYPE_32BIT,
	[PROTOBUF_C_TYPE_FIXED64] = PROTOBUF_C_WIRE_TYPE_64BIT,
	[PROTOBUF_C_TYPE_SFIXED64] = PROTOBUF_C_WIRE_TYPE_64BIT,
	[PROTOBUF_C_TYPE_DOUBLE] = PROTOBUF_C_WIRE_TYPE_64BIT,
};

/* Numbers of a repeated field behind one another. */
static int scan_packed(struct scan *scan, const ProtobufCMessageDescriptor *type, const struct found *found)
{
	unsigned wire_type = wire_types[found->field->type];
	size_t size = found->end - found->begin;
	size_t width = wire_type == PROTOBUF_C_WIRE_TYPE_32BIT ? 4 : 8;
	size_t count = 0;
	size_t at = found->begin;
	uint64_t value;
	if (wire_type != PROTOBUF_C_WIRE_TYPE_VARINT) {
		if (size % width != 0)
			return bad_field(scan, type, found, "is truncated within a number");
		count = size / width;
		at = found->end;
	}
	while (at < found->end) {
		if (!varint(scan, &at, found->end, &value))
			return bad_field(scan, type, found, "is truncated within a number");
		count++;
	}
	/* Without numbers in it, it is not free either: protobuf-c notes where it was. */
	return count_elements(scan, type, count != 0 ? count : 1);
}

/* Notes that a field is there. false: it was already, or another one of its `oneof`. */
static bool see(const ProtobufCMessageDescriptor *type, const ProtobufCFieldDescriptor *field, uint64_t *seen)
{
	/* The fields of a `oneof` share the bit of the first one. */
	const ProtobufCFieldDescriptor *first = field;
	if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
		first = type->fields;
		while ((first->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0 || first->quantifier_offset != field->quantifier_offset)
			first++;
	}
	size_t index = (size_t)(first - type->fields);
	uint64_t bit = (uint64_t)1 << index % 64;
	if ((seen[index / 64] & bit) != 0)
		return false;
	seen[index / 64] |= bit;
	return true;
}

static int scan_unknown(struct scan *scan, const ProtobufCMessageDescriptor *type, const struct found *found)
{
	if (scan->known_only)
		return error_set(scan->error, ERR_VERSION, "%s at byte %zu: field %llu is unknown to this version",
		                 type->short_name, found->at, (unsigned long long)found->tag);
	return count_elements(scan, type, 1);
}

static int scan_message(struct scan *scan, const ProtobufCMessageDescriptor *type, size_t begin, size_t end);

static int scan_field(struct scan *scan, const ProtobufCMessageDescriptor *type, const struct found *found,
                      uint64_t *seen)
{
	const ProtobufCFieldDescriptor *field = found->field;
	bool repeated = field->label == PROTOBUF_C_LABEL_REPEATED;
	unsigned wire_type = wire_types[field->type];
	if (type == scan->outermost)
		set_add(scan->used, (size_t)(field - type->fields));
	if (repeated && found->wire_type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED && wire_type != found->wire_type)
		return scan_packed(scan, type, found);
	if (found->wire_type != wire_type)
		return bad_field(scan, type, found, "has the wrong wire type");
	if (repeated) {
		int code = count_elements(scan, type, 1);
		if (code != 0)
			return code;
	} else if (!see(type, field, seen)) {
		return bad_field(scan, type, found, "is duplicated or conflicts with another field");
	}
	if (field->type == PROTOBUF_C_TYPE_STRING &&
	    !is_string((struct slice){scan->bytes.data + found->begin, found->end - found->begin}))
		return bad_field(scan, type, found, "is not UTF-8, or contains NUL");
	if (field->type == PROTOBUF_C_TYPE_MESSAGE)
		return scan_message(scan, field->descriptor, found->begin, found->end);
	return 0;
}

/* Goes as deep as types are nested, which is a property of the .proto files: none is recursive. */
static int scan_message(struct scan *scan, const ProtobufCMessageDescriptor *type, size_t begin, size_t end)
{
	uint64_t seen[FIELDS_MAX / 64] = {0};
	struct found found = {};
	size_t at = begin;
	assert(type->n_fields <= FIELDS_MAX);
	while (at < end) {
		int code = next_field(scan, type, &at, end, &found);
		if (code == 0)
			code = found.field != NULL ? scan_field(scan, type, &found, seen)
			                           : scan_unknown(scan, type, &found);
		if (code != 0)
			return code;
	}
	return 0;
}

static void *allocate(void *allocator_data, size_t size)
{
	return arena_try(allocator_data, size);
}

static void release(void *allocator_data, void *memory)
{
	(void)allocator_data; /* with the arena */
	(void)memory;
}

static int unpack(struct scan *scan, const ProtobufCMessageDescriptor *descriptor, struct arena *arena,
                  ProtobufCMessage **ret_message)
{
	struct slice bytes = scan->bytes;
	if (bytes.size > MESSAGE_SIZE_MAX)
		return error_set(scan->error, ERR_LIMIT, "%s of %zu bytes (limit %u)", descriptor->short_name,
		                 bytes.size, MESSAGE_SIZE_MAX);
	scan->outermost = descriptor;
	int code = scan_message(scan, descriptor, 0, bytes.size);
	if (code != 0)
		return code;
	struct narrow_type narrow; /* the result does not point to it: the type's own function initializes the message */
	size_t limit = arena->limit;
	size_t room = MESSAGE_MEMORY(bytes.size, scan->element_count);
	ProtobufCAllocator allocator = {.alloc = allocate, .free = release, .allocator_data = arena};
	if (limit == 0 || limit > arena->used + room)
		arena->limit = arena->used + room;
	ProtobufCMessage *message = protobuf_c_message_unpack(narrow_to(descriptor, scan->used, &narrow), &allocator,
	                                                      bytes.size, (const uint8_t *)bytes.data);
	arena->limit = limit;
	if (message == NULL)
		return error_set(scan->error, ERR_LIMIT, "%s of %zu bytes needs too much memory to decode (limit %zu)",
		                 descriptor->short_name, bytes.size, room);
	*ret_message = message;
	return 0;
}

int message_unpack(const ProtobufCMessageDescriptor *descriptor, struct slice bytes, struct arena *arena,
                   ProtobufCMessage **ret_message, struct error *error)
{
	struct scan scan = {.bytes = bytes, .error = error};
	return unpack(&scan, descriptor, arena, ret_message);
}

int message_check(const ProtobufCMessageDescriptor *descriptor, struct slice bytes, struct error *error)
{
	struct scan scan = {.bytes = bytes, .error = error};
	return scan_message(&scan, descriptor, 0, bytes.size);
}

int message_unpack_known(const ProtobufCMessageDescriptor *descriptor, struct slice bytes, struct arena *arena,
                         ProtobufCMessage **ret_message, struct error *error)
{
	struct scan scan = {.bytes = bytes, .error = error, .known_only = true};
	return unpack(&scan, descriptor, arena, ret_message);
}

/* --- packing ------------------------------------------------------------------------------------------------------- */

enum { FIELD_OVERHEAD_MAX = 15 }; /* a tag, and a number or a length */

static size_t size_bound(const ProtobufCMessage *message);

/* The bytes that follow the lengths of `count` strings, byte arrays or messages. */
static size_t contents_bound(ProtobufCType type, const void *values, size_t count)
{
	size_t size = 0;
	const ProtobufCBinaryData *bytes = values;
	const char *const *strings = values;
	const ProtobufCMessage *const *messages = values;
	for (size_t i = 0; i < count; i++) {
		if (type == PROTOBUF_C_TYPE_BYTES)
			size += bytes[i].len;
		else if (type == PROTOBUF_C_TYPE_STRING)
			size += strings[i] != NULL ? strlen(strings[i]) : 0;
		else if (messages[i] != NULL)
			size += size_bound(messages[i]);
	}
	return size;
}

/* Whether protobuf-c leaves the field out, because it has its default. This knows only the common types. */
static inline __attribute__((always_inline)) bool is_omitted(const ProtobufCFieldDescriptor *field, const void *value)
{
	if (field->label != PROTOBUF_C_LABEL_NONE || (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0)
		return false;
	if (field->type == PROTOBUF_C_TYPE_UINT64 || field->type == PROTOBUF_C_TYPE_INT64)
		return *(const uint64_t *)value == 0;
	if (field->type == PROTOBUF_C_TYPE_STRING)
		return *(const char *const *)value == NULL || **(const char *const *)value == '\0';
	return (field->type == PROTOBUF_C_TYPE_UINT32 || field->type == PROTOBUF_C_TYPE_BOOL) && *(const uint32_t *)value == 0;
}

/* The packed field is no larger than this. It is 0 for an empty list, an absent message, an alternative of a `oneof` that
 * was not chosen, and, with `omits`, a default. */
static inline __attribute__((always_inline)) size_t field_bound(const ProtobufCMessage *message,
                                                                const ProtobufCFieldDescriptor *field, bool omits)
{
	const void *quantifier = (const char *)message + field->quantifier_offset;
	if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 && *(const uint32_t *)quantifier != field->id)
		return 0;
	const void *value = (const char *)message + field->offset;
	if (field->label == PROTOBUF_C_LABEL_REPEATED) {
		size_t count = *(const size_t *)quantifier;
		if (count == 0 || wire_types[field->type] != PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED)
			return count * FIELD_OVERHEAD_MAX;
		return count * FIELD_OVERHEAD_MAX + contents_bound(field->type, *(const void *const *)value, count);
	}
	if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
		const ProtobufCMessage *inner = *(const ProtobufCMessage *const *)value;
		return inner != NULL ? FIELD_OVERHEAD_MAX + size_bound(inner) : 0;
	}
	if (omits && is_omitted(field, value))
		return 0;
	if (field->type == PROTOBUF_C_TYPE_BYTES)
		return FIELD_OVERHEAD_MAX + ((const ProtobufCBinaryData *)value)->len;
	return FIELD_OVERHEAD_MAX + (field->type == PROTOBUF_C_TYPE_STRING ? contents_bound(field->type, value, 1) : 0);
}

static inline size_t unknown_bound(const ProtobufCMessage *message)
{
	size_t size = 0;
	for (unsigned i = 0; i < message->n_unknown_fields; i++)
		size += FIELD_OVERHEAD_MAX + message->unknown_fields[i].len;
	return size;
}

/* The packed message is no larger than this. The exact size costs as much as packing does. */
static size_t size_bound(const ProtobufCMessage *message)
{
	const ProtobufCMessageDescriptor *type = message->descriptor;
	const ProtobufCFieldDescriptor *end = type->fields != NULL ? type->fields + type->n_fields : NULL;
	size_t size = message->n_unknown_fields != 0 ? unknown_bound(message) : 0;
	for (const ProtobufCFieldDescriptor *field = type->fields; field != end; field++)
		size += field_bound(message, field, false);
	return size;
}

/* As size_bound, for a wide type. Adds to `used` the fields that the packed message may have. Most fields of such a type are
 * the alternatives of a `oneof`, so it steps over each run of those, and visits only the chosen one. */
static size_t wide_size_bound(const ProtobufCMessage *message, uint64_t *used)
{
	const ProtobufCMessageDescriptor *type = message->descriptor;
	const ProtobufCFieldDescriptor *end = type->fields + type->n_fields;
	size_t size = unknown_bound(message);
	for (const ProtobufCFieldDescriptor *next = type->fields; next != end;) {
		const ProtobufCFieldDescriptor *field = next++;
		if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
			unsigned offset = field->quantifier_offset;
			uint32_t tag = *(const uint32_t *)((const char *)message + offset);
			while (next != end && next->quantifier_offset == offset)
				next++;
			if (tag < field->id || tag > next[-1].id)
				continue;
			field = find_field(type, tag);
		}
		size_t bound = field != NULL ? field_bound(message, field, true) : 0;
		if (bound != 0)
			set_add(used, (size_t)(field - type->fields));
		size += bound;
	}
	return size;
}

void message_append(struct buffer *out, const ProtobufCMessage *message)
{
	const ProtobufCMessageDescriptor *type = message->descriptor;
	uint64_t used[FIELDS_MAX / 64] = {0};
	struct narrow_type narrow;
	union {
		ProtobufCMessage base;
		char bytes[512];
	} copy;
	bool wide = type->n_fields > NARROW_FIELDS && type->sizeof_message <= sizeof copy;
	assert(type->n_fields <= FIELDS_MAX);
	size_t bound = wide ? wide_size_bound(message, used) : size_bound(message);
	if (wide) {
		message = memcpy(&copy, message, type->sizeof_message);
		copy.base.descriptor = narrow_to(type, used, &narrow);
	}
	size_t size = protobuf_c_message_pack(message, (uint8_t *)buffer_reserve(out, bound));
	assert(size <= bound);
	out->size += size;
}

static bool fits_frame(enum frame_type type, size_t size, struct slice payload)
{
	return size <= FRAME_MESSAGE_MAX && size <= frame_size_max(type) && payload.size <= frame_size_max(type) - size;
}

bool message_fits(enum frame_type type, const ProtobufCMessage *message, struct slice payload)
{
	return fits_frame(type, size_bound(message), payload) ||
	       fits_frame(type, protobuf_c_message_get_packed_size(message), payload);
}

int message_frame_parts(struct buffer *out, enum frame_type type, uint32_t stream, const ProtobufCMessage *message,
                        const struct slice *payload, size_t payload_count)
{
	size_t at = frame_reserve(out);
	if (message != NULL)
		message_append(out, message);
	size_t size = out->size - at - FRAME_HEADER_SIZE;
	bool fits = size <= FRAME_MESSAGE_MAX;
	for (size_t i = 0; fits && i < payload_count; size += payload[i++].size)
		fits = payload[i].size <= frame_size_max(type) - size;
	if (!fits || size > frame_size_max(type)) {
		out->size = at;
		return ERR_LIMIT;
	}
	frame_seal_parts(out, at, type, stream, payload, payload_count);
	return 0;
}

int message_frame_head(struct buffer *out, enum frame_type type, uint32_t stream, const ProtobufCMessage *message,
                       struct slice payload)
{
	return message_frame_parts(out, type, stream, message, &payload, payload.size != 0 ? 1 : 0);
}

int message_frame(struct buffer *out, enum frame_type type, uint32_t stream, const ProtobufCMessage *message,
                  struct slice payload)
{
	int code = message_frame_head(out, type, stream, message, payload);
	if (code == 0)
		buffer_append_slice(out, payload);
	return code;
}

const ProtobufCMessageDescriptor *message_of_frame(enum frame_type type)
{
	switch (type) {
	case FRAME_HELLO:
		return &clusterd__wire__hello__descriptor;
	case FRAME_WELCOME:
		return &clusterd__wire__welcome__descriptor;
	case FRAME_REQUEST:
		return &clusterd__wire__request__descriptor;
	case FRAME_RESPONSE:
		return &clusterd__wire__response__descriptor;
	case FRAME_GOODBYE:
		return &clusterd__wire__goodbye__descriptor;
	case FRAME_OFFER:
		return &clusterd__wire__offer__descriptor;
	case FRAME_ASSIGNMENT:
		return &clusterd__wire__assignment__descriptor;
	case FRAME_ABANDON:
		return &clusterd__wire__abandon__descriptor;
	case FRAME_RESULT:
		return &clusterd__wire__result__descriptor;
	case FRAME_RESULT_TAKEN:
		return &clusterd__wire__taken__descriptor;
	case FRAME_HEARTBEAT:
		return &clusterd__wire__heartbeat__descriptor;
	case FRAME_PROOF:
		return &clusterd__wire__proof__descriptor;
	case FRAME_RAFT:
		return &clusterd__wire__raft_message__descriptor;
	case FRAME_FORWARD:
		return &clusterd__wire__request__descriptor;
	case FRAME_FORWARDED:
		return &clusterd__wire__response__descriptor;
	case FRAME_PRESENCE:
		return &clusterd__wire__presence__descriptor;
	case FRAME_FORM:
		return &clusterd__wire__form__descriptor;
	case FRAME_PLACES:
		return &clusterd__wire__places__descriptor;
	case FRAME_SURVEY:
		return &clusterd__wire__survey__descriptor;
	case FRAME_FETCH:
		return &clusterd__wire__fetch__descriptor;
	case FRAME_FETCHED:
		return &clusterd__wire__fetched__descriptor;
	case FRAME_TASKS:
		return &clusterd__wire__tasks__descriptor;
	case FRAME_TASK_REPORTS:
		return &clusterd__wire__task_reports__descriptor;
	case FRAME_TOKENS:
		return &clusterd__wire__tokens__descriptor;
	case FRAME_CANCEL:
	case FRAME_EXCHANGE:
	case FRAME_FORWARD_CANCEL:
	case FRAME_SET_BACK:
	case FRAME_RPC:
	case FRAME_UNUSED:
	case FRAME_PROBE:
	case FRAME_PROBE_ACK:
	case FRAME_GOSSIP:
	case FRAME_PIECE:
	case FRAME_PIECE_ACK:
	case FRAME_TYPE_END:
		break;
	}
	return NULL;
}
