/* Writes the table definition_reference: what each version of a definition names. Its rows decide which secrets and files are
 * deleted, and which paths are backed up, so none may be missing. The entry that raises the state machine to
 * FEATURE_REFERENCES therefore writes those of all earlier definitions, and a reader only has to look at the version. */
#include "catalog/tables/jobs/services.h"
#include "coordinator/state/jobs/service_settings.h"
#include "workflow/jobs/job.h"

/* In the log entries of release 0.10, a larger program stays for a retry only if it is that of an array. */
#define RETRY_PROGRAM_MAX (1u << 20)

struct writer {
	uint64_t version; /* This is the version of the state machine. */
	struct catalog *catalog;
	const struct registry *registry;
	const struct definition *definition;
	int code;
};

static void add(struct writer *writer, const char *kind, struct slice target, uint32_t version)
{
	const struct catalog_reference row = {writer->definition->name, writer->definition->version, slice_of(kind),
	                                      target, version};
	if (writer->code == 0)
		writer->code = catalog_reference_put(writer->catalog, &row);
}

static void add_of_job(struct writer *writer, const struct job_settings *job)
{
	const struct container_settings *container = &job->isolation.container;
	for (uint32_t i = 0; i < job->templates.count; i++) {
		const struct job_template *file = &job->templates.all[i];
		for (uint32_t k = 0; k < file->input_count; k++) {
			if (file->inputs[k].kind == TEMPLATE_SECRET)
				add(writer, "secret", file->inputs[k].name, 0);
		}
	}
	for (uint32_t i = 0; i < container->mount_count; i++) {
		if (container->mounts[i].from == MOUNT_FROM_HOST && !container->mounts[i].read_only)
			add(writer, "host_path", container->mounts[i].source, 0);
	}
	for (uint32_t i = 0; i < job->isolation.writable_count; i++)
		add(writer, "host_path", job->isolation.writable[i], 0);
	if (job->worker.prepare.size != 0)
		add(writer, "prepared", SLICE(""), 0);
	if (writer->version >= FEATURE_PEOPLE && job->program.size != 0 &&
	    (writer->version >= FEATURE_JOB_RESULTS || job->max_failures > 0 || job->program.size <= RETRY_PROGRAM_MAX))
		add(writer, "retry_program", job->program.hash, 0);
}

int references_store(struct catalog *catalog, const struct definition *definition, uint64_t version)
{
	struct writer writer = {.catalog = catalog, .definition = definition, .version = version};
	bool is_job = definition->kind == DEFINITION_JOB;
	const struct secret_uses *secrets = is_job ? &definition->job->secrets : &definition->settings.secrets;
	const struct image_settings *image = definition_image(definition);
	for (uint32_t i = 0; i < definition->bound_count; i++)
		add(&writer, "definition", definition->bound[i]->name, definition->bound[i]->version);
	for (uint32_t i = 0; i < secrets->count; i++)
		add(&writer, "secret", secrets->items[i].name, 0);
	if (image->name.size != 0 && image_archive_path(image->name).data != NULL)
		add(&writer, "file", image->pin, 0);
	if (is_job)
		add_of_job(&writer, definition->job);
	return writer.code;
}

static void store_versions(void *context, const struct definition *newest)
{
	struct writer *writer = context;
	for (uint32_t version = 1; version <= newest->version && writer->code == 0; version++)
		writer->code = references_store(writer->catalog, registry_find(writer->registry, newest->name, version),
		                                writer->version);
}

int references_store_all(struct catalog *catalog, const struct registry *registry, uint64_t version)
{
	struct writer writer = {.catalog = catalog, .registry = registry, .version = version};
	registry_each_newest(registry, store_versions, &writer);
	return writer.code;
}
