/* A task has copies of the files that it mounts, so `start` and `restart` must say when the originals have changed. */
#include "stage.h"
#include "storage.h"

#include "ask.h"
#include "input.h"
#include "wire/content.h"

#include <unistd.h>

/* `sent` has pairs of a path and its hash, for all services of one `up`. Returns a path within `name`, or NULL. */
static const char *find_change(struct compose *compose, const char *name, const struct compose_words *sent)
{
	struct arena *arena = &compose->arena;
	const char *top = compose_format(arena, "%s/%s", compose->stage, name);
	const struct compose_entries found = compose_list_sent(compose, arena, top, &(struct compose_words){0});
	for (size_t i = 0; i < found.count; i++) {
		const char *path = found.all[i].path + strlen(compose->stage) + 1;
		const char *old = compose_pair_value(sent, path);
		struct buffer content = BUFFER_EMPTY;
		char hash[CONTENT_HASH_SIZE] = "";
		if (!found.all[i].is_directory &&
		    read_file_or_stdin(found.all[i].path, INT32_MAX, &content, &(struct error){0}) == 0)
			content_hash(buffer_slice(&content), hash);
		buffer_finish(&content);
		if (hash[0] != '\0' && (old == NULL || (old[0] != '@' && strcmp(old, hash) != 0)))
			return path;
	}
	for (size_t i = 0; i < sent->count; i += 2) {
		const char *path = compose_format(arena, "%s/%s", compose->stage, sent->all[i]);
		if (compose_path_within(path, top) && access(path, F_OK) != 0)
			return sent->all[i];
	}
	return NULL;
}

void compose_warn_of_changes(struct compose *compose)
{
	const struct compose_project *project = &compose->project;
	if (project->name == NULL || compose_learn_storage(compose) != EXIT_DONE ||
	    compose_retranslate(compose) != EXIT_DONE || compose_stage(compose, NULL) != EXIT_DONE) {
		fprintf(stderr, "note: the project's files were not compared; changes to them need `compose up`\n");
		return;
	}
	for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++) {
		struct compose_words sent;
		if ((compose->named.count > 0 && !compose_words_have(&compose->named, job->service)) ||
		    compose_query(compose, SERVICE_FILES, job->service, &sent) != EXIT_DONE || sent.count == 0)
			continue;
		compose_words_add(&compose->selected, &compose->arena, job->service);
		JSON_EACH (name, slice_of(job->files)) {
			const char *path = find_change(compose, json_keep(&compose->arena, name), &sent);
			if (path != NULL && compose_path_within(path, COMPOSE_GENERATED))
				path = "a mounted file or config";
			if (path != NULL)
				fprintf(stderr, "warning: %s has changed, but %s gets that only with `compose up`\n",
				        path, job->service);
		}
	}
	compose_warn_of_imports(compose);
	compose_check_secrets(compose, true);
	compose_unstage(compose);
}
