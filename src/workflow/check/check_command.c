#include "workflow/check/check_settings.h"

#include "base/path.h"

/* Words. */

static bool take_param(const struct setting_context *context, const struct syntax_value *value,
                       struct command_word *word)
{
	const struct definition *definition = context->definition;
	struct suggestion suggestion;
	suggestion_init(&suggestion, value->text);
	for (uint32_t i = 0; i < definition->param_count; i++) {
		if (slice_equal(definition->params[i].name, value->text)) {
			const struct type *type = definition->params[i].type;
			word->param = (int)i;
			return type == NULL || setting_word_fits(context->checker, type, false, value->span);
		}
		suggestion_try(&suggestion, definition->params[i].name);
	}
	struct diagnostic *diagnostic = diagnostics_error(context->checker->diagnostics, value->span,
	                                                  "`%.*s` has no parameter `%.*s`",
	                                                  SLICE_ARGS(definition->name), SLICE_ARGS(value->text));
	if (suggestion.nearest.size != 0)
		diagnostics_hint(context->checker->diagnostics, diagnostic, "did you mean `%.*s`?",
		                 SLICE_ARGS(suggestion.nearest));
	else
		diagnostics_hint(context->checker->diagnostics, diagnostic,
		                 "a literal word is written in quotes: \"%.*s\"", SLICE_ARGS(value->text));
	return false;
}

static bool take_word(const struct setting_context *context, const struct syntax_name *key,
                      const struct syntax_value *value, bool params, struct command_word *word)
{
	*word = (struct command_word){.param = -1};
	if (value->kind == SYNTAX_VALUE_LOWER && params)
		return take_param(context, value, word);
	if (value->kind == SYNTAX_VALUE_EXPR && params)
		return setting_expression(context, value, word);
	if (value->kind == SYNTAX_VALUE_NUMBER) {
		word->literal = unit_keep(context->checker->unit, value->text);
		return true;
	}
	const char *due = params ? "strings, f-strings, numbers, parameters and their members"
	                  : slice_is(key->text, "pool")
	                          ? "strings and numbers: pool processes read their inputs from stdin"
	                          : "strings and numbers";
	return setting_text(context, key, value, due, &word->literal);
}

bool setting_word(const struct setting_context *context, const struct syntax_name *key, const struct syntax_value *value,
                  struct command_word *ret_word)
{
	return take_word(context, key, value, true, ret_word);
}

bool setting_command(const struct setting_context *context, const struct syntax_name *key,
                     const struct syntax_value *value, bool params, struct command_word **ret_words,
                     uint32_t *ret_count)
{
	bool fine = true;
	if (value->kind != SYNTAX_VALUE_LIST || value->item_count == 0) {
		struct diagnostic *diagnostic = setting_refuse(context, key, value,
		                                               "a list of words, the program first");
		if (value->kind == SYNTAX_VALUE_STRING)
			diagnostics_hint(context->checker->diagnostics, diagnostic,
			                 slice_is(key->text, "exec") && params
			                         ? "for a shell, write script = %.*s"
			                         : "there is no shell unless one is named: [\"sh\", \"-c\", %.*s]",
			                 SLICE_ARGS(value->text));
		return false;
	}
	struct command_word *words = arena_alloc(&context->checker->unit->arena, value->item_count * sizeof *words);
	for (uint32_t i = 0; i < value->item_count; i++)
		fine = take_word(context, key, value->items[i], params, &words[i]) && fine;
	if (!fine)
		return false;
	if (words[0].param < 0 && words[0].literal.size == 0) {
		setting_refuse(context, key, value->items[0], "a program as its first word, not an empty string");
		return false;
	}
	*ret_words = words;
	*ret_count = value->item_count;
	return true;
}

/* Files. */

/* Relative, and without a way out of the working directory. */
const char *check_path_fault(struct slice path)
{
	if (path.size == 0)
		return "is empty";
	if (path.size > SETTING_PATH_SIZE_MAX)
		return "is longer than 1024 bytes";
	if (path.data[0] == '/')
		return "is not relative to the .flow file";
	if (!path_stays_inside(path))
		return "has an empty part, `.` or `..` in it";
	return NULL;
}

/* Environment. */

static void warn_of_variable(const struct setting_context *context, const struct syntax_value *value, struct slice text)
{
	if (context->checker->version < FEATURE_SOURCE_HINTS || text.size == 0 ||
	    (memmem(text.data, text.size, "${", 2) == NULL && memmem(text.data, text.size, "$CLUSTERD_", 10) == NULL))
		return;
	if (context->definition->kind == DEFINITION_JOB && settings_get(context, "project") != NULL)
		return; /* Compose has expanded the variables that were meant */
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct diagnostic *diagnostic = diagnostics_warning(diagnostics, value->span, "variables are not expanded in `env`");
	diagnostics_hint(diagnostics, diagnostic, "let a shell do it: exec = [\"sh\", \"-c\", \"PORT=$CLUSTERD_PORT_HTTP exec ./server\"]");
}

static bool take_variable(const struct setting_context *context, const struct syntax_name *key,
                          const struct syntax_value *value, struct process_variable *variable)
{
	if (value->kind != SYNTAX_VALUE_LOWER && value->kind != SYNTAX_VALUE_EXPR)
		return setting_text(context, key, value, "strings, f-strings, parameters and their members as values",
		                    &variable->value);
	struct command_word *word = arena_alloc(&context->checker->unit->arena, sizeof *word);
	if (value->kind == SYNTAX_VALUE_LOWER)
		check_needs_version(context->checker, FEATURE_EXPRESSIONS, value->span, "a parameter in `env`");
	variable->value = value->text;
	variable->word = word;
	if (!take_word(context, key, value, true, word))
		return false;
	if (command_word_spreads(word))
		diagnostics_error(context->checker->diagnostics, value->span,
		                  "a variable has one value, so `...` cannot be used in `env`");
	return !command_word_spreads(word);
}

void settings_check_pool_env(const struct setting_context *context)
{
	const struct process_settings *settings = &context->definition->settings;
	const struct syntax_setting *env = settings_get(context, "env");
	const struct syntax_setting *set = env != NULL ? env : settings_get(context, "pool");
	for (uint32_t i = 0; set != NULL && settings->pool_count > 0 && i < settings->env_count; i++)
		if (settings->env[i].word != NULL)
			diagnostics_error(context->checker->diagnostics, set->key.span,
			                  "`%.*s` in `env` depends on the arguments, but one `pool` process serves many calls",
			                  SLICE_ARGS(settings->env[i].name));
}

void setting_env(const struct setting_context *context, const struct syntax_setting *setting,
                 struct process_variable **ret_env, uint32_t *ret_count)
{
	const struct syntax_value *value = setting->value;
	bool fine = true;
	if (value->kind != SYNTAX_VALUE_OBJECT) {
		setting_refuse(context, &setting->key, value, "{\"NAME\": \"value\", …}");
		return;
	}
	struct process_variable *env = arena_alloc(&context->checker->unit->arena,
	                                           (value->entry_count + 1) * sizeof *env);
	for (uint32_t i = 0; i < value->entry_count; i++) {
		const struct syntax_entry *entry = &value->entries[i];
		struct slice name = entry->key.text;
		env[i].name = unit_keep(context->checker->unit, name);
		if (name.size == 0 || memchr(name.data, '=', name.size) != NULL ||
		    memchr(name.data, '\0', name.size) != NULL) {
			diagnostics_error(context->checker->diagnostics, entry->key.span,
			                  "the name of a variable cannot be empty or contain `=`");
			fine = false;
		}
		fine = take_variable(context, &setting->key, entry->value, &env[i]) && fine;
		if (env[i].word == NULL)
			warn_of_variable(context, entry->value, env[i].value);
	}
	if (!fine)
		return;
	*ret_env = env;
	*ret_count = value->entry_count;
}
