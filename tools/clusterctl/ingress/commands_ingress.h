/* The handlers of the commands listed under "HTTPS". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_INGRESS_H
#define CLUSTERCTL_COMMANDS_INGRESS_H

struct arguments;
struct context;

extern const struct command_topic commands_ingress;

int run_ingress_enable(struct context *context, const struct arguments *arguments);
int run_ingress_status(struct context *context, const struct arguments *arguments);
int run_ingress_upload(struct context *context, const struct arguments *arguments);
int run_ingress_forget(struct context *context, const struct arguments *arguments);
int run_ingress_task(struct context *context, const struct arguments *arguments);
int run_ingress_disable(struct context *context, const struct arguments *arguments);

#endif
