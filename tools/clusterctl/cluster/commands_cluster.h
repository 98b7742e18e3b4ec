/* The handlers of the commands listed under "Cluster". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_CLUSTER_H
#define CLUSTERCTL_COMMANDS_CLUSTER_H

struct arguments;
struct context;

extern const struct command_topic commands_cluster;

/* Waits as `status --wait` does, and returns the last status. check_joined then fails if the time has run out. */
int await_status(struct context *context, struct slice *ret_status);
int check_joined(struct context *context, struct slice status);
int run_status(struct context *context, const struct arguments *arguments);
int run_copies(struct context *context, const struct arguments *arguments);
int run_ui(struct context *context, const struct arguments *arguments);
int run_member_list(struct context *context, const struct arguments *arguments);
int run_member_leave(struct context *context, const struct arguments *arguments);
int run_member_remove(struct context *context, const struct arguments *arguments);
int run_member_promote(struct context *context, const struct arguments *arguments);
int run_leader_transfer(struct context *context, const struct arguments *arguments);
int run_node_drain(struct context *context, const struct arguments *arguments);
int run_node_retire(struct context *context, const struct arguments *arguments);
int run_host_path_adopt(struct context *context, const struct arguments *arguments);
int run_host_path_forget(struct context *context, const struct arguments *arguments);
int run_node_holdings(struct context *context, const struct arguments *arguments);
int run_node_status(struct context *context, const struct arguments *arguments);
int run_node_eligibility(struct context *context, const struct arguments *arguments);
int run_cluster_secret_add(struct context *context, const struct arguments *arguments);
int run_cluster_secret_use(struct context *context, const struct arguments *arguments);
int run_cluster_secret_remove(struct context *context, const struct arguments *arguments);
int run_cluster_secret_status(struct context *context, const struct arguments *arguments);
int run_setting_list(struct context *context, const struct arguments *arguments);
int run_time_correct(struct context *context, const struct arguments *arguments);
int run_setting_set(struct context *context, const struct arguments *arguments);

#endif
