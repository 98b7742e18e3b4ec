/* Makes the cluster a cache for whole builds. A builder that lacks its cache makes new layers from the same inputs, which
 * would update the service. So the cluster remembers the inputs of each service's last image, and keeps that image if a
 * build by `up` or `run` has the same. An image that the user has built, as with `build --no-cache`, is never replaced. */
#include "build.h"

#include "ask.h"

#include "queries/cluster.h"

#define BUILD_KEY "clusterd/builds/" /* and a job; its value is a list of words, as below */
#define REPEATS_MAX 100

/* The digest of the inputs, or "-". Then the identity of the image, and those of later builds that it stands for. */
enum { INPUTS, KEPT, REPEATS };

static struct compose_words read_record(struct compose *compose, const char *key)
{
	struct compose_words cells = {0};
	struct compose_words record = {0};
	compose_cells(compose, SQL(KEY_VALUE, key), &cells);
	char *rest = compose_format(&compose->arena, "%s", cells.count > 0 ? cells.all[0] : "");
	for (const char *word; (word = strtok_r(rest, " ", &rest)) != NULL;)
		compose_words_add(&record, &compose->arena, word);
	return record.count >= REPEATS ? record : (struct compose_words){0};
}

static void write_record(struct compose *compose, char *key, const char *value)
{
	struct context *context = compose->context;
	if (!compose->dry_run &&
	    client_ask(context->client, REQUEST(put, Put, .key = key), slice_of(value), NULL, &context->error) != 0)
		fprintf(stderr, "warning: cannot store %s, so the next build may update the service: %s\n", key,
		        context->error.text);
}

static bool is_forced(const struct compose *compose, const struct compose_job *job)
{
	return compose_words_have(&job->build, "--no-cache") || compose_words_have(&job->build, "--pull") ||
	       (compose->has_pull_policy && compose->pull_policy == PULL_ALWAYS);
}

const char *compose_build_find(struct compose *compose, const struct compose_build *build)
{
	const struct compose_job *job = build->job;
	char *key = compose_format(&compose->arena, BUILD_KEY "%s", job->name);
	struct compose_words record = read_record(compose, key);
	bool is_kept = record.count > 0 && strcmp(record.all[KEPT], build->identity) == 0;
	bool is_repeat = !is_kept && compose_words_have(&record, build->identity);
	const char *found = compose_image_find(compose, job, is_repeat ? record.all[KEPT] : build->identity);
	if (is_repeat && found != NULL)
		return found;
	if (is_kept && (!build->has_run || strcmp(record.all[INPUTS], "-") != 0))
		return found;
	const char *inputs = build->has_run ? compose_build_inputs(compose, build) : NULL;
	bool repeats = inputs != NULL && record.count > 0 && strcmp(record.all[INPUTS], inputs) == 0 && build->is_new &&
	               !is_forced(compose, job);
	const char *kept = repeats ? compose_image_find(compose, job, record.all[KEPT]) : NULL;
	if (kept == NULL) {
		if (!is_kept || inputs != NULL)
			write_record(compose, key,
			             compose_format(&compose->arena, "%s %s", inputs != NULL ? inputs : "-",
			                            build->identity));
		return found;
	}
	size_t others = record.count - REPEATS < REPEATS_MAX ? record.count - REPEATS : REPEATS_MAX - 1;
	write_record(compose, key,
	             compose_format(&compose->arena, "%s %s %s%s", inputs, record.all[KEPT], build->identity,
	                            compose_join(compose, (struct compose_words){record.all + REPEATS, others, 0})));
	fprintf(stderr,
	        "%s: the cluster keeps its image, which was built from the same inputs; for a new one, first run "
	        "`compose build --no-cache %s`\n",
	        job->service, job->service);
	return kept;
}
