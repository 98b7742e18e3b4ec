/* The handlers of the commands in commands_store.c. */
#ifndef CLUSTERCTL_COMMANDS_STORE_H
#define CLUSTERCTL_COMMANDS_STORE_H

struct arguments;
struct context;

extern const struct command_topic commands_store;

int run_store_put(struct context *context, const struct arguments *arguments);
int run_store_get(struct context *context, const struct arguments *arguments);
int run_store_delete(struct context *context, const struct arguments *arguments);

#endif
