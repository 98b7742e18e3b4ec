/* The rules for the labels of a workflow instance. A set of labels is carried as a JSON object of strings. */
#ifndef CLUSTERD_RECORDS_LABELS_H
#define CLUSTERD_RECORDS_LABELS_H

#include "base/error.h"
#include "base/slice.h"

#define LABELS_MAX 32       /* of one instance */
#define LABEL_NAME_MAX 64   /* characters */
#define LABEL_VALUE_MAX 256 /* bytes */

/* Checks a name and a value that are plain text. Returns 0, ERR_INVALID or ERR_LIMIT. */
int label_check(struct slice name, struct slice value, struct error *error);
/* The same for a set of labels. `json` may be any text. */
int labels_check(struct slice json, struct error *error);
/* Calls `each` with the plain name and value of each label, until it returns an error. `json` must be an object of
 * strings, or empty. */
int labels_each(struct slice json, int (*each)(void *context, struct slice name, struct slice value), void *context);

#endif
