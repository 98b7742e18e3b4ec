/* What must be found out about the node's file system when a step runs: whether its Path arguments are unchanged, what
 * its Path outputs look like, and whether its command names anything there that no key covers. This file lists those
 * checks, and the step's own process makes them (sandbox/init/path_check.c). */
#ifndef CLUSTERD_WORKFLOW_PATH_CHECKS_H
#define CLUSTERD_WORKFLOW_PATH_CHECKS_H

#include "workflow/definitions/definition.h"

struct command_locations {
	bool has_url;
	bool has_paths; /* Some words may name files of the node. */
};

/* Examines the evaluated command and `env`. It finds nothing for a process that `--resume` does not apply to, or that
 * has `cache`. */
struct command_locations command_locations_find(const struct definition *process, struct slice args,
                                                enum word_form form);
/* Adds the member "checks" to the JSON of outputs.h, which may be empty, unless there is nothing to check. It is a list of
 * the arguments that records/path_check.h describes. `process` may also be a job that no call has started. */
struct slice path_checks_add(struct slice outputs, const struct definition *process, struct slice args,
                             enum word_form form, struct arena *arena);
/* Returns the arguments as they count for reuse. If the step returns a companion of a Path that it takes, such as an index,
 * the companions of that Path are left out. Otherwise each run of the step would make the next one necessary. */
struct slice path_arguments_for_key(const struct definition *process, struct slice args, enum word_form form,
                                    struct arena *arena);
/* Returns the words that compare each Path in a result with the disk, and run no command. */
const char *const *path_checks_of_result(const struct definition *process, struct slice value, struct arena *arena);

#endif
