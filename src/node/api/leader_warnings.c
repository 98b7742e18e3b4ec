/* Adds to the answer of a command the warnings that only the leader can give, such as those of its scheduler. They are
 * not in the log, so they work at every version of the state machine, and a repeated request does not get them
 * again. */
#include "node/api/internal.h"

#include "base/json_reader.h"
#include "base/json_writer.h"

/* Appends lines that begin with "warning: " to a single warning, which has neither that word nor a line end. */
static void append_to_warning(struct buffer *out, struct slice lines)
{
	for (const char *line = lines.data, *end; line < lines.data + lines.size; line = end + 1) {
		end = memchr(line, '\n', (size_t)(lines.data + lines.size - line));
		line += strlen("warning: ");
		buffer_format(out, "%s%.*s", out->size != 0 ? "; also, " : "", (int)(end - line), line);
	}
}

/* An object has its warnings as lines in "diagnostics", or else as one "warning". */
static void add_to_object(struct buffer *out, struct slice object, struct slice lines)
{
	struct json_writer json = {.out = out};
	struct buffer all = BUFFER_EMPTY;
	struct json_iterator members;
	struct slice key;
	struct slice value;
	bool has_lines = json_member(object, SLICE("diagnostics"), &value);
	const char *name = has_lines ? "diagnostics" : "warning";
	json_get_text(object, name, &all);
	if (has_lines)
		buffer_append_slice(&all, lines);
	else
		append_to_warning(&all, lines);
	json_begin_object(&json, NULL);
	for (json_iterate(&members, object); json_next(&members, &key, &value);) {
		if (slice_is(key, name))
			continue;
		json_write_key(&json, key);
		json_write_raw(&json, NULL, value);
	}
	json_write_slice(&json, name, buffer_slice(&all));
	json_end_object(&json);
	buffer_finish(&all);
}

struct text *answer_text_with_warnings(const struct answer *answer, bool is_object, struct slice warnings)
{
	struct buffer out = BUFFER_EMPTY;
	struct slice text = answer->text != NULL ? text_slice(answer->text) : SLICE("");
	if (is_object) {
		add_to_object(&out, text.size != 0 ? text : SLICE("{}"), warnings);
	} else {
		buffer_append_slice(&out, text);
		append_to_warning(&out, warnings);
	}
	struct text *result = text_create(buffer_slice(&out));
	buffer_finish(&out);
	return result;
}
