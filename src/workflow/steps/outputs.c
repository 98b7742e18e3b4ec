/* Evaluates the setting `output` for the arguments of a call. See outputs.h. */
#include "workflow/steps/outputs.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "workflow/check/check.h"
#include "workflow/steps/command_words.h"
#include "workflow/types/file_value.h"
#include "workflow/types/type_json.h"

struct evaluation {
	const struct definition *process;
	struct slice args;
	enum word_form form;
	struct arena *arena;
	struct json_writer json;
	struct slice last_path;
	bool searches_inputs; /* a pattern looks for files that the step writes beside an input */
	struct error *error;
};

struct slice outputs_normal_path(struct slice path)
{
	if (path.size > 2 && memcmp(path.data, "./", 2) == 0)
		path = (struct slice){path.data + 2, path.size - 2};
	path.size -= path.size > 1 && path.data[path.size - 1] == '/';
	return check_path_fault(path) == NULL ? path : SLICE("");
}

bool outputs_path_is_input(struct slice path)
{
	size_t at = strlen(FILE_INPUTS);
	if (path.size < at || memcmp(path.data, FILE_INPUTS, at) != 0)
		return false;
	if (at < path.size && path.data[at] == '-') {
		for (at++; at < path.size && path.data[at] >= '0' && path.data[at] <= '9';)
			at++;
	}
	return at == path.size || path.data[at] == '/';
}

static int write_path(struct evaluation *evaluation, const struct output_rule *rule)
{
	struct buffer text = BUFFER_EMPTY;
	int code = 0;
	for (uint32_t i = 0; i < rule->word_count && code == 0; i++) {
		const char *word = "";
		bool escapes = rule->kind == OUTPUT_PATTERN && rule->words[i].expression != NULL;
		code = command_word(evaluation->process, &rule->words[i], evaluation->args, evaluation->form,
		                    evaluation->arena, &word, evaluation->error);
		for (; *word != '\0'; word++) {
			if (escapes && strchr("*?[]\\!^-", *word) != NULL)
				buffer_append_char(&text, '\\');
			buffer_append_char(&text, *word);
		}
	}
	const char *path = arena_string(evaluation->arena, slice_of(buffer_string(&text)));
	buffer_finish(&text);
	if (code != 0)
		return error_prefix(evaluation->error, "`output`");
	if (rule->is_shared) {
		json_write_string(&evaluation->json, "shared", path);
		json_write_bool(&evaluation->json, "optional", rule->is_optional);
		return path[0] == '/' && path[strlen(path) - 1] != '/'
		               ? 0
		               : error_set(evaluation->error, ERR_INVALID,
		                           "the output \"%.200s\" is a Path, so it must be absolute and end in a name",
		                           path);
	}
	evaluation->last_path = outputs_normal_path(slice_of(path));
	if (evaluation->last_path.size == 0)
		return error_set(evaluation->error, ERR_INVALID,
		                 "the output \"%.200s\" is not a path inside the working directory", path);
	json_write_slice(&evaluation->json, rule->kind == OUTPUT_PATTERN ? "pattern" : "path", evaluation->last_path);
	evaluation->searches_inputs |= rule->kind == OUTPUT_PATTERN &&
	                               strncmp(evaluation->last_path.data, FILE_INPUTS, strlen(FILE_INPUTS)) == 0;
	json_write_bool(&evaluation->json, "directory", rule->is_directory);
	json_write_bool(&evaluation->json, "optional", rule->is_optional);
	return 0;
}

static int write_rule(struct evaluation *evaluation, const char *key, const struct output_rule *rule)
{
	struct json_writer *json = &evaluation->json;
	int code = 0;
	json_begin_object(json, key);
	if (rule->kind == OUTPUT_MEMBERS) {
		json_begin_object(json, "members");
		for (uint32_t i = 0; i < rule->part_count && code == 0; i++) {
			json_write_key(json, rule->parts[i].name);
			code = write_rule(evaluation, NULL, &rule->parts[i]);
		}
		json_end_object(json);
	} else if (rule->kind == OUTPUT_ITEMS) {
		json_begin_array(json, "items");
		for (uint32_t i = 0; i < rule->part_count && code == 0; i++)
			code = write_rule(evaluation, NULL, &rule->parts[i]);
		json_end_array(json);
	} else {
		code = write_path(evaluation, rule);
	}
	json_end_object(json);
	return code;
}

static bool word_names(const struct command_word *word, uint32_t param)
{
	return word != NULL &&
	       (word->expression != NULL ? word->expression->used_params[param] : word->param == (int)param);
}

static bool rule_names(const struct output_rule *rule, uint32_t param)
{
	bool named = false;
	for (uint32_t i = 0; i < rule->word_count; i++)
		named |= word_names(&rule->words[i], param);
	for (uint32_t i = 0; i < rule->part_count; i++)
		named |= rule_names(&rule->parts[i], param);
	return named;
}

bool outputs_name_every_param(const struct definition *process)
{
	const struct process_settings *settings = &process->settings;
	bool named = true;
	for (uint32_t param = 0; param < process->param_count && named; param++) {
		named = settings->output != NULL && rule_names(settings->output, param);
		for (uint32_t i = 0; i < settings->exec_count; i++)
			named |= word_names(&settings->exec[i], param);
		for (uint32_t i = 0; i < settings->env_count; i++)
			named |= word_names(settings->env[i].word, param);
	}
	return named;
}

int outputs_evaluate(const struct definition *process, struct slice args, enum word_form form, struct arena *arena,
                     struct slice *ret_json, struct error *error)
{
	const struct process_settings *settings = &process->settings;
	if (settings->output == NULL) {
		*ret_json = slice_of(settings->prints_paths ? "{\"prints_paths\":true}" : "");
		return 0;
	}
	struct buffer out = BUFFER_EMPTY;
	struct evaluation evaluation = {process, args, form, arena, {.out = &out}, .error = error};
	json_begin_object(&evaluation.json, NULL);
	int code = write_rule(&evaluation, "result", settings->output);
	if (code == 0 && settings->stdout_to_file) /* The compiler has checked that there is only one path. */
		json_write_slice(&evaluation.json, "stdout", evaluation.last_path);
	json_begin_array(&evaluation.json, "attached");
	for (uint32_t i = 0; i < settings->file_count; i++)
		json_write_slice(&evaluation.json, NULL, settings->files[i].path);
	uint32_t input_count = 0;
	const struct process_file *inputs = evaluation.searches_inputs
	                                            ? file_values_as_attachments(process->argument_files, args, arena,
	                                                                         &input_count)
	                                            : NULL;
	for (uint32_t i = 0; i < input_count; i++)
		json_write_slice(&evaluation.json, NULL, inputs[i].path);
	json_end_array(&evaluation.json);
	json_end_object(&evaluation.json);
	if (code == 0)
		*ret_json = slice_of(arena_string(arena, buffer_slice(&out)));
	buffer_finish(&out);
	return code;
}

struct slice outputs_add_type(struct slice outputs, const struct type *result, struct arena *arena)
{
	struct buffer out = BUFFER_EMPTY;
	struct json_writer json = {.out = &out, .comma = outputs.size != 0};
	if (outputs.size != 0)
		buffer_append(&out, outputs.data, outputs.size - 1);
	else
		json_begin_object(&json, NULL);
	type_json_write(&json, "type", result);
	json_end_object(&json);
	outputs = slice_of(arena_string(arena, buffer_slice(&out)));
	buffer_finish(&out);
	return outputs;
}

bool outputs_type_accepts(struct slice outputs, struct slice value)
{
	struct arena arena = {0};
	struct buffer accepted = BUFFER_EMPTY;
	struct error error;
	int code = type_accept(type_json_read(&arena, json_get(outputs, "type")), value, TYPE_OUTPUT, &accepted,
	                       &error);
	buffer_finish(&accepted);
	arena_finish(&arena);
	return code == 0;
}
