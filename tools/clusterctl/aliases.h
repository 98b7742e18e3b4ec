/* Finds the command that was typed. Besides its own name, a command has the names that people know from other tools. */
#ifndef CLUSTERCTL_ALIASES_H
#define CLUSTERCTL_ALIASES_H

#include "command.h"

/* The command that the first one or two words name, and how many those are; or NULL. The result lasts until the next call. */
const struct command_line *find_command(const char *const *words, int count, int *ret_taken);
/* The command with exactly this name, or NULL. `verb` is empty for a command of one word. */
const struct command_line *command_named(const char *noun, const char *verb);
/* The noun that a word stands for, such as "job" for "jobs"; NULL if there is none. It lasts until the next call. */
const char *noun_named(const char *word);
/* The second word of a command of this noun; else NULL. */
const char *verb_of(const struct command_line *command, const char *noun);
/* Whether the word is in the list, whose items are separated by commas. */
bool is_among(const char *word, const char *list);
/* Whether this is another tool's option for something that the command in `words` does anyway. */
bool option_is_needless(const char *const *words, int count, const char *option);
/* The name of a job without a prefix such as "deployment/", if that is what the command's first argument is. */
const char *without_kind(const struct command_line *command, const char *argument);
/* Appends a paragraph that explains the aliases. */
void aliases_describe(struct buffer *out);

#endif
