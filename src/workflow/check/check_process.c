#include "workflow/check/check_settings.h"

#include "lang/parser.h"
#include "workflow/steps/outputs.h"
#include "workflow/types/file_value.h"

#define SETTING_CONCURRENCY_MAX 1000000u
#define SETTING_RATE_MAX 1000000u
#define SETTING_RATE_PERIOD_MAX ((msec)31 * 86400000)

void check_settings_default(struct process_settings *settings)
{
	*settings = (struct process_settings){
		.timeout = PROCESS_TIMEOUT_DEFAULT,
		.retries = 2,
		.backoff = 1000,
		.backoff_max = 60 * 1000,
	};
}

static struct process_settings *settings_of(const struct setting_context *context)
{
	return &context->definition->settings;
}

/* What runs it: `exec`, `script`, `pool` or `job`. */

/* Another of them stands before this one: reported, and false. */
static bool is_only_runner(const struct setting_context *context, const struct syntax_setting *setting)
{
	static const char *const runners[] = {"exec", "script", "pool", "job"};
	const struct syntax_setting *first = setting;
	for (size_t i = 0; i < sizeof runners / sizeof runners[0]; i++) {
		const struct syntax_setting *other = settings_get(context, runners[i]);
		if (other != NULL && other->key.span.offset < first->key.span.offset)
			first = other;
	}
	if (first == setting)
		return true;
	struct diagnostic *diagnostic = diagnostics_error(context->checker->diagnostics, setting->key.span,
	                                                  "a process has `%.*s` or `%.*s`, not both",
	                                                  SLICE_ARGS(first->key.text), SLICE_ARGS(setting->key.text));
	diagnostics_note(context->checker->diagnostics, diagnostic, first->key.span, "the other one");
	return false;
}

/* A variant that sets one of them lets go of the one that its base had. */
static void forget_runner(struct process_settings *settings)
{
	settings->exec_count = settings->pool_count = 0;
	settings->is_script = false;
	settings->job = NULL;
}

static void apply_command(struct setting_context *context, const struct syntax_setting *setting)
{
	struct process_settings *settings = settings_of(context);
	bool exec = !slice_is(setting->key.text, "pool");
	struct command_word *words;
	uint32_t count;
	if (!is_only_runner(context, setting))
		return;
	if (slice_is(setting->key.text, "script")
	            ? !setting_script(context, setting, &words, &count)
	            : !setting_command(context, &setting->key, setting->value, exec, &words, &count))
		return;
	forget_runner(settings);
	*(exec ? &settings->exec : &settings->pool) = words;
	*(exec ? &settings->exec_count : &settings->pool_count) = count;
	settings->is_script = slice_is(setting->key.text, "script");
}

static void apply_job(struct setting_context *context, const struct syntax_setting *setting)
{
	struct process_settings *settings = settings_of(context);
	struct target target;
	if (!is_only_runner(context, setting) || !check_bound_job(context, setting, &target))
		return;
	forget_runner(settings);
	settings->job = target.definition;
	if (settings_get(context, "retries") == NULL)
		settings->retries = 0; /* the job has its own */
	check_link(context->checker, context->declared, target, setting->value->span);
}

/* How it is run. */

static void apply_files(struct setting_context *context, const struct syntax_setting *setting)
{
	setting_files(context, setting, &settings_of(context)->files, &settings_of(context)->file_count);
}

static void apply_env(struct setting_context *context, const struct syntax_setting *setting)
{
	setting_env(context, setting, &settings_of(context)->env, &settings_of(context)->env_count);
}

static void apply_on(struct setting_context *context, const struct syntax_setting *setting)
{
	setting_texts(context, &setting->key, setting->value, "a tag, or a list of tags, in quotes", UINT32_MAX,
	              &settings_of(context)->on, &settings_of(context)->on_count);
}

/* A step returns a File or a Directory by its path. */
static bool is_written_as_text(const struct type *type)
{
	return type_required(type)->kind == TYPE_TEXT || type_is_stored(type_required(type));
}

static void apply_stdout(struct setting_context *context, const struct syntax_setting *setting)
{
	/* The message about a wrong value lists these, and must stay the same for stored log entries. */
	bool has_file = context->checker->version >= FEATURE_OUTPUTS || slice_is(setting->value->text, "file");
	const char *const forms[] = {"json", "text", "lines", "none", has_file ? "file" : NULL, NULL};
	static const enum stdout_form values[] = {STDOUT_JSON, STDOUT_TEXT, STDOUT_LINES, STDOUT_NONE, STDOUT_JSON};
	const struct type *result = context->definition->result;
	uint32_t form = 0;
	if (!setting_choice(context, &setting->key, setting->value, forms, &form))
		return;
	settings_of(context)->stdout_form = values[form];
	settings_of(context)->stdout_to_file = strcmp(forms[form], "file") == 0;
	if (settings_of(context)->stdout_to_file)
		check_needs_version(context->checker, FEATURE_OUTPUTS, setting->value->span, "`stdout = file`");
	if (result == NULL || check_takes_anything(result) || values[form] == STDOUT_JSON)
		return;
	bool list = result->kind == TYPE_LIST &&
	            (is_written_as_text(result->parts[0]) || check_takes_anything(result->parts[0]));
	if ((values[form] == STDOUT_TEXT && !is_written_as_text(result)) || (values[form] == STDOUT_LINES && !list) ||
	    (values[form] == STDOUT_NONE && result->kind != TYPE_UNIT)) {
		static const char *const gives[] = {"", "Text", "[Text]", "()"};
		diagnostics_error(context->checker->diagnostics, setting->value->span,
		                  "`%s` gives %s, but the result of `%.*s` is %s", forms[form], gives[form],
		                  SLICE_ARGS(context->definition->name), check_show(context->checker, result));
	}
}

static void apply_stdin(struct setting_context *context, const struct syntax_setting *setting)
{
	const struct definition *process = context->definition;
	struct process_settings *settings = settings_of(context);
	const struct syntax_value *value = setting->value;
	struct command_word *word = &settings->stdin_file;
	bool is_name = value->kind == SYNTAX_VALUE_LOWER;
	if (is_name && (slice_is(value->text, "arguments") || slice_is(value->text, "none"))) {
		settings->stdin_form = slice_is(value->text, "none") ? STDIN_NONE : STDIN_ARGUMENTS;
		for (uint32_t i = 0; i < process->param_count; i++) {
			const struct param *param = &process->params[i];
			if (slice_equal(param->name, value->text) && param->type != NULL && type_is_file(param->type))
				diagnostics_error(context->checker->diagnostics, value->span,
				                  "`%.*s` is a value of `stdin` and also a File; rename the parameter",
				                  SLICE_ARGS(value->text));
		}
		return;
	}
	const struct type *type = NULL;
	if (is_name || value->kind == SYNTAX_VALUE_EXPR) {
		if (!setting_word(context, &setting->key, value, word))
			return;
		type = word->expression != NULL ? word->expression->result : process->params[word->param].type;
	}
	if (type != NULL && type_is_file(type) && !command_word_spreads(word))
		settings->stdin_form = STDIN_FILE;
	else
		setting_refuse(context, &setting->key, value, "`arguments`, `none`, or a parameter of type File");
}

static void apply_prepare(struct setting_context *context, const struct syntax_setting *setting)
{
	setting_prepare(context, setting, &settings_of(context)->prepare);
}

/* A variant may have inherited the setting, so the error may have to point at the process's name. */
static void refuse_unless(const struct setting_context *context, const char *name, bool fine, const char *needed)
{
	const struct syntax_setting *setting = settings_get(context, name);
	if (!fine && context->checker->diagnostics->error_count == 0)
		diagnostics_error(context->checker->diagnostics,
		                  setting != NULL ? setting->key.span : context->declared->syntax->name.span,
		                  "`%s` needs %s", name, needed);
}

static void check_stdin_and_prepare(const struct setting_context *context)
{
	const struct process_settings *settings = settings_of(context);
	refuse_unless(context, "stdin", settings->stdin_form == STDIN_UNSET || settings->exec_count != 0, "`exec`");
	refuse_unless(context, "prepare",
	              settings->prepare.size == 0 || settings->exec_count + settings->pool_count != 0,
	              "`exec` or `pool`");
}

static void choose_defaults(const struct setting_context *context)
{
	const struct definition *process = context->definition;
	struct process_settings *settings = settings_of(context);
	struct buffer files = BUFFER_EMPTY;
	settings->stdin_is_default = settings->prints_paths = false;
	if (!context->checker->is_strict || settings->exec_count == 0 || process->result == NULL ||
	    context->checker->diagnostics->error_count > 0)
		return;
	file_shape_of(process->result, &files);
	enum stdout_form form = process_output_form(process);
	bool gives_data = files.size != 0 || form == STDOUT_TEXT || form == STDOUT_LINES;
	settings->prints_paths = files.size != 0 && settings->output == NULL;
	settings->stdin_is_default = settings->stdin_form == STDIN_UNSET &&
	                             (settings->is_script || (gives_data && outputs_name_every_param(process)));
	if (settings->stdin_is_default)
		settings->stdin_form = STDIN_NONE;
	buffer_finish(&files);
}

/* How long, and how often. */

static void apply_retries(struct setting_context *context, const struct syntax_setting *setting)
{
	const struct syntax_value *value = setting->value;
	if (value->kind != SYNTAX_VALUE_LOWER || !slice_is(value->text, "unlimited")) {
		setting_integer(context, &setting->key, value, 0, SETTING_RETRIES_MAX, &settings_of(context)->retries);
		return;
	}
	check_needs_version(context->checker, FEATURE_UNLIMITED_RETRIES, value->span, "`retries = unlimited`");
	settings_of(context)->retries = UINT32_MAX;
}

static void apply_fatal_exit_codes(struct setting_context *context, const struct syntax_setting *setting)
{
	uint64_t *codes = settings_of(context)->fatal_exit_codes;
	const struct syntax_value *value = setting->value;
	bool list = value->kind == SYNTAX_VALUE_LIST;
	uint32_t code;
	memset(codes, 0, sizeof settings_of(context)->fatal_exit_codes);
	for (uint32_t i = 0; i < (list ? value->item_count : 1); i++)
		if (setting_integer(context, &setting->key, list ? value->items[i] : value, 1, 255, &code))
			codes[code / 64] |= UINT64_C(1) << (code % 64);
}

static void apply_result(struct setting_context *context, const struct syntax_setting *setting)
{
	struct slice path;
	if (!setting_text(context, &setting->key, setting->value, "the path of a file, in quotes", &path))
		return;
	if (path.size > 2 && memcmp(path.data, "./", 2) == 0)
		path = (struct slice){path.data + 2, path.size - 2};
	if (check_path_fault(path) != NULL)
		setting_refuse(context, &setting->key, setting->value,
		               "a path inside the working directory, such as \"out.json\"");
	else
		settings_of(context)->result_path = path;
}

/* Limits for the whole cluster. */

static void apply_limit_by(struct setting_context *context, const struct syntax_setting *setting)
{
	const struct definition *process = context->definition;
	for (uint32_t i = 0; i < process->param_count && setting->value->kind == SYNTAX_VALUE_LOWER; i++) {
		if (slice_equal(process->params[i].name, setting->value->text)) {
			settings_of(context)->limit_by = process->params[i].name;
			return;
		}
	}
	setting_refuse(context, &setting->key, setting->value, "the name of one of the process's parameters, without quotes");
}

static struct slice skip_spaces(struct slice text)
{
	while (text.size > 0 && text.data[0] == ' ')
		text = (struct slice){text.data + 1, text.size - 1};
	return text;
}

/* Removes the digits at the start of `text`, with the spaces around them. Returns `absent` if there are none, and more
 * than SETTING_RATE_MAX if the number is too large. */
static uint64_t take_count(struct slice *text, uint64_t absent)
{
	uint64_t count = 0;
	size_t digits = 0;
	*text = skip_spaces(*text);
	for (; digits < text->size && text->data[digits] >= '0' && text->data[digits] <= '9'; digits++)
		count = count > SETTING_RATE_MAX ? count : count * 10 + (uint64_t)(text->data[digits] - '0');
	*text = skip_spaces((struct slice){text->data + digits, text->size - digits});
	return digits > 0 ? count : absent;
}

/* Returns 0 if it is not a unit of time. */
static msec period_unit(struct slice name)
{
	static const struct {
		const char *names[4];
		msec size;
	} units[] = {
		{{"ms"}, 1},
		{{"s", "sec", "second", "seconds"}, 1000},
		{{"m", "min", "minute", "minutes"}, 60000},
		{{"h", "hr", "hour", "hours"}, 3600000},
		{{"d", "day", "days"}, 86400000},
	};
	for (size_t i = 0; i < sizeof units / sizeof units[0]; i++)
		for (size_t k = 0; k < 4 && units[i].names[k] != NULL; k++)
			if (slice_is(name, units[i].names[k]))
				return units[i].size;
	return 0;
}

static const char rate_form[] = "a number of calls per period in quotes, such as \"10/s\" or \"100/15m\"";

const char *check_parse_rate(struct slice text, struct process_settings *settings)
{
	msec period = 0;
	uint64_t count = take_count(&text, 0);
	if (text.size > 0 && text.data[0] == '/') {
		text = (struct slice){text.data + 1, text.size - 1};
		period = (msec)take_count(&text, 1);
		period *= period_unit(text);
	}
	if (count == 0 || period == 0)
		return rate_form;
	if (count > SETTING_RATE_MAX || period > SETTING_RATE_PERIOD_MAX)
		return "at most 1000000 calls in a period of at most 31d";
	settings->rate_count = (uint32_t)count;
	settings->rate_period = period;
	return NULL;
}

static void apply_rate(struct setting_context *context, const struct syntax_setting *setting)
{
	struct slice text;
	if (!setting_text(context, &setting->key, setting->value, rate_form, &text))
		return;
	const char *expected = check_parse_rate(text, settings_of(context));
	if (expected != NULL)
		setting_refuse(context, &setting->key, setting->value, expected);
}

/* What can do nothing as it stands. No errors: catalogs may have such definitions, which are registered again at each start. */

static void warn(const struct setting_context *context, const char *name, const char *why)
{
	const struct syntax_setting *setting = settings_get(context, name);
	struct diagnostics *diagnostics = context->checker->diagnostics;
	if (setting != NULL)
		diagnostics_hint(diagnostics, diagnostics_warning(diagnostics, setting->key.span, "`%s` does nothing here", name),
		                 "%s", why);
}

void process_check_heartbeat(const struct setting_context *context)
{
	const struct process_settings *settings = settings_of(context);
	const struct syntax_setting *setting = settings_get(context, "heartbeat");
	struct diagnostics *diagnostics = context->checker->diagnostics;
	if (setting == NULL)
		setting = settings_get(context, "exec"); /* a variant can inherit the heartbeat */
	if (setting == NULL || settings->heartbeat == 0 || settings->exec_count == 0 ||
	    context->checker->version < FEATURE_SETTING_WARNINGS)
		return;
	diagnostics_hint(diagnostics,
	                 diagnostics_warning(diagnostics, setting->key.span,
	                                     "an `exec` program cannot send heartbeats, so `heartbeat` ends it like a timeout"),
	                 "use `timeout`, or run the program as a `pool` or a worker");
}

static void refuse_limit_by(const struct setting_context *context)
{
	const struct syntax_setting *setting = settings_get(context, "limit_by");
	if (context->checker->version < FEATURE_SETTLED_ENDS || context->checker->is_stored)
		warn(context, "limit_by", "it divides the limits `concurrency` and `rate`, and neither is set");
	else if (setting != NULL)
		diagnostics_error(context->checker->diagnostics, setting->key.span,
		                  "`limit_by` needs `concurrency` or `rate`; add one of them, or remove it");
}

static void refuse_limit(const struct setting_context *context, const char *name)
{
	struct checker *checker = context->checker;
	const struct syntax_setting *setting = settings_get(context, name);
	if (setting != NULL)
		diagnostics_hint(checker->diagnostics,
		                 check_mistake(checker, setting->key.span, check_format(checker, "`%s` does nothing here", name)),
		                 "a job starts as soon as a node has the resources for it");
}

static void warn_of_idle(const struct setting_context *context)
{
	static const char *const names[] = {"files", "env", "stdout"};
	const struct process_settings *settings = settings_of(context);
	if (settings->job != NULL) {
		warn(context, "fatal_exit_codes", "the job's own `retries` decide whether it runs again");
		refuse_limit(context, "concurrency");
		refuse_limit(context, "rate");
		warn(context, "limit_by", "a job starts as soon as a node has the resources for it");
	}
	if (settings->job == NULL && settings->concurrency == 0 && settings->rate_count == 0)
		refuse_limit_by(context);
	if (settings->exec_count > 0 || settings->job != NULL)
		return;
	warn(context, "fatal_exit_codes", "a pool child or worker prevents retries by responding with \"retry\": false");
	warn(context, "result", "a pool child or worker sends the result in its response");
	if (settings->pool_count == 0 && context->checker->version >= FEATURE_LIMIT_BY)
		warn(context, "on", "a connected worker serves the process wherever it runs");
	if (settings->pool_count > 0 && settings->stdout_form != STDOUT_JSON)
		warn(context, "stdout", "children of a `pool` answer each call with a line of JSON");
	for (size_t i = 0; settings->pool_count == 0 && i < sizeof names / sizeof names[0]; i++)
		warn(context, names[i],
		     WORDING(context->checker->version,
		             "without `exec` or `pool` a connected worker serves it, where and as that was started",
		             "without `exec` or `pool`, a connected worker runs the process in its own environment"));
}

/* A child's working directory has what `files` sends, and nothing else. */
static void warn_of_missing(const struct setting_context *context, const struct syntax_setting *setting,
                            const struct command_word *words)
{
	const struct process_settings *settings = settings_of(context);
	struct slice path = words[0].literal;
	if (words[0].param >= 0 || memchr(path.data, '/', path.size) == NULL)
		return;
	if (path.size > 2 && memcmp(path.data, "./", 2) == 0)
		path = (struct slice){path.data + 2, path.size - 2};
	if (check_path_fault(path) != NULL)
		return;
	for (uint32_t i = 0; i < settings->file_count; i++)
		if (slice_equal(settings->files[i].path, path))
			return;
	struct diagnostics *diagnostics = context->checker->diagnostics;
	diagnostics_hint(diagnostics,
	                 diagnostics_warning(diagnostics, setting->value->items[0]->span,
	                                     WORDING(context->checker->version, "`%.*s` will not be there",
	                                             "`%.*s` will not be in the working directory"),
	                                     SLICE_ARGS(words[0].literal)),
	                 WORDING(context->checker->version, "it is sent along by files = [\"%.*s\"]",
	                         "include it with files = [\"%.*s\"]"),
	                 SLICE_ARGS(path));
}

static void give_warnings(const struct setting_context *context)
{
	const struct process_settings *settings = settings_of(context);
	const struct syntax_setting *exec = settings_get(context, "exec");
	const struct syntax_setting *pool = settings_get(context, "pool");
	if (context->checker->diagnostics->error_count > 0)
		return;
	warn_of_idle(context);
	process_check_heartbeat(context);
	if (exec != NULL)
		warn_of_missing(context, exec, settings->exec);
	if (pool != NULL)
		warn_of_missing(context, pool, settings->pool);
}

const struct setting_rule process_rules[] = {
	{.name = "exec", .apply = apply_command},
	{.name = "script", .apply = apply_command, .since = FEATURE_SCRIPTS},
	{.name = "pool", .apply = apply_command},
	{.name = "job", .apply = apply_job},
	{.name = "files", .apply = apply_files},
	{.name = "user", .apply = setting_isolation, .since = FEATURE_ISOLATION},
	{.name = "sandbox", .apply = setting_isolation, .since = FEATURE_ISOLATION},
	{.name = "read_only", .apply = setting_isolation, .since = FEATURE_ISOLATION},
	{.name = "writable", .apply = setting_isolation, .since = FEATURE_ISOLATION},
	{.name = "image", .apply = setting_image, .since = FEATURE_IMAGES},
	{.name = "image_secret", .apply = setting_image_secret, .since = FEATURE_IMAGES},
	{.name = "timeout", .apply = process_timeout},
	{SCALAR_RULE(process_settings, start_timeout, DURATION, 0, DURATION_MAX_MS)},
	{SCALAR_RULE(process_settings, heartbeat, DURATION, 0, DURATION_MAX_MS)},
	{.name = "retries", .apply = apply_retries},
	{SCALAR_RULE(process_settings, backoff, DURATION, 0, DURATION_MAX_MS)},
	{SCALAR_RULE(process_settings, backoff_max, DURATION, 0, DURATION_MAX_MS)},
	{SCALAR_RULE(process_settings, jitter, BOOLEAN, 0, 1), .since = FEATURE_RETRY_TIMES},
	{SCALAR_RULE(process_settings, concurrency, INTEGER, 1, SETTING_CONCURRENCY_MAX), .since = FEATURE_CALL_LIMITS},
	{.name = "rate", .apply = apply_rate, .since = FEATURE_CALL_LIMITS},
	{.name = "limit_by", .apply = apply_limit_by, .since = FEATURE_LIMIT_BY},
	{.name = "fatal_exit_codes", .apply = apply_fatal_exit_codes, .since = FEATURE_STEP_RESULTS},
	{.name = "result", .apply = apply_result, .since = FEATURE_STEP_RESULTS},
	{.name = "stdout", .apply = apply_stdout},
	{.name = "env", .apply = apply_env},
	{.name = "secrets", .apply = process_secrets, .since = FEATURE_SECRETS},
	{.name = "on", .apply = apply_on},
	{.name = "cpu", .apply = process_cpu, .since = FEATURE_STEP_RESOURCES},
	{.name = "memory", .apply = process_memory, .since = FEATURE_STEP_RESOURCES},
	{SCALAR_RULE(process_settings, gpus, INTEGER, 0, RESOURCE_IDS_MAX), .since = FEATURE_STEP_RESOURCES},
	{.name = "resources", .apply = process_resources, .since = FEATURE_STEP_RESOURCES},
	{.name = "cache", .apply = process_cache, .since = FEATURE_REUSE},
	{.name = "output", .apply = process_output, .since = FEATURE_OUTPUTS},
	{.name = "stdin", .apply = apply_stdin, .since = FEATURE_STEP_SETUP},
	{.name = "prepare", .apply = apply_prepare, .since = FEATURE_STEP_SETUP},
	{.name = "trusted", .apply = setting_trusted, .since = FEATURE_DEFAULT_ISOLATION},
	{.name = "partition", .apply = process_partition, .since = FEATURE_POLICY},
};
const size_t process_rule_count = sizeof process_rules / sizeof process_rules[0];

#define PROCESS_RULE_COUNT (sizeof process_rules / sizeof process_rules[0])

void check_settings(struct checker *checker, struct declared *declared, const struct syntax_settings *settings)
{
	const struct syntax_setting *found[PROCESS_RULE_COUNT] = {NULL};
	struct setting_context context = {
		.checker = checker,
		.declared = declared,
		.definition = declared->definition,
		.rules = process_rules,
		.rule_count = PROCESS_RULE_COUNT,
		.found = found,
	};
	if (settings_of(&context)->stdin_is_default) /* A variant gets the default that suits its own settings. */
		settings_of(&context)->stdin_form = STDIN_UNSET;
	settings_find(&context, settings);
	for (size_t i = 0; i < PROCESS_RULE_COUNT; i++)
		if (found[i] != NULL)
			settings_apply(&context, i);
	settings_order_backoff(&context, settings_of(&context)->backoff, &settings_of(&context)->backoff_max);
	settings_check_pool_env(&context);
	process_check_image(&context);
	process_check_isolation(&context);
	settings_check_trusted(&context);
	process_check_secrets(&context);
	process_check_resources(&context);
	process_check_cache(&context);
	process_check_output(&context);
	check_stdin_and_prepare(&context);
	settings_check_script(&context);
	choose_defaults(&context);
	give_warnings(&context);
}
