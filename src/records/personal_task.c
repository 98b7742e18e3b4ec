/* See personal_task.h. */
#include "records/personal_task.h"

#include <inttypes.h>
#include <string.h>

#define LABEL_BYTES_MAX 200U /* A file name has at most 255 bytes, and a label can have more. */

/* A label is free text, but it must stay within one part of the path. */
static void append_label(struct slice label, struct buffer *out)
{
	size_t size = label.size < LABEL_BYTES_MAX ? label.size : LABEL_BYTES_MAX;
	while (size > 0 && size < label.size && ((unsigned char)label.data[size] & 0xc0) == 0x80)
		size--;
	for (size_t i = 0; i < size; i++)
		buffer_append_char(out, label.data[i] == '/' ? '_' : label.data[i]);
}

static bool append_field(char letter, int width, const struct personal_task_names *names, struct buffer *out)
{
	if (letter == 'j' || letter == 't')
		buffer_format(out, "%0*" PRIu64, width, letter == 'j' ? names->job : names->task);
	else if (letter == 'J')
		buffer_format(out, "%0*" PRIu64, width, names->task_id != 0 ? names->task_id : names->job);
	else if (letter == 'x')
		append_label(names->label, out);
	else if (letter == 'u' || letter == 'N')
		buffer_append_slice(out, letter == 'u' ? names->owner : names->node);
	else if (letter == '%')
		buffer_append_char(out, '%');
	else
		return false;
	return true;
}

int personal_output_name(struct slice pattern, bool is_errors, const struct personal_task_names *names,
                         struct buffer *out, struct error *error)
{
	if (pattern.size == 0)
		pattern = slice_of(is_errors ? PERSONAL_ERRORS_DEFAULT : PERSONAL_OUTPUT_DEFAULT);
	for (const char *at = pattern.data, *end = at + pattern.size; at < end; at++) {
		if (*at != '%') {
			buffer_append_char(out, *at);
			continue;
		}
		at++;
		int width = at < end && *at >= '0' && *at <= '9' ? *at++ - '0' : 0;
		if (at == end || !append_field(*at, width, names, out))
			return error_set(error, ERR_INVALID,
			                 "the name of an output file can have only the fields %%j (job), %%t (task), "
			                 "%%J (task id), %%x (name), %%u (owner), %%N (node) and %%%%");
	}
	return 0;
}

bool personal_describes_task(struct slice name)
{
	static const char *const names[] = {
		"CLUSTERD_ALLOCATION", "CLUSTERD_ATTEMPT",     "CLUSTERD_CPUS",       "CLUSTERD_DIRECTORY",
		"CLUSTERD_HOSTS",      "CLUSTERD_JOB",         "CLUSTERD_JOB_NAME",   "CLUSTERD_MEMORY_MB",
		"CLUSTERD_NODE",       "CLUSTERD_TASK",        "CLUSTERD_TASKS",      "CLUSTERD_VERSION",
		"CLUSTERD_WORKERS",    "CUDA_VISIBLE_DEVICES", "CLUSTERD_TIMEOUT_MS", "CLUSTERD_NODES",
		"CLUSTERD_TASK_ID",    "CLUSTERD_PARTITION",   PERSONAL_GROUP_TOKEN,  PERSONAL_GROUP_ADDRESS,
	};
	static const char *const prefixes[] = {"CLUSTERD_PORT_", "CLUSTERD_RESOURCE_"};
	for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
		if (slice_is(name, names[i]))
			return true;
	}
	for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
		if (name.size > strlen(prefixes[i]) && memcmp(name.data, prefixes[i], strlen(prefixes[i])) == 0)
			return true;
	}
	return false;
}
