/* Checks the setting `output` against the type of the result, and compiles it to the rules of workflow/steps/outputs.h. */
#include "workflow/check/check_settings.h"
#include "workflow/steps/outputs.h"
#include "workflow/types/file_value.h"

#define REFUSE(context, span, ...) (diagnostics_error((context)->checker->diagnostics, span, __VA_ARGS__), false)

static bool take_rule(const struct setting_context *context, const struct type *type, struct syntax_value *value,
                      struct output_rule *rule);

static bool has_files(const struct type *type)
{
	struct buffer shape = BUFFER_EMPTY;
	file_shape_of(type, &shape);
	bool found = shape.size != 0;
	buffer_finish(&shape);
	return found;
}

/* Whether the text that the author has written, without that of arguments, has the character. */
static bool has_literal(const struct syntax_value *value, char character)
{
	if (value->kind == SYNTAX_VALUE_STRING)
		return value->text.size != 0 && memchr(value->text.data, character, value->text.size) != NULL;
	bool found = false;
	for (uint32_t i = 0; i < value->expr->operation.count && !found; i++) {
		const struct syntax_expr *part = value->expr->operation.operands[i];
		found = part->kind == SYNTAX_EXPR_LITERAL && part->literal->kind == SYNTAX_VALUE_STRING &&
		        has_literal(part->literal, character);
	}
	return found;
}

static bool take_word(const struct setting_context *context, struct syntax_value *value, struct output_rule *rule)
{
	const struct syntax_name *key = &settings_get(context, "output")->key;
	struct command_word *word = &rule->words[rule->word_count++];
	if (!setting_word(context, key, value, word))
		return false;
	if (command_word_spreads(word))
		return REFUSE(context, value->span, "`...` cannot be used in `output`; give a list a pattern");
	if (rule->kind == OUTPUT_PATTERN && word->expression == NULL && word->literal.size != 0 &&
	    memmem(word->literal.data, word->literal.size, "**", 2) != NULL)
		return REFUSE(context, value->span,
		              "a pattern cannot have `**`; write */ for each level, or return a Directory");
	return true;
}

/* Each hole becomes an f-string of its own, so that its text can be escaped. */
static bool take_format(const struct setting_context *context, const struct syntax_value *value,
                        struct output_rule *rule)
{
	bool fine = true;
	for (uint32_t i = 0; i < value->expr->operation.count && fine; i++) {
		struct syntax_expr **part = &value->expr->operation.operands[i];
		struct syntax_expr format = *value->expr;
		struct syntax_value hole = *value;
		format.operation.operands = part;
		format.operation.count = 1;
		hole.expr = &format;
		bool is_text = (*part)->kind == SYNTAX_EXPR_LITERAL && (*part)->literal->kind == SYNTAX_VALUE_STRING;
		fine = take_word(context, is_text ? (*part)->literal : &hole, rule);
	}
	return fine;
}

static bool take_path(const struct setting_context *context, const struct type *stored, struct syntax_value *value,
                      struct output_rule *rule)
{
	bool is_string = value->kind == SYNTAX_VALUE_STRING;
	bool is_format = value->kind == SYNTAX_VALUE_EXPR && value->expr->kind == SYNTAX_EXPR_OPERATION &&
	                 slice_is(value->expr->operation.name.text, "f");
	if ((is_string || is_format) && has_literal(value, '{'))
		diagnostics_warning(context->checker->diagnostics, value->span,
		                    "braces are part of this name; a pattern has no alternatives, and only an f-string "
		                    "inserts arguments");
	if ((is_string || is_format) && rule->kind != OUTPUT_PATTERN && has_literal(value, '*'))
		diagnostics_warning(context->checker->diagnostics, value->span,
		                    "`*` is part of this name; only a list takes a pattern");
	rule->is_directory = !type_is_file(stored);
	rule->is_shared = type_is_path(stored);
	if (rule->is_shared && rule->kind == OUTPUT_PATTERN)
		return REFUSE(context, value->span,
		              "a Path takes no pattern; list the paths, or return their directory");
	rule->words = arena_alloc(&context->checker->unit->arena,
	                          (1 + (is_format ? value->expr->operation.count : 0)) * sizeof *rule->words);
	if (rule->kind == OUTPUT_PATTERN && is_format)
		return take_format(context, value, rule);
	if (rule->kind == OUTPUT_PATTERN && !is_string)
		return REFUSE(context, value->span,
		              "a list takes a pattern in a string or an f-string, such as \"*.txt\"");
	if (!is_string && value->kind != SYNTAX_VALUE_EXPR && value->kind != SYNTAX_VALUE_LOWER)
		return REFUSE(context, value->span, "a %.*s takes one path, such as \"out\"", SLICE_ARGS(stored->name));
	if (!take_word(context, value, rule))
		return false;
	if (is_string && rule->is_shared)
		return (rule->words[0].literal.size > 1 && rule->words[0].literal.data[0] == '/') ||
		       REFUSE(context, value->span, "a Path needs an absolute path on a shared disk");
	if (is_string && outputs_normal_path(rule->words[0].literal).size == 0)
		return REFUSE(context, value->span, "an output must be a path inside the working directory");
	return true;
}

static bool take_part(const struct setting_context *context, const struct type *type, struct syntax_value *value,
                      struct slice name, struct output_rule *rule)
{
	struct output_rule *part = &rule->parts[rule->part_count++];
	part->name = name;
	bool fine = take_rule(context, type, value, part);
	if (rule->other_member.size == 0)
		rule->other_member = part->other_member;
	return fine;
}

static bool take_members(const struct setting_context *context, const struct type *type,
                         const struct syntax_value *value, struct output_rule *rule)
{
	struct syntax_value **given = arena_alloc(&context->checker->arena, type->member_count * sizeof(void *));
	bool fine = true;
	rule->kind = OUTPUT_MEMBERS;
	rule->parts = arena_alloc(&context->checker->unit->arena, type->member_count * sizeof *rule->parts);
	for (uint32_t i = 0; i < value->entry_count; i++) {
		const struct syntax_name *key = &value->entries[i].key;
		uint32_t index = 0;
		while (index < type->member_count && !slice_equal(type->members[index].name, key->text))
			index++;
		if (index == type->member_count)
			return REFUSE(context, key->span, "the result has no member `%.*s`", SLICE_ARGS(key->text));
		given[index] = value->entries[i].value;
	}
	for (uint32_t i = 0; i < type->member_count && fine; i++) {
		const struct type_member *member = &type->members[i];
		if (given[i] != NULL)
			fine = take_part(context, member->type, given[i], member->name, rule);
		else if (has_files(member->type))
			fine = REFUSE(context, value->span, "`output` has no path for `%.*s`",
			              SLICE_ARGS(member->name));
		else if (!member->has_default && member->type->kind != TYPE_OPTIONAL)
			rule->other_member = member->name;
	}
	return fine;
}

static bool take_items(const struct setting_context *context, const struct type *type, const struct syntax_value *value,
                       struct output_rule *rule)
{
	bool fine = true;
	rule->kind = OUTPUT_ITEMS;
	rule->parts = arena_alloc(&context->checker->unit->arena, (value->item_count + 1) * sizeof *rule->parts);
	for (uint32_t i = 0; i < value->item_count && fine; i++)
		fine = take_part(context, type->parts[type->kind == TYPE_PAIR ? i : 0], value->items[i], SLICE(""),
		                 rule);
	return fine;
}

static bool take_rule(const struct setting_context *context, const struct type *type, struct syntax_value *value,
                      struct output_rule *rule)
{
	const struct type *required = type_required(type);
	if (!has_files(type))
		return REFUSE(context, value->span,
		              "`output` gives the path of a File or a Directory, and this is %s (they need `import "
		              "File` or `import Directory`)",
		              check_show(context->checker, type));
	rule->is_optional = required != type;
	if (type_is_stored(required))
		return take_path(context, required, value, rule);
	if (value->kind == SYNTAX_VALUE_LIST &&
	    (type->kind == TYPE_LIST || (type->kind == TYPE_PAIR && value->item_count == 2)))
		return take_items(context, type, value, rule);
	if (required->kind == TYPE_LIST && type_is_stored(required->parts[0])) {
		rule->kind = OUTPUT_PATTERN;
		return take_path(context, required->parts[0], value, rule);
	}
	if (value->kind == SYNTAX_VALUE_OBJECT && type->kind == TYPE_RECORD)
		return take_members(context, type, value, rule);
	return REFUSE(context, value->span, "this `output` does not fit %s; %s", check_show(context->checker, type),
	              type->kind == TYPE_RECORD ? "write {member: \"path\", …}"
	              : type->kind == TYPE_PAIR
	                      ? "write [\"path\", \"path\"]"
	                      : "let the program print such a result as JSON, with paths for its files");
}

void process_output(struct setting_context *context, const struct syntax_setting *setting)
{
	struct output_rule *rule = arena_alloc(&context->checker->unit->arena, sizeof *rule);
	if (context->definition->result != NULL &&
	    take_rule(context, context->definition->result, setting->value, rule))
		context->definition->settings.output = rule;
}

static bool is_one_file(const struct output_rule *rule)
{
	while (rule != NULL && rule->part_count == 1)
		rule = rule->parts;
	return rule != NULL && rule->kind == OUTPUT_PATH && !rule->is_directory;
}

static const char *find_conflict(struct checker *checker, const struct process_settings *settings)
{
	bool has_result = settings->result_path.size != 0;
	if (settings->stdout_to_file && !is_one_file(settings->output))
		return "`stdout = file` needs an `output` with the path of exactly one File";
	if (settings->output == NULL)
		return NULL;
	if (settings->exec_count == 0)
		return "`output` needs `exec`; a pool, a job or a worker returns the paths in its result";
	if (settings->stdout_form != STDOUT_JSON)
		return "with `output`, standard output goes to the log; remove `stdout`, or set `stdout = file`";
	if (has_result && settings->output->part_count == 0)
		return "`output` gives the whole result, so remove `result`";
	if (!has_result && settings->output->other_member.size != 0)
		return check_format(checker, "`%.*s` is not a file; write it to a JSON file, and name that in `result`",
		                    SLICE_ARGS(settings->output->other_member));
	return NULL;
}

/* Only the start of a command can compare a Path, and only its end can describe one. */
static void check_paths(const struct setting_context *context)
{
	const struct definition *process = context->definition;
	const struct syntax_setting *pool = settings_get(context, "pool");
	const struct process_settings *settings = &process->settings;
	struct buffer shape = BUFFER_EMPTY;
	for (uint32_t i = 0; pool != NULL && i < process->param_count; i++) {
		buffer_clear(&shape);
		file_shape_of(process->params[i].type, &shape);
		if (shape_has_path(buffer_slice(&shape)))
			diagnostics_error(
				context->checker->diagnostics, pool->key.span,
				"a pool cannot take a Path, because it is not checked for each call; use `exec`");
	}
	buffer_clear(&shape);
	if (process->result != NULL && settings->output == NULL && context->checker->diagnostics->error_count == 0)
		file_shape_of(process->result, &shape);
	if (shape_has_path(buffer_slice(&shape)) && (settings->job != NULL || settings->pool_count != 0))
		diagnostics_error(context->checker->diagnostics, context->declared->syntax->name.span,
		                  "a pool or a job cannot return a Path; use `exec` or `script`, with `output`");
	else if (shape_has_path(buffer_slice(&shape)) && settings->exec_count != 0)
		diagnostics_error(context->checker->diagnostics, context->declared->syntax->name.span,
		                  "a step cannot print a Path; name it in `output`");
	buffer_finish(&shape);
}

void process_check_output(const struct setting_context *context)
{
	/* A variant may have inherited `output`, so the error goes to the first of these that it sets. */
	static const char *const causes[] = {"output", "stdout", "result", "pool", "job"};
	struct diagnostics *diagnostics = context->checker->diagnostics;
	check_paths(context);
	const char *conflict = find_conflict(context->checker, &context->definition->settings);
	for (size_t i = 0; i < sizeof causes / sizeof *causes && conflict != NULL && diagnostics->error_count == 0;
	     i++) {
		const struct syntax_setting *cause = settings_get(context, causes[i]);
		if (cause != NULL)
			diagnostics_error(diagnostics, cause->key.span, "%s", conflict);
	}
}
