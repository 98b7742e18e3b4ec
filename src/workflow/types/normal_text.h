/* The normal form of a JSON value: the text that `text`, f-strings and the words of a command show. */
#ifndef CLUSTERD_WORKFLOW_TYPES_NORMAL_TEXT_H
#define CLUSTERD_WORKFLOW_TYPES_NORMAL_TEXT_H

#include "base/buffer.h"
#include "workflow/types/type.h"

/* Appends valid JSON without white space or needless escapes, and with numbers as arithmetic prints them. A number
 * that would lose digits that way keeps its text. The members of a record come in the order that its type declares,
 * and all other members in the order of their names. `type` may be NULL, and is ignored where the value does not fit. */
void normal_text_append(const struct type *type, struct slice json, struct buffer *out);

#endif
