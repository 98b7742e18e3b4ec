/* The query parameters that select instances, for lists, counts and bulk actions. Private to src/http. */
#ifndef CLUSTERD_HTTP_ROUTES_INSTANCE_FILTER_H
#define CLUSTERD_HTTP_ROUTES_INSTANCE_FILTER_H

#include "http/internal.h"
#include "queries/instance_query.h"

/* clang-format off */
#define FILTER_PARAMETERS \
	QUERY("state", AS_TEXT, "Only instances in this state", .shape = INSTANCE_STATE_SHAPE), \
	QUERY("process", AS_TEXT, "Only instances of this workflow"), \
	QUERY("labels", AS_TEXT, "A JSON object of strings: only instances that have all of these labels"), \
	QUERY("error", AS_TEXT, "Only instances whose error contains this text, in which * stands for any text"), \
	QUERY("error_group", AS_TEXT, "Only instances of the group with this `value` in a count by error"), \
	QUERY("waiting", AS_TEXT, "Only instances that wait for this reason, such as no_worker or signal:NAME"), \
	QUERY("key", AS_TEXT, "Only the instance with this key"), \
	QUERY("key_prefix", AS_TEXT, "Only instances whose key starts with this text"), \
	QUERY("key_contains", AS_TEXT, "Only instances whose key contains this text"), \
	QUERY("argument", AS_TEXT, "VALUE or NAME=VALUE: only instances with this value, at any depth of their arguments"), \
	QUERY("parent", AS_NUMBER, "Only the children of this instance"), \
	QUERY("forked_from", AS_NUMBER, "Only the forks of this instance"), \
	QUERY("build", AS_TEXT, "Only instances of this build of a worker job, such as shop@3"), \
	QUERY("queue", AS_TEXT, "Only instances of this queue"), \
	QUERY("phase", AS_TEXT, "Only instances that are delayed, queued or cancelling", .shape = PHASE_SHAPE), \
	QUERY("since", AS_NUMBER, "Only instances started at or after this time, in ms since 1970"), \
	QUERY("until", AS_NUMBER, "Only instances started before this time")
/* clang-format on */

/* Returns false if it has responded with an error. An empty parameter counts as absent. */
bool filter_read(struct exchange *exchange, struct instance_filter *ret_filter);
/* Runs `next`, after asking the leader if the filter needs that. exchange->state must begin with the filter. */
void filter_resolve(struct exchange *exchange, exchange_step *next);
struct query filter_query(struct exchange *exchange, const struct instance_filter *filter, const char *columns);

#endif
