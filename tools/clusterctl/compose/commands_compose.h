/* The handlers of the commands listed under "Compose". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_COMPOSE_H
#define CLUSTERCTL_COMMANDS_COMPOSE_H

#include "base/slice.h"

struct arguments;
struct context;

extern const struct command_topic commands_compose;
/* These may also stand before the verb. The table of each verb starts with them, in the same order. */
extern const struct flag *const compose_project_flags;

typedef int compose_handler(struct context *context, const struct arguments *arguments);
compose_handler run_compose_up, run_compose_scale, run_compose_down, run_compose_revert, run_compose_ps, run_compose_ls,
	run_compose_top, run_compose_logs, run_compose_exec, run_compose_cp, run_compose_pull, run_compose_run,
	run_compose_build, run_compose_config, run_compose_convert, run_compose_send_signal, run_compose_await_exit;
compose_handler run_compose_control; /* stop, start and restart */

/* unsupported.c. If `word` is a command or an option of Docker Compose that we lack, this prints what to do instead and
 * returns true. `verb` is empty for a command, and for an option before it. */
bool compose_refuse(const char *verb, struct slice word);
/* How many of these words are an option that asks for what happens anyway. */
int compose_count_needless(const char *verb, char *const *words);

#endif
