/* Checks the two places where settings and expressions meet: expressions as words of `exec` and `env`, and the settings
 * of `with` in an expression. A word is compiled to a workflow without calls, which the engine evaluates. */
#include "workflow/check/check_settings.h"
#include "workflow/check/check_namespace.h"
#include "workflow/compiler/compile.h"
#include "workflow/definitions/overrides.h"

/* --- words --- */

/* Binds the parameters for the time of the check; a workflow whose call has a `with` has other names meanwhile. */
static struct core *check_over_params(struct checker *checker, const struct definition *definition,
                                      const struct syntax_expr *expr, struct variable **params)
{
	struct variable *visible = checker->visible;
	size_t mark = check_scope_enter(checker);
	size_t unused = checker->unused_count;
	checker->visible = NULL;
	checker->in_word = true;
	for (uint32_t i = 0; i < definition->param_count; i++) {
		const struct param *param = &definition->params[i];
		if (check_variable(checker, param->name) == NULL)
			params[i] = check_bind(checker, param->name, SPAN_NOWHERE, param->type);
	}
	struct core *core = check_expression(checker, expr, EXPECTED_NONE);
	check_scope_leave(checker, mark);
	checker->in_word = false;
	checker->visible = visible;
	checker->unused_count = unused;
	return core;
}

static bool is_spread(const struct syntax_expr *expr)
{
	return expr->kind == SYNTAX_EXPR_OPERATION && slice_is(expr->operation.name.text, "...");
}

bool setting_word_fits(struct checker *checker, const struct type *type, bool spreads, struct span span)
{
	const struct type *item = spreads ? type_required(type) : type;
	if (spreads && item == type && type->kind != TYPE_LIST) {
		diagnostics_error(checker->diagnostics, span, "`...` takes a list or an optional value, and this is %s",
		                  check_show(checker, type));
		return false;
	}
	if (spreads || type->kind != TYPE_OPTIONAL)
		return true;
	diagnostics_hint(checker->diagnostics, diagnostics_error(checker->diagnostics, span, "this word may be null"),
	                 "write (%.*s ?? DEFAULT), or in a command ...%.*s to leave the word out",
	                 SLICE_ARGS(span_text(span)), SLICE_ARGS(span_text(span)));
	return false;
}

static const struct definition *compile_word(struct checker *checker, const struct definition *owner,
                                             struct variable *const *params, const struct core *core, struct span span)
{
	struct definition *word = arena_alloc(&checker->unit->arena, sizeof *word);
	word->kind = DEFINITION_WORKFLOW;
	word->name = owner->name;
	word->params = owner->params;
	word->param_count = owner->param_count;
	word->result = core->type;
	bool *used = arena_alloc(&checker->unit->arena, (owner->param_count + 1) * sizeof *used);
	for (uint32_t i = 0; i < owner->param_count; i++)
		used[i] = params[i] != NULL && params[i]->used;
	word->used_params = used;
	word->program = compile_program(checker, word, params, core, span);
	return word->program != NULL ? word : NULL;
}

const struct definition *check_pure_expression(struct checker *checker, const struct definition *owner,
                                               const struct syntax_expr *expr)
{
	struct variable **params = arena_alloc(&checker->arena, (owner->param_count + 1) * sizeof *params);
	struct core *core = check_over_params(checker, owner, expr, params);
	if (core == NULL || checker->diagnostics->error_count > 0)
		return NULL;
	return compile_word(checker, owner, params, core, expr->span);
}

bool setting_expression(const struct setting_context *context, const struct syntax_value *value,
                        struct command_word *ret_word)
{
	struct checker *checker = context->checker;
	const struct definition *owner = context->definition;
	struct variable **params = arena_alloc(&checker->arena, (owner->param_count + 1) * sizeof *params);
	bool spreads = is_spread(value->expr);
	if (spreads || value->text.data[0] == '(')
		check_needs_version(checker, FEATURE_MORE_EXPRESSIONS, value->span, "this kind of word");
	else if (value->expr->kind != SYNTAX_EXPR_OPERATION)
		check_needs_version(checker, FEATURE_EXPRESSIONS, value->span, "a member as a word");
	struct core *core = check_over_params(checker, owner,
	                                      spreads ? value->expr->operation.operands[0] : value->expr, params);
	if (core == NULL || !setting_word_fits(checker, core->type, spreads, value->span) ||
	    checker->diagnostics->error_count > 0)
		return false;
	const struct definition *word = compile_word(checker, owner, params, core, value->span);
	*ret_word = (struct command_word){.literal = value->text, .param = COMMAND_WORD_EXPRESSION, .expression = word};
	return word != NULL;
}

/* --- with --- */

static void check_override(struct setting_context *context, size_t rule, struct overrides *overrides)
{
	const struct syntax_name *key = &context->found[rule]->key;
	struct diagnostics *diagnostics = context->checker->diagnostics;
	uint32_t bit = overrides_bit(key->text);
	bool of_the_job = slice_is(key->text, "env") || slice_is(key->text, "on") || slice_is(key->text, "heartbeat");
	if (bit == 0)
		diagnostics_hint(
			diagnostics,
			diagnostics_error(diagnostics, key->span, "`with` cannot change `%.*s`", SLICE_ARGS(key->text)),
			"declare a variant: process Name = %.*s { … }", SLICE_ARGS(context->definition->name));
	else if (of_the_job && context->definition->settings.job != NULL)
		diagnostics_error(diagnostics, key->span, "a process that a job runs has no `%.*s`",
		                  SLICE_ARGS(key->text));
	else
		settings_apply(context, rule);
	overrides->given |= bit;
}

static struct overrides *check_overrides(struct checker *checker, const struct definition *process,
                                         const struct syntax_settings *settings)
{
	struct overrides *overrides = arena_alloc(&checker->unit->arena, sizeof *overrides);
	struct definition changed = *process;
	struct setting_context context = {
		.checker = checker,
		.declared = checker->current,
		.definition = &changed,
		.rules = process_rules,
		.rule_count = process_rule_count,
		.found = arena_alloc(&checker->arena, process_rule_count * sizeof *context.found),
	};
	settings_find(&context, settings);
	for (size_t i = 0; i < process_rule_count; i++)
		if (context.found[i] != NULL)
			check_override(&context, i, overrides);
	if (settings_get(&context, "backoff") != NULL)
		settings_order_backoff(&context, changed.settings.backoff, &changed.settings.backoff_max);
	settings_check_pool_env(&context);
	process_check_secrets(&context);
	settings_check_script(&context);
	process_check_heartbeat(&context);
	process_check_resources(&context);
	overrides->process = process->name;
	overrides->lowers_trust = checker->unit->registrar == REGISTRAR_WRITER && settings_get(&context, "env") != NULL;
	overrides->key = unit_keep(checker->unit,
	                           slice_of(check_format(checker, "%.*s%.*s%s", SLICE_ARGS(process->signature),
	                                                 SLICE_ARGS(span_text(settings->span)),
	                                                 overrides->lowers_trust ? " by a writer" : "")));
	overrides->span = settings->span;
	overrides->settings = changed.settings;
	check_add_prefixes_to_overrides(checker, overrides);
	return overrides;
}

struct core *check_with(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected)
{
	const struct syntax_settings *settings = expr->with.settings;
	check_needs_version(checker, FEATURE_OVERRIDES, settings->span, "`with`");
	struct core *call = check_expression(checker, expr->with.operand, expected);
	if (call == NULL)
		return NULL;
	if (expr->with.operand->kind != SYNTAX_EXPR_CALL || call->call.target.definition->kind != DEFINITION_PROCESS) {
		diagnostics_error(checker->diagnostics, settings->span,
		                  "`with` must directly follow a call of a process");
		return NULL;
	}
	if (call->call.options == NULL)
		call->call.options = arena_alloc(&checker->unit->arena, sizeof *call->call.options);
	call->call.options->overrides = check_overrides(checker, call->call.target.definition, settings);
	checker->current->definition->scoped = true;
	return call;
}
