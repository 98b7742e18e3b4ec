/* Translates `image` and `build`. The arguments of a build are those that docker, podman and buildah have in common. */
#include "apps/compose/internal.h"

static void add_option(struct service *service, const char *option, const char *value)
{
	struct arena *arena = service->translator->arena;
	if (value[0] != '\0')
		compose_words_add(&service->job->build, arena, compose_format(arena, "%s=%s", option, value));
}

/* The value is a mapping or a list. */
static void add_options(struct service *service, const char *option, struct value *values)
{
	value_accept(values);
	EACH (item, values) {
		if (item->kind != JSON_NULL)
			add_option(service, option,
			           compose_format(service->translator->arena, "%s%s%s", item->key,
			                          item->key[0] != '\0' ? "=" : "", item->text));
	}
}

static void add_secrets(struct service *service, struct value *secrets)
{
	struct translator *translator = service->translator;
	EACH (item, secrets) {
		const char *source = value_string(item, "source");
		const char *target = value_string(item, "target");
		struct value *secret = value_peek(value_peek(translator->root, "secrets"), source);
		const char *file = value_string(secret, "file");
		add_option(service, "--secret",
		           compose_format(translator->arena, "id=%s,%s=%s", target[0] != '\0' ? target : source,
		                          file[0] != '\0' ? "src" : "env",
		                          file[0] != '\0' ? path_clean(translator, file)
		                                          : value_string(secret, "environment")));
	}
}

static bool is_remote(const char *context)
{
	return strstr(context, "://") != NULL || strncmp(context, "git@", 4) == 0;
}

static const char *context_of(struct translator *translator, struct value *build)
{
	const char *context = value_string(build, "context");
	return is_remote(context) ? context : path_clean(translator, context);
}

static const char *recipe_of(struct translator *translator, struct value *build)
{
	const char *context = context_of(translator, build);
	const char *name = value_string(build, "dockerfile");
	name = name[0] != '\0' ? name : "Dockerfile";
	return name[0] == '/' || is_remote(context) ? name : compose_format(translator->arena, "%s/%s", context, name);
}

/* A file that is copied out of its repository often keeps a `build` beside the published `image`. */
static bool is_built(struct translator *translator, struct value *service)
{
	const struct compose_world *world = &translator->input->world;
	struct value *build = value_peek(service, "build");
	if (build->kind != JSON_OBJECT || value_is_empty(value_peek(service, "image")))
		return build->kind == JSON_OBJECT;
	return !translator->input->no_build &&
	       (is_remote(value_string(build, "context")) || value_string(build, "dockerfile_inline")[0] != '\0' ||
	        world->inspect(world->context, recipe_of(translator, build)) != PATH_MISSING);
}

static void describe_build(struct service *service, struct value *build)
{
	struct translator *translator = service->translator;
	struct compose_words *words = &service->job->build;
	const char *recipe = value_string(build, "dockerfile_inline");
	const char *path = recipe_of(translator, build);
	add_option(service, "--file",
	           recipe[0] != '\0'
	                   ? file_generate(translator, (struct compose_file){.name = "Dockerfile", .content = recipe})
	                   : path);
	add_option(service, "--target", value_string(build, "target"));
	add_option(service, "--network", value_string(build, "network"));
	add_option(service, "--shm-size", value_string(build, "shm_size"));
	add_options(service, "--build-arg", value_get(build, "args"));
	add_options(service, "--label", value_get(build, "labels"));
	add_options(service, "--ssh", value_get(build, "ssh"));
	add_options(service, "--build-context", value_get(build, "additional_contexts"));
	add_secrets(service, value_get(build, "secrets"));
	if (value_get(build, "no_cache")->kind == JSON_TRUE)
		compose_words_add(words, translator->arena, "--no-cache");
	if (value_get(build, "pull")->kind == JSON_TRUE)
		compose_words_add(words, translator->arena, "--pull");
	if (strncmp(value_peek(service->value, "platform")->text, "linux/", 6) == 0)
		add_option(service, "--platform", value_string(service->value, "platform"));
	compose_words_add(words, translator->arena, context_of(translator, build));
	EACH (item, build) {
		if (!item->used && !value_is_empty(item) && strncmp(item->key, "x-", 2) != 0)
			compose_words_add(&service->job->build_ignored, translator->arena, item->key);
	}
	value_accept(build);
}

/* The service whose `build` makes the image of this one, or NULL. */
static const struct service *builder_of(const struct service *service, const char *image)
{
	struct translator *translator = service->translator;
	bool own = is_built(translator, service->value);
	for (const struct service *other = translator->services; other < translator->services + translator->count;
	     other++) {
		if (own ? other->value == service->value
		        : image[0] != '\0' && strcmp(value_peek(other->value, "image")->text, image) == 0 &&
		                    is_built(translator, other->value))
			return other;
	}
	return NULL;
}

/* The other policies are left for a warning. */
static void translate_pull_policy(struct service *service, bool builds)
{
	const char *policy = value_peek(service->value, "pull_policy")->text;
	bool never = strcmp(policy, "never") == 0;
	bool missing = strcmp(policy, "missing") == 0 || strcmp(policy, "if_not_present") == 0;
	if (never || missing || strcmp(policy, "always") == 0 || (builds && strcmp(policy, "build") == 0))
		value_get(service->value, "pull_policy");
	service->job->pull_policy = never ? PULL_NEVER : missing || policy[0] == '\0' ? PULL_MISSING : PULL_ALWAYS;
}

void translate_image(struct service *service)
{
	struct translator *translator = service->translator;
	struct compose_job *job = service->job;
	struct value *build = value_get(service->value, "build");
	struct value *platform = value_peek(service->value, "platform");
	const char *image = value_string(service->value, "image");
	const struct service *builder = builder_of(service, image);
	if (platform->text[0] != '\0' && strncmp(platform->text, "linux", 5) != 0)
		refuse(translator, platform, "only Linux images can run; use an image for Linux");
	if (builder == NULL && image[0] == '\0')
		refuse(translator, service->value, "it needs an `image` or a `build`");
	if (builder == NULL && build->kind == JSON_OBJECT && !translator->input->no_build)
		warn(translator, build, "%s does not exist, so `image` is pulled instead",
		     recipe_of(translator, build));
	translate_pull_policy(service, builder != NULL);
	if (builder == NULL) {
		value_accept(build);
		job->image = image;
		job->image_secret = value_peek(service->extension, "image_secret")->text;
		setting_set(service, "image", "%s", quote(translator->arena, image));
		return;
	}
	if (builder == service && translator->input->no_build)
		refuse(translator, build, "with --no-build, the service needs an `image`");
	if (builder == service)
		describe_build(service, build);
	job->archive = compose_format(translator->arena, "%s.tar", builder->job->name);
	setting_set(service, "image", "\"docker-archive:" COMPOSE_GENERATED "/%s\"", job->archive);
}
