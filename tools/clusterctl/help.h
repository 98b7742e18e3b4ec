/* The texts of --help, which come from the tables of commands. */
#ifndef CLUSTERCTL_HELP_H
#define CLUSTERCTL_HELP_H

#include "command.h"

void print_help(void); /* fits on one screen */
void print_all_help(void);
void print_noun_help(const char *noun);
void print_command_help(const struct command_line *command);
void print_commands(FILE *file, const char *noun);
/* Three lines on stderr, after a mistake in a command's options or arguments. */
void print_command_usage(const struct command_line *command);

#endif
