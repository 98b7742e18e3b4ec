/* How two versions of a definition differ: in their text, their attachments, and the versions that they call. */
#include "coordinator/state/projects/changes.h"

#include "base/diff.h"
#include "base/memory.h"
#include "base/name_map.h"

struct attached {
	struct process_file *all;
	size_t count;
	struct name_map by_path;
};

static void attach(struct attached *attached, struct slice path, struct slice hash)
{
	attached->all[attached->count] = (struct process_file){.path = path, .hash = hash};
	attached->count += name_map_add(&attached->by_path, path, &attached->all[attached->count]);
}

static struct attached list_attached(const struct definition *definition)
{
	struct attached attached = {0};
	if (definition == NULL)
		return attached;
	const struct job_settings *job = definition->kind == DEFINITION_JOB ? definition->job : NULL;
	const struct process_file *files = job != NULL ? job->files : definition->settings.files;
	const struct image_settings *image = definition_image(definition);
	size_t count = job != NULL ? job->file_count : definition->settings.file_count;
	attached.all = arena_alloc(&attached.by_path.arena,
	                           (count + 1 + (job != NULL ? job->templates.count : 0)) * sizeof *files);
	for (size_t i = 0; i < count; i++)
		attach(&attached, files[i].path, files[i].hash);
	for (uint32_t i = 0; job != NULL && i < job->templates.count; i++)
		attach(&attached, job->templates.all[i].source, job->templates.all[i].hash);
	if (image->name.size != 0)
		attach(&attached, image->name, image->pin);
	return attached;
}

static void write_attachment(struct json_writer *json, struct slice path, const char *word)
{
	json_begin_object(json, NULL);
	json_write_slice(json, "path", path);
	json_write_string(json, "change", word);
	json_end_object(json);
}

static void write_attachments(const struct planned *change, struct json_writer *json)
{
	struct attached old = list_attached(change->before);
	struct attached new = list_attached(change->after);
	json_begin_array(json, "attachments");
	for (size_t i = 0; i < new.count; i++) {
		const struct process_file *earlier = name_map_get(&old.by_path, new.all[i].path);
		if (earlier == NULL || !slice_equal(earlier->hash, new.all[i].hash))
			write_attachment(json, new.all[i].path, earlier == NULL ? "added" : "changed");
	}
	for (size_t i = 0; i < old.count; i++) {
		if (name_map_get(&new.by_path, old.all[i].path) == NULL)
			write_attachment(json, old.all[i].path, "removed");
	}
	json_end_array(json);
	name_map_finish(&old.by_path);
	name_map_finish(&new.by_path);
}

static void write_uses(const struct planned *change, struct json_writer *json)
{
	struct name_map old = {0};
	struct name_map written = {0};
	for (uint32_t i = 0; change->before != NULL && i < change->before->bound_count; i++)
		name_map_add(&old, change->before->bound[i]->name, change->before->bound[i]);
	json_begin_array(json, "uses_changed");
	for (uint32_t i = 0; i < change->after->bound_count; i++) {
		const struct definition *used = change->after->bound[i];
		const struct definition *earlier = name_map_get(&old, used->name);
		if (earlier != NULL && earlier != used && name_map_add(&written, used->name, used))
			json_write_slice(json, NULL, used->name);
	}
	json_end_array(json);
	name_map_finish(&old);
	name_map_finish(&written);
}

void change_write_details(const struct planned *change, struct json_writer *json)
{
	struct buffer diff = BUFFER_EMPTY;
	diff_lines(change->before != NULL ? change->before->source : SLICE(""), change->after->source, &diff);
	json_write_string(json, "diff", buffer_string(&diff));
	buffer_finish(&diff);
	write_attachments(change, json);
	write_uses(change, json);
}
