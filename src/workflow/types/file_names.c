/* See file_names.h. The values of functions have no types, so a File or Directory is an object with exactly its members. */
#include "workflow/types/file_names.h"

#include "base/json_reader.h"
#include "workflow/types/file_value.h"

static bool is_file(struct slice json)
{
	return file_value_read(json, &(struct file_id){0}, NULL) &&
	       json_count(json) == (json_kind(json_get(json, "mode")) == JSON_STRING ? 4U : 3U);
}

static bool is_directory(struct slice json)
{
	if (json_kind(json_get(json, "name")) != JSON_STRING || json_kind(json_get(json, "files")) != JSON_ARRAY ||
	    json_kind(json_get(json, "empty")) != JSON_ARRAY || json_count(json) != 3)
		return false;
	JSON_EACH (entry, json_get(json, "files")) {
		if (!is_file(json_get(entry, "file")))
			return false;
	}
	return true;
}

static void print(struct slice json, struct buffer *out)
{
	const char *copied = json.data;
	bool directory = is_directory(json);
	if (directory || is_file(json)) {
		buffer_append_char(out, '<');
		json_unquote(out, json_get(json, "name"));
		buffer_append_string(out, directory ? "/>" : ">");
		return;
	}
	JSON_EACH (part, json) {
		buffer_append(out, copied, (size_t)(part.data - copied));
		print(part, out);
		copied = part.data + part.size;
	}
	buffer_append(out, copied, (size_t)(json.data + json.size - copied));
}

void file_names_print(struct slice text, struct buffer *out)
{
	if (text.size != 0 && json_check(text, NULL) == 0)
		print(text, out);
	else
		buffer_append_slice(out, text);
}
