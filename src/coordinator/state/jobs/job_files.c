/* Stores the files of definitions, and releases those of a job's version that will not run again. Registering the newest
 * version once more brings its files back, since a client always sends them.
 *
 * The definition of a released version stays, because a restart registers all units again. That of a build is reduced
 * to its name and fingerprint (workflow/registry/released.h), so that its list of files goes too. */
#include "coordinator/state/jobs/job_files.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/jobs/builds.h"
#include "catalog/tables/jobs/uploads.h"
#include "coordinator/state/jobs/internal.h"
#include "workflow/registry/released.h"

#define UNITS_AT_ONCE 50 /* A cluster that has run release 0.4 catches up over several releases of builds. */

int attachments_store(struct machine *machine, const Log__Entry *command)
{
	bool are_private = command->register_->private_files && machine->version >= FEATURE_PRIVATE_FILES;
	int code = 0;
	for (size_t i = 0; i < command->register_->n_attachments && code == 0; i++) {
		const Log__Attachment *file = command->register_->attachments[i];
		if (machine->version >= FEATURE_FILE_LINKS && file_hash_is_link(to_slice(file->hash)))
			continue;
		code = are_private ? catalog_private_file_insert(machine->catalog, to_slice(file->hash),
		                                                 to_slice(file->content))
		                   : catalog_file_insert(machine->catalog, to_slice(file->hash), file->executable,
		                                         to_slice(file->content));
	}
	return code;
}

/* --- the lists of released builds --- */

struct reduction {
	struct machine *machine;
	const struct definition *job; /* one of the unit's */
	bool possible;
	struct buffer source;
};

/* The newest version is restored if it is registered again, and a failed rollout still points to its build. */
static bool is_in_use(const struct machine *machine, const struct definition *definition)
{
	bool used = definition->newer == NULL || machine_build(machine, definition) != NULL;
	for (const struct job *job = machine->jobs; job != NULL && !used; job = job->hh.next)
		used = job->definition == definition || job->rollout.previous == definition;
	for (const struct allocation *one = machine->allocations; one != NULL && !used; one = one->hh.next)
		used = one->definition == definition;
	return used;
}

static void add_version(void *context, struct slice name, uint32_t version)
{
	struct reduction *reduction = context;
	const struct definition *job = registry_find(reduction->machine->registry, name, version);
	reduction->job = job;
	reduction->possible = reduction->possible && job->job->worker.enabled && !is_in_use(reduction->machine, job);
	released_write_line(job, &reduction->source);
}

static int replace_source(struct machine *machine, uint64_t unit, struct slice source, enum registrar registrar)
{
	struct buffer files = BUFFER_EMPTY;
	struct json_writer json = {.out = &files};
	json_begin_array(&json, NULL);
	json_begin_object(&json, NULL);
	json_write_string(&json, "path", RELEASED_PATH);
	json_write_slice(&json, "text", source);
	json_end_object(&json);
	json_end_array(&json);
	int code = catalog_unit_replace(machine->catalog, unit, buffer_slice(&files), registrar);
	buffer_finish(&files);
	return code;
}

/* Returns 1 if it has reduced the unit, and 0 if something still needs it. */
static int reduce_unit(struct machine *machine, uint64_t unit)
{
	struct reduction reduction = {.machine = machine, .possible = true};
	int code = catalog_unit_versions(machine->catalog, unit, add_version, &reduction);
	if (code == 0 && reduction.possible)
		code = replace_source(machine, unit, buffer_slice(&reduction.source),
		                      reduction.job->job->isolation.registrar);
	if (code == 0 && reduction.possible)
		registry_release_unit(machine->registry, reduction.job);
	buffer_finish(&reduction.source);
	return code != 0 ? code : reduction.possible;
}

struct units {
	uint64_t *all;
	size_t count, capacity;
};

static void add_unit(void *context, uint64_t unit)
{
	struct units *units = context;
	mem_grow(units->all, units->capacity, units->count + 1);
	units->all[units->count++] = unit;
}

/* It also takes the builds that were still in use at their own release. */
static int reduce_units(struct machine *machine, struct slice job)
{
	struct units units = {0};
	int reduced = 0;
	int code = jobs_flush(machine); /* Jobs that have just ended still point to their settings. */
	if (code == 0)
		code = catalog_released_units(machine->catalog, job, add_unit, &units);
	for (size_t i = 0; i < units.count && code >= 0 && reduced < UNITS_AT_ONCE; i++) {
		code = reduce_unit(machine, units.all[i]);
		reduced += code == 1;
	}
	mem_free(units.all);
	return code < 0 ? code : 0;
}

/* --- releasing and restoring --- */

int version_release_files(struct machine *machine, const struct definition *definition)
{
	int code = catalog_version_release(machine->catalog, definition->name, definition->version);
	if (code == 0 && machine->version >= FEATURE_PRIVATE_FILES)
		code = catalog_private_files_release(machine->catalog, definition->name, definition->version,
		                                     machine->now, STORED_FILE_PRIVATE_MS);
	if (code == 0 && machine->version >= FEATURE_RELEASED_FILES && definition->job->worker.enabled)
		code = reduce_units(machine, definition->name);
	return code;
}

int versions_restore_files(struct machine *machine, const Log__Entry *command, const struct registration *registration)
{
	bool any = false;
	int code = 0;
	for (uint32_t i = 0; i < registration->count && code == 0 && machine->version >= FEATURE_BUILDS; i++) {
		const struct definition *definition = registration->entries[i].definition;
		if (definition->kind != DEFINITION_JOB || registration->entries[i].is_new)
			continue;
		code = catalog_version_is_released(machine->catalog, definition->name, definition->version);
		any = any || code == 1;
		if (code == 1)
			code = catalog_version_restore(machine->catalog, definition->name, definition->version);
	}
	return code == 0 && any ? attachments_store(machine, command) : code;
}
