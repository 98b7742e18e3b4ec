/* See check_namespace.h. */
#include "workflow/check/check_namespace.h"

#include "records/name_patterns.h"
#include "workflow/definitions/overrides.h"
#include "workflow/jobs/job.h"

const struct definition *check_registered(const struct checker *checker, struct slice name, uint32_t version)
{
	struct arena arena = {0};
	const struct definition *found = NULL;
	if (name_prefix(name).size == 0)
		found = registry_find(checker->registry, name_with_prefix(&arena, checker->unit->prefix, name),
		                      version);
	arena_finish(&arena);
	return found;
}

struct slice check_nearest(const struct checker *checker, struct slice name)
{
	struct arena arena = {0};
	struct slice stored = name_with_prefix(&arena, checker->unit->prefix, name_short(name));
	struct slice nearest = name_short(registry_nearest(checker->registry, stored));
	arena_finish(&arena);
	return nearest;
}

struct renaming {
	struct checker *checker;
	struct span span;
};

/* What a variant has copied from a registered process has the prefix already. */
static void rename_one(const struct renaming *renaming, struct slice *name)
{
	struct unit *unit = renaming->checker->unit;
	struct slice own = name_prefix(*name);
	if (own.size == 0)
		*name = name_with_prefix(&unit->arena, unit->prefix, *name);
	else if (!slice_equal(own, unit->prefix))
		diagnostics_error(renaming->checker->diagnostics, renaming->span,
		                  "`%.*s` is a name of another namespace; a definition can use only those of its own",
		                  SLICE_ARGS(*name));
}

static void put_in_namespace(const struct renaming *renaming, struct secret_uses *secrets,
                             struct isolation_settings *isolation)
{
	struct secret_use *items = (struct secret_use *)(uintptr_t)secrets->items;
	for (uint32_t i = 0; i < secrets->count; i++)
		rename_one(renaming, &items[i].name);
	rename_one(renaming, &isolation->image.secret);
	isolation->namespace = name_namespace(renaming->checker->unit->prefix);
}

/* A key is any text, so one of `default` can look as if it had a prefix. node/jobs/template_render.c checks those. */
static void rename_inputs(const struct renaming *renaming, const struct job_template *template)
{
	struct unit *unit = renaming->checker->unit;
	for (struct template_input *input = template->inputs; input < template->inputs + template->input_count;
	     input++) {
		if (input->kind == TEMPLATE_KEY)
			input->name = name_with_prefix(&unit->arena, unit->prefix, input->name);
		else if (input->kind == TEMPLATE_ENDPOINTS || input->kind == TEMPLATE_SECRET)
			rename_one(renaming, &input->name);
		else if (input->kind != TEMPLATE_ENV && unit->prefix.size != 0)
			diagnostics_error(
				renaming->checker->diagnostics, renaming->span,
				"only a template in the namespace default can read the routes of the cluster");
	}
}

static void rename_job(const struct renaming *renaming, struct job_settings *job)
{
	struct unit *unit = renaming->checker->unit;
	put_in_namespace(renaming, &job->secrets, &job->isolation);
	rename_one(renaming, &job->workflow);
	job->project = name_with_prefix(&unit->arena, unit->prefix, job->project);
	job->keys = name_with_prefix(&unit->arena, unit->prefix, job->keys);
	for (struct slice rest = job->worker.workflows, pattern; name_patterns_next(&rest, &pattern);)
		rename_one(renaming, &pattern);
	job->worker.workflows = name_patterns_with_prefix(&unit->arena, unit->prefix, job->worker.workflows);
	for (uint32_t i = 0; i < job->need_count; i++)
		rename_one(renaming, &job->needs[i]);
	for (uint32_t i = 0; i < job->networks.count; i++)
		rename_one(renaming, &job->networks.all[i].name);
	for (uint32_t i = 0; i < job->templates.count; i++)
		rename_inputs(renaming, &job->templates.all[i]);
	for (uint32_t i = 0; i < job->volume_count; i++) {
		struct slice name = job->volumes[i].name;
		rename_one(renaming, &name);
		if (job->volumes[i].shared) /* The name of its job tells the namespace of any other. */
			job->volumes[i].name = name;
	}
	for (uint32_t i = 0; i < job->route_count; i++) {
		if (job->routes[i].auth.size != 0)
			rename_one(renaming, &job->routes[i].auth);
	}
	for (uint32_t i = 0; i < job->route_count && unit->prefix.size != 0; i++) {
		if (job->routes[i].host.size == 0)
			diagnostics_error(renaming->checker->diagnostics, renaming->span,
			                  "a route needs a host, except in the namespace default");
	}
}

/* A variant has copied the user of its base. */
static void give_to_person(const struct renaming *renaming, struct definition *definition)
{
	struct isolation_settings *isolation = &definition->settings.isolation;
	struct slice person = renaming->checker->unit->person;
	if (definition->kind == DEFINITION_JOB || definition->settings.job != NULL)
		diagnostics_error(renaming->checker->diagnostics, renaming->span,
		                  "the namespace of a person has no jobs; use a process with `cpu` or `memory`, or "
		                  "`submit --here`");
	else if ((isolation->user.size != 0 && !slice_equal(isolation->user, person)) ||
	         isolation->image.name.size != 0 || isolation->trusted)
		diagnostics_error(renaming->checker->diagnostics, renaming->span,
		                  "a process of %.*s runs as that user, so it cannot set `user`, `image` or `trusted`",
		                  SLICE_ARGS(person));
	else if (definition->settings.pool_count != 0 || definition->settings.rate_count != 0)
		diagnostics_error(renaming->checker->diagnostics, renaming->span,
		                  "each step of a person reserves a CPU, so its process cannot have a `pool` or a "
		                  "`rate`; use `exec` or `script`, and `concurrency`");
	isolation->user = person;
	isolation->is_of_person = true;
}

void check_add_prefixes(struct checker *checker)
{
	const size_t size = checker->unit->prefix.size;
	if (size != 0)
		check_needs_version(checker, FEATURE_NAMESPACES, SPAN_NOWHERE, "a namespace");
	for (uint32_t i = 0; i < checker->declared_count; i++) {
		struct definition *definition = checker->declared[i].definition;
		const struct renaming renaming = {checker, checker->declared[i].syntax->name.span};
		if (definition->kind == DEFINITION_JOB)
			rename_job(&renaming, definition->job);
		else if (definition->kind == DEFINITION_PROCESS)
			put_in_namespace(&renaming, &definition->settings.secrets, &definition->settings.isolation);
		if (checker->unit->person.size != 0 && definition->kind != DEFINITION_WORKFLOW)
			give_to_person(&renaming, definition);
		definition->name = (struct slice){definition->name.data - size, definition->name.size + size};
	}
}

void check_add_prefixes_to_overrides(struct checker *checker, struct overrides *overrides)
{
	const struct renaming renaming = {checker, overrides->span};
	rename_one(&renaming, &overrides->process);
	put_in_namespace(&renaming, &overrides->settings.secrets, &overrides->settings.isolation);
}
