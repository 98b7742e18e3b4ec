/* The handlers of the commands listed under "Keys and locks". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_KEYS_H
#define CLUSTERCTL_COMMANDS_KEYS_H

#include <stdint.h>

struct arguments;
struct context;

extern const struct command_topic commands_keys;

int run_kv_put(struct context *context, const struct arguments *arguments);
int run_kv_get(struct context *context, const struct arguments *arguments);
int run_kv_delete(struct context *context, const struct arguments *arguments);
int kv_delete_prefix(struct context *context, const char *prefix, uint64_t *count); /* adds the deleted keys */
int run_kv_list(struct context *context, const struct arguments *arguments);
int run_kv_watch(struct context *context, const struct arguments *arguments);
int run_lease_grant(struct context *context, const struct arguments *arguments);
int run_lease_keep_alive(struct context *context, const struct arguments *arguments);
int run_lease_revoke(struct context *context, const struct arguments *arguments);
int run_lease_list(struct context *context, const struct arguments *arguments);
int run_lock(struct context *context, const struct arguments *arguments);
int run_campaign(struct context *context, const struct arguments *arguments);
int run_observe(struct context *context, const struct arguments *arguments);
int run_resign(struct context *context, const struct arguments *arguments);
int run_election_group(struct context *context, const struct arguments *arguments);
int run_election_rebalance(struct context *context, const struct arguments *arguments);

#endif
