/* What the cluster remembers of images in registries, so that it asks a registry only once about each digest. */
#ifndef CLUSTERD_COORDINATOR_STATE_IMAGES_H
#define CLUSTERD_COORDINATOR_STATE_IMAGES_H

#include "coordinator/state/machine.h"
#include "workflow/image.h"

#define KNOWN_IMAGES_MAX 1000

/* Whether the cluster has a record of this digest in the repository of `name`, or a definition that runs it. The record
 * is always set, with empty members for what is not known, and is valid until the next command. */
bool machine_image(const struct machine *machine, struct slice name, struct slice digest,
                   struct image_record *ret_record);
/* The digest with which this tag is registered, or empty. If definitions differ, those with the names in `jobs` count
 * first, the running version before the newest, and then the digest that the cluster has seen last. */
struct slice machine_image_in_use(const struct machine *machine, struct slice name, char *const *jobs,
                                  size_t job_count);

/* For machine.c and commands.c. */
int images_load(struct machine *machine, struct error *error);
void images_release(struct machine *machine);
int apply_image(struct machine *machine, const struct command *command);

#endif
