/* Finds what still uses a secret that is being deleted. Running tasks keep its value, but nothing new can start. */
#include "coordinator/state/cluster/secrets.h"

#include "base/json_writer.h"
#include "coordinator/state/jobs/internal.h"

#define NAMES_MAX 10

struct search {
	const struct machine *machine;
	struct slice secret;
	struct buffer names;
	size_t count;
};

static bool uses(const struct definition *definition, struct slice secret)
{
	struct secret_uses all = definition->kind == DEFINITION_JOB ? definition->job->secrets
	                                                            : definition->settings.secrets;
	for (uint32_t i = 0; i < all.count; i++) {
		if (slice_equal(all.items[i].name, secret))
			return true;
	}
	return false;
}

/* Counts a user. Returns true if the caller should append its name. */
static bool add_user(struct search *search)
{
	if (search->count++ >= NAMES_MAX)
		return false;
	buffer_append_string(&search->names, search->count > 1 ? ", " : "");
	return true;
}

/* A job of another type matters only while it is active. */
static void look_at(void *context, const struct definition *newest)
{
	struct search *search = context;
	const struct job *job = machine_job_named(search->machine, newest->name);
	bool used = (newest->kind != DEFINITION_JOB || newest->job->type == JOB_BATCH) && uses(newest, search->secret);
	if (job != NULL)
		used = used || uses(job->definition, search->secret) ||
		       uses(job_placed_definition(job), search->secret);
	if (used && add_user(search))
		buffer_format(&search->names, "%s %.*s", job != NULL ? "job" : definition_kind_name(newest->kind),
		              SLICE_ARGS(newest->name));
}

/* A build that has not been released may have to start again, for an instance or a revert, even if its job is stopped now. */
static void look_at_builds(struct search *search)
{
	for (const struct build *build = machine_builds(search->machine); build != NULL; build = build->hh.next) {
		const struct job *job = build_worker_job(search->machine, build);
		bool is_listed = job != NULL && job->definition == build->definition;
		if (build->promoted != 0 && !is_listed && uses(build->definition, search->secret) && add_user(search))
			buffer_format(&search->names, "build %u of job %.*s", build->definition->version,
			              SLICE_ARGS(build->definition->name));
	}
}

struct text *secret_users_warning(const struct machine *machine, struct slice name)
{
	struct search search = {.machine = machine, .secret = name};
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &search.names};
	registry_each_newest(machine->registry, look_at, &search);
	look_at_builds(&search);
	if (search.count == 0)
		return NULL;
	buffer_format(&text, "secret \"%.*s\" is still used by %s", SLICE_ARGS(name), buffer_string(&search.names));
	if (search.count > NAMES_MAX)
		buffer_format(&text, " and %zu more", search.count - NAMES_MAX);
	buffer_append_string(&text, "; new tasks and calls will wait until it is put again");
	buffer_clear(&search.names);
	json_begin_object(&json, NULL);
	json_write_slice(&json, "warning", buffer_slice(&text));
	json_end_object(&json);
	struct text *warning = text_create(buffer_slice(&search.names));
	buffer_finish(&search.names);
	buffer_finish(&text);
	return warning;
}
