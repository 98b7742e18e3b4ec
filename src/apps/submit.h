/* Translates a submitted program into the batch job that runs it. */
#ifndef CLUSTERD_APPS_SUBMIT_H
#define CLUSTERD_APPS_SUBMIT_H

#include "apps/deploy.h"
#include "base/buffer.h"
#include "base/time.h"

#include <stdint.h>

/* The caller must have checked that the value is one value in the language. */
struct submitted_setting {
	const char *name;
	const char *value;
	struct submitted_setting *next;
};

/* A member that is 0 omits its setting. */
struct submitted_settings {
	uint64_t cpu;    /* thousandths */
	uint64_t memory; /* bytes */
	uint64_t gpus;
	uint64_t priority;
	uint64_t max_failures;
	msec timeout;
	struct deploy_texts env;        /* VARIABLE=VALUE */
	struct submitted_setting *more; /* These replace what would otherwise be written. */
};

/* The caller must have checked `name`, `hash`, `placement` and `group`, which are written as they are. */
struct submitted_program {
	const char *name;
	const char *hash;
	uint64_t size;
	const char *const *holders; /* the nodes that have the program */
	size_t holder_count;
	const char *const *arguments;
	size_t argument_count;
	uint64_t tasks;
	const char *placement;
	const char *const *nodes;
	size_t node_count;
	uint64_t workers;  /* 0: not set */
	const char *group; /* may be NULL */
	struct submitted_settings settings;
};

void submit_write_job(const struct submitted_program *program, struct buffer *out);
/* Appends only the lines of the settings, for a personal job. The name, the program and its arguments are not used. */
void submit_write_settings(const struct submitted_program *program, struct buffer *out);
/* Appends only these settings as lines, for a retry. */
void submit_write_changes(const struct submitted_settings *settings, struct buffer *out);
bool submit_has_setting(const struct submitted_settings *settings, const char *name); /* This searches `more`. */

#endif
