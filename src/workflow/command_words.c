#include "workflow/command_words.h"

#include "base/buffer.h"
#include "base/json.h"
#include "workflow/types/file_value.h"
#include "workflow/engine/instance.h"

#define WORD_VALUE_SIZE_MAX (8u << 20) /* the largest value_max: a node does not know the setting */

/* A Text as its characters, all else as JSON. */
static const char *word_of(const struct type *type, struct slice value, struct arena *arena)
{
	struct buffer characters = BUFFER_EMPTY;
	if (type->kind == TYPE_TEXT && json_kind(value) == JSON_STRING) {
		json_unquote(&characters, value);
		value = buffer_slice(&characters);
	} else if (file_value_word(type, value, &characters)) {
		value = buffer_slice(&characters);
	}
	const char *word = arena_string(arena, value);
	buffer_finish(&characters);
	return word;
}

static int evaluate(const struct command_word *word, struct slice args, struct arena *arena, const char **ret_word,
                    struct error *error)
{
	const struct instance_limits limits = {.value_size = WORD_VALUE_SIZE_MAX};
	struct buffer reason = BUFFER_EMPTY;
	struct instance *instance;
	struct instance_step step;
	struct text *held = text_create(args);
	instance_create(word->expression, held, &limits, &instance, &step);
	text_release(held);
	if (step.state == INSTANCE_COMPLETED) {
		held = instance_result(instance);
		*ret_word = word_of(word->expression->result, text_slice(held), arena);
		text_release(held);
	} else {
		if (!instance_failure_message(instance, &reason))
			buffer_append_string(&reason, "it exceeds the limits on reductions or memory");
		error_set(error, ERR_INVALID, "cannot evaluate a word of the command: %s", buffer_string(&reason));
	}
	buffer_finish(&reason);
	instance_destroy(instance);
	return step.state == INSTANCE_COMPLETED ? 0 : ERR_INVALID;
}

int command_word(const struct definition *definition, const struct command_word *word, struct slice args,
                 struct arena *arena, const char **ret_word, struct error *error)
{
	struct slice value;
	if (word->param == COMMAND_WORD_EXPRESSION)
		return evaluate(word, args, arena, ret_word, error);
	if (word->param < 0) {
		*ret_word = arena_string(arena, word->literal);
		return 0;
	}
	const struct param *param = &definition->params[word->param];
	if (!json_member(args, param->name, &value))
		return error_set(error, ERR_INVALID, "the parameter %.*s has no value", SLICE_ARGS(param->name));
	*ret_word = word_of(param->type, value, arena);
	return 0;
}

int command_words(const struct definition *definition, const struct command_word *exec, uint32_t count, struct slice args,
                       struct arena *arena, const char *const **ret_words, struct error *error)
{
	const char **words = arena_alloc(arena, (count + 1) * sizeof *words);
	for (uint32_t i = 0; i < count; i++) {
		int result = command_word(definition, &exec[i], args, arena, &words[i], error);
		if (result != 0)
			return result;
	}
	*ret_words = words;
	return 0;
}

int command_variables(const struct definition *definition, const struct process_variable *env, uint32_t count,
                      struct slice args, struct arena *arena, const struct process_variable **ret_env, struct error *error)
{
	struct process_variable *variables = arena_alloc(arena, (count + 1) * sizeof *variables);
	for (uint32_t i = 0; i < count; i++) {
		const char *value = NULL;
		int result = env[i].word != NULL ? command_word(definition, env[i].word, args, arena, &value, error) : 0;
		if (result != 0)
			return result;
		variables[i].name = env[i].name;
		variables[i].value = value != NULL ? slice_of(value) : env[i].value;
	}
	*ret_env = variables;
	return 0;
}
