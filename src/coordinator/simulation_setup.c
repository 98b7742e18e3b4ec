/* Prepares a simulation: registers its files, turns the user's rules into checked behaviors, and starts the workflow. */
#include "coordinator/simulation_internal.h"

#include "base/json.h"
#include "base/memory.h"
#include "lang/hidden_lines.h"
#include "workflow/arguments/arguments.h"
#include "workflow/types/type_example.h"

#include <stdio.h>

static int choose_workflow(struct simulation *simulation, const struct registration *registration, const char *name,
                           struct buffer *ret_name)
{
	const struct definition *last = NULL;
	size_t count = 0;
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *definition = registration->entries[i].definition;
		if (definition->kind != DEFINITION_WORKFLOW)
			continue;
		last = definition;
		count++;
		if (slice_is(definition->name, name != NULL ? name : "Main")) {
			buffer_append_slice(ret_name, definition->name);
			return 0;
		}
	}
	if (name != NULL)
		return error_set(simulation->error, ERR_NOT_FOUND, "the file has no workflow %s", name);
	if (count != 1)
		return error_set(simulation->error, ERR_INVALID,
		                 count == 0 ? "the file has no workflow"
		                            : "the file has several workflows: choose one with -p");
	buffer_append_slice(ret_name, last->name);
	return 0;
}

/* No step runs, so every file that a process names is registered as an empty one. */
static int register_with(struct simulation *simulation, const struct simulation_options *options, struct slice paths,
                         struct buffer *diagnostics)
{
	static const char hash[] = "00000000000000000000000000000000";
	struct arena arena = {0};
	Log__SourceFile *files = arena_alloc(&arena, options->file_count * sizeof *files);
	struct attachment *attachments = arena_alloc(&arena, paths.size * sizeof *attachments);
	Log__Attachment *contents = arena_alloc(&arena, paths.size * sizeof *contents);
	size_t count = 0;
	for (size_t i = 0; i < options->file_count; i++)
		files[i] = LOG_SOURCE_FILE(.path = to_bytes(options->files[i].path),
		                           .text = to_bytes(options->files[i].text));
	for (size_t at = 0; at < paths.size; at += strlen(paths.data + at) + 1, count++) {
		attachments[count] = (struct attachment){slice_of(paths.data + at), SLICE(hash), SLICE("")};
		contents[count] = LOG_ATTACHMENT(.path = to_bytes(attachments[count].path), .hash = BYTES(hash));
	}
	struct registry *registry = machine_registry(simulation->machine);
	struct registration registration;
	struct buffer name = BUFFER_EMPTY;
	int code = 0;
	for (size_t i = 0; i < options->file_count && code == 0; i++)
		code = hidden_lines_check(to_slice(files[i].path), to_slice(files[i].text), simulation->error);
	if (code == 0)
		code = registry_register(registry, options->files, options->file_count, attachments, count, true,
		                         &registration, diagnostics, simulation->error);
	if (code == 0) {
		code = choose_workflow(simulation, &registration, options->workflow, &name);
		registration_finish(&registration);
	}
	Log__Entry command = ENTRY_REGISTER(.files = LOG_LIST(&arena, files, options->file_count),
	                                    .n_files = options->file_count,
	                                    .attachments = LOG_LIST(&arena, contents, count), .n_attachments = count);
	if (code == 0)
		code = simulation_apply(simulation, &command);
	simulation->workflow = code == 0 ? registry_find(registry, buffer_slice(&name), 0) : NULL;
	if (code == 0 && simulation->workflow == NULL)
		code = error_set(simulation->error, ERR_INVALID, "the file cannot be registered");
	buffer_finish(&name);
	arena_finish(&arena);
	return code;
}

struct behavior *simulation_behavior(const struct simulation *simulation, struct slice name)
{
	for (size_t i = 0; i < simulation->behavior_count; i++) {
		if (slice_equal(simulation->behaviors[i].name, name))
			return &simulation->behaviors[i];
	}
	return NULL;
}

const struct type *simulation_signal_type(const struct simulation *simulation, struct slice name)
{
	for (uint32_t i = 0; i < simulation->workflow->signal_count; i++) {
		if (slice_equal(simulation->workflow->signals[i].name, name))
			return simulation->workflow->signals[i].type;
	}
	return NULL;
}

int simulation_make_up(const struct simulation *simulation, struct slice name, const struct type *type,
                       struct buffer *out)
{
	if (type_example(type, machine_settings(simulation->machine)->value_max, out))
		return 0;
	return error_set(simulation->error, ERR_LIMIT, "the type of %.*s is too large to make up a value",
	                 SLICE_ARGS(name));
}

static int add_result(struct simulation *simulation, struct behavior *behavior, const struct type *type,
                      struct slice word)
{
	struct buffer json = BUFFER_EMPTY;
	struct buffer value = BUFFER_EMPTY;
	char what[160];
	snprintf(what, sizeof what, "the result of %.*s", SLICE_ARGS(behavior->name));
	int code = 0;
	if (json_check(word, NULL) == 0 && json_kind(json_trim(word)) == JSON_STRING)
		buffer_append_slice(&json, word);
	else
		code = argument_from_word(type, word, what, &json, NULL, simulation->error);
	if (code == 0 && type_accept(type, buffer_slice(&json), TYPE_ARGUMENT, &value, simulation->error) != 0)
		code = error_prefix(simulation->error, "%s is not of the declared type", what);
	if (code == 0) {
		mem_grow(behavior->results, behavior->result_capacity, behavior->result_count + 1);
		behavior->results[behavior->result_count++] = text_create(buffer_slice(&value));
	}
	buffer_finish(&value);
	buffer_finish(&json);
	return code;
}

static int add_rule(struct simulation *simulation, const struct simulation_rule *rule)
{
	const struct registry *registry = machine_registry(simulation->machine);
	const struct definition *process = registry_find(registry, rule->name, 0);
	const struct type *type = process != NULL && process->kind == DEFINITION_PROCESS
	                                  ? process->result
	                                  : simulation_signal_type(simulation, rule->name);
	if (type == NULL) {
		struct slice near = process == NULL ? registry_nearest(registry, rule->name) : SLICE("");
		return error_set(simulation->error, ERR_NOT_FOUND, "there is no process or signal %.*s%s%.*s%s",
		                 SLICE_ARGS(rule->name), near.size != 0 ? "; did you mean " : "", SLICE_ARGS(near),
		                 near.size != 0 ? "?" : "");
	}
	struct behavior *behavior = simulation_behavior(simulation, rule->name);
	if (behavior == NULL) {
		behavior = &simulation->behaviors[simulation->behavior_count++];
		*behavior = (struct behavior){.name = rule->name};
	}
	if (rule->kind == SIMULATION_RESULT)
		return add_result(simulation, behavior, type, rule->word);
	if (rule->kind == SIMULATION_DURATION)
		behavior->duration = rule->duration;
	else
		behavior->failures_left = rule->failures;
	return 0;
}

/* Adds the parameters that have neither a word nor a default to the object in `json`. */
static int make_up_arguments(const struct simulation *simulation, size_t word_count, struct buffer *json)
{
	int code = 0;
	json->size--; /* the closing brace */
	for (size_t i = word_count; i < simulation->workflow->param_count && code == 0; i++) {
		const struct param *param = &simulation->workflow->params[i];
		if (param->has_default)
			continue;
		if (json->size > 1)
			buffer_append_char(json, ',');
		json_quote(json, param->name);
		buffer_append_char(json, ':');
		code = simulation_make_up(simulation, param->name, param->type, json);
	}
	buffer_append_char(json, '}');
	return code;
}

static int start_workflow(struct simulation *simulation, const struct simulation_options *options,
                          struct buffer *diagnostics)
{
	struct buffer json = BUFFER_EMPTY;
	struct buffer args = BUFFER_EMPTY;
	struct buffer warning = BUFFER_EMPTY;
	int code = arguments_from_words(simulation->workflow, options->words, options->word_count, &json, &warning,
	                                simulation->error);
	if (warning.size != 0)
		buffer_format(diagnostics, "warning: %s\n", buffer_string(&warning));
	if (code == 0)
		code = make_up_arguments(simulation, options->word_count, &json);
	if (code == 0)
		code = definition_accept_args(simulation->workflow, buffer_slice(&json), &args, simulation->error);
	Log__Entry command = ENTRY_START();
	command.start->process = to_bytes(simulation->workflow->name);
	command.start->args = to_bytes(buffer_slice(&args));
	command.start->reuse = BYTES("{\"no_cache\":true}");
	if (code == 0)
		code = simulation_apply(simulation, &command);
	buffer_finish(&warning);
	buffer_finish(&args);
	buffer_finish(&json);
	return code;
}

int simulation_start(struct simulation *simulation, const struct simulation_options *options,
                     struct buffer *diagnostics)
{
	struct buffer paths = BUFFER_EMPTY;
	int code = registry_attachments(options->files, options->file_count, &paths, diagnostics, simulation->error);
	if (code == 0)
		code = register_with(simulation, options, buffer_slice(&paths), diagnostics);
	buffer_finish(&paths);
	simulation->behaviors = mem_array(options->rule_count, sizeof *simulation->behaviors);
	for (size_t i = 0; i < options->rule_count && code == 0; i++)
		code = add_rule(simulation, &options->rules[i]);
	return code != 0 ? code : start_workflow(simulation, options, diagnostics);
}
