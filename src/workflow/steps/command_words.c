#include "workflow/steps/command_words.h"

#include "base/buffer.h"
#include "base/json.h"
#include "base/json_reader.h"
#include "workflow/steps/script.h"
#include "workflow/types/file_value.h"
#include "workflow/types/normal_text.h"
#include "workflow/engine/instance.h"

#include <stdio.h>

#define WORD_VALUE_SIZE_MAX (8u << 20) /* the largest value_max: a node does not know the setting */

/* A Text as its characters, a File as its path, all else as JSON. */
static const char *word_of(const struct type *type, struct slice value, enum word_form form, struct arena *arena)
{
	struct buffer paths = BUFFER_EMPTY;
	struct buffer characters = BUFFER_EMPTY;
	type = type_required(type);
	if (file_inputs_of_type(type, value, &paths))
		value = buffer_slice(&paths);
	if ((type->kind == TYPE_TEXT || type_is_stored(type)) && json_kind(value) == JSON_STRING)
		json_unquote(&characters, value);
	else if (form == WORDS_AS_WRITTEN)
		buffer_append_slice(&characters, value);
	else
		normal_text_append(type, value, &characters);
	const char *word = arena_string(arena, buffer_slice(&characters));
	buffer_finish(&paths);
	buffer_finish(&characters);
	return word;
}

int command_evaluate(const struct definition *expression, struct slice args, enum word_form form, struct arena *arena,
                     struct slice *ret_value, struct error *error)
{
	const struct instance_limits limits = {.value_size = WORD_VALUE_SIZE_MAX, .text_keeps_layout = form == WORDS_AS_WRITTEN};
	struct buffer reason = BUFFER_EMPTY;
	struct instance *instance;
	struct instance_step step;
	struct text *held = text_create(args);
	instance_create(expression, held, &limits, &instance, &step);
	text_release(held);
	if (step.state == INSTANCE_COMPLETED) {
		held = instance_result(instance);
		*ret_value = slice_of(arena_string(arena, text_slice(held)));
		text_release(held);
	} else {
		if (!instance_failure_message(instance, &reason))
			buffer_append_string(&reason, "it exceeds the limits on reductions or memory");
		error_set(error, ERR_INVALID, "%s", buffer_string(&reason));
	}
	buffer_finish(&reason);
	instance_destroy(instance);
	return step.state == INSTANCE_COMPLETED ? 0 : ERR_INVALID;
}

static int evaluate(const struct command_word *word, struct slice args, enum word_form form, struct arena *arena,
                    struct slice *ret_value, struct error *error)
{
	int code = command_evaluate(word->expression, args, form, arena, ret_value, error);
	if (code != 0 && error != NULL)
		error_prefix(error, "cannot evaluate a word of the command");
	return code;
}

/* `args` is arranged. */
static int one_word(const struct definition *definition, const struct command_word *word, struct slice args,
                    enum word_form form, struct arena *arena, const char **ret_word, struct error *error)
{
	struct slice value;
	if (word->param == COMMAND_WORD_EXPRESSION) {
		int result = evaluate(word, args, form, arena, &value, error);
		if (result == 0)
			*ret_word = word_of(word->expression->result, value, form, arena);
		return result;
	}
	if (word->param < 0) {
		*ret_word = arena_string(arena, word->literal);
		return 0;
	}
	const struct param *param = &definition->params[word->param];
	if (!json_member(args, param->name, &value))
		return error_set(error, ERR_INVALID, "the parameter %.*s has no value", SLICE_ARGS(param->name));
	*ret_word = word_of(param->type, value, form, arena);
	return 0;
}

int command_word(const struct definition *definition, const struct command_word *word, struct slice args,
                 enum word_form form, struct arena *arena, const char **ret_word, struct error *error)
{
	args = file_inputs_arrange(definition->argument_files, args, arena);
	return one_word(definition, word, args, form, arena, ret_word, error);
}

int command_stdin_path(const struct definition *process, struct slice args, enum word_form form, struct arena *arena,
                       const char **ret_path, struct error *error)
{
	if (process->settings.stdin_form == STDIN_FILE)
		return command_word(process, &process->settings.stdin_file, args, form, arena, ret_path, error);
	*ret_path = "";
	return 0;
}

static void add_word(struct buffer *words, const char *word)
{
	buffer_append(words, &word, sizeof word);
}

/* Null gives no word, as the value or as an item. */
static void spread(const struct type *type, struct slice value, enum word_form form, struct arena *arena,
                   struct buffer *words)
{
	struct json_iterator items;
	struct slice key;
	struct slice item;
	if (json_kind(value) == JSON_NULL)
		return;
	type = type_required(type);
	if (type->kind != TYPE_LIST) {
		add_word(words, word_of(type, value, form, arena));
		return;
	}
	for (json_iterate(&items, value); json_next(&items, &key, &item);)
		if (json_kind(item) != JSON_NULL)
			add_word(words, word_of(type->parts[0], item, form, arena));
}

struct script_words {
	enum word_form form;
	struct arena *arena;
	struct buffer *words;
};

/* Unlike a spread, an array keeps its null items, so that its indexes are those of the list. */
static void add_variable(void *context, const struct script_variable *variable)
{
	const struct script_words *out = context;
	bool is_list = variable->type->kind == TYPE_LIST;
	size_t count = 1;
	char digits[24];
	if (variable->is_counted) {
		count = json_kind(variable->value) == JSON_NULL ? 0 : is_list ? json_count(variable->value) : 1;
		snprintf(digits, sizeof digits, "%zu", count);
		add_word(out->words, arena_string(out->arena, slice_of(digits)));
	}
	if (count != 0 && !is_list)
		add_word(out->words, word_of(variable->type, variable->value, out->form, out->arena));
	if (count == 0 || !is_list)
		return;
	JSON_EACH (item, variable->value) {
		bool is_null = json_kind(item) == JSON_NULL;
		add_word(out->words, is_null ? "" : word_of(variable->type->parts[0], item, out->form, out->arena));
	}
}

int command_words(const struct definition *definition, const struct command_word *exec, uint32_t count, struct slice args,
                  enum word_form form, struct arena *arena, const char *const **ret_words, struct error *error)
{
	struct buffer words = BUFFER_EMPTY;
	int result = 0;
	args = file_inputs_arrange(definition->argument_files, args, arena);
	for (uint32_t i = 0; i < count && result == 0; i++) {
		const char *word = NULL;
		struct slice list;
		bool spreads = command_word_spreads(&exec[i]);
		if (exec[i].fills_variables) {
			const struct param *param = &definition->params[exec[i].param];
			script_each_variable(param, json_get(args, arena_string(arena, param->name)), add_variable,
			                     &(struct script_words){form, arena, &words});
		} else if (!spreads && (result = one_word(definition, &exec[i], args, form, arena, &word, error)) == 0)
			add_word(&words, word);
		else if (spreads && (result = evaluate(&exec[i], args, form, arena, &list, error)) == 0)
			spread(exec[i].expression->result, list, form, arena, &words);
	}
	if (result == 0 && count > 0 && words.size == 0)
		result = error_set(error, ERR_INVALID, "the command has no words, because its lists are empty");
	if (result == 0 && words.size / sizeof(char *) > count + COMMAND_SPREAD_MAX)
		result = error_set(error, ERR_INVALID,
		                   "the lists of the command have more than %u items; read them from standard input instead",
		                   COMMAND_SPREAD_MAX);
	add_word(&words, NULL);
	if (result == 0)
		*ret_words = memcpy(arena_alloc(arena, words.size), words.data, words.size);
	buffer_finish(&words);
	return result;
}

int command_variables(const struct definition *definition, const struct process_variable *env, uint32_t count,
                      struct slice args, enum word_form form, struct arena *arena,
                      const struct process_variable **ret_env, struct error *error)
{
	struct process_variable *variables = arena_alloc(arena, (count + 1) * sizeof *variables);
	for (uint32_t i = 0; i < count; i++) {
		const char *value = NULL;
		int result = env[i].word != NULL ? command_word(definition, env[i].word, args, form, arena, &value, error) : 0;
		if (result != 0)
			return result;
		variables[i].name = env[i].name;
		variables[i].value = value != NULL ? slice_of(value) : env[i].value;
	}
	*ret_env = variables;
	return 0;
}
