/* Builds a project's images. With Docker's engine, Compose builds them. For podman, buildah and --json, the builder gets
 * the arguments from apps/compose/build.c. Docker exports an image only if the cluster has none like it. */
#include "build.h"

#include "ask.h"
#include "files.h"

#include <fcntl.h>
#include <regex.h>
#include <stdlib.h>
#include <unistd.h>

#define PROBE_MS 60000
#define NAME_PART "[[:lower:][:digit:]]+(([._]|__|-+)[[:lower:][:digit:]]+)*"

struct builder {
	struct compose *compose;
	const char *program;
	const char *kind; /* its name without a directory */
	bool by_compose;
	struct compose_words options; /* of `compose build` */
	struct compose_words saved;   /* pairs of an identity and its archive */
	struct compose_words before;  /* pairs of a service that is built and the identity that its image had */
	struct compose_words
		tags;          /* in a dry run, pairs of a tag that is built and the id of its earlier image, or "" */
	struct timespec start; /* of the first build */
};

/* The output of a program, or NULL if it has failed. */
static const char *output_of(struct compose *compose, const char *const *argv)
{
	struct buffer text = BUFFER_EMPTY;
	const struct program_call call = {.argv = argv, .output = &text, .time_limit = PROBE_MS};
	const char *output = compose_run_program(compose, call) == 0
	                             ? compose_format(&compose->arena, "%s", buffer_string(&text))
	                             : NULL;
	buffer_finish(&text);
	return output;
}

/* `docker version` fails without an engine. It may also be podman under that name. */
static int find_program(struct builder *builder)
{
	static const char *const programs[] = {"docker", "podman", "buildah"};
	const char *given = flag_value(builder->compose->arguments, "--builder");
	const char *version = NULL;
	for (size_t i = 0; i < (given != NULL ? 1 : 3) && version == NULL; i++) {
		builder->program = given != NULL ? given : programs[i];
		version = output_of(builder->compose, PROGRAM_ARGV(builder->program, "version"));
	}
	builder->kind = version != NULL && strstr(version, "Podman") != NULL && strcmp(builder->program, "docker") == 0
	                        ? "podman-docker"
	                        : basename(builder->program);
	builder->by_compose = strcmp(builder->program, "docker") == 0 && strcmp(builder->kind, "docker") == 0 &&
	                      builder->compose->program.count > 0;
	setenv("BUILDX_NO_DEFAULT_ATTESTATIONS", "1", 0);
	setenv("COMPOSE_COMPATIBILITY", "false", 1); /* it would change the images' names */
	return version != NULL || given != NULL
	               ? EXIT_DONE
	               : FAIL_WITH(EXIT_FAILED,
	                           "`build` needs docker with a running engine, podman or buildah on this machine");
}

static bool only_builds(const struct compose *compose)
{
	return compose->arguments->command->run == run_compose_build;
}

static int run_step(struct builder *builder, const char *const *argv)
{
	struct compose *compose = builder->compose;
	const struct program_call call = {.argv = argv,
	                                  .directory = builder->by_compose ? NULL : compose->stage,
	                                  .output_file = only_builds(compose) ? STDOUT_FILENO : 0,
	                                  .output_is_messages = !only_builds(compose),
	                                  .message = program_print_message};
	return compose_run_program(compose, call) == 0 ? EXIT_DONE : EXIT_FAILED;
}

static struct slice key_of(const struct compose *compose, const struct compose_job *job, const char *key)
{
	return json_get(json_get(json_get(json_trim(compose->input.json), "services"), job->service), key);
}

/* The name that Compose gives the image, and by which other builds find it. */
static const char *name_of(struct compose *compose, const struct compose_job *job)
{
	const char *image = json_keep(&compose->arena, key_of(compose, job, "image"));
	return image[0] != '\0' ? image : compose_format(&compose->arena, "%s-%s", compose->name, job->service);
}

static const char *tag_of(struct builder *builder, const struct compose_job *job)
{
	return builder->by_compose
	               ? name_of(builder->compose, job)
	               : compose_format(&builder->compose->arena, "localhost/clusterd-compose:%s", job->name);
}

/* The configuration of one of the builder's images, with its "id"; or else empty text, as always for buildah. */
static struct slice inspect_named(struct builder *builder, const char *name)
{
	const char *format = compose_format(
		&builder->compose->arena,
		"--format={\"id\": {{json .%s}}, \"architecture\": {{json .Architecture}}, "
		"\"config\": {{json .Config}}, \"rootfs\": {\"diff_ids\": {{json .RootFS.Layers}} } }",
		strcmp(builder->kind, "docker") == 0 ? "Id" : "ID");
	const char *const argv[] = {builder->program, "image", "inspect", format, name, NULL};
	const char *text = strcmp(builder->kind, "buildah") != 0 ? output_of(builder->compose, argv) : NULL;
	return text != NULL && json_check(slice_of(text), NULL) == 0 ? json_trim(slice_of(text)) : SLICE("");
}

/* The same for the job's image, if the builder is Docker's engine. */
static struct slice inspect(struct builder *builder, const struct compose_job *job)
{
	return strcmp(builder->kind, "docker") == 0 ? inspect_named(builder, tag_of(builder, job)) : SLICE("");
}

static const char *local_identity(struct builder *builder, const char *name)
{
	struct slice image = inspect_named(builder, name);
	return image.size != 0 ? compose_image_identity(&builder->compose->arena, image) : "";
}

/* BuildKit does not list the base images that it has pulled, so it is asked for an image that has only that FROM. */
static const char *identify_base(void *context, const char *name)
{
	static const char probe[] = "localhost/clusterd-compose-base";
	struct builder *builder = context;
	struct compose *compose = builder->compose;
	const char *identity = local_identity(builder, name);
	if (identity[0] == '\0' && strcmp(builder->kind, "docker") == 0) {
		char *directory = compose_format(&compose->arena, "%s/" COMPOSE_GENERATED "/base-XXXXXX",
		                                 compose->stage);
		const char *text = compose_format(&compose->arena, "FROM %s\n", name);
		name = compose_format(&compose->arena, "%s:%d", probe, getpid());
		if (mkdtemp(directory) != NULL &&
		    compose_write_file(compose_format(&compose->arena, "%s/Dockerfile", directory), text) ==
		            EXIT_DONE &&
		    output_of(compose, PROGRAM_ARGV(builder->program, "build", "--load", "--tag", name, directory)) !=
		            NULL)
			identity = local_identity(builder, name);
	}
	const char *history = output_of(compose,
	                                PROGRAM_ARGV(builder->program, "image", "history", "--no-trunc", name));
	if (strncmp(name, probe, strlen(probe)) == 0)
		output_of(compose, PROGRAM_ARGV(builder->program, "image", "rm", "--no-prune", name));
	/* ONBUILD can copy files that the Dockerfile does not name. */
	return identity[0] != '\0' && history != NULL && strstr(history, "ONBUILD") == NULL ? identity : NULL;
}

/* Docker prefers an image that it has or can pull, unless it is told to build. `convert` has no option for that, and its
 * result must not have old code. */
static bool needs_build(struct builder *builder, const struct compose_job *job)
{
	struct compose *compose = builder->compose;
	struct slice policy = key_of(compose, job, "pull_policy");
	bool may_pull = json_kind(key_of(compose, job, "image")) == JSON_STRING &&
	                (compose->has_pull_policy ? compose->pull_policy : job->pull_policy) != PULL_NEVER;
	bool pulls = may_pull &&
	             (compose->has_pull_policy ? compose->pull_policy == PULL_ALWAYS : json_is(policy, "always"));
	if (only_builds(compose) || compose_option(compose, "--build") != NULL || json_is(policy, "build"))
		return true;
	if (builder->by_compose && compose->arguments->command->run != run_compose_convert)
		return !((pulls || (may_pull && inspect(builder, job).size == 0)) &&
		         run_step(builder, PROGRAM_ARGV("docker", "pull", name_of(compose, job))) == EXIT_DONE) &&
		       inspect(builder, job).size == 0;
	if (pulls)
		fprintf(stderr, "warning: %s is built, not pulled; to run the published %s, pass --no-build\n",
		        job->service, name_of(compose, job));
	return true;
}

static void add_all(struct compose *compose, struct compose_words *words, const char *const *more)
{
	for (; more != NULL && *more != NULL; more++)
		compose_words_add(words, &compose->arena, *more);
}

/* Podman 4.3 prefers the oldest layers in its cache, so the next build would undo one with --no-cache. */
static void remove_if_untagged(struct builder *builder, struct slice image)
{
	const char *id = json_keep(&builder->compose->arena, json_get(image, "id"));
	const char *tags = output_of(builder->compose,
	                             PROGRAM_ARGV(builder->program, "image", "inspect", "--format={{.RepoTags}}", id));
	if (tags != NULL && strcmp(tags, "[]\n") == 0)
		output_of(builder->compose, PROGRAM_ARGV(builder->program, "image", "rm", id));
}

/* A builder reads a secret's variable only from its environment, while Compose also reads .env. */
static void export_secrets(struct compose *compose, const struct compose_job *job)
{
	struct slice secrets = json_get(json_trim(compose->input.json), "secrets");
	JSON_EACH (item, json_get(key_of(compose, job, "build"), "secrets")) {
		const char *source = json_keep(&compose->arena, json_get(item, "source"));
		const char *name = json_keep(&compose->arena, json_get(json_get(secrets, source), "environment"));
		struct buffer value = BUFFER_EMPTY;
		if (name[0] != '\0' && compose->input.world.variable(compose, name, &value))
			setenv(name, buffer_string(&value), 0);
		else if (name[0] != '\0')
			fprintf(stderr, "warning: %s: the build secret %s has no value, because %s is not set\n",
			        job->service, source, name);
		buffer_finish(&value);
	}
}

static int build_directly(struct builder *builder, const struct compose_job *job)
{
	struct compose *compose = builder->compose;
	struct compose_words words = {0};
	const char *name = json_keep(&compose->arena, key_of(compose, job, "image"));
	add_all(compose, &words, PROGRAM_ARGV(builder->program, "build", "--tag", tag_of(builder, job)));
	if (name[0] != '\0' && strchr(name, '@') == NULL)
		add_all(compose, &words, PROGRAM_ARGV("--tag", name));
	if (strcmp(basename(builder->program), "docker") != 0) /* the other format has no HEALTHCHECK */
		add_all(compose, &words, PROGRAM_ARGV("--format=docker", "--layers"));
	add_all(compose, &words, job->build.all);
	const char *context = words.all[--words.count];
	add_all(compose, &words, builder->options.all);
	add_all(compose, &words, PROGRAM_ARGV(context));
	for (size_t i = 0; i < job->build_ignored.count; i++)
		fprintf(stderr, "warning: services.%s.build.%s: it has an effect only when Docker Compose builds\n",
		        job->service, job->build_ignored.all[i]);
	bool renews = compose_words_have(&builder->options, "--no-cache") && strcmp(builder->kind, "docker") != 0;
	struct slice earlier = renews ? inspect_named(builder, tag_of(builder, job)) : SLICE("");
	export_secrets(compose, job);
	int code = run_step(builder, words.all);
	if (code == EXIT_DONE && earlier.size != 0)
		remove_if_untagged(builder, earlier);
	return code;
}

/* Replaces a new archive by its outline, so that it is read once, however many services have it. */
static int upload(struct context *context, const char *archive)
{
	struct file_id file;
	int code = upload_new_image(context, archive, &file);
	return code == 0 && unlink(archive) == 0 ? compose_image_fetch(context, file.hash, archive) : code;
}

static int save(struct builder *builder, const char *image, const char *archive)
{
	const char *target = compose_format(&builder->compose->arena, "docker-archive:%s", archive);
	return run_step(builder, strcmp(builder->kind, "buildah") == 0
	                                 ? PROGRAM_ARGV(builder->program, "push", image, target)
	                                 : PROGRAM_ARGV(builder->program, "save", "--output", archive, image));
}

/* With --output, Docker would wait for the disk. */
static int save_unsynced(struct builder *builder, const char *id, const char *archive)
{
	const struct program_call call = {.argv = PROGRAM_ARGV(builder->program, "save", id),
	                                  .output_file = open(archive, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)};
	if (call.output_file < 0)
		return save(builder, id, archive);
	int code = compose_run_program(builder->compose, call);
	close(call.output_file);
	return code;
}

static bool has_image_of(const struct compose *compose, const struct compose_job *job, const struct compose_job *maker)
{
	return compose_is_selected(compose, job) && job->image == NULL && maker->build.count > 0 &&
	       strcmp(job->archive, maker->archive) == 0;
}

/* The outline of the image in the cluster that stands for the builder's, or NULL. */
static const char *find_in_cluster(struct builder *builder, const struct compose_job *job, const char *identity)
{
	const char *before = compose_pair_value(&builder->before, job->service);
	const struct compose_build build = {
		.job = job,
		.identity = identity,
		.has_run = before != NULL,
		.is_new = before != NULL && strcmp(before, local_identity(builder, tag_of(builder, job))) != 0,
		.start = builder->start,
		.identify_base = identify_base,
		.context = builder,
	};
	return compose_build_find(builder->compose, &build);
}

/* `convert --dir` keeps its stage, so that needs whole archives. */
static int stage_image(struct builder *builder, const struct compose_job *job)
{
	struct compose *compose = builder->compose;
	struct arena *arena = &compose->arena;
	const char *archive = compose_format(arena, "%s/" COMPOSE_GENERATED "/%s", compose->stage, job->archive);
	struct slice image = inspect(builder, job);
	const char *id = json_keep(arena, json_get(image, "id"));
	if (image.size == 0 && save(builder, tag_of(builder, job), archive) != EXIT_DONE)
		return EXIT_FAILED;
	if (image.size == 0 && (image = compose_image_read(arena, archive)).size == 0)
		return error_set(&compose->context->error, ERR_INVALID, "its archive has no configuration");
	for (size_t i = 0; i < compose->project.job_count; i++) {
		const struct compose_job *user = &compose->project.jobs[i];
		if (has_image_of(compose, user, job))
			add_all(compose, &compose->descriptions,
			        PROGRAM_ARGV(arena_string(arena, slice_of(user->service)),
			                     arena_string(arena, json_get(image, "config"))));
	}
	const char *identity = compose_image_identity(arena, image);
	const char *same = compose->keeps_stage ? NULL : find_in_cluster(builder, job, identity);
	if (same != NULL || (same = compose_pair_value(&builder->saved, identity)) != NULL) {
		unlink(archive);
		return link(same, archive) == 0
		               ? 0
		               : error_set(&compose->context->error, ERR_IO, "cannot create %s", archive);
	}
	add_all(compose, &builder->saved, PROGRAM_ARGV(identity, archive));
	if (compose->dry_run)
		compose_words_add(&compose->planned_images, arena, arena_string(arena, slice_of(job->service)));
	fprintf(stderr, "%s: exporting a new image\n", job->service);
	int code = id[0] != '\0' ? save_unsynced(builder, id, archive) : EXIT_DONE;
	return code == EXIT_DONE && !compose->keeps_stage && !compose->dry_run ? upload(compose->context, archive)
	                                                                       : code;
}

/* By Docker's grammar. Compose derives a name that breaks it from a service such as `Web`, or a project such as `shop_`. */
static bool is_tag(const char *name)
{
	regex_t grammar;
	if (regcomp(&grammar, "^([^/]+/)?" NAME_PART "(/" NAME_PART ")*(:[[:alnum:]_][[:alnum:]_.-]*)?$",
	            REG_EXTENDED) != 0)
		return true;
	bool matches = regexec(&grammar, name, 0, NULL, 0) == 0;
	regfree(&grammar);
	return matches;
}

/* A dry run of a trivial project fails only if Compose refuses this machine's buildx. */
static bool compose_can_build(struct compose *compose)
{
	struct compose_words words = {0};
	add_all(compose, &words, compose->program.all);
	add_all(compose, &words, PROGRAM_ARGV("--dry-run", "--project-name", "probe", "--file", "-", "build"));
	const struct program_call call = {
		.argv = words.all,
		.time_limit = PROBE_MS,
		.input = SLICE("services: {probe: {build: {dockerfile_inline: FROM scratch}}}\n")};
	return program_run(&call, &(struct error){0}) == 0;
}

static void remember_tag(struct builder *builder, const char *tag)
{
	const char *id = json_keep(&builder->compose->arena, json_get(inspect_named(builder, tag), "id"));
	compose_add_pair(builder->compose, &builder->tags, tag, id);
}

/* The next `up` would take an image that a dry run has built for one that the user has built, and deploy it. A tag whose
 * earlier image is gone is removed, so that `up` builds it again. */
static void restore_tags(struct builder *builder)
{
	for (size_t i = builder->tags.count; i > 0; i -= 2) {
		const char *tag = builder->tags.all[i - 2];
		const char *id = builder->tags.all[i - 1];
		if (id[0] == '\0' ||
		    output_of(builder->compose, PROGRAM_ARGV(builder->program, "tag", id, tag)) == NULL)
			output_of(builder->compose, PROGRAM_ARGV(builder->program, "image", "rm", "--no-prune", tag));
	}
}

static int build_batch(struct builder *builder, const struct compose_job **jobs, size_t count)
{
	struct compose *compose = builder->compose;
	struct compose_words words = compose_command(compose, NULL, "build");
	int code = builder->program == NULL ? find_program(builder) : EXIT_DONE;
	if (code != EXIT_DONE)
		return code;
	add_all(compose, &words, builder->options.all);
	const char *cause = compose->context->error.text;
	size_t first = words.count;
	bool has_valid_names = true;
	for (size_t i = 0; i < count; i++) {
		bool builds = needs_build(builder, jobs[i]);
		has_valid_names = has_valid_names && (!builds || is_tag(name_of(compose, jobs[i])));
		if (builds)
			compose_words_add(&words, &compose->arena, jobs[i]->service);
		if (builds && !only_builds(compose))
			add_all(compose, &builder->before,
			        PROGRAM_ARGV(jobs[i]->service, local_identity(builder, tag_of(builder, jobs[i]))));
		if (builds && compose->dry_run)
			remember_tag(builder, tag_of(builder, jobs[i]));
		if (!only_builds(compose))
			fprintf(stderr,
			        builds ? "%s: building with %s\n" : "%s: %s has its image; --build builds it again\n",
			        jobs[i]->service, builder->program);
	}
	if (builder->by_compose && words.count > first && (code = run_step(builder, words.all)) != EXIT_DONE &&
	    (!has_valid_names || !compose_can_build(compose))) {
		fprintf(stderr, "warning: Compose cannot use this buildx or name, so `docker build` takes its place\n");
		builder->by_compose = false;
		code = EXIT_DONE;
	}
	for (size_t i = 0; i < count && code == EXIT_DONE; i++) {
		code = builder->by_compose ? EXIT_DONE : build_directly(builder, jobs[i]);
		if (code == EXIT_DONE && !only_builds(compose))
			code = stage_image(builder, jobs[i]);
	}
	return code == EXIT_DONE ? code
	                         : FAIL_WITH(EXIT_FAILED, "a build has failed, and nothing has changed: %s", cause);
}

/* Compose runs the builds of one command at the same time. But a service may be built FROM the image of one that it
 * depends on, and two different builds may have one name. */
static bool must_follow(struct compose *compose, const struct compose_job *job, const struct compose_job *earlier)
{
	return strcmp(name_of(compose, job), name_of(compose, earlier)) == 0 ||
	       (job->depth > earlier->depth &&
	        !slice_equal(key_of(compose, job, "build"), key_of(compose, earlier, "build")));
}

static int build_selected(struct builder *builder)
{
	struct compose *compose = builder->compose;
	const size_t total = compose->project.job_count;
	const struct compose_job **batch = arena_alloc(&compose->arena, (total + 1) * sizeof(void *));
	size_t count = 0;
	for (size_t i = 0; total > 0 && i < total * (total + 1); i++) { /* each job at each depth */
		const struct compose_job *job = &compose->project.jobs[i % total];
		bool is_needed = false;
		bool waits = false;
		for (size_t k = 0; k < total && job->depth == i / total; k++)
			is_needed = is_needed || has_image_of(compose, &compose->project.jobs[k], job);
		for (size_t k = 0; k < count && is_needed; k++)
			waits = waits ||
			        (must_follow(compose, job, batch[k]) && compose_option(compose, "--print") == NULL);
		if (waits && build_batch(builder, batch, count) != EXIT_DONE)
			return EXIT_FAILED;
		count = waits ? 0 : count;
		if (is_needed)
			batch[count++] = job;
	}
	if (count == 0 && only_builds(compose))
		fprintf(stderr, "warning: no service has a `build`\n");
	return count > 0 ? build_batch(builder, batch, count) : EXIT_DONE;
}

int compose_build_images(struct compose *compose)
{
	struct builder builder = {.compose = compose};
	clock_gettime(CLOCK_REALTIME_COARSE, &builder.start); /* the clock of files */
	int code = build_selected(&builder);
	restore_tags(&builder);
	return code;
}

/* In the command's table, the options after --with-dependencies are for the builder. */
static int build(struct compose *compose)
{
	const struct arguments *arguments = compose->arguments;
	const struct flag *flags = arguments->command->flags;
	struct builder builder = {.compose = compose};
	for (const struct given_flag *each = arguments->given; each < arguments->given + arguments->given_count;
	     each++) {
		if (each->flag > flags + flag_index(flags, "--with-dependencies") && each->flag < flags + FLAGS_MAX)
			add_all(compose, &builder.options,
			        PROGRAM_ARGV(each->flag->name, each->flag->argument != NULL ? each->value : NULL));
	}
	int code = compose_select(compose, arguments->values, arguments->value_count);
	if (arguments->value_count > 0 && !flag_given(arguments, "--with-dependencies"))
		compose->selected = compose->named;
	for (size_t i = 0; i < compose->selected.count && code == EXIT_DONE; i++) {
		const struct compose_job *job = compose_job_of(&compose->project, compose->selected.all[i]);
		if (job->build.count == 0 && json_kind(key_of(compose, job, "build")) == JSON_OBJECT)
			code = FAIL_WITH(EXIT_FAILED, "services.%s.build: its Dockerfile does not exist", job->service);
	}
	return code == EXIT_DONE && (code = compose_stage(compose, NULL)) == EXIT_DONE ? build_selected(&builder)
	                                                                               : code;
}
COMPOSE_HANDLER(build)
