/* See step_warnings.h. */
#include "coordinator/state/instances/step_warnings.h"

#include "base/json_reader.h"
#include "base/json_writer.h"

int step_warnings_record(struct machine *machine, uint64_t instance, uint32_t ref, struct slice lines)
{
	int code = 0;
	for (size_t at = 0, size; machine->version >= FEATURE_STEP_SETUP && code == 0 && at < lines.size;
	     at += size + 1) {
		const char *end = memchr(lines.data + at, '\n', lines.size - at);
		struct buffer detail = BUFFER_EMPTY;
		struct json_writer json = {.out = &detail};
		size = end != NULL ? (size_t)(end - lines.data) - at : lines.size - at;
		json_begin_object(&json, NULL);
		json_write_slice(&json, "message", (struct slice){lines.data + at, size});
		json_end_object(&json);
		code = history(machine, instance, "step_warning", ref, buffer_slice(&detail));
		buffer_finish(&detail);
	}
	return code;
}

int step_warnings_take(struct machine *machine, const struct call *call, struct slice *metadata)
{
	if (metadata->size == 0 || machine->version < FEATURE_STEP_SETUP || call->process->settings.exec_count == 0 ||
	    json_check(*metadata, NULL) != 0)
		return 0;
	struct buffer lines = BUFFER_EMPTY;
	json_get_text(*metadata, "warnings", &lines);
	int code = step_warnings_record(machine, call->owner->id, call->ref, buffer_slice(&lines));
	*metadata = SLICE("");
	buffer_finish(&lines);
	return code;
}
