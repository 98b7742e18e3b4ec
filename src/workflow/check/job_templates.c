/* Checks the settings `templates` and `on_change`, and compiles each template. The leader renders them
 * (node/jobs/template_render.c). */
#include "workflow/check/check_settings.h"

#include "base/table.h"
#include "base/utf8.h"
#include "workflow/attachments/local_attachments.h"
#include "workflow/check/check_namespace.h"

#include <assert.h>

#define SECRET_VARIABLE "CLUSTERD_TEMPLATE_SECRET_" /* as ISOLATION_TEMPLATE_SECRET */

/* --- inputs --- */

#define MEMBERS_MAX 5

/* A list of records with these names and types. */
static const struct type *list_type(struct checker *checker, const char *const members[][2], uint32_t count)
{
	struct syntax_type types[MEMBERS_MAX];
	struct syntax_member fields[MEMBERS_MAX];
	struct syntax_type record = {.kind = SYNTAX_TYPE_RECORD, .members = fields, .member_count = count};
	assert(count <= MEMBERS_MAX);
	for (size_t i = 0; i < count; i++) {
		types[i] = (struct syntax_type){.kind = SYNTAX_TYPE_NAME, .name = slice_of(members[i][1])};
		fields[i] = (struct syntax_member){.name = {.text = slice_of(members[i][0])}, .type = &types[i]};
	}
	return check_list_type(checker, check_type(checker, &record));
}

static const struct type *input_type(struct checker *checker, const struct template_input *input)
{
	static const char *const endpoint[][2] = {
		{"address", "Text"}, {"port", "Number"}, {"host_port", "Text"}, {"node", "Text"}, {"task", "Number"}};
	static const char *const route[][2] = {
		{"host", "Text"}, {"path", "Text"}, {"job", "Text"}, {"port_name", "Text"}};
	if (input->kind == TEMPLATE_ENDPOINTS)
		return list_type(checker, endpoint, sizeof endpoint / sizeof *endpoint);
	if (input->kind == TEMPLATE_ROUTES)
		return list_type(checker, route, sizeof route / sizeof *route);
	return input->optional ? check_optional_type(checker, &check_type_text) : &check_type_text;
}

static bool has_variable(const struct job_settings *job, struct slice name)
{
	static const char *const own[] = {"CLUSTERD_JOB",  "CLUSTERD_JOB_NAME", "CLUSTERD_VERSION",
	                                  "CLUSTERD_TASK", "CLUSTERD_TASKS",    "CLUSTERD_ALLOCATION",
	                                  "CLUSTERD_NODE", "CLUSTERD_ATTEMPT",  "CLUSTERD_WORKERS"};
	for (size_t i = 0; i < sizeof own / sizeof *own; i++) {
		if (slice_is(name, own[i]))
			return true;
	}
	for (uint32_t i = 0; i < job->env_count; i++) {
		if (slice_equal(job->env[i].name, name))
			return true;
	}
	return job_port_of_variable(job, name) >= 0;
}

/* The secret joins those of the job, so that it is awaited, delivered and masked in the same way. */
static void use_secret(struct checker *checker, struct job_settings *job, const struct template_input *input)
{
	struct secret_uses *uses = &job->secrets;
	for (uint32_t i = 0; i < uses->count; i++) {
		if (slice_equal(uses->items[i].name, input->name))
			return;
	}
	if (!user_secret_name_is_valid(input->name) || uses->count == SECRET_USES_MAX) {
		diagnostics_error(checker->diagnostics, *input->span,
		                  "a job can use %d secrets, and the name of each has " USER_SECRET_NAME_RULE,
		                  SECRET_USES_MAX);
		return;
	}
	struct secret_use *items = arena_alloc(&checker->unit->arena, (uses->count + 1) * sizeof *items);
	for (uint32_t i = 0; i < uses->count; i++)
		items[i] = uses->items[i];
	items[uses->count].name = input->name;
	items[uses->count].variable = unit_keep(checker->unit,
	                                        slice_of(check_format(checker, SECRET_VARIABLE "%u", uses->count)));
	*uses = (struct secret_uses){items, uses->count + 1};
}

static bool read_input(const struct setting_context *context, const struct syntax_input *call,
                       struct template_input *ret_input)
{
	struct checker *checker = context->checker;
	struct span *span = arena_alloc(&checker->unit->arena, sizeof *span);
	struct template_input input = {.span = span};
	*span = call->use->span;
	bool routes = slice_is(call->function, "routes");
	if (routes || slice_is(call->function, "ingress_table")) {
		check_needs_version(checker, routes ? FEATURE_ROUTES : FEATURE_INGRESS, *span,
		                    routes ? "`routes()`" : "the ingress of this release");
		if (call->argument_count != 0)
			diagnostics_error(checker->diagnostics, *span, "`%.*s` takes no arguments",
			                  SLICE_ARGS(call->function));
		*ret_input = (struct template_input){.kind = routes ? TEMPLATE_ROUTES : TEMPLATE_INGRESS,
		                                     .name = SLICE(""),
		                                     .port = SLICE(""),
		                                     .span = span};
		return call->argument_count == 0;
	}
	input.kind = slice_is(call->function, "endpoints") ? TEMPLATE_ENDPOINTS
	             : slice_is(call->function, "key")     ? TEMPLATE_KEY
	             : slice_is(call->function, "secret")  ? TEMPLATE_SECRET
	                                                   : TEMPLATE_ENV;
	bool two = input.kind == TEMPLATE_ENDPOINTS;
	if (call->argument_count != (two ? 2 : 1) || call->arguments[0].size == 0) {
		diagnostics_error(checker->diagnostics, *span, "`%.*s` takes %s", SLICE_ARGS(call->function),
		                  two ? "the names of a job and of its port" : "one name");
		return false;
	}
	input.name = unit_keep(checker->unit, call->arguments[0]);
	input.port = two ? unit_keep(checker->unit, call->arguments[1]) : SLICE("");
	input.optional = call->optional && input.kind == TEMPLATE_KEY;
	if (input.kind == TEMPLATE_SECRET)
		use_secret(checker, context->definition->job, &input);
	if (input.kind == TEMPLATE_ENV && !has_variable(context->definition->job, input.name))
		diagnostics_hint(checker->diagnostics,
		                 diagnostics_error(checker->diagnostics, *span,
		                                   "a template of this job cannot read the variable `%.*s`",
		                                   SLICE_ARGS(input.name)),
		                 "it can read those of `env` and `ports`, CLUSTERD_TASK, CLUSTERD_NODE and the like");
	*ret_input = input;
	return true;
}

static bool is_same_input(const struct template_input *a, const struct template_input *b)
{
	return a->kind == b->kind && a->optional == b->optional && slice_equal(a->name, b->name) &&
	       slice_equal(a->port, b->port);
}

/* Gives each call the name of its parameter. */
static bool collect_inputs(const struct setting_context *context, const struct syntax_input *calls, size_t count,
                           struct job_template *template)
{
	struct checker *checker = context->checker;
	size_t most = count < TEMPLATE_INPUTS_MAX ? count : TEMPLATE_INPUTS_MAX;
	template->inputs = arena_alloc(&checker->unit->arena, (most + 1) * sizeof *template->inputs);
	for (size_t i = 0; i < count; i++) {
		struct template_input *input = &template->inputs[template->input_count];
		const struct template_input *first = template->inputs;
		if (!read_input(context, &calls[i], input))
			return false;
		while (!is_same_input(first, input))
			first++;
		if (first == input && template->input_count++ == TEMPLATE_INPUTS_MAX) {
			template->input_count--;
			diagnostics_error(checker->diagnostics, *input->span, "a template can have %u different inputs",
			                  TEMPLATE_INPUTS_MAX);
			return false;
		}
		if (first == input)
			input->parameter = unit_keep(checker->unit,
			                             slice_of(check_format(checker, "#%u", template->input_count)));
		template->secret = template->secret || first->kind == TEMPLATE_SECRET;
		calls[i].use->name = first->parameter;
	}
	return true;
}

/* --- templates --- */

static void compile(const struct setting_context *context, const struct syntax_expr *expr,
                    struct job_template *template)
{
	struct checker *checker = context->checker;
	struct definition owner = *context->definition;
	struct param *params = arena_alloc(&checker->unit->arena,
	                                   (owner.param_count + template->input_count + 1) * sizeof *params);
	for (uint32_t i = 0; i < owner.param_count; i++)
		params[i] = owner.params[i];
	owner.params = params;
	for (uint32_t i = 0; i < template->input_count; i++) {
		const struct template_input *input = &template->inputs[i];
		const struct type *type = input_type(checker, input);
		params[owner.param_count++] = (struct param){.name = input->parameter, .type = type};
	}
	template->expression = check_pure_expression(checker, &owner, expr);
}

/* The last one with this path, or NULL. */
static const struct attachment *find_attachment(const struct checker *checker, struct slice path)
{
	for (size_t i = checker->attachment_count; i > 0; i--) {
		if (slice_equal(checker->attachments[i - 1].path, path))
			return &checker->attachments[i - 1];
	}
	return NULL;
}

static const struct source *find_source(const struct setting_context *context, const struct syntax_entry *entry,
                                        struct slice *ret_hash)
{
	struct checker *checker = context->checker;
	struct slice name;
	if (!setting_text(context, &entry->key, entry->value, "the name of a template file, in quotes", &name))
		return NULL;
	struct span span = entry->value->span;
	const struct attachment *found = find_attachment(
		checker, attachment_local_path(&checker->arena, span.source->path, name));
	if (found != NULL)
		check_needs_version(checker, FEATURE_APPLY_SKIPS, span, ATTACHMENT_LOCAL_FEATURE);
	else
		found = find_attachment(checker, name);
	const char *fault = check_path_fault(name);
	if (fault == NULL && found == NULL)
		fault = "was not included in the request";
	else if (fault == NULL && (process_file_is_stored(&(struct process_file){.hash = found->hash}) ||
	                           found->content.size > TEMPLATE_SOURCE_SIZE_MAX))
		fault = "is larger than 256 KiB, or follows 3 MiB of other files";
	else if (fault == NULL && !utf8_is_text(found->content))
		fault = "is not UTF-8 text";
	if (fault != NULL) {
		diagnostics_error(checker->diagnostics, entry->value->span, "the template `%.*s` %s", SLICE_ARGS(name),
		                  fault);
		return NULL;
	}
	struct source *source = arena_alloc(&checker->unit->arena, sizeof *source);
	source->path = name;
	source->text = slice_of(arena_string(&checker->unit->arena, found->content));
	source->index = (uint32_t)(checker->unit->source_count + (size_t)(found - checker->attachments));
	*ret_hash = unit_keep(checker->unit, found->hash);
	return source;
}

static bool is_within(struct slice path, struct slice directory)
{
	return path.size >= directory.size && memcmp(path.data, directory.data, directory.size) == 0 &&
	       (path.size == directory.size || path.data[directory.size] == '/');
}

static bool overlaps(struct slice a, struct slice b)
{
	return is_within(a, b) || is_within(b, a);
}

static const char *destination_fault(const struct job_settings *job, struct slice path)
{
	size_t slash = path.size > 0 && path.data[0] == '/';
	const char *fault = check_path_fault((struct slice){path.data + slash, path.size - slash});
	if (fault != NULL || !utf8_is_text(path))
		return fault != NULL ? fault : "is not text";
	if (is_within(path, SLICE("/proc")) || overlaps(path, SLICE("/dev")) || slice_is(path, "/etc/hosts") ||
	    slice_is(path, "/etc/resolv.conf"))
		return "is provided by the sandbox";
	for (uint32_t i = 0; i < job->templates.count; i++) {
		if (overlaps(path, job->templates.all[i].path))
			return "overlaps that of another template";
	}
	for (uint32_t i = 0; i < job->file_count; i++) {
		if (overlaps(path, job->files[i].path))
			return "overlaps an entry of `files`";
	}
	for (uint32_t i = 0; i < job->isolation.writable_count; i++) {
		if (overlaps(path, job->isolation.writable[i]))
			return "overlaps a `writable` path, which outlives the task";
	}
	for (uint32_t i = 0; i < job->volume_count; i++) {
		if (overlaps(path, job->volumes[i].path))
			return "overlaps a volume, which outlives the task";
	}
	return slice_equal(path, job->program.path) ? "is that of the `program`" : NULL;
}

static void take_template(const struct setting_context *context, const struct syntax_entry *entry)
{
	struct checker *checker = context->checker;
	struct job_settings *job = context->definition->job;
	struct job_template template = {.path = unit_keep(checker->unit, entry->key.text)};
	struct buffer calls = BUFFER_EMPTY;
	const char *fault = destination_fault(job, template.path);
	if (fault == NULL && template.path.data[0] != '/' && settings_get(context, "image") != NULL)
		fault = "must be absolute in an image";
	if (fault != NULL)
		diagnostics_error(checker->diagnostics, entry->key.span, "this path %s", fault);
	const struct source *source = fault == NULL ? find_source(context, entry, &template.hash) : NULL;
	if (source == NULL)
		return;
	template.source = source->path;
	const struct syntax_expr *expr = parser_parse_template(source, &checker->arena, &calls, checker->diagnostics);
	if (expr != NULL && collect_inputs(context, (const struct syntax_input *)(void *)calls.data,
	                                   calls.size / sizeof(struct syntax_input), &template))
		compile(context, expr, &template);
	buffer_finish(&calls);
	job->templates.all[job->templates.count++] = template;
	if (!template.secret && template.path.data[0] != '/')
		return;
	if (job->isolation.sandbox == SANDBOX_OFF)
		diagnostics_error(checker->diagnostics, entry->key.span,
		                  "a template with %s needs a sandbox, but the job has `sandbox = false`",
		                  template.secret ? "a secret" : "an absolute path");
	job->isolation.sandbox = SANDBOX_ON;
}

void job_templates(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	const struct syntax_value *value = setting->value;
	if (value->kind != SYNTAX_VALUE_OBJECT) {
		setting_refuse(context, &setting->key, value,
		               "paths and template files, such as {\"/etc/web.conf\": \"web.conf.in\"}");
		return;
	}
	if (context->params_broken || !setting_fits(context, &setting->key, value, value->entry_count, TEMPLATES_MAX))
		return;
	job->templates.all = arena_alloc(&context->checker->unit->arena,
	                                 (value->entry_count + 1) * sizeof *job->templates.all);
	if (job->type == JOB_SERVICE || job->type == JOB_SYSTEM)
		job->templates.on_change = TEMPLATE_CHANGE_RESTART;
	for (uint32_t i = 0; i < value->entry_count; i++)
		take_template(context, &value->entries[i]);
}

static bool is_word(const struct syntax_value *value, const char *word, struct arena *arena)
{
	return value->kind == SYNTAX_VALUE_STRING ? slice_is(parser_unquote(value->text, arena), word)
	                                          : value->kind == SYNTAX_VALUE_LOWER && slice_is(value->text, word);
}

void job_on_change(struct setting_context *context, const struct syntax_setting *setting)
{
	struct checker *checker = context->checker;
	struct job_templates *templates = &context->definition->job->templates;
	if (settings_get(context, "templates") == NULL) {
		diagnostics_error(checker->diagnostics, setting->key.span,
		                  "`on_change` has no effect without `templates`");
	} else if (is_word(setting->value, "none", &checker->arena)) {
		templates->on_change = TEMPLATE_CHANGE_NONE;
	} else if (!is_word(setting->value, "restart", &checker->arena)) {
		templates->on_change = TEMPLATE_CHANGE_SIGNAL;
		setting_signal(context, setting, "restart, none, or a signal such as \"HUP\" or \"USR1\"",
		               &templates->signal);
	} else if (context->definition->job->type == JOB_BATCH || context->definition->job->type == JOB_PERIODIC) {
		diagnostics_error(checker->diagnostics, setting->value->span,
		                  "only services and system jobs are restarted; use a signal or `none`");
	}
}

/* --- references between jobs --- */

/* The declaration in the files being checked, or else the newest registered version. */
static const struct definition *find_job(const struct checker *checker, struct slice name)
{
	struct declared *declared;
	HASH_FIND(hh, checker->by_name, name.data, name.size, declared);
	const struct definition *found = declared != NULL ? declared->definition : check_registered(checker, name, 0);
	return found != NULL && found->kind == DEFINITION_JOB && found->job != NULL ? found : NULL;
}

/* Whether new endpoints of `target` restart `job`, directly or through other jobs. */
static bool is_restarted_by(const struct checker *checker, const struct definition *job,
                            const struct definition *target)
{
	struct table seen = {0};
	struct buffer open = BUFFER_EMPTY;
	while (job != target) {
		const struct job_templates *templates = job != NULL ? &job->job->templates : NULL;
		bool follows = templates != NULL && templates->on_change == TEMPLATE_CHANGE_RESTART &&
		               table_add(&seen, (uintptr_t)job, 1) == 1;
		for (uint32_t i = 0; follows && i < templates->count; i++) {
			for (uint32_t k = 0; k < templates->all[i].input_count; k++) {
				const struct template_input *input = &templates->all[i].inputs[k];
				job = input->kind == TEMPLATE_ENDPOINTS ? find_job(checker, name_short(input->name))
				                                        : NULL;
				buffer_append(&open, &job, sizeof job);
			}
		}
		job = NULL;
		if (open.size == 0)
			break;
		open.size -= sizeof job;
		memcpy(&job, open.data + open.size, sizeof job);
	}
	table_finish(&seen);
	buffer_finish(&open);
	return job == target;
}

static void check_endpoints(struct checker *checker, const struct definition *own, const struct template_input *input)
{
	struct diagnostics *diagnostics = checker->diagnostics;
	const struct definition *other = find_job(checker, input->name);
	if (other == NULL)
		diagnostics_hint(
			diagnostics,
			diagnostics_error(diagnostics, *input->span, "there is no job `%.*s`", SLICE_ARGS(input->name)),
			"declare it in the same files, or run it first");
	else if (job_port_named(other->job, input->port) < 0)
		diagnostics_error(diagnostics, *input->span, "the job `%.*s` has no port `%.*s`",
		                  SLICE_ARGS(input->name), SLICE_ARGS(input->port));
	else if (own->job->templates.on_change == TEMPLATE_CHANGE_RESTART && is_restarted_by(checker, other, own))
		diagnostics_hint(diagnostics,
		                 diagnostics_error(diagnostics, *input->span,
		                                   "`%.*s` would restart forever: each restart changes these endpoints",
		                                   SLICE_ARGS(own->name)),
		                 "set `on_change` to a signal or to `none`");
}

void check_template_references(struct checker *checker)
{
	for (uint32_t i = 0; i < checker->declared_count; i++) {
		const struct definition *own = checker->declared[i].definition;
		if (own->kind != DEFINITION_JOB || own->job == NULL)
			continue;
		for (uint32_t k = 0; k < own->job->templates.count; k++) {
			const struct job_template *template = &own->job->templates.all[k];
			for (uint32_t n = 0; n < template->input_count; n++) {
				if (template->inputs[n].kind == TEMPLATE_ENDPOINTS)
					check_endpoints(checker, own, &template->inputs[n]);
			}
		}
	}
}
