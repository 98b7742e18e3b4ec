/* What the cluster remembers of images in registries, so that it asks a registry only once about each digest. */
#ifndef CLUSTERD_COORDINATOR_STATE_IMAGES_H
#define CLUSTERD_COORDINATOR_STATE_IMAGES_H

#include "coordinator/state/machine.h"
#include "workflow/jobs/image.h"

#define KNOWN_IMAGES_MAX 1000

/* Whether the cluster has a record of this digest in the repository of `name`, or a definition that runs it. The record
 * is always set, with empty members for what is not known, and is valid until the next command. */
bool machine_image(const struct machine *machine, struct slice name, struct slice digest,
                   struct image_record *ret_record);
/* The digest for a tag that is not to be looked up: the one that the `jobs` with this tag have, if they agree, and otherwise
 * the result of the tag's last lookup. Empty if there is neither. */
struct slice machine_image_in_use(const struct machine *machine, struct slice name, char *const *jobs,
                                  size_t job_count);
/* The digest that the job has for the tag in place of its version's; empty: none. The second function returns the name of
 * the row for that, which the caller frees, and the text for its `manifests`. Any other text there makes the row void. */
#define IMAGE_CHOICE_VERSION_SIZE 12
struct slice machine_image_choice(const struct machine *machine, struct slice job, struct slice name);
char *machine_image_choice_name(const struct machine *machine, struct slice job, struct slice name,
                                char ret_version[IMAGE_CHOICE_VERSION_SIZE]);

/* For the state machine. */
struct job;
int images_job_stops(struct machine *machine, const struct job *job);
int images_load(struct machine *machine, struct error *error);
void images_release(struct machine *machine);
int apply_image(struct machine *machine, const Log__Entry *command);

#endif
