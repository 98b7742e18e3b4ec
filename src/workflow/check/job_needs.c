/* Checks the setting `needs` of a job: the jobs that it names must exist, and must not need it in turn. The leader
 * enforces the order (node/jobs/job_order.c). */
#include "workflow/check/check_settings.h"

#include "base/memory.h"
#include "base/table.h"
#include "workflow/check/check_namespace.h"

/* The declaration in the files being checked, or else the newest registered version. */
static const struct definition *find_definition(const struct checker *checker, struct slice name)
{
	struct declared *declared;
	HASH_FIND(hh, checker->by_name, name.data, name.size, declared);
	return declared != NULL ? declared->definition : check_registered(checker, name, 0);
}

/* A job that is declared further down has no settings yet. A cycle through it is found when it is checked. */
static bool leads_to(const struct checker *checker, struct slice from, struct slice name)
{
	struct table seen = {0};
	struct slice *open = NULL;
	size_t count = 0;
	size_t capacity = 0;
	bool found = false;
	mem_grow(open, capacity, 1);
	open[count++] = from;
	while (count > 0 && !(found = slice_equal(open[count - 1], name))) {
		const struct definition *next = find_definition(checker, open[--count]);
		if (next == NULL || next->kind != DEFINITION_JOB || next->job == NULL ||
		    table_add(&seen, (uintptr_t)next, 1) > 1)
			continue;
		mem_grow(open, capacity, count + next->job->need_count);
		for (uint32_t i = 0; i < next->job->need_count; i++)
			open[count++] = name_short(next->job->needs[i]);
	}
	table_finish(&seen);
	mem_free(open);
	return found;
}

/* `needs = {db: ready, cache: started}` */
static bool take_conditions(const struct setting_context *context, const struct syntax_setting *setting)
{
	static const char *const conditions[] = {"ready", "started", NULL};
	struct job_settings *job = context->definition->job;
	const struct syntax_value *value = setting->value;
	if (!setting_fits(context, &setting->key, value, value->entry_count, JOB_NEEDS_MAX))
		return false;
	job->needs = arena_alloc(&context->checker->unit->arena, (value->entry_count + 1) * sizeof *job->needs);
	for (uint32_t i = 0; i < value->entry_count; i++) {
		uint32_t started = 0;
		setting_choice(context, &value->entries[i].key, value->entries[i].value, conditions, &started);
		job->started_needs |= started << i;
		job->needs[job->need_count++] = unit_keep(context->checker->unit, value->entries[i].key.text);
	}
	return true;
}

void job_needs(struct setting_context *context, const struct syntax_setting *setting)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct job_settings *job = context->definition->job;
	struct slice own = context->declared->syntax->name.text;
	if (setting->value->kind == SYNTAX_VALUE_OBJECT && context->checker->version >= FEATURE_CONTAINERS
	            ? !take_conditions(context, setting)
	            : !setting_texts(context, &setting->key, setting->value, "a list of job names such as [\"db\"]",
	                             JOB_NEEDS_MAX, &job->needs, &job->need_count))
		return;
	for (uint32_t i = 0; i < job->need_count; i++) {
		struct slice name = job->needs[i];
		const struct definition *needed = find_definition(context->checker, name);
		if (needed == NULL || needed->kind != DEFINITION_JOB)
			diagnostics_hint(diagnostics,
			                 diagnostics_error(diagnostics, setting->value->span, "there is no job `%.*s`",
			                                   SLICE_ARGS(name)),
			                 "declare it in the same files, or run it first");
		else if (slice_equal(name, own))
			diagnostics_error(diagnostics, setting->value->span, "a job cannot need itself");
		else if (leads_to(context->checker, name, own))
			diagnostics_error(diagnostics, setting->value->span,
			                  "`%.*s` needs `%.*s` in turn, so neither could start", SLICE_ARGS(name),
			                  SLICE_ARGS(own));
	}
}
