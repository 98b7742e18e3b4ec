/* Keeps a unit within its namespace. The checker works with the names as they are written, and looks up earlier
 * definitions only through these functions. Once the unit has no errors, its names get the prefix. */
#ifndef CLUSTERD_WORKFLOW_CHECK_NAMESPACE_H
#define CLUSTERD_WORKFLOW_CHECK_NAMESPACE_H

#include "workflow/check/check.h"

/* These find a definition, or the most similar name, in the unit's namespace. The names have no prefix. */
const struct definition *check_registered(const struct checker *checker, struct slice name, uint32_t version);
struct slice check_nearest(const struct checker *checker, struct slice name);
/* Adds the prefix to what the unit declares and to what it names. It reports names of other namespaces. */
void check_add_prefixes(struct checker *checker);
void check_add_prefixes_to_overrides(struct checker *checker, struct overrides *overrides);

#endif
