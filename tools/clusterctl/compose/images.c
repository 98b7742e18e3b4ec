/* Finds the volumes, health check and user of each image. The leader is asked about an image in a registry,
 * because its mirrors and credentials are the ones that count. */
#include "build.h"
#include "storage.h"

#include "ask.h"

#include "queries/workflows.h"

#include <stdlib.h>

#define REGISTRY_TIMEOUT_MS 120000
#define ENGINE_TIMEOUT_MS 3000

int compose_read_pull_option(struct compose *compose)
{
	static const char *const names[] = {
		[PULL_ALWAYS] = "always", [PULL_MISSING] = "missing", [PULL_NEVER] = "never"};
	const char *word = flag_value(compose->arguments, "--pull");
	for (size_t i = 0; word != NULL && i < sizeof names / sizeof *names; i++) {
		compose->has_pull_policy |= strcmp(word, names[i]) == 0;
		compose->pull_policy = strcmp(word, names[i]) == 0 ? (enum pull_policy)i : compose->pull_policy;
	}
	if (word == NULL || compose->has_pull_policy || strcmp(word, "policy") == 0)
		return EXIT_DONE;
	return FAIL_WITH(EXIT_USAGE, "--pull takes always, missing or never");
}

/* A registration has one digest for each name, so of the services with this image, the one that pulls most decides.
 * If none of the selected ones runs, the digest that the project's other services have counts too. */
static int add_policy(struct compose *compose, Clusterd__Wire__DescribeImage *body)
{
	const struct compose_project *project = &compose->project;
	const char *running = NULL;
	int code = EXIT_DONE;
	body->dry_run = compose->dry_run;
	body->policy = PULL_NEVER;
	body->jobs = arena_alloc(&compose->arena, project->job_count * sizeof *body->jobs);
	for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++) {
		if (job->image == NULL || strcmp(job->image, body->name) != 0 || !compose_is_selected(compose, job))
			continue;
		body->jobs[body->n_jobs++] = unconst(job->name);
		body->policy = job->pull_policy < body->policy ? job->pull_policy : body->policy;
		if (code == EXIT_DONE && running == NULL)
			code = compose_find_running(compose, job, &running);
	}
	if (compose->has_pull_policy)
		body->policy = compose->pull_policy;
	else if (compose->input.one_off != NULL && body->policy == PULL_ALWAYS)
		body->policy = PULL_MISSING;
	body->pull = compose->input.one_off != NULL || compose->arguments->command->run == run_compose_pull;
	for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++) {
		if (running == NULL && body->policy != PULL_ALWAYS && job->image != NULL &&
		    strcmp(job->image, body->name) == 0 && !compose_is_selected(compose, job))
			body->jobs[body->n_jobs++] = unconst(job->name);
	}
	return code;
}

/* The jobs get the digest that was described, so a tag is looked up once. */
static void add_pin(struct compose *compose, const char *image, struct slice description)
{
	struct slice digest;
	if (json_kind(description) != JSON_OBJECT || !json_member(description, SLICE("Digest"), &digest) ||
	    json_kind(digest) != JSON_STRING)
		return;
	compose_add_pair(compose, &compose->pins, image,
	                 arena_string(&compose->arena, (struct slice){digest.data + 1, digest.size - 2}));
}

static int describe_pulled(struct compose *compose, const struct compose_job *job, const char **ret_description)
{
	Clusterd__Wire__DescribeImage body = {.name = unconst(job->image), .secret = unconst(job->image_secret)};
	struct context *context = compose->context;
	struct reply reply;
	for (size_t i = 0; i < compose->descriptions.count; i += 2) {
		const char *image = compose_job_of(&compose->project, compose->descriptions.all[i])->image;
		if (image != NULL && strcmp(image, job->image) == 0) {
			*ret_description = compose->descriptions.all[i + 1];
			return EXIT_DONE;
		}
	}
	int code = add_policy(compose, &body);
	if (code != EXIT_DONE)
		return code;
	code = try_ask_within(context, timeout_or(context, REGISTRY_TIMEOUT_MS), REQUEST_WITH(describe_image, &body),
	                      &reply);
	if (code != 0) {
		const char *text = client_whole_text(context->client, &context->error);
		const char *remedy = arena_string(&compose->arena, slice_of(text + strcspn(text, "\n")));
		context->error.text[strcspn(context->error.text, "\n")] = '\0';
		error_prefix(&context->error, "services.%s.image", job->service);
		code = report(context);
		if (remedy[0] != '\0')
			fprintf(stderr, "%s\n", remedy + 1);
		fprintf(stderr,
		        "The nodes pull images themselves. Push one that only your Docker has, or use `build`.\n");
		return code;
	}
	*ret_description = json_check(reply.payload, NULL) == 0 ? arena_string(&compose->arena, reply.payload) : "{}";
	add_pin(compose, job->image, slice_of(*ret_description));
	reply_finish(&reply);
	return EXIT_DONE;
}

/* Docker would run the image that its engine has under that name, such as one from `docker build -t`. */
static void warn_of_local_images(struct compose *compose)
{
	struct buffer output = BUFFER_EMPTY;
	for (size_t i = 0; i < compose->pins.count && compose->program.count > 0; i += 2) {
		const char *const argv[] = {
			"docker", "image", "inspect", "--format={{.RepoDigests}}", "--", compose->pins.all[i], NULL};
		const struct program_call call = {.argv = argv, .output = &output, .time_limit = ENGINE_TIMEOUT_MS};
		buffer_clear(&output);
		if (compose_run_program(compose, call) == 0 &&
		    strstr(buffer_string(&output), compose->pins.all[i + 1]) == NULL)
			fprintf(stderr,
			        "warning: Docker on this machine has another image %s, but the cluster runs that of "
			        "the "
			        "registry; to run yours, push it, or give the service a `build`\n",
			        compose->pins.all[i]);
	}
	buffer_finish(&output);
}

/* --force-recreate applies to the services that are named, or else to all. */
static bool is_forced(const struct compose *compose, const char *service)
{
	const struct arguments *arguments = compose->arguments;
	const struct compose_words named = {unconst(arguments->values), (size_t)arguments->value_count, 0};
	return arguments->command->run == run_compose_up && flag_given(arguments, "--force-recreate") &&
	       (named.count == 0 || compose_words_have(&named, service));
}

/* An upgrade must not restart a service. So one whose newest version was registered under release 0.4 keeps the text of
 * that release for as long as the cluster finds that text unchanged. */
static int keep_adopted(struct compose *compose)
{
	const struct compose_project *project = &compose->project;
	struct compose_words *adopted = &compose->input.adopted;
	struct compose_words old;
	int code = compose_query(compose, PROJECT_OLD_JOBS, NULL, &old);
	for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++) {
		if (job->has_new_keys && !is_forced(compose, job->service) && compose_is_selected(compose, job) &&
		    compose_words_have(&old, job->name))
			compose_words_add(adopted, &compose->arena,
			                  arena_string(&compose->arena, slice_of(job->service)));
	}
	if (adopted->count == 0 || (code = compose_retranslate(compose)) != EXIT_DONE || project->refusals.count > 0)
		return code;
	struct buffer text = BUFFER_EMPTY;
	struct buffer plan = BUFFER_EMPTY;
	const struct compose_words candidates = *adopted;
	*adopted = (struct compose_words){0};
	compose_print(compose, &text);
	if (text.size > 0 && (code = compose_stage(compose, NULL)) == EXIT_DONE)
		code = compose_register(compose, buffer_slice(&text), REGISTRATION_PLAN, &plan);
	JSON_EACH (row, json_get(buffer_slice(&plan), "jobs")) {
		for (size_t i = 0; i < candidates.count; i++) {
			const char *name = compose_job_of(project, candidates.all[i])->name;
			struct compose_words newest = {0};
			if (code == EXIT_DONE && json_is(json_get(row, "name"), name))
				code = compose_cells(compose, SQL(NEWEST_VERSION, name), &newest);
			if (newest.count > 0 && strtoll(newest.all[0], NULL, 10) == json_get_number(row, "version"))
				compose_words_add(adopted, &compose->arena, candidates.all[i]);
		}
	}
	buffer_finish(&text);
	buffer_finish(&plan);
	return code == EXIT_DONE ? compose_retranslate(compose) : code;
}

int compose_learn_images(struct compose *compose, bool asks_cluster, bool builds)
{
	const struct compose_project *project = &compose->project;
	int code = asks_cluster ? compose_learn_storage(compose) : EXIT_DONE;
	/* A wrong name is found before the builds, which take longer. */
	for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++) {
		const char *description = NULL;
		if (code != EXIT_DONE || !compose_is_selected(compose, job) || job->image == NULL || !asks_cluster)
			continue;
		code = describe_pulled(compose, job, &description);
		compose_add_pair(compose, &compose->descriptions, job->service, description);
	}
	if (code == EXIT_DONE && !compose->has_pull_policy)
		warn_of_local_images(compose);
	if (code == EXIT_DONE && builds)
		code = compose_build_images(compose);
	if (code == EXIT_DONE)
		code = compose_retranslate(compose);
	if (code == EXIT_DONE && compose->stage != NULL) /* The volumes of release 0.4 need their sources in it. */
		code = compose_stage(compose, NULL);
	bool applies = asks_cluster && compose->arguments->command->run != run_compose_convert;
	return code == EXIT_DONE && applies ? keep_adopted(compose) : code;
}

static int pull(struct compose *compose)
{
	const struct arguments *arguments = compose->arguments;
	int code = compose_select(compose, arguments->values, arguments->value_count);
	if (code == EXIT_DONE)
		code = compose_judge(compose, false);
	if (code != EXIT_DONE || (code = need_client(compose->context)) != EXIT_DONE)
		return code;
	const struct compose_words named = {unconst(arguments->values), (size_t)arguments->value_count, 0};
	const struct compose_words all = compose->selected;
	bool quiet = flag_given(arguments, "--quiet");
	compose->selected = (struct compose_words){0};
	for (size_t i = 0; i < all.count; i++) {
		const struct compose_job *job = compose_job_of(&compose->project, all.all[i]);
		if (named.count > 0 && !compose_words_have(&named, job->service))
			continue;
		struct slice service = json_get(json_get(json_trim(compose->input.json), "services"), job->service);
		if (job->image != NULL && job->pull_policy == PULL_MISSING &&
		    json_kind(json_get(service, "pull_policy")) == JSON_STRING)
			fprintf(stderr, "note: `pull` follows the tag of %s despite its pull_policy\n", job->service);
		if (job->image != NULL && job->pull_policy != PULL_NEVER)
			compose_words_add(&compose->selected, &compose->arena, job->service);
		else if (!quiet)
			fprintf(stderr, "%s: skipped, because %s\n", job->service,
			        job->image == NULL ? "`up` builds its image" : "its pull_policy is never");
	}
	compose->has_pull_policy = true;
	compose->pull_policy = PULL_ALWAYS;
	for (size_t i = 0; i < compose->selected.count && code == EXIT_DONE; i++) {
		const struct compose_job *job = compose_job_of(&compose->project, compose->selected.all[i]);
		const char *description = "{}";
		code = describe_pulled(compose, job, &description);
		compose_add_pair(compose, &compose->descriptions, job->service, description);
		if (code == EXIT_DONE && !quiet)
			fprintf(stderr, "%s: %s is %s\n", job->service, job->image,
			        json_keep(&compose->arena, json_get(slice_of(description), "Digest")));
	}
	return code;
}
COMPOSE_HANDLER(pull)
