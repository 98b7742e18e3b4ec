/* The options that select instances, for the commands that list them, count them or act on them. */
#ifndef CLUSTERCTL_WORKFLOW_FILTER_H
#define CLUSTERCTL_WORKFLOW_FILTER_H

#include "command.h"

#include "base/json.h"
#include "queries/instance_actions.h"

/* Start with {0}, and release with selection_finish. */
struct selection {
	struct instance_filter filter;
	struct buffer labels; /* the filter points into it */
};

/* The functions that return an int return an exit code, after printing any error. */

/* Appends the options --label as a JSON object, or nothing if there are none. Returns 0 or an ERR_ code. */
int read_labels(const struct arguments *arguments, struct buffer *out, struct error *error);
/* The first filter option that was given, or NULL. */
const char *given_filter(const struct arguments *arguments);
/* Reads the filter options, and asks the leader if the filter needs that. */
int selection_read(struct context *context, const struct arguments *arguments, struct selection *selection);
void selection_finish(struct selection *selection);
int ask_instances(struct context *context, const struct instance_filter *filter, const char *columns,
                  struct reply *ret_reply);
/* The same with the columns of `workflow list`. */
int ask_instance_list(struct context *context, const struct instance_filter *filter, struct reply *ret_reply);

/* workflow_bulk.c: applies an action of queries/instance_actions.h to the instance that the first value names, or with --all
 * to those that match the filters. The command needs BULK_FLAGS. */
int run_action(struct context *context, const struct arguments *arguments, const char *name,
               const struct action_options *options);

/* Reads the value of --since or --until. Returns false after printing an error. */
bool read_time_bound(const char *option, const char *text, msec *ret_time);

#endif
