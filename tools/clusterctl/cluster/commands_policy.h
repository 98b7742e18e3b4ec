/* The handlers of the commands listed under "Partitions and quotas". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_POLICY_H
#define CLUSTERCTL_COMMANDS_POLICY_H

struct arguments;
struct context;

extern const struct command_topic commands_policy;

int run_partition_set(struct context *context, const struct arguments *arguments);
int run_partition_list(struct context *context, const struct arguments *arguments);
int run_partition_delete(struct context *context, const struct arguments *arguments);
int run_quota_set(struct context *context, const struct arguments *arguments);
int run_quota_list(struct context *context, const struct arguments *arguments);
int run_quota_delete(struct context *context, const struct arguments *arguments);

#endif
