/* The handlers of the commands listed under "Machines and contexts". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_MACHINES_H
#define CLUSTERCTL_COMMANDS_MACHINES_H

struct arguments;
struct context;

extern const struct command_topic commands_machines;

int run_machine_add(struct context *context, const struct arguments *arguments);
int run_machine_recover(struct context *context, const struct arguments *arguments);
int run_machine_upgrade(struct context *context, const struct arguments *arguments);
int run_machine_forget(struct context *context, const struct arguments *arguments);
int run_context_set(struct context *context, const struct arguments *arguments);
int run_context_list(struct context *context, const struct arguments *arguments);
int run_context_remove(struct context *context, const struct arguments *arguments);

#endif
