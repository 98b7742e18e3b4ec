/* Checks and reads what users ask of reuse: the options of a start, and `cache` against the retention. See reuse.h. */
#include "coordinator/state/instances/reuse.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/name_map.h"
#include "coordinator/state/internal.h"
#include "workflow/engine/outlook.h"

struct callees {
	const struct definition **all;
	size_t count, capacity;
	bool any_has_keys;
};

static void add_callee(void *context, const struct definition *process, bool waits)
{
	struct callees *callees = context;
	(void)waits;
	mem_grow(callees->all, callees->capacity, callees->count + 1);
	callees->all[callees->count++] = process;
	callees->any_has_keys |= step_has_keys(process);
}

static void add_if_process(void *callees, const struct definition *newest)
{
	if (definition_to_call(newest)->kind == DEFINITION_PROCESS)
		add_callee(callees, definition_to_call(newest), false);
}

/* A variant usually runs the program of its base, so it counts. */
static bool is_or_varies(const struct definition *process, struct slice name)
{
	while (process != NULL && !slice_equal(name_short(process->name), name)) {
		const struct definition *base = NULL;
		for (uint32_t i = 0; i < process->bound_count; i++)
			base = process->bound[i]->kind == DEFINITION_PROCESS ? process->bound[i] : base;
		process = base;
	}
	return process != NULL;
}

static int write_rerun(const struct definition *workflow, const struct callees *callees, const char *list,
                       struct json_writer *json, struct error *error)
{
	struct name_map written = {0};
	int code = 0;
	json_begin_array(json, "rerun");
	do {
		list += strspn(list, " ");
		struct slice name = {list, strcspn(list, ", ")};
		bool found = false;
		for (size_t i = 0; i < callees->count; i++) {
			if (!names_share_namespace(callees->all[i]->name, workflow->name) ||
			    !is_or_varies(callees->all[i], name))
				continue;
			found = true;
			if (name_map_add(&written, callees->all[i]->name, list))
				json_write_slice(json, NULL, callees->all[i]->name);
		}
		if (!found)
			code = error_set(error, ERR_INVALID,
			                 "cannot rerun \"%.*s\": the workflow %.*s calls no process of that name",
			                 SLICE_ARGS(name), SLICE_ARGS(workflow->name));
		list += name.size + strspn(list + name.size, ", ");
	} while (code == 0 && *list != '\0');
	json_end_array(json);
	name_map_finish(&written);
	return code;
}

int reuse_options_write(const struct registry *registry, const struct definition *workflow,
                        struct reuse_request request, struct buffer *out, struct buffer *warning, struct error *error)
{
	if (!request.resume && !request.no_cache && !request.keep_failed && !request.keep_going &&
	    request.rerun[0] == '\0')
		return 0;
	struct json_writer json = {.out = out};
	struct callees callees = {0};
	if (workflow->program != NULL)
		outlook_of_workflow(workflow, add_callee, &callees);
	else if (definition_is_function(workflow)) /* It can call any process. */
		registry_each_newest(registry, add_if_process, &callees);
	json_begin_object(&json, NULL);
	if (request.resume)
		json_write_bool(&json, "resume", true);
	if (request.no_cache)
		json_write_bool(&json, "no_cache", true);
	if (request.keep_failed)
		json_write_bool(&json, "keep_failed", true);
	if (request.keep_going)
		json_write_bool(&json, "keep_going", true);
	int code = request.rerun[0] != '\0' ? write_rerun(workflow, &callees, request.rerun, &json, error) : 0;
	json_end_object(&json);
	if (request.resume && !callees.any_has_keys)
		buffer_format(warning,
		              "%sno step of %.*s can be resumed: that needs a process with `cache`, or a command that "
		              "takes a file and returns one",
		              warning->size != 0 ? "; " : "", SLICE_ARGS(workflow->name));
	if (request.keep_going && workflow->program == NULL)
		buffer_format(
			warning,
			"%s%.*s is a function, so only the .flow workflows that it starts keep going after a failure",
			warning->size != 0 ? "; " : "", SLICE_ARGS(workflow->name));
	mem_free(callees.all);
	return code;
}

struct slice reuse_options_of(struct machine *machine, struct running *running)
{
	if (!running->knows_reuse && machine->version >= FEATURE_REUSE) {
		struct buffer options = BUFFER_EMPTY;
		catalog_reuse_options(machine->catalog, running->id, &options);
		running->reuse = options.size != 0 ? text_create(buffer_slice(&options)) : NULL;
		running->knows_reuse = true;
		buffer_finish(&options);
	}
	return running->reuse != NULL ? text_slice(running->reuse) : SLICE("");
}

bool running_keeps_failed(struct machine *machine, struct running *running)
{
	if (running->knows_reuse && running->reuse == NULL)
		return false;
	return json_get_bool(reuse_options_of(machine, running), "keep_failed");
}

int reuse_outdate(struct machine *machine, const struct running *running, msec time)
{
	int code = 0;
	JSON_EACH (name, json_get(text_slice(running->reuse), "rerun")) {
		if (code == 0)
			code = catalog_rerun_put(machine->catalog, running->workflow->name,
			                         (struct slice){name.data + 1, name.size - 2}, time);
	}
	return code;
}

void reuse_warn_of_retention(const struct machine *machine, const struct registration *registration, struct buffer *out)
{
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *process = registration->entries[i].definition;
		if (process->settings.cache > machine->settings.retention)
			buffer_format(out,
			              "warning: the `cache` of %.*s is longer than the cluster's `retention`; a result "
			              "is deleted with the last instance that has used it\n",
			              SLICE_ARGS(process->name));
	}
}
