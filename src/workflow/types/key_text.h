/* The form in which arguments go into the key of a call (workflow/steps/step_key.h). Unlike normal_text.h, it keeps what a
 * program may depend on: the spelling of numbers and strings, and the order of members that no type declares. */
#ifndef CLUSTERD_WORKFLOW_TYPES_KEY_TEXT_H
#define CLUSTERD_WORKFLOW_TYPES_KEY_TEXT_H

#include "workflow/definitions/definition.h"

/* Appends valid arguments without white space, and with the members of each record in their declared order. */
void key_text_append(const struct definition *process, struct slice args, struct buffer *out);

#endif
