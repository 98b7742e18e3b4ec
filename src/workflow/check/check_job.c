#include "workflow/check/check_settings.h"

#include <signal.h>

#define BATCH (1u << JOB_BATCH | 1u << JOB_PERIODIC)
#define SERVICE (1u << JOB_SERVICE | 1u << JOB_SYSTEM)
#define PERIODIC (1u << JOB_PERIODIC)
#define COUNTED (BATCH | 1u << JOB_SERVICE)

static const char *const type_names[] = {"batch", "service", "system", "periodic", "worker", NULL};

static void apply_type(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char *const older_names[] = {"batch", "service", "system", "periodic", NULL};
	static const enum job_type values[] = {JOB_BATCH, JOB_SERVICE, JOB_SYSTEM, JOB_PERIODIC, JOB_SERVICE};
	bool lists_worker = context->checker->version >= FEATURE_BUILDS;
	uint32_t index;
	context->type_unknown = !setting_choice(context, &setting->key, setting->value,
	                                        lists_worker ? type_names : older_names, &index);
	if (context->type_unknown)
		return;
	context->definition->job->type = values[index];
	context->definition->job->worker.enabled = index == JOB_WORKER;
	if (index == JOB_WORKER)
		check_needs_version(context->checker, FEATURE_BUILDS, setting->value->span, "`type = worker`");
}

/* Parameters: `parameters = {input: Text, n: 3}`. A value stands for the type that it looks like, a literal for the type that
 * it has, and is the default. */

static bool as_type(struct setting_context *context, const struct syntax_value *value, struct syntax_type *type,
                    const struct syntax_value **ret_default);

static bool as_list(struct setting_context *context, const struct syntax_value *value, struct syntax_type *type)
{
	const struct syntax_value *no_default = NULL;
	type->kind = SYNTAX_TYPE_LIST;
	if (value->item_count == 1) {
		type->parts[0] = arena_alloc(&context->checker->arena, sizeof *type->parts[0]);
		if (!as_type(context, value->items[0], type->parts[0], &no_default))
			return false;
		if (no_default == NULL)
			return true;
	}
	diagnostics_error(context->checker->diagnostics, value->span, "a list's type is written [Text]");
	return false;
}

static bool as_record(struct setting_context *context, const struct syntax_value *value, struct syntax_type *type)
{
	bool fine = value->entry_count > 0;
	if (!fine)
		diagnostics_error(context->checker->diagnostics, value->span, "a record has at least one member");
	type->kind = SYNTAX_TYPE_RECORD;
	type->members = arena_alloc(&context->checker->arena, (value->entry_count + 1) * sizeof *type->members);
	type->member_count = value->entry_count;
	for (uint32_t i = 0; i < value->entry_count; i++) {
		const struct syntax_value *member_default = NULL;
		struct syntax_member *member = &type->members[i];
		member->name = value->entries[i].key;
		member->type = arena_alloc(&context->checker->arena, sizeof *member->type);
		fine = as_type(context, value->entries[i].value, member->type, &member_default) && fine;
		if (member_default != NULL)
			member->default_value = value->entries[i].value;
	}
	return fine;
}

/* *ret_default: the value itself when it is a literal. */
static bool as_type(struct setting_context *context, const struct syntax_value *value, struct syntax_type *type,
                    const struct syntax_value **ret_default)
{
	static const char *const of_literals[] = {
		[SYNTAX_VALUE_STRING] = "Text",       [SYNTAX_VALUE_NUMBER] = "Number", [SYNTAX_VALUE_TRUE] = "Bool",
		[SYNTAX_VALUE_DURATION] = "Duration", [SYNTAX_VALUE_FALSE] = "Bool",
	};
	*type = (struct syntax_type){.kind = SYNTAX_TYPE_NAME, .optional = value->optional, .span = value->span};
	switch (value->kind) {
	case SYNTAX_VALUE_UPPER:
		type->name = value->text;
		return true;
	case SYNTAX_VALUE_LIST:
		return as_list(context, value, type);
	case SYNTAX_VALUE_OBJECT:
		return as_record(context, value, type);
	case SYNTAX_VALUE_LOWER:
	case SYNTAX_VALUE_NULL: {
		struct diagnostic *diagnostic = diagnostics_error(context->checker->diagnostics, value->span,
		                                                  "this is not a type");
		diagnostics_hint(
			context->checker->diagnostics, diagnostic,
			"parameters = {input: Text, n: 3}: types begin with a capital letter, a literal is a default");
		return false;
	}
	default:
		type->name = slice_of(of_literals[value->kind]);
		*ret_default = value;
		return true;
	}
}

static bool take_param(struct setting_context *context, const struct syntax_entry *entry, struct syntax_param *param)
{
	param->span = entry->key.span;
	param->name = entry->key;
	param->type = arena_alloc(&context->checker->arena, sizeof *param->type);
	const struct syntax_value *literal = NULL;
	bool fine = as_type(context, entry->value, param->type, &literal);
	if (literal != NULL)
		param->default_value = entry->value;
	if (parser_is_name(entry->key.text))
		return fine;
	diagnostics_error(context->checker->diagnostics, entry->key.span,
	                  "a parameter name must begin with a lowercase letter and cannot be a reserved word");
	return false;
}

static void apply_parameters(struct setting_context *context, const struct syntax_setting *setting)
{
	const struct syntax_value *value = setting->value;
	bool fine = true;
	context->params_broken = true;
	if (value->kind != SYNTAX_VALUE_OBJECT || value->optional) {
		setting_refuse(context, &setting->key, value, "{name: Type, …}");
		return;
	}
	struct syntax_param *params = arena_alloc(&context->checker->arena, (value->entry_count + 1) * sizeof *params);
	for (uint32_t i = 0; i < value->entry_count; i++)
		fine = take_param(context, &value->entries[i], &params[i]) && fine;
	if (fine)
		context->params_broken = !check_params(context->checker, setting->key.span, params, value->entry_count,
		                                       context->definition);
}

/* What is run. */

static void apply_exec(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	/* Without parameters their names would be told as unknown. */
	if (!context->params_broken)
		setting_command(context, &setting->key, setting->value, true, &job->exec, &job->exec_count);
}

static void apply_files(struct setting_context *context, const struct syntax_setting *setting)
{
	setting_files(context, setting, &context->definition->job->files, &context->definition->job->file_count);
}

static void apply_env(struct setting_context *context, const struct syntax_setting *setting)
{
	setting_env(context, setting, &context->definition->job->env, &context->definition->job->env_count);
}

static void apply_catch_up(struct setting_context *context, const struct syntax_setting *setting)
{
	context->definition->job->no_catch_up = setting->value->kind == SYNTAX_VALUE_FALSE;
	if (setting->value->kind != SYNTAX_VALUE_FALSE && setting->value->kind != SYNTAX_VALUE_TRUE)
		setting_refuse(context, &setting->key, setting->value, "true or false");
}

/* Applied in this order. */
const struct setting_rule job_rules[] = {
	{.name = "type", .apply = apply_type},
	{"parameters", apply_parameters, false, BATCH, "only dispatched batch jobs take arguments"},
	{.name = "exec", .apply = apply_exec},
	{.name = "command", .apply = job_command, .since = FEATURE_IMAGES},
	{.name = "files", .apply = apply_files},
	{.name = "program", .apply = job_program},
	{.name = "env", .apply = apply_env},
	{"count", job_count, false, COUNTED, "it runs one task on every matching node"},
	{"placement", job_placement, false, COUNTED, "it runs one task on every matching node"},
	{.name = "nodes", .apply = job_nodes},
	{.name = "on", .apply = job_on},
	{"max_per_node", job_max_per_node, FEATURE_REPLICAS, COUNTED, "it runs one task on every matching node"},
	{.name = "secrets", .apply = job_secrets, .since = FEATURE_SECRETS},
	{.name = "datacenter", .apply = job_datacenter},
	{.name = "priority", .apply = job_priority},
	{.name = "cpu", .apply = job_cpu},
	{.name = "cpu_limit", .apply = job_cpu_limit, .since = FEATURE_ATTACHED_JOBS},
	{.name = "memory", .apply = job_memory},
	{.name = "processes", .apply = job_processes},
	{.name = "disk", .apply = job_disk},
	ISOLATION_RULES,
	{.name = "ports", .apply = job_ports},
	{.name = "network", .apply = job_network, .since = FEATURE_NETWORKS},
	{.name = "aliases", .apply = job_aliases, .since = FEATURE_NETWORKS},
	{.name = "outbound", .apply = job_outbound, .since = FEATURE_ATTACHED_JOBS},
	{"route", job_target, FEATURE_TEMPLATES, SERVICE, "only services and system jobs receive traffic"},
	{.name = "metrics", .apply = job_target, .since = FEATURE_TEMPLATES},
	{.name = "retries", .apply = job_retries},
	{"retries_within", job_retries_within, false, SERVICE, "all attempts of a task count"},
	{.name = "backoff", .apply = job_backoff},
	{.name = "backoff_max", .apply = job_backoff_max},
	{"timeout", job_timeout, false, BATCH, "it runs until it is stopped; use `health` to detect a hung task"},
	{.name = "stop_signal", .apply = job_stop_signal},
	{.name = "stop_grace", .apply = job_stop_grace},
	{"health", job_health, false, SERVICE, "it runs to completion; use `timeout` to stop a hung attempt"},
	{"serves", job_serves, FEATURE_REPLICAS, SERVICE, "only services and system jobs receive traffic"},
	{"group", job_group, false, COUNTED, "its nodes change over time, but the tasks of a group start together"},
	{"register_timeout", job_register_timeout, false, COUNTED, "only a `group` registers"},
	{.name = "workers", .apply = job_workers},
	{"schedule", job_schedule, false, PERIODIC, "only a periodic job runs on a schedule"},
	{"timezone", job_timezone, false, PERIODIC, "only a periodic job runs on a schedule"},
	{"overlap", job_overlap, false, PERIODIC, "only a periodic job runs on a schedule"},
	{"catch_up", apply_catch_up, FEATURE_SCHEDULE_CONTROL, PERIODIC, "only a periodic job runs on a schedule"},
	{"workflow", job_workflow, 3, PERIODIC, "only a periodic job starts a workflow"},
	{"args", job_args, 3, PERIODIC, "only a periodic job starts a workflow"},
	{"update", job_update_policy, 3, SERVICE, "only services and system jobs are updated while they run"},
	{.name = "lost_after", .apply = job_lost_after, .since = FEATURE_LOST_TASKS},
	{.name = "on_lost", .apply = job_on_lost, .since = FEATURE_LOST_TASKS},
	{.name = "fence", .apply = job_fence, .since = FEATURE_LOST_TASKS},
	{.name = "needs", .apply = job_needs, .since = FEATURE_STOP_FIRST},
	{.name = "volumes", .apply = job_volumes, .since = FEATURE_VOLUMES},
	{.name = "templates", .apply = job_templates, .since = FEATURE_TEMPLATES},
	{.name = "on_change", .apply = job_on_change, .since = FEATURE_TEMPLATES},
	{.name = "prepare", .apply = job_worker_prepare, .since = FEATURE_BUILDS},
	{.name = "move", .apply = job_worker_move, .since = FEATURE_FIRST_BUILD},
	{.name = "idle", .apply = job_worker_idle, .since = FEATURE_BUILDS},
	{.name = "workflows", .apply = job_worker_workflows, .since = FEATURE_BUILDS},
	{.name = "init", .apply = job_init, .since = FEATURE_CONTAINERS},
	{.name = "stop_children", .apply = job_stop_children, .since = FEATURE_CONTAINERS},
	{.name = "root_disk", .apply = job_root_disk, .since = FEATURE_CONTAINERS},
	{.name = "read_only_root", .apply = job_read_only_root, .since = FEATURE_CONTAINERS},
	{.name = "directory", .apply = job_directory, .since = FEATURE_CONTAINERS},
	{.name = "host_name", .apply = job_host_name, .since = FEATURE_CONTAINERS},
	{.name = "hosts", .apply = job_hosts, .since = FEATURE_CONTAINERS},
	{.name = "project", .apply = job_project, .since = FEATURE_CONTAINERS},
	{"attached", job_attached, FEATURE_ATTACHED_JOBS, 1u << JOB_BATCH, "a client attaches to a single command"},
	{"end_alone", job_end_alone, FEATURE_ATTACHED_JOBS, 1u << JOB_SERVICE, "only the tasks of a service can"},
	{"restart_on_success", job_restart_on_success, FEATURE_CONTAINERS, 1u << JOB_SERVICE,
         "only a service with one task can end in that way"},
	{.name = "file_modes", .apply = job_file_modes, .since = FEATURE_CONTAINERS},
	{.name = "mounts", .apply = job_mounts, .since = FEATURE_CONTAINERS},
	{.name = "backup", .apply = job_backup, .since = FEATURE_CONTAINERS},
	{.name = "capabilities", .apply = job_capabilities, .since = FEATURE_CONTAINERS},
	{.name = "allow_calls", .apply = job_allow_calls, .since = FEATURE_ALLOW_CALLS},
	{.name = "ulimits", .apply = job_ulimits, .since = FEATURE_CONTAINERS},
	{.name = "sysctls", .apply = job_sysctls, .since = FEATURE_CONTAINERS},
	{.name = "keys", .apply = job_keys, .since = FEATURE_REPLICAS},
};
const size_t job_rule_count = sizeof job_rules / sizeof job_rules[0];

#define JOB_RULE_COUNT (sizeof job_rules / sizeof job_rules[0])

void job_set_defaults(struct job_settings *job)
{
	bool ends = job->type == JOB_BATCH || job->type == JOB_PERIODIC;
	job->count = 1;
	job->placement = ends ? JOB_PACK : JOB_SPREAD;
	job->priority = 50;
	job->retries = ends ? 2 : JOB_UNLIMITED;
	job->backoff = 1000;
	job->backoff_max = 60 * 1000;
	job->stop_signal = SIGTERM;
	job->stop_grace = 10 * 1000;
	job->register_timeout = 30 * 1000;
	job->workers = 1;
	job->lost_after = JOB_LOST_AFTER_UNSET;
	job->update = (struct job_update){.max_parallel = 1, .min_healthy = 10 * 1000, .deadline = 5 * 60 * 1000};
	job->update.drain = JOB_DRAIN_UNSET;
	job->args = SLICE("{}");
	if (job->type == JOB_PERIODIC)
		job->timezone = SLICE("UTC");
	if (job->worker.enabled)
		job_worker_defaults(job);
}

static void check_fits_type(const struct setting_context *context, size_t rule)
{
	const struct syntax_setting *setting = context->found[rule];
	enum job_type type = context->definition->job->type;
	unsigned types = job_rules[rule].types;
	if (types == 0 || context->type_unknown || (types >> type & 1) != 0)
		return;
	struct diagnostic *diagnostic = diagnostics_error(context->checker->diagnostics, setting->key.span,
	                                                  "a %s job has no `%s`: %s",
	                                                  type_names[job_declared_type(context->definition->job)],
	                                                  job_rules[rule].name, job_rules[rule].why);
	if (types == PERIODIC)
		diagnostics_hint(context->checker->diagnostics, diagnostic, "type = periodic");
}

/* What does not go together. */

static void need_setting(const struct setting_context *context, const char *name, const char *other)
{
	const struct syntax_setting *setting = settings_get(context, name);
	if (setting != NULL && settings_get(context, other) == NULL)
		diagnostics_error(context->checker->diagnostics, setting->key.span, "`%s` has no effect without `%s`",
		                  name, other);
}

static void check_placement(const struct setting_context *context)
{
	const struct syntax_setting *placement = settings_get(context, "placement");
	const struct syntax_setting *count = settings_get(context, "count");
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct job_settings *job = context->definition->job;
	if (placement == NULL || (job->node_count == 0 && settings_get(context, "nodes") != NULL))
		return;
	if (job->placement == JOB_PINNED && job->node_count == 0) {
		struct diagnostic *diagnostic = diagnostics_error(
			diagnostics, placement->value->span,
			"`pinned` needs `nodes`, with one node for each task");
		diagnostics_hint(diagnostics, diagnostic, "nodes = [\"node1\", \"node2\"]");
	} else if (job->placement == JOB_PINNED && count == NULL) {
		job->count = job->node_count;
	} else if (job->placement == JOB_PINNED && job->count != job->node_count) {
		diagnostics_error(diagnostics, count->value->span,
		                  "`pinned` needs one node for each task, but there are %u tasks and %u nodes",
		                  job->count, job->node_count);
	} else if (job->placement == JOB_RANDOM && job->node_count != 0 && job->count > job->node_count) {
		diagnostics_error(diagnostics, count->value->span,
		                  "`random` needs a different node for each task, but there are %u tasks and %u nodes",
		                  job->count, job->node_count);
	}
}

static void check_periodic(const struct setting_context *context)
{
	const struct definition *definition = context->definition;
	struct diagnostics *diagnostics = context->checker->diagnostics;
	if (context->type_unknown || definition->job->type != JOB_PERIODIC)
		return;
	if (settings_get(context, "schedule") == NULL) {
		struct diagnostic *diagnostic = diagnostics_error(
			diagnostics, settings_get(context, "type")->value->span, "a periodic job needs a `schedule`");
		diagnostics_hint(diagnostics, diagnostic, "schedule = \"30 3 * * *\": every day at half past three");
	}
	const struct syntax_setting *parameters = settings_get(context, "parameters");
	for (uint32_t i = 0; !context->params_broken && i < definition->param_count; i++)
		if (!definition->params[i].has_default)
			diagnostics_error(
				diagnostics, parameters->value->entries[i].key.span,
				"parameter `%.*s` of a periodic job needs a default: its schedule gives no arguments",
				SLICE_ARGS(definition->params[i].name));
}

static void check_together(const struct setting_context *context)
{
	const struct syntax_setting *within = settings_get(context, "retries_within");
	struct job_settings *job = context->definition->job;
	if (settings_get(context, "exec") == NULL && settings_get(context, "workflow") == NULL &&
	    settings_get(context, "image") == NULL) {
		struct diagnostic *diagnostic = diagnostics_error(context->checker->diagnostics,
		                                                  context->declared->syntax->name.span,
		                                                  "a job needs `exec`, the command to run");
		diagnostics_hint(context->checker->diagnostics, diagnostic, "exec = [\"./run.sh\"]");
	}
	need_setting(context, "retries_within", "retries");
	need_setting(context, "register_timeout", "group");
	need_setting(context, "timezone", "schedule");
	need_setting(context, "overlap", "schedule");
	need_setting(context, "args", "workflow");
	if (within != NULL && settings_get(context, "retries") != NULL && job->retries == JOB_UNLIMITED)
		diagnostics_error(context->checker->diagnostics, within->key.span,
		                  "`retries_within` has no effect when `retries` is unlimited");
	settings_order_backoff(context, job->backoff, &job->backoff_max);
	check_placement(context);
	check_periodic(context);
	job_check_worker(context);
	job_check_workflow(context);
	job_check_overlap(context);
	job_hash_tasks(context);
	job_check_image(context);
}

bool check_job(struct checker *checker, struct declared *declared)
{
	const struct syntax_setting *found[JOB_RULE_COUNT] = {NULL};
	struct setting_context context = {
		.checker = checker,
		.declared = declared,
		.definition = declared->definition,
		.rules = job_rules,
		.rule_count = JOB_RULE_COUNT,
		.found = found,
	};
	declared->definition->job = arena_alloc(&checker->unit->arena, sizeof *declared->definition->job);
	settings_find(&context, declared->syntax->settings);
	for (size_t i = 0; i < JOB_RULE_COUNT; i++) {
		if (i == 1)
			job_set_defaults(declared->definition->job);
		if (found[i] == NULL)
			continue;
		settings_apply(&context, i);
		check_fits_type(&context, i);
	}
	check_together(&context);
	return !context.params_broken && !context.type_unknown;
}
