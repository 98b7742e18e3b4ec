/* The words that a process or a job is executed with (LANGUAGE: "How a child is run"). */
#ifndef CLUSTERD_WORKFLOW_COMMAND_WORDS_H
#define CLUSTERD_WORKFLOW_COMMAND_WORDS_H

#include "base/arena.h"
#include "base/error.h"
#include "workflow/definitions/definition.h"

#define COMMAND_SPREAD_MAX 50000u /* words that the lists of one command add */

/* Evaluates a compiled expression to JSON in the arena. ERR_INVALID has the cause of its failure. */
int command_evaluate(const struct definition *expression, struct slice args, enum word_form form, struct arena *arena,
                     struct slice *ret_value, struct error *error);
/* Evaluates one word for the arguments `args`, a JSON object with all parameters in their order. The result is in the
 * arena. ERR_INVALID: a parameter has no value, or an expression fails. */
int command_word(const struct definition *definition, const struct command_word *word, struct slice args,
                 enum word_form form, struct arena *arena, const char **ret_word, struct error *error);
/* The same for the values of an `env`. */
int command_variables(const struct definition *definition, const struct process_variable *env, uint32_t count,
                      struct slice args, enum word_form form, struct arena *arena,
                      const struct process_variable **ret_env, struct error *error);
/* Words of an `exec` of the definition with the values of parameters from `args`, a JSON object; NULL at the end; in the arena.
 * A word that spreads gives any number of them, so there may be more or fewer than `count`, but there is at least one.
 * ERR_INVALID: as for command_word. */
int command_words(const struct definition *definition, const struct command_word *exec, uint32_t count, struct slice args,
                  enum word_form form, struct arena *arena, const char *const **ret_words, struct error *error);
/* Sets the path, in the working directory, of the File that `stdin` names. The path is empty for any other `stdin`. */
int command_stdin_path(const struct definition *process, struct slice args, enum word_form form, struct arena *arena,
                       const char **ret_path, struct error *error);

#endif
