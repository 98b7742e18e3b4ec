/* The JSON writer described in json_writer.h. */
#include "base/json_writer.h"

#include "base/json.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

void json_write_key(struct json_writer *writer, struct slice key)
{
	if (writer->comma)
		buffer_append_char(writer->out, ',');
	json_quote(writer->out, key);
	buffer_append_char(writer->out, ':');
	writer->comma = false;
}

/* Writes the comma and key that precede a value, and returns the buffer for the value. */
static struct buffer *begin_value(struct json_writer *writer, const char *key)
{
	if (key != NULL)
		json_write_key(writer, slice_of(key));
	else if (writer->comma)
		buffer_append_char(writer->out, ',');
	writer->comma = true;
	return writer->out;
}

void json_begin_object(struct json_writer *writer, const char *key)
{
	buffer_append_char(begin_value(writer, key), '{');
	writer->comma = false;
}

void json_end_object(struct json_writer *writer)
{
	buffer_append_char(writer->out, '}');
	writer->comma = true;
}

void json_begin_array(struct json_writer *writer, const char *key)
{
	buffer_append_char(begin_value(writer, key), '[');
	writer->comma = false;
}

void json_end_array(struct json_writer *writer)
{
	buffer_append_char(writer->out, ']');
	writer->comma = true;
}

void json_write_string(struct json_writer *writer, const char *key, const char *value)
{
	if (value == NULL)
		json_write_null(writer, key);
	else
		json_write_slice(writer, key, slice_of(value));
}

void json_write_slice(struct json_writer *writer, const char *key, struct slice value)
{
	json_quote(begin_value(writer, key), value);
}

void json_write_int(struct json_writer *writer, const char *key, int64_t value)
{
	buffer_append_decimal(begin_value(writer, key), value);
}

void json_write_uint(struct json_writer *writer, const char *key, uint64_t value)
{
	struct buffer *out = begin_value(writer, key);
	if (value >= 10) /* The last digit goes apart, so that the rest fits a signed number. */
		buffer_append_decimal(out, (int64_t)(value / 10));
	buffer_append_char(out, (char)('0' + value % 10));
}

void json_write_double(struct json_writer *writer, const char *key, double value)
{
	if (!isfinite(value)) {
		json_write_null(writer, key);
		return;
	}
	char text[32];
	for (int digits = 15; digits <= 17; digits++) {
		snprintf(text, sizeof text, "%.*g", digits, value);
		if (strtod(text, NULL) == value)
			break;
	}
	json_write_raw(writer, key, slice_of(text));
}

void json_write_bool(struct json_writer *writer, const char *key, bool value)
{
	json_write_raw(writer, key, value ? SLICE("true") : SLICE("false"));
}

void json_write_null(struct json_writer *writer, const char *key)
{
	json_write_raw(writer, key, SLICE("null"));
}

void json_write_raw(struct json_writer *writer, const char *key, struct slice json)
{
	buffer_append_slice(begin_value(writer, key), json.size > 0 ? json : SLICE("null"));
}
