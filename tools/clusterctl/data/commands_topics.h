/* The handlers of the commands listed under "Topics and services". Include command.h instead of this file. */
#ifndef CLUSTERCTL_COMMANDS_TOPICS_H
#define CLUSTERCTL_COMMANDS_TOPICS_H

struct arguments;
struct context;

extern const struct command_topic commands_topics;

int run_coordination(struct context *context, const struct arguments *arguments);
int run_topic_list(struct context *context, const struct arguments *arguments);
int run_topic_lookup(struct context *context, const struct arguments *arguments);
int run_topic_publish(struct context *context, const struct arguments *arguments);
int run_topic_subscribe(struct context *context, const struct arguments *arguments);
int run_collection_publish(struct context *context, const struct arguments *arguments);
int run_collection_subscribe(struct context *context, const struct arguments *arguments);
int run_service_announce(struct context *context, const struct arguments *arguments);
int run_service_call(struct context *context, const struct arguments *arguments);

#endif
