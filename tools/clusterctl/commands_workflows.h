/* The handlers of the commands listed under "Workflows". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_WORKFLOWS_H
#define CLUSTERCTL_COMMANDS_WORKFLOWS_H

struct arguments;
struct context;

extern const struct command_topic commands_workflows;

int run_run(struct context *context, const struct arguments *arguments);
int run_register(struct context *context, const struct arguments *arguments);
int run_process_list(struct context *context, const struct arguments *arguments);
int run_process_show(struct context *context, const struct arguments *arguments);
int run_start(struct context *context, const struct arguments *arguments);
int run_workflow_list(struct context *context, const struct arguments *arguments);
int run_workflow_show(struct context *context, const struct arguments *arguments);
int run_history(struct context *context, const struct arguments *arguments);
int run_workflow_logs(struct context *context, const struct arguments *arguments);
int run_file_put(struct context *context, const struct arguments *arguments);
int run_file_get(struct context *context, const struct arguments *arguments);
int run_wait(struct context *context, const struct arguments *arguments);
int run_cancel(struct context *context, const struct arguments *arguments);
int run_retry(struct context *context, const struct arguments *arguments);
int run_signal(struct context *context, const struct arguments *arguments);
int run_worker(struct context *context, const struct arguments *arguments);

#endif
