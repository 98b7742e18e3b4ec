/* The handlers of the commands listed under "Tokens and audit". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_ACCESS_H
#define CLUSTERCTL_COMMANDS_ACCESS_H

struct arguments;
struct context;

extern const struct command_topic commands_access;

int run_token_create(struct context *context, const struct arguments *arguments);
int run_token_list(struct context *context, const struct arguments *arguments);
int run_token_revoke(struct context *context, const struct arguments *arguments);
int run_link_create(struct context *context, const struct arguments *arguments);
int run_link_show(struct context *context, const struct arguments *arguments);
int run_link_revoke(struct context *context, const struct arguments *arguments);
int run_audit(struct context *context, const struct arguments *arguments);

#endif
