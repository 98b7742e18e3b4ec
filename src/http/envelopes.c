/* Takes the types of values (records/value_types.h) from requests, and adds them to responses. The body of a start or a
 * signal is the value itself, so an SDK that has types for it wraps both in an envelope. */
#include "http/internal.h"

ProtobufCBinaryData types_in_member(const struct parameter_value *member)
{
	if (member == NULL || !member->given || slice_is(member->text, "null"))
		return (ProtobufCBinaryData){0, NULL};
	return (ProtobufCBinaryData){member->text.size, (uint8_t *)(uintptr_t)member->text.data};
}

static bool open_envelope(struct exchange *exchange, const struct parameter *members, struct slice *ret_value,
                          ProtobufCBinaryData *ret_types)
{
	struct parameter_value values[2] = {0};
	*ret_value = exchange->body;
	if (parameter_number(exchange, "envelope") == 0)
		return true;
	if (!exchange->is_json && json_check(exchange->body, NULL) != 0) {
		reply_invalid(exchange, "the request body is not valid JSON");
		return false;
	}
	if (!parameters_of_object(exchange, members, json_trim(exchange->body), values))
		return false;
	*ret_value = values[0].given ? values[0].text : SLICE("");
	*ret_types = types_in_member(&values[1]);
	return true;
}

bool envelope_of_args(struct exchange *exchange, struct slice *ret_args, ProtobufCBinaryData *ret_types)
{
	return open_envelope(exchange, PARAMETERS(MEMBER("args", AS_JSON, ""), MEMBER("args_types", AS_JSON, "")),
	                     ret_args, ret_types);
}

bool envelope_of_value(struct exchange *exchange, struct slice *ret_value, ProtobufCBinaryData *ret_types)
{
	return open_envelope(exchange, PARAMETERS(MEMBER("value", AS_JSON, ""), MEMBER("types", AS_JSON, "")),
	                     ret_value, ret_types);
}

void write_types(struct json_writer *json, const char *name, ProtobufCBinaryData types)
{
	if (types.len != 0)
		json_write_raw(json, name, (struct slice){(const char *)types.data, types.len});
}
