/* The handlers of the commands listed under "Compose". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_COMPOSE_H
#define CLUSTERCTL_COMMANDS_COMPOSE_H

struct arguments;
struct context;

extern const struct command_topic commands_compose;
/* These may also stand before the verb. The table of each verb starts with them, in the same order. */
extern const struct flag *const compose_project_flags;

int run_compose_up(struct context *context, const struct arguments *arguments);
int run_compose_down(struct context *context, const struct arguments *arguments);
int run_compose_control(struct context *context, const struct arguments *arguments); /* stop, start and restart */
int run_compose_revert(struct context *context, const struct arguments *arguments);
int run_compose_ps(struct context *context, const struct arguments *arguments);
int run_compose_logs(struct context *context, const struct arguments *arguments);
int run_compose_exec(struct context *context, const struct arguments *arguments);
int run_compose_cp(struct context *context, const struct arguments *arguments);
int run_compose_pull(struct context *context, const struct arguments *arguments);
int run_compose_run(struct context *context, const struct arguments *arguments);
int run_compose_convert(struct context *context, const struct arguments *arguments);

#endif
