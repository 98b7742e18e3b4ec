/* The handlers of the commands listed under "Shell integration". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_SHELL_H
#define CLUSTERCTL_COMMANDS_SHELL_H

struct arguments;
struct context;

extern const struct command_topic commands_shell;

int run_completion(struct context *context, const struct arguments *arguments);
int run_man(struct context *context, const struct arguments *arguments);

#endif
