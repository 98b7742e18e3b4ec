/* Decides which import each volume of a project gets. The name of an import is the digest of its content, and then a hash
 * of the import before it. So the same files give the same text of a job, and a return to earlier files is still new. */
#include "storage.h"

#include "ask.h"
#include "parts.h"

#include "base/memory.h"
#include "queries/volumes.h"
#include "queries/cluster.h"
#include "queries/jobs.h"

#include <stdlib.h>
#include <xxhash.h>

#define ONCE_KEY "clusterd/once/" /* followed by a volume, and a path in it that has had `seed: once` */

/* What a volume's node says about it. */
struct state {
	const char *applied;
	bool uploaded;
	bool changed;
	bool lacks_part; /* the one in `files.host_path` */
};

struct plan {
	struct compose_import *import;
	struct compose_words new_keys, old_keys; /* of ONCE_KEY, to put and to delete */
	struct compose_words released;           /* the values of --sync that end the protection of a path */
	const char *node;
	Clusterd__Wire__VolumeFiles files; /* its `node` is 0 if the volume has no live one */
	struct pack pack;
	bool uploads;
	bool displaces; /* the import changes a volume that has had one */
};

const struct compose_job *compose_job_at(const struct compose *compose, size_t index)
{
	const struct compose_project *project = &compose->project;
	if (index < project->job_count)
		return &project->jobs[index];
	return index == project->job_count && project->one_off.service != NULL ? &project->one_off : NULL;
}

bool compose_will_run(const struct compose *compose, const struct compose_job *job)
{
	return job == &compose->project.one_off || (compose_is_selected(compose, job) && job->text[0] != '\0');
}

/* A service stays on the node that its newest version names. One that has the anchor stays with that. */
static int learn_placement(struct compose *compose, const struct compose_job *job)
{
	struct compose_words cells;
	int code = compose_cells(compose, SQL(PLACEMENT_OF_JOB, job->name), &cells);
	if (cells.count > 0 ? cells.all[0][0] != '\0' : compose->input.imports)
		compose_add_pair(compose, &compose->input.placements, job->service,
		                 cells.count > 0 ? cells.all[0] : "");
	return code;
}

int compose_learn_storage(struct compose *compose)
{
	struct compose_input *input = &compose->input;
	int code = compose_learn_mounts(compose);
	if (code == EXIT_DONE)
		code = compose_query(compose, PROJECT_IMPORTS, NULL, &input->import_names);
	for (size_t i = 0; i < compose->project.job_count && code == EXIT_DONE; i++) {
		if (compose->project.jobs[i].needs_node)
			code = learn_placement(compose, &compose->project.jobs[i]);
	}
	return code == EXIT_DONE ? compose_check_limits(compose) : code;
}

/* Sets `node` and `files`. `home` is the node that has been chosen for a new volume, or NULL. */
static int locate(struct compose *compose, const char *volume, const char *home, struct plan *plan)
{
	struct compose_words cells;
	int code = compose_cells(compose, home != NULL ? SQL(LIVE_NODE_ID, home) : SQL(SHARED_VOLUME_NODE, volume),
	                         &cells);
	plan->node = cells.count > 0 ? cells.all[0] : NULL;
	plan->files = (Clusterd__Wire__VolumeFiles){.node = cells.count > 0 ? strtoull(cells.all[1], NULL, 10) : 0,
	                                            .job = unconst("all-jobs"),
	                                            .name = arena_string(&compose->arena, slice_of(volume))};
	return code;
}

/* The first task would create a missing volume, so a misspelt name would look like an empty database. */
static int check_externals(struct compose *compose, const struct compose_job *job)
{
	struct plan plan = {0};
	int code = EXIT_DONE;
	for (size_t i = 0; i < job->externals.count && code == EXIT_DONE; i += 2) {
		const char *name = job->externals.all[i];
		if ((code = locate(compose, name, NULL, &plan)) != EXIT_DONE || plan.node != NULL)
			continue;
		code = FAIL_WITH(EXIT_FAILED,
		                 "volumes.%s.external: the cluster has no shared volume %s; correct the name, or run "
		                 "`clusterctl volume create %s`",
		                 job->externals.all[i + 1], name, name);
	}
	return code;
}

/* Returns an ERR_ code. */
static int ask_state(struct compose *compose, struct plan *plan, bool compare, struct state *ret_state)
{
	struct slice json;
	if (plan->files.node == 0)
		return error_set(&compose->context->error, ERR_NOT_FOUND, "it is away");
	plan->files.action = VOLUME_ACTION(IMPORT_STATE);
	plan->files.compare = compare;
	int code = try_json(compose->context, REQUEST_WITH(prepare_volume, &plan->files), &json);
	if (code != 0)
		return code;
	*ret_state = (struct state){json_keep(&compose->arena, json_get(json, "applied")),
	                            json_get_bool(json, "uploaded"), json_get_bool(json, "changed"),
	                            json_get_bool(json, "lacks_part")};
	return 0;
}

static int refuse_merge(struct compose *compose, const struct plan *plan, const char *outcome)
{
	const char *source = plan->import->source;
	const char *directory = compose->input.directory;
	bool inside = compose_path_within(source, directory);
	return FAIL_WITH(
		EXIT_FAILED,
		"%s has changed, and so has its volume on %s; %s\nIn the service's x-clusterd, write `seed: {%s%s: "
		"once}` to keep the volume as it is,\nor `sync` in place of `once` to copy your changed files into it.",
		source, plan->node, outcome, inside ? "." : "", source + (inside ? strlen(directory) : 0));
}

/* `base` is the name of the volume's last import, or "". */
static int plan_change(struct compose *compose, struct plan *plan, const char *base, const char *digest, bool is_fresh)
{
	struct state state = {.applied = ""};
	bool syncs = strcmp(plan->import->seed, "sync") == 0;
	plan->files.sync = syncs;
	plan->files.import = compose_format(&compose->arena, "%s-%08x%s", digest,
	                                    (unsigned)XXH3_64bits_withSeed(base, strlen(base), syncs),
	                                    S_ISDIR(plan->pack.entries[0]->status.st_mode) ? "" : COMPOSE_FILE_IMPORT);
	if (ask_state(compose, plan, !syncs, &state) != 0) {
		error_prefix(&compose->context->error, "cannot import %s to %s", plan->import->source, plan->node);
		return report(compose->context);
	}
	if (state.changed && !syncs)
		return refuse_merge(compose, plan, "nothing has been changed");
	if (!is_fresh && state.applied[0] == '\0')
		fprintf(stderr,
		        "warning: the volume of %s has no record of an earlier import, so it keeps every file that it "
		        "has, "
		        "and gets only those that it lacks\nUse `clusterctl compose cp` for files that you have "
		        "already changed. "
		        "Later changes are copied as usual.\n",
		        plan->import->source);
	plan->uploads = !state.uploaded;
	plan->displaces = state.applied[0] != '\0';
	return EXIT_DONE;
}

/* A task would find an empty directory in place of a path that the volume lacks, and that no import brings. */
static int check_parts(struct compose *compose, struct plan plan, bool is_left_alone)
{
	const struct compose_import *import = plan.import;
	const struct compose_job *job;
	for (size_t i = 0; (job = compose_job_at(compose, i)) != NULL; i++) {
		for (size_t k = 0; compose_will_run(compose, job) && k < job->parts.count; k += 2) {
			const char *path = job->parts.all[k + 1];
			struct state state = {0};
			if (strcmp(job->parts.all[k], import->volume) != 0 ||
			    !(is_left_alone || archive_is_kept(import, path)))
				continue;
			plan.files.host_path = unconst(path + strlen(import->source));
			if (ask_state(compose, &plan, false, &state) != 0 || !state.lacks_part)
				continue;
			enum compose_path kind = compose->input.world.inspect(compose, path);
			if (kind != PATH_FILE && kind != PATH_DIRECTORY)
				continue;
			return FAIL_WITH(EXIT_FAILED,
			                 "%s mounts %s, but the volume of %s lacks it, and `seed: once` or `run` "
			                 "imports nothing more\nNothing has changed. Move it out of that directory, or "
			                 "put it into the volume with `clusterctl compose cp`.",
			                 job->service, path, import->source);
		}
	}
	return EXIT_DONE;
}

/* `once` within `sync` is a fact about the data, so it outlasts the service that states it, until the volume is new. */
static int recall_kept(struct compose *compose, struct plan *plan, bool is_fresh)
{
	struct arena *arena = &compose->arena;
	struct compose_import *import = plan->import;
	const char *prefix = compose_format(arena, ONCE_KEY "%s", import->volume);
	struct compose_words keys = {0};
	int code = compose_cells(compose, SQL(KEYS_BELOW, prefix), &keys);
	for (size_t i = 0; i < import->kept.count; i++) {
		const char *key = compose_format(arena, "%s%s", prefix, import->kept.all[i] + strlen(import->source));
		if (!compose_words_have(&keys, key))
			compose_words_add(&plan->new_keys, arena, key);
	}
	for (size_t i = 0; i < keys.count; i++) {
		const char *path = compose_format(arena, "%s%s", import->source, keys.all[i] + strlen(prefix));
		if (compose_words_have(&import->kept, path))
			continue;
		bool is_released = false;
		FLAG_EACH (given, compose->arguments, "--sync") {
			if (strcmp(compose_path_clean(arena, compose->input.directory, given->value), path) != 0)
				continue;
			compose_words_add(&plan->released, arena, given->value);
			is_released = true;
		}
		if (is_fresh || is_released) {
			compose_words_add(&plan->old_keys, arena, keys.all[i]);
		} else if (strcmp(import->seed, "sync") == 0) {
			compose_words_add(&import->kept, arena, path);
			fprintf(stderr,
			        "%s keeps its earlier `seed: once`; to overwrite it, repeat `up` with --sync %s\n",
			        path, path);
		}
	}
	return code;
}

static void warn_of_old_files(struct compose *compose, struct plan *plan, const char *base)
{
	char digest[ARCHIVE_DIGEST_SIZE];
	if (archive_select(compose, plan->import, false, &plan->pack, digest) == EXIT_DONE &&
	    strncmp(base, digest, strlen(digest)) != 0)
		fprintf(stderr,
		        "warning: %s has changed, but `run` uses its volume as it is; `clusterctl compose up` imports "
		        "the change\n",
		        plan->import->source);
}

/* The cluster does not know the sources of other projects, so any path outside this one may be theirs too. */
static void warn_of_outside(struct compose *compose, const char *source)
{
	const struct compose_world *world = &compose->input.world;
	if (!compose_path_within(world->resolve(&compose->arena, source),
	                         world->resolve(&compose->arena, compose->input.directory)))
		fprintf(stderr,
		        "warning: %s is outside the project, which gets a copy of its own; to share it with another "
		        "project, use an absolute path or an external volume in both\n",
		        source);
}

/* Only the image knows the id of a user's name, so such a user is only known not to be root. */
static void warn_of_owner(struct compose *compose, struct slice service, const char *root)
{
	const char *user = json_keep(&compose->arena, json_get(service, "user"));
	char *rest;
	unsigned long id = strtoul(user, &rest, 10);
	bool is_root = rest != user ? id == 0
	                            : user[0] == '\0' || slice_is((struct slice){user, strcspn(user, ":")}, "root");
	JSON_EACH (mount, is_root ? SLICE("") : json_get(service, "volumes")) {
		const char *source = json_keep(&compose->arena, json_get(mount, "source"));
		struct stat status;
		if (compose_path_within(source, root) && !json_get_bool(mount, "read_only") &&
		    stat(source, &status) == 0 && (status.st_mode & S_IWOTH) == 0 &&
		    (rest != user ? status.st_uid != id : status.st_uid == 0))
			fprintf(stderr,
			        "warning: %s keeps its owner %u, as under Docker; if the user %s must write there, run "
			        "`chown -R` on it with that user's id, and `up` again\n",
			        source, status.st_uid, user);
	}
}

/* Sets the name in `files.import`. `compose run` only fills a volume that is new. */
static int plan_import(struct compose *compose, struct plan *plan)
{
	const struct compose_import *import = plan->import;
	const char *known = compose_pair_value(&compose->input.import_names, import->volume);
	struct state state = {.applied = "", .changed = true}; /* if the node does not answer */
	struct stat status;
	char digest[ARCHIVE_DIGEST_SIZE];
	plan->files.import = unconst(known != NULL ? known : "");
	bool answers = ask_state(compose, plan, false, &state) == 0;
	bool is_fresh = state.applied[0] == '\0' && !state.changed;
	if (state.applied[0] != '\0' || (is_fresh && !state.uploaded))
		plan->files.import = unconst(state.applied);
	const char *base = is_fresh ? "" : plan->files.import;
	if (recall_kept(compose, plan, is_fresh) != EXIT_DONE)
		return EXIT_FAILED;
	if (is_fresh)
		warn_of_outside(compose, import->source);
	JSON_EACH (service, is_fresh ? json_get(json_trim(compose->input.json), "services") : SLICE(""))
		warn_of_owner(compose, service, import->source);
	if (stat(import->source, &status) != 0)
		return EXIT_DONE;
	bool is_left_alone = strcmp(import->seed, "once") == 0 || compose->input.one_off != NULL;
	if (!is_fresh && answers && check_parts(compose, *plan, is_left_alone) != EXIT_DONE)
		return EXIT_FAILED;
	if (!is_fresh && is_left_alone) {
		/* A single file from release 0.4 has had no import, but its mounts must know that it is one. */
		if (base[0] == '\0' && !S_ISDIR(status.st_mode))
			plan->files.import = unconst("none" COMPOSE_FILE_IMPORT);
		if (strcmp(import->seed, "once") != 0)
			warn_of_old_files(compose, plan, base);
		return EXIT_DONE;
	}
	int code = archive_select(compose, import, is_fresh, &plan->pack, digest);
	/* A volume that was moved or restored gets a new record at once, so that the next change is recognized. */
	bool needs_record = answers && state.applied[0] == '\0' && !state.uploaded && strcmp(import->seed, "sync") == 0;
	if (code != EXIT_DONE || (strncmp(base, digest, strlen(digest)) == 0 && !needs_record))
		return code;
	return plan_change(compose, plan, base, digest, is_fresh);
}

static bool is_mounted(const struct compose *compose, const char *volume)
{
	const struct compose_job *job;
	for (size_t i = 0; (job = compose_job_at(compose, i)) != NULL; i++) {
		if (compose_will_run(compose, job) && compose_words_have(&job->shared, volume))
			return true;
	}
	return false;
}

/* An application that moves in may have data in each of these, even in one that only its image declares. */
static void name_new_volumes(struct compose *compose)
{
	const struct compose_project *project = &compose->project;
	struct compose_words known;
	if (compose_cells(compose, SQL(CREATED_VOLUMES), &known) != EXIT_DONE)
		return;
	for (const struct compose_job *job = project->jobs; job < project->jobs + project->job_count; job++) {
		for (size_t i = 0; compose_will_run(compose, job) && i < job->shared.count + job->anonymous.count;
		     i++) {
			bool shares = i < job->shared.count;
			const char *name = shares ? job->shared.all[i] : job->anonymous.all[i - job->shared.count];
			const char *volume = compose_format(&compose->arena, "%s %s", shares ? "all-jobs" : job->name,
			                                    name);
			if (!compose_words_have(&known, volume) &&
			    (!shares || compose_words_have(&project->volumes, name)))
				fprintf(stderr, "volume %s: starts empty, or with the files of the image\n", volume);
			compose_words_add(&known, &compose->arena, volume);
		}
	}
}

void compose_warn_of_imports(struct compose *compose)
{
	if (compose->arguments->command->run == run_compose_convert)
		name_new_volumes(compose);
	for (struct compose_import *import = compose->project.imports; import != NULL; import = import->next) {
		const char *name = compose_pair_value(&compose->input.import_names, import->volume);
		struct plan plan = {.import = import};
		struct stat status;
		char digest[ARCHIVE_DIGEST_SIZE];
		if (!is_mounted(compose, import->volume) || strcmp(import->seed, "once") == 0 ||
		    stat(import->source, &status) != 0)
			continue;
		bool is_known = name != NULL && recall_kept(compose, &plan, false) == EXIT_DONE &&
		                archive_select(compose, import, false, &plan.pack, digest) == EXIT_DONE;
		if (!is_known || strncmp(name, digest, strlen(digest)) != 0)
			fprintf(stderr,
			        "warning: %s %s, but its volume stays as it is; only `clusterctl compose up` "
			        "imports the files\n",
			        import->source, is_known ? "has changed since its last import" : "may have changed");
		pack_finish(&plan.pack);
	}
}

static int name_displaced(struct compose *compose, struct plan *plan)
{
	struct slice json;
	plan->files.action = VOLUME_ACTION(IMPORT_STATE);
	plan->files.compare = false;
	int code = ask_json(compose->context, REQUEST_WITH(prepare_volume, &plan->files), &json);
	if (code != EXIT_DONE)
		return code;
	volume_name_displaced(json, plan->files.name);
	return EXIT_DONE;
}

static int carry_out(struct compose *compose, const struct compose_words *homes, struct plan *plans, size_t count)
{
	int code = EXIT_DONE;
	for (size_t i = 0; i < homes->count && code == EXIT_DONE; i += 2) {
		if (compose->context->parts != NULL)
			parts_append(compose->context, PART_VOLUME, PART_NOW, homes->all[i],
			             slice_of(homes->all[i + 1]));
		else
			code = ask(compose->context,
			           REQUEST(create_volume, ChangeVolume, .name = unconst(homes->all[i]),
			                   .move_to = unconst(homes->all[i + 1])),
			           NULL);
	}
	for (struct plan *plan = plans; plan < plans + count && code == EXIT_DONE; plan++) {
		compose_add_pair(compose, &compose->input.import_names, plan->files.name, plan->files.import);
		code = compose_record_source(compose, plan->files.name, plan->import->source);
		for (size_t i = 0; i < plan->new_keys.count && code == EXIT_DONE; i++)
			code = parts_write_key(compose->context, plan->new_keys.all[i], "");
		for (size_t i = 0; i < plan->old_keys.count && code == EXIT_DONE; i++)
			code = parts_write_key(compose->context, plan->old_keys.all[i], NULL);
		if (!plan->uploads || code != EXIT_DONE)
			continue;
		pack_print_remarks(&plan->pack);
		if (compose->dry_run) {
			compose_add_pair(compose, &compose->planned_imports, plan->import->source, plan->files.name);
			continue;
		}
		fprintf(stderr, "importing %s to %s: %zu file%s, %llu KiB; nothing is copied back\n",
		        plan->import->source, plan->node, plan->pack.file_count, plan->pack.file_count == 1 ? "" : "s",
		        (unsigned long long)(plan->pack.bytes + 1023) / 1024);
		plan->files.action = VOLUME_ACTION(UPLOAD);
		code = archive_upload(compose, &plan->pack, &plan->files);
	}
	for (size_t i = 0; i < count && code == EXIT_DONE; i++)
		code = plans[i].displaces && !compose->dry_run ? name_displaced(compose, &plans[i]) : EXIT_DONE;
	return code;
}

/* This is no error, because a script may repeat the option after it has had its effect. */
static void warn_of_unused_syncs(struct compose *compose, const struct plan *plans, size_t count)
{
	FLAG_EACH (given, compose->arguments, "--sync") {
		size_t i = 0;
		while (i < count && !compose_words_have(&plans[i].released, given->value))
			i++;
		if (i == count)
			fprintf(stderr,
			        "warning: --sync %s has no effect; it needs a path that had `seed: once` in an earlier "
			        "file, and no longer has it\n",
			        given->value);
	}
}

static int import_all(struct compose *compose, const struct compose_words *homes)
{
	struct context *context = compose->context;
	struct plan *plans = NULL;
	size_t count = 0;
	size_t capacity = 0;
	int code = EXIT_DONE;
	allow_time(context, MSEC_NEVER); /* a node takes long to read many files */
	for (struct compose_import *import = compose->project.imports; import != NULL && code == EXIT_DONE;
	     import = import->next) {
		if (!is_mounted(compose, import->volume))
			continue;
		mem_grow(plans, capacity, count + 1);
		struct plan *plan = &plans[count++];
		*plan = (struct plan){.import = import};
		code = locate(compose, import->volume, compose_pair_value(homes, import->volume), plan);
		if (code == EXIT_DONE)
			code = plan_import(compose, plan);
	}
	if (code == EXIT_DONE) {
		warn_of_unused_syncs(compose, plans, count);
		code = carry_out(compose, homes, plans, count);
	}
	client_set_timeout(context->client, context->timeout);
	while (count > 0)
		pack_finish(&plans[--count].pack);
	mem_free(plans);
	return code;
}

/* A network exists while a job names it, so a misspelt name would give the project one of its own. */
static void warn_of_new_networks(struct compose *compose)
{
	const struct compose_words *networks = &compose->project.external_networks;
	struct compose_words cells;
	for (size_t i = 0; i < networks->count; i++) {
		if (compose_cells(compose, SQL(NETWORK_IS_USED, networks->all[i]), &cells) == EXIT_DONE &&
		    cells.count == 0)
			fprintf(stderr, "warning: no other job is in the external network %s, so it is created\n",
			        networks->all[i]);
	}
}

int compose_prepare_storage(struct compose *compose)
{
	struct compose_words homes = {0};
	const struct compose_job *job;
	int code = EXIT_DONE;
	for (size_t i = 0; code == EXIT_DONE && (job = compose_job_at(compose, i)) != NULL; i++) {
		if (compose_will_run(compose, job) && (code = check_externals(compose, job)) == EXIT_DONE)
			code = compose_check_sharing(compose, job);
	}
	if (code == EXIT_DONE && compose->selected.count > 0)
		code = compose_need_volume_check(compose);
	if (code == EXIT_DONE && (code = compose_choose_nodes(compose, &homes)) == EXIT_DONE)
		code = import_all(compose, &homes);
	if (code == EXIT_DONE && (code = compose_retranslate(compose)) == EXIT_DONE && !compose->dry_run)
		name_new_volumes(compose);
	if (code == EXIT_DONE)
		warn_of_new_networks(compose);
	return code == EXIT_DONE ? compose_report_paths(compose) : code;
}

/* ---- After the start ---- */

static void report_old_volume(struct compose *compose, const char *service, const char *volume, const char *source)
{
	struct plan plan = {0};
	struct slice json;
	if (locate(compose, volume, NULL, &plan) != EXIT_DONE || plan.files.node == 0 ||
	    try_json(compose->context, REQUEST_WITH(measure_volume, &plan.files), &json) != 0)
		return; /* it does not exist yet, and the task's log says the same */
	if (json_get_bool(json, "differs"))
		fprintf(stderr,
		        "warning: %s differs from its copy in the cluster, which is kept because %s has changed it\n"
		        "To discard that copy, run `clusterctl compose down` and `clusterctl volume delete all-jobs "
		        "%s`.\n",
		        source, service, volume);
}

/* A volume has one content for all versions, so the task that has failed has already brought the new files. */
static void report_old_versions(struct compose *compose, const struct compose_import *import, const char *applied)
{
	struct compose_words cells = {0};
	compose_query(compose, PROJECT_IMPORTERS, import->volume, &cells);
	for (size_t i = 0; i < cells.count; i += 2) {
		if (strcmp(cells.all[i + 1], applied) != 0)
			fprintf(stderr,
			        "warning: %s keeps its old version, but already has the new files of %s; to undo that, "
			        "restore the old files there and run `up`\n",
			        cells.all[i], import->source);
	}
}

int compose_report_storage(struct compose *compose, bool has_failed)
{
	struct compose_words seen = {0};
	const struct compose_job *job;
	int code = EXIT_DONE;
	for (size_t i = 0; (job = compose_job_at(compose, i)) != NULL; i++) {
		for (size_t k = 0; compose_will_run(compose, job) && k < job->seeded.count; k += 2) {
			if (!compose_words_have(&seen, job->seeded.all[k]))
				report_old_volume(compose, job->service, job->seeded.all[k], job->seeded.all[k + 1]);
			compose_words_add(&seen, &compose->arena, job->seeded.all[k]);
		}
	}
	/* A task may have changed a volume between the check and its restart. */
	for (struct compose_import *import = compose->project.imports; import != NULL; import = import->next) {
		struct plan plan = {.import = import};
		struct state state = {.applied = ""};
		const char *name = compose_pair_value(&compose->input.import_names, import->volume);
		if (!is_mounted(compose, import->volume) || locate(compose, import->volume, NULL, &plan) != EXIT_DONE)
			continue;
		plan.files.import = unconst(name);
		if (name != NULL && ask_state(compose, &plan, false, &state) == 0 && state.applied[0] != '\0' &&
		    strcmp(state.applied, name) != 0 && !state.uploaded)
			code = refuse_merge(compose, &plan,
			                    "the services run with the volume as it was, and nothing was set aside");
		else if (has_failed && state.applied[0] != '\0')
			report_old_versions(compose, import, state.applied);
	}
	return code;
}
