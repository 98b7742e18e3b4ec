/* Writes the values of keys as JSON. A value that is not text is written as null, with its bytes in `base64`. */
#ifndef CLUSTERCTL_VALUES_H
#define CLUSTERCTL_VALUES_H

#include "base/buffer.h"

/* Each of these continues an object or array, and so starts with a comma. */
void value_append_members(struct buffer *out, struct slice value);
void value_append_base64(struct buffer *out, struct slice value); /* as a JSON string */
/* For output_rows. Without `exact`, as for a table, invalid bytes become U+FFFD and there is no cell for base64. That
 * cell must be the last of its row, because only some rows have it. */
void value_append_cell(struct buffer *out, struct slice value, bool exact);
void value_append_base64_cell(struct buffer *out, struct slice value, bool exact);

#endif
