/* Describes what the program of an `exec` call gets:
 *
 *	{"process", "attempt", "node", "lineage", "image", "cpu", "memory", "argv": [WORD], "env": [{"name", "value"}],
 *	 "secrets": [VARIABLE], "stdin", "stdin_path", "stdout", "prepare", "files": [{"path", "hash", "mode"}],
 *	 "keep_failed", "personal", "warning"}
 *
 * It has no value of a secret, and links stay sealed as they are in the catalog. Stored files are only named, so the
 * client reads them with its own rights. */
#include "node/api/inspect_call.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "coordinator/state/instances/recorded_call.h"
#include "coordinator/state/instances/reuse.h"
#include "records/namespace.h"
#include "workflow/steps/command_words.h"
#include "workflow/steps/demand.h"
#include "workflow/steps/outputs.h"
#include "workflow/types/file_value.h"

static int write_command(const struct recorded_call *call, struct arena *arena, struct json_writer *json,
                         struct error *error)
{
	const struct process_settings *settings = &call->process->settings;
	const char *const *words;
	const struct process_variable *env;
	const char *stdin_path;
	struct slice outputs;
	if (command_words(call->process, settings->exec, settings->exec_count, call->args, call->form, arena, &words,
	                  error) != 0 ||
	    command_variables(call->process, settings->env, settings->env_count, call->args, call->form, arena, &env,
	                      error) != 0 ||
	    command_stdin_path(call->process, call->args, call->form, arena, &stdin_path, error) != 0 ||
	    outputs_evaluate(call->process, call->args, call->form, arena, &outputs, error) != 0)
		return ERR_INVALID;
	json_begin_array(json, "argv");
	for (; *words != NULL; words++)
		json_write_string(json, NULL, *words);
	json_end_array(json);
	json_begin_array(json, "env");
	for (uint32_t i = 0; i < settings->env_count; i++) {
		json_begin_object(json, NULL);
		json_write_slice(json, "name", env[i].name);
		json_write_slice(json, "value", env[i].value);
		json_end_object(json);
	}
	json_end_array(json);
	json_begin_array(json, "secrets");
	for (uint32_t i = 0; i < settings->secrets.count; i++)
		json_write_slice(json, NULL, settings->secrets.items[i].variable);
	json_end_array(json);
	json_write_raw(json, "stdout", json_get(outputs, "stdout"));
	json_write_string(json, "stdin_path", settings->stdin_form == STDIN_NONE ? "/dev/null" : stdin_path);
	json_write_slice(json, "prepare", settings->prepare);
	return 0;
}

static void write_files(const struct process_file *files, uint32_t count, struct json_writer *json)
{
	for (uint32_t i = 0; i < count; i++) {
		json_begin_object(json, NULL);
		json_write_slice(json, "path", files[i].path);
		json_write_slice(json, "hash", files[i].hash);
		json_write_uint(json, "mode", files[i].mode);
		json_end_object(json);
	}
}

static void write_inputs(const struct recorded_call *call, struct arena *arena, struct json_writer *json)
{
	const struct definition *process = call->process;
	struct buffer input = BUFFER_EMPTY;
	uint32_t count = 0;
	const struct process_file *inputs = file_values_as_attachments(process->argument_files, call->args, arena,
	                                                               &count);
	json_begin_array(json, "files");
	write_files(process->settings.files, process->settings.file_count, json);
	write_files(inputs, count, json);
	json_end_array(json);
	if (process->argument_files.size != 0)
		file_values_as_paths(process->argument_files, call->args, "", &input);
	json_write_slice(json, "stdin", input.size != 0 ? buffer_slice(&input) : call->args);
	buffer_finish(&input);
}

static int describe(struct node *node, const Clusterd__Wire__InspectCall *what, struct recorded_call *call,
                    struct arena *arena, struct buffer *out, struct error *error)
{
	struct json_writer json = {.out = out};
	struct buffer options = BUFFER_EMPTY;
	json_begin_object(&json, NULL);
	if (!recorded_call_apply_with(node->machine, what->instance, what->ref, call))
		json_write_string(&json, "warning",
		                  "the workflow can no longer be replayed up to this call, so the script lacks any "
		                  "settings of a `with`");
	const struct process_settings *settings = &call->process->settings;
	json_write_slice(&json, "process", call->process->name);
	json_write_uint(&json, "attempt", call->attempt != 0 ? call->attempt : 1);
	json_write_slice(&json, "node", call->node);
	json_write_string(&json, "lineage", node_lineage(node));
	if (settings->isolation.image.name.size != 0)
		json_write_slice(&json, "image", settings->isolation.image.name);
	struct step_demand demand;
	step_demand_of(call->process, call->args, call->attempt != 0 ? call->attempt : 1, &demand, NULL);
	json_write_uint(&json, "cpu", demand.cpu);
	if (demand.memory != 0)
		json_write_uint(&json, "memory", demand.memory);
	catalog_reuse_options(node->catalog, what->instance, &options);
	json_write_bool(&json, "keep_failed", json_get_bool(buffer_slice(&options), "keep_failed"));
	json_write_bool(&json, "personal", namespace_is_personal(name_prefix(call->process->name)));
	buffer_finish(&options);
	write_inputs(call, arena, &json);
	int code = write_command(call, arena, &json, error);
	json_end_object(&json);
	return code;
}

static int read_attachment(struct node *node, const struct process_settings *settings, const char *hash,
                           struct buffer *out, struct error *error)
{
	for (uint32_t i = 0; i < settings->file_count; i++) {
		if (slice_is(settings->files[i].hash, hash) && process_file_is_in_catalog(&settings->files[i]))
			return node_file(node, slice_of(hash), out, error);
	}
	return error_set(error, ERR_NOT_FOUND, "the call has no such attached file");
}

int inspect_call(struct node *node, const Clusterd__Wire__InspectCall *what, struct buffer *out, struct error *error)
{
	struct arena arena = {0};
	struct recorded_call call;
	int code = recorded_call_read(node->machine, what->instance, what->ref, &arena, &call, error);
	if (code == 0 && (call.process == NULL || call.process->settings.exec_count == 0))
		code = error_set(error, ERR_INVALID, "call %u cannot be recreated: it is not of a process with `exec`",
		                 what->ref);
	else if (code == 0 && what->attachment[0] != '\0')
		code = read_attachment(node, &call.process->settings, what->attachment, out, error);
	else if (code == 0)
		code = describe(node, what, &call, &arena, out, error);
	arena_finish(&arena);
	return code;
}
