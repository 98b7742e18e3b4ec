/* Converts the arguments that a person types on a command line into the JSON object that a program would send. */
#ifndef CLUSTERD_WORKFLOW_ARGUMENTS_H
#define CLUSTERD_WORKFLOW_ARGUMENTS_H

#include "workflow/definitions/definition.h"

/* Appends one word as a JSON value for `type`. A Text takes the word as it is, and a Duration also accepts "90s". Any
 * other word is JSON, or else a string. A word that starts like JSON (with a brace, bracket or quote) but is malformed
 * is ERR_INVALID. For an open type it becomes a string, and a warning is appended to `warning`, which may be NULL.
 * Messages name the value as `what`. The value is not checked against the type. */
int argument_from_word(const struct type *type, struct slice word, const char *what, struct buffer *out,
                       struct buffer *warning, struct error *error);

/* Appends an object that assigns the words to the parameters in order, for definition_accept_args. A job also accepts a
 * single word that is such an object. */
int arguments_from_words(const struct definition *definition, const char *const *words, size_t count,
                         struct buffer *out, struct buffer *warning, struct error *error);

#endif
