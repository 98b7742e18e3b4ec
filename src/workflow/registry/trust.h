/* How the registrar of a unit affects its definitions.
 *
 * A definition that runs a command records its registrar, which is also part of its fingerprint. Registering the same text
 * again therefore makes a new version if that changes how nodes run it, with one exception: a writer repeats the version of
 * `admin`, so that it can apply a file with trusted work that it has not changed. */
#ifndef CLUSTERD_WORKFLOW_REGISTRY_TRUST_H
#define CLUSTERD_WORKFLOW_REGISTRY_TRUST_H

#include "workflow/registry/registry.h"

struct checker;

/* Returns NULL unless nodes run a command for the definition. */
const struct isolation_settings *trust_settings(const struct definition *definition);
/* Records the registrar in a checked definition that has just got its fingerprint. */
void trust_record(struct checker *checker, struct definition *definition);
/* Whether `given` is the same as the existing version, so that it needs no new one. */
bool trust_repeats(const struct definition *existing, const struct definition *given);
/* Whether the definition is older than default isolation, and asks for none. */
bool trust_is_implied(const struct definition *definition);
/* Returns ERR_DENIED if the unit adds something that only `admin` may register. */
int trust_check(const struct registry *registry, const struct unit *unit, const struct registration *registration,
                struct error *error);

#endif
