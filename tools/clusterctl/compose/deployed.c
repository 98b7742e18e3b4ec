/* Compares the mounts of a Compose file with those that are deployed, so that no service loses sight of data unnoticed. */
#include "storage.h"

#include "ask.h"
#include "parts.h"

#include <stdlib.h>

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

/* The columns of PROJECT_DEPLOYED_VOLUMES. */
enum { OWNER, VOLUME, TASK, NODE, SERVICE, TARGET, MENTION, RUNS, WAS_LISTED, COLUMNS };

/* Whether this command replaces or removes the deployed version of the row's service. */
static bool is_replaced(struct compose *compose, const char *const *row)
{
	const struct compose_job *job = compose_job_of(&compose->project, row[SERVICE]);
	bool is_up = compose->input.one_off == NULL;
	bool runs = row[RUNS][0] == '1';
	if (job != NULL)
		return compose_will_run(compose, job) && (is_up || !runs);
	return is_up && (runs ? GIVEN(compose, "--remove-orphans") : row[WAS_LISTED][0] == '1') &&
	       !compose_may_be_disabled(compose, row[SERVICE]);
}

/* After `up -V` or `down`, a service is meant to get a new anonymous volume. */
static bool is_renewed(struct compose *compose, const struct compose_job *job, const char *const *row)
{
	for (size_t i = 0; i < job->anonymous.count; i++) {
		const char *name = job->anonymous.all[i];
		if (strstr(job->text, compose_format(&compose->arena, "\"%s\": {volume: \"%s\"", row[TARGET], name)) !=
		    NULL)
			return compose_pair_value(&compose->input.renewals, job->name) != NULL &&
			       !compose_words_have(&compose->project.volumes, name);
	}
	return false;
}

/* Whether the service gets other data at the same path. It then loses the volume, even if others mount it. */
static bool is_displaced(struct compose *compose, const char *const *row)
{
	const struct compose_job *job = compose_job_of(&compose->project, row[SERVICE]);
	const char *target = compose_format(&compose->arena, "\"%s\": {", row[TARGET]);
	return job != NULL && strstr(job->text, target) != NULL && !is_renewed(compose, job, row) &&
	       strstr(job->text, compose_format(&compose->arena, "%svolume: \"%s\"", target, row[VOLUME])) == NULL;
}

static bool stays_mounted(struct compose *compose, const struct compose_words *rows, const char *const *row)
{
	const struct compose_project *project = &compose->project;
	bool is_shared = strcmp(row[OWNER], "all-jobs") == 0;
	for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++) {
		if ((is_shared || strcmp(job->name, row[OWNER]) == 0) &&
		    (strstr(job->text, row[MENTION]) != NULL || (!is_shared && is_renewed(compose, job, row))))
			return true;
	}
	for (size_t i = 0; i < rows->count && is_shared; i += COLUMNS) {
		const char *const *other = rows->all + i;
		if (strcmp(other[VOLUME], row[VOLUME]) == 0 && other[RUNS][0] == '1' && !is_replaced(compose, other))
			return true;
	}
	return false;
}

/* A volume is written if it differs from its last import, or has files without one. If its node is away, it may be. */
static bool is_written(struct compose *compose, const char *const *row)
{
	struct slice json;
	Clusterd__Wire__VolumeFiles files = {.node = strtoull(row[NODE], NULL, 10),
	                                     .job = unconst(row[OWNER]),
	                                     .name = unconst(row[VOLUME]),
	                                     .task = (uint32_t)strtoul(row[TASK], NULL, 10)};
	if (files.node == 0)
		return true;
	if (strcmp(row[OWNER], "all-jobs") != 0)
		return try_json(compose->context, REQUEST_WITH(measure_volume, &files), &json) != 0 ||
		       !json_get_bool(json, "empty");
	files.action = VOLUME_ACTION(IMPORT_STATE);
	files.compare = true;
	return try_json(compose->context, REQUEST_WITH(prepare_volume, &files), &json) != 0 ||
	       json_get_bool(json, "changed");
}

int compose_check_abandoned(struct compose *compose)
{
	const struct compose_words *allowed = &compose->input.abandoned;
	struct compose_words rows;
	struct compose_words left = {0};
	struct compose_words named = {0};
	const char *options = "";
	int code = compose_query(compose, PROJECT_DEPLOYED_VOLUMES, NULL, &rows);
	for (size_t i = 0; i < rows.count; i += COLUMNS) {
		const char *const *row = rows.all + i;
		const char *volume = compose_format(&compose->arena, "%s %s", row[OWNER], row[VOLUME]);
		if (compose_words_have(&named, volume) ||
		    (stays_mounted(compose, &rows, row) && !is_displaced(compose, row)) || !is_replaced(compose, row))
			continue;
		compose_words_add(&left, &compose->arena, row[VOLUME]);
		if (compose_words_have(allowed, row[VOLUME]) || !is_written(compose, row))
			continue;
		const char *source = compose_pair_value(&compose->input.volume_sources, row[VOLUME]);
		fprintf(stderr,
		        "error: this file leaves behind the volume %s, with the data that %s has at %s\nTo keep using "
		        "the "
		        "data, "
		        "restore the earlier mount%s%s, or copy it with `clusterctl volume export %s`.\n",
		        row[VOLUME], row[SERVICE], row[TARGET], source != NULL ? " of " : "",
		        source != NULL ? source : "", volume);
		compose_words_add(&named, &compose->arena, volume);
		options = compose_format(&compose->arena, "%s --abandon-volume %s", options, row[VOLUME]);
	}
	for (size_t i = 0; i < allowed->count && code == EXIT_DONE; i++) {
		if (!compose_words_have(&left, allowed->all[i]))
			fprintf(stderr,
			        "warning: --abandon-volume %s has no effect, because this `up` leaves no such volume "
			        "behind\n",
			        allowed->all[i]);
	}
	if (named.count == 0)
		return code;
	if (compose->dry_run) {
		compose->refusal = compose_format(
			&compose->arena, "a written volume would be left behind; to allow that, add%s", options);
		return code;
	}
	return FAIL_WITH(EXIT_FAILED, "nothing has changed; to go on without that data, run `up%s`", options);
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
