/* Makes up a value of a type, for simulations. */
#ifndef CLUSTERD_WORKFLOW_TYPE_EXAMPLE_H
#define CLUSTERD_WORKFLOW_TYPE_EXAMPLE_H

#include "workflow/types/type.h"

/* Appends JSON: "text", 1, true, a list with one element, the left side of a sum, the first label of a choice, and so
 * on. Returns false, with an incomplete value in `out`, when that grows beyond `limit` bytes. */
bool type_example(const struct type *type, size_t limit, struct buffer *out);

#endif
