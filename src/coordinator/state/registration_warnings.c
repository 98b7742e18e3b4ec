/* Warnings about what a registration changes. Most are for files that are registered outside a project, where nothing
 * protects one file's names from another. */
#include "coordinator/state/owners.h"

#include "catalog/tables/jobs/projects.h"
#include "coordinator/state/jobs/internal.h"

#define NAMED_MAX 10
#define INSTANCES_NAMED 3

static struct slice without_leading_dots(struct slice path)
{
	while (path.size > 2 && memcmp(path.data, "./", 2) == 0)
		path = (struct slice){path.data + 2, path.size - 2};
	return path;
}

struct search {
	const struct machine *machine;
	struct name_map affected; /* the replaced names, and those that use them */
	struct buffer users;
	unsigned named;
	bool has_grown;
	bool has_schedule;
	int code;
};

static void add_user(void *context, const struct definition *newest)
{
	struct search *search = context;
	struct slice used;
	for (uint32_t i = 0; definition_use(newest, i, &used); i++) {
		if (name_map_get(&search->affected, used) != NULL &&
		    name_map_add(&search->affected, newest->name, newest))
			search->has_grown = true;
	}
}

static void name_user(void *context, const struct definition *newest)
{
	struct search *search = context;
	struct slice ids = {0};
	if (search->code != 0 || search->named > NAMED_MAX || name_map_get(&search->affected, newest->name) == NULL)
		return;
	const struct job *job = job_named(search->machine, newest->name);
	if (newest->kind == DEFINITION_WORKFLOW)
		search->code = catalog_instances_to_continue(search->machine->catalog, newest->name, INSTANCES_NAMED,
		                                             &search->affected.arena, &ids);
	if (ids.size == 0 && (job == NULL || job_kind(job) != JOB_PERIODIC))
		return;
	search->has_schedule = search->has_schedule || ids.size == 0;
	buffer_append_string(&search->users, search->named > 0 ? "; " : "");
	if (search->named++ == NAMED_MAX)
		buffer_append_string(&search->users, "and more");
	else if (ids.size == 0)
		buffer_format(&search->users, "the schedule %.*s", SLICE_ARGS(newest->name));
	else
		buffer_format(&search->users, "running or failed instances of %.*s, such as %.*s",
		              SLICE_ARGS(newest->name), SLICE_ARGS(ids));
}

static int warn_of_replacements(const struct machine *machine, const struct registration *registration,
                                struct buffer *out)
{
	struct search search = {.machine = machine};
	size_t start = out->size;
	unsigned count = 0;
	bool is_main = false;
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *new = registration->entries[i].definition;
		if (!registration->entries[i].is_new || new->version == 1 || new->path.size == 0)
			continue;
		const struct definition *old = registry_find(machine->registry, new->name, new->version - 1);
		if (old->path.size == 0 ||
		    slice_equal(without_leading_dots(old->path), without_leading_dots(new->path)))
			continue;
		search.has_grown = name_map_add(&search.affected, new->name, new);
		is_main = slice_is(new->name, "Main");
		if (count++ < NAMED_MAX)
			buffer_format(out, "warning: %.*s of %.*s replaces the %s from %.*s\n", SLICE_ARGS(new->name),
			              SLICE_ARGS(new->path), definition_kind_name(old->kind), SLICE_ARGS(old->path));
	}
	if (count > NAMED_MAX)
		buffer_format(out, "warning: %u more definitions of other files are replaced\n", count - NAMED_MAX);
	while (search.has_grown) {
		search.has_grown = false;
		registry_each_newest(machine->registry, add_user, &search);
	}
	if (count > 0)
		registry_each_newest(machine->registry, name_user, &search);
	if (search.users.size > 0)
		buffer_format(out, "warning: that affects %s. `clusterctl apply` protects the names of a project\n",
		              buffer_string(&search.users));
	/* `run` looks for Main in any file, so it is meant to be replaced. Its instances keep their version. */
	if (count == 1 && is_main && !search.has_schedule)
		out->size = start;
	buffer_finish(&search.users);
	name_map_finish(&search.affected);
	return search.code;
}

static void add_step(void *context, const struct definition *process)
{
	if (process->settings.job != NULL)
		name_map_add(context, process->settings.job->name, process);
}

static void warn_of_steps(const struct machine *machine, const struct registration *registration, struct buffer *out)
{
	struct name_map steps = {0};
	for (uint32_t i = 0; i < registration->count; i++)
		add_step(&steps, registration->entries[i].definition);
	registry_each_newest(machine->registry, add_step, &steps);
	for (uint32_t i = 0; i < registration->count; i++) {
		struct slice name = registration->entries[i].definition->name;
		const struct definition *step = name_map_get(&steps, name);
		if (step != NULL)
			buffer_format(out,
			              "warning: the step %.*s starts job %.*s, and `job run` also starts it at once; "
			              "`clusterctl apply` only registers it\n",
			              SLICE_ARGS(step->name), SLICE_ARGS(name));
	}
	name_map_finish(&steps);
}

void rate_warn(const struct machine *machine, const struct definition *old, const struct definition *new,
               struct buffer *out)
{
	if (old == NULL || machine->version < FEATURE_RATE_WARNINGS)
		return;
	const struct process_settings *before = &definition_to_call(old)->settings;
	const struct process_settings *after = &definition_to_call(new)->settings;
	if (before->rate_count != 0 && after->rate_count != 0 && !slice_equal(before->limit_by, after->limit_by))
		buffer_format(
			out,
			"warning: the `limit_by` of %.*s has changed, so its rate is counted afresh; more attempts "
			"than the rate allows may start within one period\n",
			SLICE_ARGS(new->name));
}

void rates_warn(const struct machine *machine, const struct registration *registration, struct buffer *out)
{
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *new = registration->entries[i].definition;
		if (registration->entries[i].is_new && new->version > 1)
			rate_warn(machine, registry_find(machine->registry, new->name, new->version - 1), new, out);
	}
}

int registration_warn(const struct machine *machine, const struct registration *registration, bool runs_jobs,
                      struct buffer *out)
{
	if (machine->version < FEATURE_APPLY)
		return 0;
	if (runs_jobs)
		warn_of_steps(machine, registration, out);
	return warn_of_replacements(machine, registration, out);
}
