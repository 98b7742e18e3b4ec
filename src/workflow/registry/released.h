/* What is left of a unit whose builds have all been released: the name and the fingerprint of each version.
 *
 * Version numbers come from registering all units in order, so a unit cannot be deleted. Its source is replaced by one
 * line for each version. The line has the fingerprint, because a later unit may repeat the job without making a new
 * version. It is also a valid job, as in the catalogs stored since release 0.4. */
#ifndef CLUSTERD_WORKFLOW_RELEASED_H
#define CLUSTERD_WORKFLOW_RELEASED_H

#include "workflow/registry/registry.h"

#define RELEASED_PATH "<released>" /* of that source */

void released_write_line(const struct definition *definition, struct buffer *out);
/* Takes the first line off `text`. Returns false if it is not such a line. */
bool released_read_line(struct slice *text, struct slice *ret_name, uint64_t *ret_fingerprint);
/* Keeps the name, the version and the fingerprint, and points to nothing that a unit owns afterwards. */
void released_reset(struct definition *definition);

/* registry.c. Resets the versions that the unit of this job has added, which must all be worker jobs, and sets the rest
 * of the unit aside. Pointers to these versions and their names stay valid. */
void registry_release_unit(struct registry *registry, const struct definition *job);
/* registry.c. Frees what was set aside. Until then, pointers to the former settings of those versions are valid. */
void registry_free_released(struct registry *registry);
/* registry.c. Adds the versions of such a unit from the catalog. Returns false if the files are other sources. */
bool registry_load_released(struct registry *registry, const struct source_file *files, size_t file_count);

#endif
