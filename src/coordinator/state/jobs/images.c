/* The table `image` in the state machine. It is also in memory, so that the leader answers its nodes without waiting for a
 * commit. It is only a cache of the registries: a record that is missing is fetched again. A row is named
 * REPOSITORY@DIGEST, or REPOSITORY:TAG with the digest of the tag's last lookup as its description.
 *
 * A row "JOB REPOSITORY:TAG" has the digest that the tag stands for in that job, where this is not the one of its version:
 * `compose pull` has found another, or the job was on an earlier version when it stopped. The row counts only while the
 * job's newest version is the one in its `manifests`. */
#include "coordinator/state/jobs/images.h"

#include "base/memory.h"
#include "catalog/tables/images.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/jobs/jobs.h"
#include "workflow/jobs/image_name.h"
#include "workflow/jobs/job.h"

#include <stdio.h>

struct known_image {
	struct text *name;
	struct text *manifests;
	struct text *description;
	msec stored_ms;
	bool in_use; /* only while one is chosen to be forgotten */
	UT_hash_handle hh;
};

static struct known_image *find(const struct machine *machine, struct slice name)
{
	struct known_image *image;
	HASH_FIND(hh, machine->images, name.data, name.size, image);
	return image;
}

static struct known_image *find_pinned(const struct machine *machine, struct slice name, struct slice digest)
{
	char *pinned = image_name_pinned(name, digest);
	struct known_image *image = find(machine, slice_of(pinned));
	mem_free(pinned);
	return image;
}

static struct known_image *find_tag(const struct machine *machine, struct slice name)
{
	char *tagged = image_name_tagged(name);
	struct known_image *image = find(machine, slice_of(tagged));
	mem_free(tagged);
	return image;
}

static void forget(struct machine *machine, struct known_image *image)
{
	if (image == NULL)
		return;
	HASH_DELETE(hh, machine->images, image);
	text_release(image->name);
	text_release(image->manifests);
	text_release(image->description);
	mem_free(image);
}

static void remember(void *context, const struct catalog_image *row)
{
	struct machine *machine = context;
	struct known_image *image = mem_zero(sizeof *image);
	image->name = text_create(row->name);
	image->manifests = text_create(row->manifests);
	image->description = text_create(row->description);
	image->stored_ms = row->stored_ms;
	forget(machine, find(machine, row->name));
	HASH_ADD_KEYPTR(hh, machine->images, image->name->data, image->name->size, image);
}

int images_load(struct machine *machine, struct error *error)
{
	int code = catalog_images(machine->catalog, remember, machine);
	return code != 0 ? error_set(error, code, "the catalog cannot be read: %s", catalog_error(machine->catalog))
	                 : 0;
}

void images_release(struct machine *machine)
{
	while (machine->images != NULL)
		forget(machine, machine->images);
}

/* ---- The images that definitions use ---- */

struct search {
	const struct machine *machine;
	void (*visit)(struct search *search, const struct definition *definition, const struct image_settings *image);
	struct image_name name;
	struct slice digest;
	bool found;
};

static void visit_definition(void *context, const struct definition *definition)
{
	struct search *search = context;
	const struct image_settings *image = definition_image(definition);
	if (image->name.size != 0 && image_archive_path(image->name).data == NULL && image_hash(image).size != 0)
		search->visit(search, definition, image);
}

static void visit_all(struct search *search)
{
	registry_each_newest(search->machine->registry, visit_definition, search);
	for (const struct job *job = machine_jobs(search->machine); job != NULL; job = job->hh.next)
		visit_definition(search, job_placed_definition(job));
}

static void match_digest(struct search *search, const struct definition *definition, const struct image_settings *image)
{
	struct image_name name;
	(void)definition;
	if (!slice_equal(image->pin, search->digest))
		return;
	image_name_parse(image->name, &name);
	search->found |= strcmp(name.repository, search->name.repository) == 0;
}

bool machine_image(const struct machine *machine, struct slice name, struct slice digest,
                   struct image_record *ret_record)
{
	struct search search = {.machine = machine, .visit = match_digest, .digest = digest};
	const struct known_image *image = find_pinned(machine, name, digest);
	*ret_record = (struct image_record){digest, image != NULL ? text_slice(image->manifests) : SLICE(""),
	                                    image != NULL ? text_slice(image->description) : SLICE("")};
	if (image != NULL)
		return true;
	image_name_parse(name, &search.name);
	visit_all(&search);
	return search.found;
}

/* The version that the job runs, or else its newest. May be NULL. */
static const struct definition *current_version(const struct machine *machine, struct slice name)
{
	for (const struct job *job = machine_jobs(machine); job != NULL; job = job->hh.next) {
		if (slice_equal(job_placed_definition(job)->name, name))
			return job_placed_definition(job);
	}
	return registry_find(machine->registry, name, 0);
}

char *machine_image_choice_name(const struct machine *machine, struct slice job, struct slice name,
                                char ret_version[IMAGE_CHOICE_VERSION_SIZE])
{
	const struct definition *newest = registry_find(machine->registry, job, 0);
	char *tagged = image_name_tagged(name);
	char *row = mem_format("%.*s %s", SLICE_ARGS(job), tagged);
	mem_free(tagged);
	snprintf(ret_version, IMAGE_CHOICE_VERSION_SIZE, "%u", newest != NULL ? newest->version : 0);
	return row;
}

struct slice machine_image_choice(const struct machine *machine, struct slice job, struct slice name)
{
	char version[IMAGE_CHOICE_VERSION_SIZE];
	char *row = machine_image_choice_name(machine, job, name, version);
	const struct known_image *known = find(machine, slice_of(row));
	mem_free(row);
	return known != NULL && slice_is(text_slice(known->manifests), version) ? text_slice(known->description)
	                                                                        : SLICE("");
}

/* Empty if the job does not have this tag. */
static struct slice digest_of_job(const struct machine *machine, struct slice job, const char *wanted)
{
	struct slice chosen = machine_image_choice(machine, job, slice_of(wanted));
	const struct definition *definition = current_version(machine, job);
	const struct image_settings *image = definition != NULL ? definition_image(definition) : NULL;
	if (chosen.size != 0 || image == NULL || image->name.size == 0 || image_archive_path(image->name).data != NULL)
		return chosen;
	char *tagged = image_name_tagged(image->name);
	bool same = strcmp(tagged, wanted) == 0;
	mem_free(tagged);
	return same ? image->pin : SLICE("");
}

struct slice machine_image_in_use(const struct machine *machine, struct slice name, char *const *jobs, size_t job_count)
{
	char *wanted = image_name_tagged(name);
	struct slice own = SLICE("");
	bool agree = true;
	for (size_t i = 0; i < job_count; i++) {
		struct slice digest = digest_of_job(machine, slice_of(jobs[i]), wanted);
		agree = agree && (own.size == 0 || digest.size == 0 || slice_equal(own, digest));
		own = digest.size != 0 ? digest : own;
	}
	const struct known_image *last = find(machine, slice_of(wanted));
	mem_free(wanted);
	return own.size != 0 && agree ? own : last != NULL ? text_slice(last->description) : SLICE("");
}

/* ---- Applying ---- */

static void mark_in_use(struct search *search, const struct definition *definition, const struct image_settings *image)
{
	struct known_image *known = find_pinned(search->machine, image->name, image->pin);
	(void)definition;
	if (known != NULL)
		known->in_use = true;
	if ((known = find_tag(search->machine, image->name)) != NULL)
		known->in_use = true;
}

/* The order is total, so every server forgets the same record. */
static bool goes_first(const struct known_image *one, const struct known_image *other)
{
	if (one->in_use != other->in_use)
		return other->in_use;
	if (one->stored_ms != other->stored_ms)
		return one->stored_ms < other->stored_ms;
	return slice_compare(text_slice(one->name), text_slice(other->name)) < 0;
}

static int make_room(struct machine *machine)
{
	struct known_image *chosen = machine->images;
	for (struct known_image *image = machine->images; image != NULL; image = image->hh.next)
		image->in_use = false;
	visit_all(&(struct search){.machine = machine, .visit = mark_in_use});
	for (struct known_image *image = machine->images; image != NULL; image = image->hh.next)
		chosen = goes_first(image, chosen) ? image : chosen;
	int code = catalog_image_delete(machine->catalog, text_slice(chosen->name));
	forget(machine, chosen);
	return code;
}

int apply_image(struct machine *machine, const Log__Entry *command)
{
	struct catalog_image row = {to_slice(command->image->name), to_slice(command->image->manifests),
	                            to_slice(command->image->description), machine->now};
	const struct known_image *old = find(machine, row.name);
	int code = old == NULL && HASH_COUNT(machine->images) >= KNOWN_IMAGES_MAX ? make_room(machine) : 0;
	if (old != NULL && row.manifests.size == 0)
		row.manifests = text_slice(old->manifests);
	if (old != NULL && row.description.size == 0)
		row.description = text_slice(old->description);
	if (code == 0)
		code = catalog_image_put(machine->catalog, &row);
	remember(machine, &row);
	return code;
}

int images_job_stops(struct machine *machine, const struct job *job)
{
	const struct definition *served = job_placed_definition(job);
	const struct image_settings *image = definition_image(served);
	char version[IMAGE_CHOICE_VERSION_SIZE];
	if (machine->version < FEATURE_KNOWN_IMAGES || served->job->project.size == 0 || served->newer == NULL ||
	    !job_has_name(job) || image->name.size == 0 || image_archive_path(image->name).data != NULL ||
	    machine_image_choice(machine, served->name, image->name).size != 0)
		return 0;
	char *row = machine_image_choice_name(machine, served->name, image->name, version);
	int code = apply_image(machine, &ENTRY_IMAGE(.name = bytes_of(row), .manifests = bytes_of(version),
	                                             .description = to_bytes(image->pin)));
	mem_free(row);
	return code;
}
