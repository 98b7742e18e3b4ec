/* The settings that `with {…}` replaces for one call of a process. */
#ifndef CLUSTERD_WORKFLOW_OVERRIDES_H
#define CLUSTERD_WORKFLOW_OVERRIDES_H

#include "lang/diagnostic.h"
#include "workflow/definitions/definition.h"

#define OVERRIDES_MAX ((1u << (32 - DEFINITION_VERSION_BITS)) - 1) /* different ones for one process name */

struct overrides {
	struct slice process;
	struct slice key; /* the signature of the process and the text of the settings */
	struct span span;
	struct process_settings settings;
	uint32_t given;    /* one bit for each setting that is replaced */
	uint32_t number;   /* 1, 2, … for each process name; assigned by the registry */
	bool lowers_trust; /* A writer has given `env`, so the command counts as that writer's. */
	struct overrides *next;
};

/* Returns the bit of a setting for ->given, or 0 if `with` cannot replace it. */
uint32_t overrides_bit(struct slice name);
void overrides_apply(const struct overrides *overrides, struct process_settings *settings);

#endif
