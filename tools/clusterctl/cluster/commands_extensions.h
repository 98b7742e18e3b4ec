/* The handlers of the commands in commands_extensions.c. */
#ifndef CLUSTERCTL_COMMANDS_EXTENSIONS_H
#define CLUSTERCTL_COMMANDS_EXTENSIONS_H

#include "client.h"

struct context;
struct arguments;

extern const struct command_topic commands_extensions;

/* Calls an RPC service on `node`, or on the connected node if that is NULL. Returns 0 with the reply as for try_send, or
 * prints the error and returns an exit code. */
int call_service(struct context *context, const char *node, const char *service, const char *method,
                 struct slice request);
/* The same for a connected client, but it prints nothing and returns the code in `context->error`.
 * `ret_answered` tells an error of the call from a failure to reach the node. */
int ask_service(struct context *context, const char *node, const char *service, const char *method,
                struct slice request, bool *ret_answered);

int run_extension_load(struct context *context, const struct arguments *arguments);
int run_extension_list(struct context *context, const struct arguments *arguments);
int run_extension_unload(struct context *context, const struct arguments *arguments);
int run_rpc_list(struct context *context, const struct arguments *arguments);
int run_rpc_call(struct context *context, const struct arguments *arguments);
int run_clock(struct context *context, const struct arguments *arguments);
int run_stats(struct context *context, const struct arguments *arguments);

#endif
