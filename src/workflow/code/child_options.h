/* The member `options` of the command `start`. It has those options of a client's start that few children use. */
#ifndef CLUSTERD_WORKFLOW_CODE_CHILD_OPTIONS_H
#define CLUSTERD_WORKFLOW_CODE_CHILD_OPTIONS_H

#include "workflow/code/answer.h"

struct child_options {
	int64_t version, at_ms, debounce, debounce_max; /* Each is 0 unless it is given. */
	bool reuse_key, release_files, resume, no_cache;
	const char *rerun;
};

int child_options_read(struct arena *arena, const struct code_command *command, struct child_options *ret_options,
                       struct error *error);

#endif
