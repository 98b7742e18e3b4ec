/* The JSON form of values that may be binary, for `kv` and `store`. */
#include "values.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "base/utf8.h"

void value_append_base64(struct buffer *out, struct slice value)
{
	static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=";
	buffer_append_char(out, '"');
	for (size_t at = 0; at < value.size; at += 3) {
		size_t rest = value.size - at;
		uint32_t group = 0;
		for (size_t i = 0; i < 3; i++)
			group = group << 8 | (i < rest ? (unsigned char)value.data[at + i] : 0u);
		for (size_t i = 0; i < 4; i++)
			buffer_append_char(out, digits[i <= rest ? group >> (18 - 6 * i) & 63 : 64]);
	}
	buffer_append_char(out, '"');
}

void value_append_members(struct buffer *out, struct slice value)
{
	struct json_writer json = {.out = out, .comma = true};
	if (utf8_is_text(value)) {
		json_write_slice(&json, "value", value);
	} else {
		json_write_null(&json, "value");
		json_write_key(&json, SLICE("base64"));
		value_append_base64(out, value);
	}
}

void value_append_cell(struct buffer *out, struct slice value, bool exact)
{
	buffer_append_char(out, ',');
	if (!exact || utf8_is_text(value))
		json_quote(out, value);
	else
		buffer_append_string(out, "null");
}

void value_append_base64_cell(struct buffer *out, struct slice value, bool exact)
{
	if (!exact || utf8_is_text(value))
		return;
	buffer_append_char(out, ',');
	value_append_base64(out, value);
}
