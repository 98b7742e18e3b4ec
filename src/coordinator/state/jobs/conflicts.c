/* See conflicts.h. */
#include "coordinator/state/jobs/conflicts.h"

#include "catalog/tables/jobs/job_history.h"
#include "catalog/tables/jobs/projects.h"
#include "catalog/tables/jobs/services.h"
#include "coordinator/state/internal.h"
#include "coordinator/state/owners.h"
#include "overlay/names.h"
#include "workflow/jobs/route.h"

#define NEW_JOB UINT64_MAX /* This stands for the id of a job that has none yet. */

/* A claim stands for a job as it will be after the change, for one of its routes, or for one of its names in a network. */
struct claim {
	const struct definition *definition;
	uint64_t id;
	bool changes;
	struct slice network, name;
	UT_hash_handle hh;
};

/* Each table has the claims of the changing jobs first. */
struct survey {
	struct arena arena;
	struct buffer key;
	struct claim *jobs, *routes, *names;
	struct buffer *warnings;
	bool hides_foreign_jobs;
};

static struct claim *find(const struct survey *survey, struct claim *table)
{
	struct claim *found;
	HASH_FIND(hh, table, survey->key.data, survey->key.size, found);
	return found;
}

/* Returns the earlier claim to the survey's key, if there is one. Otherwise this one gets it. */
static struct claim *add(struct survey *survey, struct claim **table, struct claim claim)
{
	struct claim *earlier = find(survey, *table);
	if (earlier == NULL) {
		struct claim *kept = memcpy(arena_alloc(&survey->arena, sizeof claim), &claim, sizeof claim);
		const char *key = arena_string(&survey->arena, buffer_slice(&survey->key));
		HASH_ADD_KEYPTR(hh, *table, key, survey->key.size, kept);
	}
	return earlier;
}

static void add_route(struct survey *survey, const struct claim *job, const struct job_target *route)
{
	struct buffer path = BUFFER_EMPTY;
	buffer_clear(&survey->key);
	route_normal_host(route->host, &survey->key);
	route_normal_path(route->path, true, &path);
	buffer_append_string(&survey->key, buffer_string(&path));
	buffer_finish(&path);
	const struct claim *other = add(survey, &survey->routes, *job);
	if (other == NULL || !other->changes || other->definition == job->definition)
		return;
	/* Only release 0.11 lets jobs of two namespaces run with the same host. */
	if (survey->hides_foreign_jobs && !names_share_namespace(job->definition->name, other->definition->name))
		return;
	const struct claim *older = job->id < other->id ? job : other;
	buffer_format(survey->warnings,
	              older->id == NEW_JOB
	                      ? "warning: the route %s of job %.*s is also that of %.*s; the first to start is served\n"
	                      : "warning: the route %s of job %.*s is not served, because the older job %.*s has it\n",
	              buffer_string(&survey->key), SLICE_ARGS((older == job ? other : job)->definition->name),
	              SLICE_ARGS(older->definition->name));
}

static bool host_covers(struct slice pattern, struct slice host)
{
	size_t size = pattern.size - 1;
	return slice_equal(pattern, host) || (pattern.data[0] == '*' && host.size > size &&
	                                      memcmp(host.data + host.size - size, pattern.data + 1, size) == 0);
}

/* A route without a host serves only the hosts that no route names, so it overlaps none. */
static bool hosts_overlap(struct slice one, struct slice other)
{
	struct buffer left = BUFFER_EMPTY, right = BUFFER_EMPTY;
	route_normal_host(one, &left);
	route_normal_host(other, &right);
	bool overlap = left.size != 0 && right.size != 0 &&
	               (host_covers(buffer_slice(&left), buffer_slice(&right)) ||
	                host_covers(buffer_slice(&right), buffer_slice(&left)));
	buffer_finish(&left);
	buffer_finish(&right);
	return overlap;
}

/* In this function and the next, `job` may be NULL. */
static bool has_host(const struct definition *job, struct slice host)
{
	for (uint32_t i = 0; job != NULL && job->kind == DEFINITION_JOB && i < job->job->route_count; i++) {
		if (hosts_overlap(host, job->job->routes[i].host))
			return true;
	}
	return false;
}

static bool has_route_for(const struct definition *job, struct slice host)
{
	for (uint32_t i = 0; job != NULL && job->kind == DEFINITION_JOB && i < job->job->route_count; i++) {
		if (slice_equal(host, job->job->routes[i].host))
			return true;
	}
	return false;
}

/* Returns the version that a job runs, or that `start` would run. The result is NULL if the job no longer exists: its project
 * has removed it, or it has no project and has expired. `ret_next` gets the version that its project wants, or NULL.
 * A catalog that fails stops the node after this command. */
static const struct definition *kept_version(const struct machine *machine, struct slice name,
                                             const struct definition **ret_next)
{
	const struct definition *newest = registry_find(machine->registry, name, 0);
	const struct job *active = machine_job_named(machine, name);
	struct project_service service = {0};
	struct catalog_job_outcome ended = {0};
	struct catalog_job_run run = {0};
	catalog_project_service_read(machine->catalog, name, &service);
	*ret_next = service.target != 0 ? registry_find(machine->registry, name, service.target) : NULL;
	if (service.target != 0)
		run.version = service.version;
	else if (newest != NULL && !newest->pruned && owner_of_name(machine, name).kind != OWNED_BY_COMPOSE &&
	         catalog_job_newest(machine->catalog, name, &ended) == 0)
		catalog_job_run_read(machine->catalog, ended.id, &run);
	buffer_finish(&run.name);
	buffer_finish(&run.args);
	if (active != NULL)
		return active->definition;
	return run.version != 0 ? registry_find(machine->registry, name, run.version) : NULL;
}

struct host_search {
	const struct machine *machine;
	struct slice job, host;
	bool is_taken;
};

/* The catalog is asked only about a job that has the host in some version. */
static void search_job(void *context, const struct definition *newest)
{
	struct host_search *search = context;
	if (search->is_taken || names_share_namespace(newest->name, search->job))
		return;
	const struct definition *any = registry_find(search->machine->registry, newest->name, 1), *next;
	while (any != NULL && !has_host(any, search->host))
		any = any->newer;
	search->is_taken = any != NULL && (has_host(kept_version(search->machine, newest->name, &next), search->host) ||
	                                   has_host(next, search->host));
}

static bool is_taken(const struct machine *machine, struct slice name, struct slice host)
{
	struct host_search search = {machine, name, host, false};
	const struct definition *next;
	for (const struct job *job = machine_jobs(machine); job != NULL; job = job->hh.next) {
		if (job->state != JOB_STOPPING && !names_share_namespace(job->definition->name, name) &&
		    has_host(job->definition, host))
			return true;
	}
	if (machine->version >= FEATURE_KEPT_HOSTS)
		registry_each_newest(machine->registry, search_job, &search);
	/* Release 0.11 let a job take the host of a stopped job. Both then keep it, and either can run while the other does not. */
	return search.is_taken && !has_route_for(kept_version(machine, name, &next), host);
}

/* The refusal names no foreign job, because the caller may be confined. The view `route` would lack the stopped ones. */
#define FIND_HOLDER                                                                                                 \
	", or let an administrator find its job: clusterctl --namespace '' sql \"SELECT name, version, value FROM " \
	"job_setting WHERE setting GLOB 'route*.host'\""

int routes_check_hosts(const struct machine *machine, const struct definition *definition, struct error *error)
{
	for (uint32_t i = 0; i < definition->job->route_count; i++) {
		struct slice host = definition->job->routes[i].host;
		if (is_taken(machine, definition->name, host))
			return error_set(error, ERR_CONFLICT,
			                 "the host %.*s of job %.*s overlaps a route of another namespace; "
			                 "choose another host%s",
			                 SLICE_ARGS(host), SLICE_ARGS(definition->name),
			                 machine->version >= FEATURE_KEPT_HOSTS ? FIND_HOLDER : "");
	}
	return 0;
}

/* With an empty `job`, the key is that of the first job which has the name. */
static void set_name_key(struct survey *survey, struct slice job, struct slice network, struct slice name)
{
	buffer_clear(&survey->key);
	buffer_format(&survey->key, "%.*s %.*s ", SLICE_ARGS(job), SLICE_ARGS(network));
	for (size_t i = 0; i < name.size; i++)
		buffer_append_char(&survey->key, names_fold(name.data[i]));
}

static void add_names(struct survey *survey, struct claim claim, const struct slice *names, uint32_t count)
{
	for (uint32_t i = 0; i < 2 * count; i++) {
		claim.name = names[i / 2];
		set_name_key(survey, i % 2 ? claim.definition->name : SLICE(""), claim.network, claim.name);
		add(survey, &survey->names, claim);
	}
}

static void add_job(struct survey *survey, struct claim job, bool stops)
{
	const struct job_settings *settings = job.definition->job;
	buffer_clear(&survey->key);
	buffer_append_slice(&survey->key, job.definition->name);
	if (add(survey, &survey->jobs, job) != NULL || stops)
		return;
	for (uint32_t i = 0; i < settings->route_count; i++)
		add_route(survey, &job, &settings->routes[i]);
	for (uint32_t i = 0; i < settings->networks.count; i++) {
		job.network = settings->networks.all[i].name;
		add_names(survey, job, (struct slice[]){name_short(job.definition->name)}, 1);
		add_names(survey, job, settings->networks.aliases, settings->networks.alias_count);
		add_names(survey, job, settings->networks.all[i].aliases, settings->networks.all[i].alias_count);
	}
}

/* Whether another of the client's networks has this name for another job. A job is not warned of its own names. */
static bool warn_of_name(struct survey *survey, const struct definition *client, const struct claim *one)
{
	const struct job_networks *networks = &client->job->networks;
	set_name_key(survey, client->name, one->network, name_short(client->name));
	if (one->definition == client || find(survey, survey->names) == NULL)
		return false;
	for (uint32_t i = 0; i < networks->count; i++) {
		set_name_key(survey, SLICE(""), networks->all[i].name, one->name);
		const struct claim *other = find(survey, survey->names);
		if (other == NULL || other->definition == client)
			continue;
		const struct claim *first = slice_compare(one->network, other->network) < 0 ? one : other;
		const struct claim *hidden = first == one ? other : one;
		set_name_key(survey, hidden->definition->name, first->network, one->name);
		if (find(survey, survey->names) != NULL)
			continue;
		buffer_format(
			survey->warnings,
			"warning: for job %.*s, the name %.*s leads to job %.*s in the network %.*s; for job %.*s, "
			"it must use %.*s.%.*s\n",
			SLICE_ARGS(client->name), SLICE_ARGS(hidden->name), SLICE_ARGS(first->definition->name),
			SLICE_ARGS(first->network), SLICE_ARGS(hidden->definition->name), SLICE_ARGS(hidden->name),
			SLICE_ARGS(hidden->network));
		return true;
	}
	return false;
}

/* Returns the id by which the job's routes count as older. A catalog that fails stops the node after this command. */
static uint64_t order_of(const struct machine *machine, const struct definition *definition, uint64_t id)
{
	if (id != 0 && definition->job->route_count > 0)
		catalog_route_order(machine->catalog, definition->name, id, &id);
	return id != 0 ? id : NEW_JOB;
}

void jobs_warn_of_conflicts(const struct machine *machine, const struct job_intent *intents, size_t count,
                            struct buffer *warnings)
{
	struct survey survey = {.warnings = warnings, .hides_foreign_jobs = machine->version >= FEATURE_HIDDEN_JOBS};
	for (size_t i = 0; i < count; i++) {
		const struct job *job = machine_job_named(machine, intents[i].definition->name);
		uint64_t id = order_of(machine, intents[i].definition, job != NULL ? job->id : intents[i].continued);
		add_job(&survey, (struct claim){.definition = intents[i].definition, .id = id, .changes = true},
		        intents[i].stops);
	}
	bool has_claims = survey.routes != NULL || survey.names != NULL;
	for (const struct job *job = machine_jobs(machine); has_claims && job != NULL; job = job->hh.next) {
		if (job->state != JOB_STOPPING)
			add_job(&survey,
			        (struct claim){.definition = job->definition,
			                       .id = order_of(machine, job->definition, job->id)},
			        false);
	}
	for (const struct claim *client = survey.jobs; client != NULL; client = client->hh.next) {
		const struct claim *one = client->definition->job->networks.count > 1 ? survey.names : NULL;
		while (one != NULL && (client->changes || one->changes) &&
		       !warn_of_name(&survey, client->definition, one))
			one = one->hh.next;
	}
	HASH_CLEAR(hh, survey.jobs);
	HASH_CLEAR(hh, survey.routes);
	HASH_CLEAR(hh, survey.names);
	buffer_finish(&survey.key);
	arena_finish(&survey.arena);
}
