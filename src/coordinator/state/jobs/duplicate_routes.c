/* See duplicate_routes.h. */
#include "coordinator/state/jobs/duplicate_routes.h"

#include "workflow/route.h"

struct own_route {
	UT_hash_handle hh;
};

static const char *normal_form(const struct job_target *route, struct arena *arena)
{
	struct buffer text = BUFFER_EMPTY;
	struct buffer path = BUFFER_EMPTY;
	route_normal_host(route->host, &text);
	route_normal_path(route->path, true, &path);
	buffer_append_slice(&text, buffer_slice(&path));
	const char *form = arena_string(arena, buffer_slice(&text));
	buffer_finish(&path);
	buffer_finish(&text);
	return form;
}

void routes_warn_of_duplicates(const struct machine *machine, const struct job *job, struct buffer *warnings)
{
	struct arena arena = {0};
	struct own_route *routes = NULL;
	struct own_route *route;
	for (uint32_t i = 0; i < job->definition->job->route_count; i++) {
		const char *form = normal_form(&job->definition->job->routes[i], &arena);
		route = arena_alloc(&arena, sizeof *route);
		HASH_ADD_KEYPTR(hh, routes, form, strlen(form), route);
	}
	for (const struct job *other = machine_jobs(machine); routes != NULL && other != NULL; other = other->hh.next) {
		const struct job *older = other->id < job->id ? other : job;
		route = NULL;
		if (other == job || other->state == JOB_STOPPING)
			continue;
		for (uint32_t i = 0; i < other->definition->job->route_count && route == NULL; i++) {
			const char *form = normal_form(&other->definition->job->routes[i], &arena);
			HASH_FIND_STR(routes, form, route);
		}
		if (route != NULL)
			buffer_format(
				warnings,
				"warning: the route %s of job %.*s is not served, because the older job %.*s has it\n",
				(const char *)route->hh.key, SLICE_ARGS((older == job ? other : job)->definition->name),
				SLICE_ARGS(older->definition->name));
	}
	HASH_CLEAR(hh, routes);
	arena_finish(&arena);
}
