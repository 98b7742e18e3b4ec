/* The handlers of the commands in commands_store.c. */
#ifndef CLUSTERCTL_COMMANDS_STORE_H
#define CLUSTERCTL_COMMANDS_STORE_H

#include <stdbool.h>

struct arguments;
struct context;

extern const struct command_topic commands_store;

int run_store_put(struct context *context, const struct arguments *arguments);
int run_store_get(struct context *context, const struct arguments *arguments);
int run_store_list(struct context *context, const struct arguments *arguments);
int run_store_delete(struct context *context, const struct arguments *arguments);
int run_store_replicas(struct context *context, const struct arguments *arguments);
int run_store_forget(struct context *context, const struct arguments *arguments);
int run_store_backup(struct context *context, const struct arguments *arguments);

/* Makes the node's store, if it has one, send its records to the other replicas. Returns 0, or prints the error and
 * returns an exit code. `ret_frozen`: the store now refuses writes, for a minute or until store_resume. */
int store_hand_over(struct context *context, const char *name, bool is_forced, bool *ret_frozen);
void store_resume(struct context *context);

#endif
