/* See step_warnings.h. */
#include "coordinator/state/instances/step_warnings.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "catalog/tables/step_results.h"
#include "records/path_check.h"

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
	if (metadata->size == 0 || machine->version < FEATURE_STEP_SETUP ||
	    (call->process->settings.exec_count == 0 && call->process->settings.job == NULL) ||
	    json_check(*metadata, NULL) != 0)
		return 0;
	struct buffer lines = BUFFER_EMPTY;
	json_get_text(*metadata, "warnings", &lines);
	int code = step_warnings_record(machine, call->owner->id, call->ref, buffer_slice(&lines));
	*metadata = SLICE("");
	buffer_finish(&lines);
	return code;
}

int step_warnings_keep(struct machine *machine, const struct call *call, struct slice metadata)
{
	struct buffer lines = BUFFER_EMPTY;
	if (machine->version >= FEATURE_REUSED_WARNINGS && call->process->settings.pool_count == 0)
		json_get_text(metadata, "warnings", &lines);
	int code = lines.size != 0 ? catalog_step_warnings_put(machine->catalog, call->owner->id, call->ref,
	                                                       buffer_slice(&lines))
	                           : 0;
	buffer_finish(&lines);
	return code;
}

int step_warnings_repeat(struct machine *machine, const struct call *call)
{
	struct buffer lines = BUFFER_EMPTY;
	int code = catalog_step_warnings_read(machine->catalog, call->owner->id, call->ref, &lines);
	if (code == 0)
		code = step_warnings_record(machine, call->owner->id, call->ref, buffer_slice(&lines));
	buffer_finish(&lines);
	return code;
}

struct text *step_warnings_of_task(struct slice lines)
{
	struct buffer metadata = BUFFER_EMPTY;
	struct json_writer json = {.out = &metadata};
	size_t size = strlen(PATH_REPORT_UNUSED "\n");
	size = lines.size >= size && memcmp(lines.data, PATH_REPORT_UNUSED "\n", size) == 0 ? size : 0;
	json_begin_object(&json, NULL);
	json_write_slice(&json, "warnings", (struct slice){lines.data + size, lines.size - size});
	json_write_bool(&json, PATH_REPORT_UNUSED, size != 0);
	json_end_object(&json);
	struct text *text = text_create(buffer_slice(&metadata));
	buffer_finish(&metadata);
	return text;
}
