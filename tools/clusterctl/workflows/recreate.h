/* The parts of `workflow recreate`. `call` is the JSON that node/api/inspect_call.c describes. */
#ifndef CLUSTERCTL_RECREATE_H
#define CLUSTERCTL_RECREATE_H

#include "command.h"

struct recreation {
	struct context *context;
	uint64_t instance;
	uint32_t ref;
	struct slice call;
	const char *directory;
};

/* recreate.c: if an `exec` call of the instance has failed, prints how to examine it, and returns true. */
bool print_recreate_hint(struct context *context, uint64_t instance, FILE *file);
/* recreate_script.c */
void recreate_write_script(const struct recreation *recreation, struct buffer *out);
/* recreate_kept.c: returns an ERR_ code, with its message in the context. */
int recreate_fetch_kept(const struct recreation *recreation);

#endif
