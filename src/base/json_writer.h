/* Writes compact JSON into a buffer. The writer adds the commas and quotes every key and string, so a caller cannot
 * produce malformed output from user text.
 *
 * Each function takes the key of the member to write. Pass NULL for an array element or the top-level value:
 *
 *	struct json_writer json = {.out = &buffer};
 *	json_begin_object(&json, NULL);
 *	json_write_string(&json, "name", name);
 *	json_end_object(&json);
 */
#ifndef CLUSTERD_BASE_JSON_WRITER_H
#define CLUSTERD_BASE_JSON_WRITER_H

#include "base/buffer.h"

struct json_writer {
	struct buffer *out;
	bool comma; /* The next value follows another. Start with true to continue an object that has members. */
};

void json_begin_object(struct json_writer *writer, const char *key);
void json_end_object(struct json_writer *writer);
void json_begin_array(struct json_writer *writer, const char *key);
void json_end_array(struct json_writer *writer);

/* Writes a key that is not a C string. The next call, with a NULL key, writes its value. */
void json_write_key(struct json_writer *writer, struct slice key);

/* Invalid UTF-8 and NUL bytes become U+FFFD. A NULL string is written as null. */
void json_write_string(struct json_writer *writer, const char *key, const char *value);
void json_write_slice(struct json_writer *writer, const char *key, struct slice value);
void json_write_int(struct json_writer *writer, const char *key, int64_t value);
void json_write_uint(struct json_writer *writer, const char *key, uint64_t value);
/* Writes enough digits to read back the same value. Infinity and NaN are written as null. */
void json_write_double(struct json_writer *writer, const char *key, double value);
void json_write_bool(struct json_writer *writer, const char *key, bool value);
void json_write_null(struct json_writer *writer, const char *key);
/* Embeds text that is already valid JSON, byte for byte. Empty text is written as null. */
void json_write_raw(struct json_writer *writer, const char *key, struct slice json);

#endif
