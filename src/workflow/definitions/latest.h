/* Which version of a workflow a call `W@latest` runs. */
#ifndef CLUSTERD_WORKFLOW_LATEST_H
#define CLUSTERD_WORKFLOW_LATEST_H

#include "workflow/definitions/definition.h"

/* Whether it has the kind, the parameters and the result of `other`. */
bool latest_has_signature(const struct definition *definition, const struct definition *other);

/* A signal of `version` that an instance of `started` does not accept with the same type, or NULL. */
const struct signal_type *latest_foreign_signal(const struct definition *started, const struct definition *version);

/* The newest version of `called` that an instance of `started` can run in its place; at least `called` itself. */
const struct definition *latest_version(const struct definition *started, const struct definition *called);

#endif
