/* Reads the mounts that are deployed, so that no service loses sight of data unnoticed. */
#include "storage.h"

#include "ask.h"
#include "parts.h"
#include "workflows/registration.h"

#include "records/version.h"

int compose_learn_mounts(struct compose *compose)
{
	struct compose_input *input = &compose->input;
	if (compose->knows_mounts)
		return EXIT_DONE;
	compose->knows_mounts = true;
	int code = compose_query(compose, PROJECT_BIND_VOLUMES, NULL, &input->shared_volumes);
	if (code == EXIT_DONE)
		code = compose_query(compose, PROJECT_OLD_BIND_VOLUMES, NULL, &input->old_volumes);
	if (code == EXIT_DONE && compose->project.has_binds)
		code = compose_query(compose, PROJECT_VOLUME_SOURCES, NULL, &input->volume_sources);
	if (code == EXIT_DONE)
		code = compose_query(compose, PROJECT_DEPLOYED_TEXTS, NULL, &input->deployed);
	return code == EXIT_DONE && input->deployed.count > 0 ? compose_retranslate(compose) : code;
}

int compose_record_source(struct compose *compose, const char *volume, const char *source)
{
	const char *known = compose_pair_value(&compose->input.volume_sources, volume);
	if (known != NULL && strcmp(known, source) == 0)
		return EXIT_DONE;
	return parts_write_key(compose->context, compose_format(&compose->arena, SOURCE_KEY "%s", volume), source);
}

/* ---- Volumes that are left behind ---- */

/* The leader decides this, but one of release 0.11 would not. */
int compose_need_volume_check(struct compose *compose)
{
	struct compose_words volumes = {0};
	int has = cluster_has_feature(compose->context, FEATURE_LEFT_VOLUMES);
	int code = has < 0 ? report(compose->context) : EXIT_DONE;
	if (has == 0)
		code = compose_query(compose, PROJECT_DEPLOYED_VOLUME, NULL, &volumes);
	if (volumes.count == 0)
		return code;
	return FAIL_WITH(
		EXIT_FAILED,
		"the cluster cannot check that the volume %s stays mounted, because it has a server of release "
		"0.11; finish the upgrade, or use the clusterctl of that release",
		volumes.all[0]);
}

/* After `up -V` or `down`, a service is meant to get new anonymous volumes. */
struct compose_words compose_renewed_volumes(struct compose *compose)
{
	const struct compose_project *project = &compose->project;
	struct compose_words names = {0};
	for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++) {
		for (size_t i = 0; i < job->anonymous.count; i++) {
			if (compose_pair_value(&compose->input.renewals, job->name) != NULL &&
			    !compose_words_have(&project->volumes, job->anonymous.all[i]))
				compose_words_add(&names, &compose->arena, job->anonymous.all[i]);
		}
	}
	return names;
}

/* ---- Services that miss what `compose run` writes ---- */

static bool run_writes_to(struct compose *compose, const char *path)
{
	struct slice services = json_get(json_trim(compose->input.json), "services");
	JSON_EACH (mount, json_get(json_get(services, compose->input.one_off->service), "volumes")) {
		const char *source = compose_path_clean(&compose->arena, compose->input.directory,
		                                        json_keep(&compose->arena, json_get(mount, "source")));
		if (json_is(json_get(mount, "type"), "bind") && !json_get_bool(mount, "read_only") &&
		    (compose_path_within(source, path) || compose_path_within(path, source)))
			return true;
	}
	return false;
}

/* A service that was deployed while no enabled service wrote to a path has a copy of its files. The present translation
 * gives it the volume, and so does every later one, because the volume then exists. */
int compose_name_readers(struct compose *compose)
{
	int code = EXIT_DONE;
	for (const struct compose_import *import = compose->project.imports; import != NULL && code == EXIT_DONE;
	     import = import->next) {
		struct compose_words services = {0};
		if (run_writes_to(compose, import->source))
			code = compose_query(compose, PROJECT_SERVICES_WITHOUT_VOLUME, import->volume, &services);
		for (size_t i = 0; i < services.count; i++) {
			const struct compose_job *job = compose_job_of(&compose->project, services.all[i]);
			if (job != NULL && compose_words_have(&job->shared, import->volume))
				fprintf(stderr,
				        "warning: %s has only a copy of %s, and does not see what this command writes "
				        "there; run "
				        "`clusterctl compose up -d %s` once afterwards, and they share the files from "
				        "then on\n",
				        job->service, import->source, job->service);
		}
	}
	return code;
}
