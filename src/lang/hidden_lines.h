/* Finds code that a comment hides because its lines end in CR alone. */
#ifndef CLUSTERD_LANG_HIDDEN_LINES_H
#define CLUSTERD_LANG_HIDDEN_LINES_H

#include "base/error.h"
#include "base/slice.h"

/* Returns ERR_INVALID if there is such code. Call this only for new sources: stored ones must continue to load. */
int hidden_lines_check(struct slice path, struct slice text, struct error *error);

#endif
