/* The handlers of the commands listed under "Secrets". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_SECRETS_H
#define CLUSTERCTL_COMMANDS_SECRETS_H

struct arguments;
struct context;

extern const struct command_topic commands_secrets;

int run_secret_put(struct context *context, const struct arguments *arguments);
int run_secret_list(struct context *context, const struct arguments *arguments);
int run_secret_delete(struct context *context, const struct arguments *arguments);
int run_registry_login(struct context *context, const struct arguments *arguments);
int run_registry_logout(struct context *context, const struct arguments *arguments);

/* Stores the value on standard input. Unless `user` is NULL, that is a password, and is stored as USER:PASSWORD. */
int put_secret_from_input(struct context *context, const char *name, const char *user);

#endif
