/* The normal form of a JSON value: the text that `text`, f-strings and the words of a command show. */
#ifndef CLUSTERD_WORKFLOW_TYPES_NORMAL_TEXT_H
#define CLUSTERD_WORKFLOW_TYPES_NORMAL_TEXT_H

#include "base/buffer.h"

/* Appends valid JSON without white space or needless escapes, with the members of objects in the order of their names
 * and numbers as arithmetic prints them. A number that would lose digits that way keeps its text. */
void normal_text_append(struct slice json, struct buffer *out);

#endif
