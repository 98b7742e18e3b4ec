/* See retry_versions.h. */
#include "coordinator/state/instances/retry_versions.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/name_map.h"
#include "coordinator/state/internal.h"
#include "workflow/engine/outlook.h"

struct changes {
	const struct registry *registry;
	struct name_map used; /* for a name, the highest version that the instance has called */
	struct name_map listed;
	struct name_map unused; /* the definitions whose newest version the retry cannot use */
	struct json_writer json, unused_json;
};

static void compare(struct changes *changes, const struct definition *process, uint32_t from)
{
	const struct definition *newest = registry_newest_of(changes->registry, process);
	uint32_t to = newest->version;
	if (newest->newer != NULL && name_map_add(&changes->unused, process->name, process))
		json_write_slice(&changes->unused_json, NULL, process->name);
	if (to <= from || !name_map_add(&changes->listed, process->name, process))
		return;
	json_begin_object(&changes->json, NULL);
	json_write_slice(&changes->json, "process", process->name);
	json_write_uint(&changes->json, "from", from);
	json_write_uint(&changes->json, "to", to);
	if (newest->path.size != 0 && !slice_equal(newest->path, process->path))
		json_write_slice(&changes->json, "file", newest->path);
	json_end_object(&changes->json);
}

static int visit_call(void *context, const struct catalog_call *row)
{
	struct changes *changes = context;
	if (!slice_is(row->kind, "process"))
		return 0;
	if (name_map_get(&changes->used, row->process) == NULL)
		name_map_add(&changes->used, row->process, arena_alloc(&changes->used.arena, sizeof(uint32_t)));
	uint32_t *used = (uint32_t *)(uintptr_t)name_map_get(&changes->used, row->process);
	*used = row->version > *used ? row->version : *used;
	if (row->step == 0 && !slice_is(row->state, "done"))
		compare(changes, registry_find(changes->registry, row->process, row->version), row->version);
	return 0;
}

static void visit_callee(void *context, const struct definition *process, bool waits)
{
	struct changes *changes = context;
	const uint32_t *used = name_map_get(&changes->used, process->name);
	(void)waits;
	compare(changes, process, used != NULL ? *used : process->version);
}

int retry_versions_write(struct machine *machine, const struct running *running, struct buffer *out)
{
	struct buffer unused = BUFFER_EMPTY;
	struct changes changes = {.registry = machine->registry, .json = {.out = out}, .unused_json = {.out = &unused}};
	size_t start = out->size;
	if (machine->version < FEATURE_RETRY_CHANGES || !running->renewed || running->workflow->program == NULL)
		return 0;
	json_begin_object(&changes.json, NULL);
	json_begin_array(&changes.json, "versions");
	json_begin_array(&changes.unused_json, NULL);
	const struct definition *workflow = running->workflow;
	if (!slice_equal(registry_find(machine->registry, workflow->name, 0)->source, workflow->source) &&
	    name_map_add(&changes.unused, workflow->name, workflow))
		json_write_slice(&changes.unused_json, NULL, workflow->name);
	int code = catalog_calls(machine->catalog, running->id, CATALOG_CALLS_BY_REF, visit_call, &changes);
	outlook_of_workflow(running->workflow, visit_callee, &changes);
	json_end_array(&changes.json);
	json_end_array(&changes.unused_json);
	if (changes.unused.entries != NULL)
		json_write_raw(&changes.json, "unused", buffer_slice(&unused));
	json_end_object(&changes.json);
	if (changes.listed.entries == NULL && changes.unused.entries == NULL)
		out->size = start;
	buffer_finish(&unused);
	name_map_finish(&changes.unused);
	name_map_finish(&changes.listed);
	name_map_finish(&changes.used);
	return code;
}

struct search {
	const struct registry *registry;
	struct name_map own; /* It has the processes whose newest version some version of the workflow calls. */
	const struct definition *foreign;
};

static void note_own(void *context, const struct definition *process, bool waits)
{
	struct search *search = context;
	(void)waits;
	if (registry_newest_of(search->registry, process) == process)
		name_map_add(&search->own, process->name, process);
}

static void find_foreign(void *context, const struct definition *process, bool waits)
{
	struct search *search = context;
	const struct definition *newest = registry_newest_of(search->registry, process);
	(void)waits;
	if (newest != process && newest->came_with_workflow && name_map_get(&search->own, process->name) == NULL)
		search->foreign = newest;
}

void retry_versions_check(const struct machine *machine, const struct definition *workflow, struct answer *ret_answer)
{
	struct search search = {.registry = machine->registry};
	if (machine->version < FEATURE_SCRIPTS || workflow->program == NULL)
		return;
	for (const struct definition *each = workflow; each != NULL; each = each->newer) {
		if (each->program != NULL)
			outlook_of_workflow(each, note_own, &search);
	}
	outlook_of_workflow(workflow, find_foreign, &search);
	if (search.foreign != NULL)
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "%.*s would call %.*s@%u, which was registered with another workflow; first "
		                           "register the file of %.*s again",
		                           SLICE_ARGS(workflow->name), SLICE_ARGS(search.foreign->name),
		                           search.foreign->version, SLICE_ARGS(workflow->name));
	name_map_finish(&search.own);
}

struct text *retry_versions_warning(struct slice detail)
{
	struct buffer text = BUFFER_EMPTY, name = BUFFER_EMPTY, response = BUFFER_EMPTY;
	struct json_writer json = {.out = &response};
	JSON_EACH (change, json_get(detail, "versions")) {
		buffer_format(&text, "%s%s@%lld instead of @%lld", text.size == 0 ? "further calls use " : ", ",
		              json_get_text(change, "process", &name), json_get_number(change, "to"),
		              json_get_number(change, "from"));
		if (*json_get_text(change, "file", &name) != '\0')
			buffer_format(&text, " (from another file, %s)", buffer_string(&name));
	}
	if (text.size != 0)
		buffer_append_string(&text, "; a workflow keeps its versions only if every retry has --same-versions");
	const char *lead = text.size != 0 ? ". It does not use the newest " : "the retry does not use the newest ";
	JSON_EACH (unused, json_get(detail, "unused")) {
		buffer_format(&text, "%s%.*s", lead, (int)unused.size - 2, unused.data + 1);
		lead = ", ";
	}
	if (lead[0] == ',')
		buffer_append_string(&text,
		                     ", because it keeps the workflow's code and the signatures of its processes;"
		                     " for such a change, start the workflow again with --resume");
	json_begin_object(&json, NULL);
	json_write_slice(&json, "warning", buffer_slice(&text));
	json_end_object(&json);
	struct text *kept = text_create(buffer_slice(&response));
	buffer_finish(&response);
	buffer_finish(&name);
	buffer_finish(&text);
	return kept;
}
