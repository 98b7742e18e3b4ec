/* Translates a deployment into the worker job that runs it. */
#ifndef CLUSTERD_APPS_DEPLOY_H
#define CLUSTERD_APPS_DEPLOY_H

#include "base/buffer.h"
#include "base/time.h"

struct deploy_texts {
	const char *const *all;
	size_t count;
};

/* NULL omits a setting. The caller must have checked `name`, `move`, the counts and the names of variables, which are
 * written as they are. */
struct deployment {
	const char *name;
	const char *move;
	const char *image;
	struct deploy_texts command;
	const char *prepare;
	const char *count;
	const char *count_max; /* not NULL: `count` is the minimum */
	const msec *idle;
	const char *workflows;       /* patterns with commas between them; may be empty */
	struct deploy_texts env;     /* VARIABLE=VALUE */
	struct deploy_texts secrets; /* VARIABLE=SECRET */
	struct deploy_texts files;
};

void deploy_write_job(const struct deployment *deployment, struct buffer *out);

#endif
