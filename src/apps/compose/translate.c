/* The order of the translation, and the names of the jobs. See translate.h. */
#include "apps/compose/internal.h"

#include <ctype.h>

#define JOB_NAME_MAX 100U

struct compose_job *compose_job_of(const struct compose_project *project, const char *service)
{
	for (size_t i = 0; i < project->job_count; i++) {
		if (strcmp(project->jobs[i].service, service) == 0)
			return &project->jobs[i];
	}
	return NULL;
}

static char *underscored(struct arena *arena, const char *text)
{
	char *name = arena_string(arena, slice_of(text));
	for (char *at = name; *at != '\0'; at++)
		*at = (unsigned char)*at < 128 && isalnum((unsigned char)*at) ? *at : '_';
	return name;
}

/* Whether `name` is `stem`, an underscore and a number. */
static bool is_numbered(const char *name, const char *stem)
{
	size_t size = strlen(stem);
	return strncmp(name, stem, size) == 0 && name[size] == '_' && name[size + 1] != '\0' &&
	       name[size + 1 + strspn(name + size + 1, "0123456789")] == '\0';
}

/* A hash is appended if the name would be ambiguous. The services a-b and a_b would have the same job name, so a-b gets
 * a hash. If there is a service a, then a-1 gets one too, because a's container has that name in the network. */
static const char *job_name(struct translator *translator, const char *service)
{
	struct arena *arena = translator->arena;
	const char *project = underscored(arena, translator->project->name);
	const char *plain = underscored(arena, service);
	const char *name = compose_format(arena, "%s%s_%s", isalpha((unsigned char)project[0]) ? "" : "p", project,
	                                  plain);
	bool ambiguous = false;
	EACH (other, value_peek(translator->root, "services")) {
		const char *another = underscored(arena, other->key);
		ambiguous = ambiguous || is_numbered(plain, another) ||
		            (strcmp(plain, service) != 0 && strcmp(other->key, service) != 0 &&
		             strcmp(another, plain) == 0);
	}
	if (ambiguous)
		name = compose_format(arena, "%s_%08x", name, name_hash(service));
	return safe_name(arena, name, "_", JOB_NAME_MAX);
}

static void begin_service(struct translator *translator, struct service *service, struct value *value,
                          struct compose_job *job)
{
	const struct compose_world *world = &translator->input->world;
	service->translator = translator;
	service->value = value;
	service->job = job;
	service->extension = value_get(value, "x-clusterd");
	if (service->extension->kind == JSON_NULL)
		service->extension = value_get(value_peek(value_peek(translator->extended, "services"), value->key),
		                               "x-clusterd");
	service->image = value_parse(translator->arena, world->image(world->context, value->key), false);
	value->used = true;
	value_accept(value_get(value, "profiles")); /* Compose has applied them */
	job->service = value->key;
	job->name = job_name(translator, value->key);
	translate_type(service);
	setting_put(service, "project", "name", "%s", quote(translator->arena, translator->project->name));
	setting_put(service, "project", "service", "%s",
	            quote(translator->arena, compose_format(translator->arena, "%s%s", value->key,
	                                                    service->one_off != NULL ? " (run)" : "")));
}

static void add_one_off(struct translator *translator)
{
	const struct compose_one_off *one_off = translator->input->one_off;
	struct compose_job *job = &translator->project->one_off;
	struct value *services = value_peek(translator->root, "services");
	if (one_off == NULL || compose_job_of(translator->project, one_off->service) == NULL)
		return;
	struct service *service = &translator->services[translator->count++];
	service->one_off = one_off;
	begin_service(translator, service, value_peek(services, one_off->service), job);
	job->name = compose_format(translator->arena, "%s__run", job->name);
	if (one_off->slot > 0)
		job->name = compose_format(translator->arena, "%s%u", job->name, one_off->slot + 1);
}

/* Compose refuses cycles. In JSON from elsewhere they end the loop, and the cluster refuses them. */
static void find_depths(struct compose_project *project)
{
	bool changed = true;
	for (size_t round = 0; changed && round < project->job_count; round++) {
		changed = false;
		for (struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++) {
			for (size_t i = 0; i < job->needs.count; i++) {
				unsigned depth = compose_job_of(project, job->needs.all[i])->depth + 1;
				changed = changed || depth > job->depth;
				job->depth = depth > job->depth ? depth : job->depth;
			}
		}
	}
}

static void translate_services(struct translator *translator)
{
	struct service *services = translator->services;
	translate_secret_values(translator);
	translate_volume_names(translator);
	deployed_recall_volumes(translator);
	translate_binds(translator);
	translator->project->secret_paths = translator->secret_paths;
	for (size_t i = 0; i < translator->count; i++) {
		translate_image(&services[i]);
		translate_process(&services[i]);
		translate_networks(&services[i]);
		translate_secrets(&services[i]);
		translate_mounts(&services[i]);
	}
	translate_anchors(translator);
	for (size_t i = 0; i < translator->count; i++) {
		translate_lifecycle(&services[i]);
		settings_extend(&services[i]);
		services[i].job->files = setting_json(&services[i], "files");
		services[i].job->shared = services[i].places;
		services[i].job->constraints = compose_format(
			translator->arena, "{\"nodes\":%s,\"on\":%s,\"datacenter\":%s}",
			setting_json(&services[i], "nodes"), setting_json(&services[i], "on"),
			setting_json(&services[i], "datacenter"));
		services[i].job->settings = services[i].count > 0 ? services[i].settings : NULL;
		services[i].job->text = services[i].count > 0 ? settings_print(&services[i]) : "";
	}
	find_depths(translator->project);
	report_leftovers(translator);
}

static bool read_switch(struct translator *translator, struct value *option)
{
	bool is_set = strcmp(option->text, "true") == 0;
	if (option->kind != JSON_NULL && !is_set && strcmp(option->text, "false") != 0)
		refuse(translator, option, "it must be true or false");
	return is_set;
}

static int read_options(struct translator *translator, struct error *error)
{
	struct value *options = value_get(translator->root, "x-clusterd");
	if (options->kind != JSON_NULL && options->kind != JSON_OBJECT)
		refuse(translator, options, "it must be a mapping, such as {like_docker: true}");
	struct value *mode = value_get(options, "like_docker");
	translator->project->confirms_mode = read_switch(translator, mode);
	/* A mere refusal would not reach the commands that deploy nothing, such as `down`, which the option also changed. */
	if (strcmp(mode->text, "false") == 0)
		return error_set(
			error, ERR_INVALID,
			"x-clusterd.like_docker cannot be false, because `compose` always acts as Docker's does; "
			"remove it, and `up --dry-run` lists what changes");
	struct value *strict = value_get(options, "strict");
	if (!read_switch(translator, strict) && strcmp(strict->text, "false") == 0)
		refuse(translator, strict,
		       "every project is strict; remove this, and use `up --abandon-volume` where needed");
	return 0;
}

int compose_translate(const struct compose_input *input, struct compose_project *ret_project, struct error *error)
{
	struct compose_project *project = ret_project;
	struct translator translator = {.input = input, .project = project, .arena = &project->arena};
	*project = (struct compose_project){0};
	if (json_check(input->json, error) != 0) {
		error_prefix(error, "this is not the output of `docker compose config --format json`");
		return ERR_INVALID;
	}
	translator.root = value_parse(translator.arena, input->json, true);
	translator.extended = value_parse(translator.arena, input->extended.size > 0 ? input->extended : SLICE(""),
	                                  true);
	translator.unresolved = value_parse(
		translator.arena, json_check(input->unresolved, NULL) == 0 ? input->unresolved : SLICE(""), true);
	struct value *services = value_get(translator.root, "services");
	project->name = value_string(translator.root, "name");
	if (project->name[0] == '\0' || services->kind != JSON_OBJECT || services->count == 0)
		return error_set(error, ERR_INVALID,
		                 "the project has no name or no service; does it need a --profile?");
	if (services->count > COMPOSE_SERVICES_MAX)
		return error_set(error, ERR_LIMIT, "a project can have at most %u services", COMPOSE_SERVICES_MAX);
	if (read_options(&translator, error) != 0)
		return ERR_INVALID;
	find_omitted_creation(&translator);
	project->jobs = arena_alloc(translator.arena, services->count * sizeof *project->jobs);
	translator.services = arena_alloc(translator.arena, (services->count + 1) * sizeof *translator.services);
	EACH (value, services)
		begin_service(&translator, &translator.services[translator.count++], value,
		              &project->jobs[project->job_count++]);
	add_one_off(&translator);
	translate_services(&translator);
	return 0;
}
