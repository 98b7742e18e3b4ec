/* The actions that can be applied to one instance, or to all that match a filter. bulk_run.h sends one ordinary
 * request for each instance. A new action needs a row in wire/instance_action_table.h, and its options here.
 *
 * An action narrows the filter to the instances that still need it, so repeating an interrupted run does only the rest.
 * A signal leaves no such mark, and relies on an idempotency key. */
#ifndef CLUSTERD_QUERIES_INSTANCE_ACTIONS_H
#define CLUSTERD_QUERIES_INSTANCE_ACTIONS_H

#include "base/arena.h"
#include "proto/wire.pb-c.h"
#include "queries/instance_query.h"

#define ACTION_KEY_MAX 200 /* bytes of an idempotency key */

struct action_options {
	bool is_bulk;
	const char *idempotency_key; /* NULL: none */
	bool same_versions;          /* retry */
	uint32_t from;               /* fork */
	bool force;                  /* fork, move */
	const char *signal;          /* signal: its name, its key (or NULL) and its value */
	const char *signal_key;
	struct slice value;
	ProtobufCBinaryData types; /* These are the types of `value`. */
};

struct instance_action {
	const char *name;
	const char *past;       /* "retried" */
	const char *state;      /* of the instances that it takes; NULL: any */
	bool takes_other_state; /* if the filter names one */
	unsigned only;          /* see instance_query.h */
	bool reaches_children;  /* so that a child which no longer matches counts as done */
	bool ends;              /* the instance, so that the next one in its queue begins */
	bool is_independent;    /* it affects no other instance, so its requests can be in progress together */
	uint32_t request;       /* the type of its request, whose body has a field `instance` */
	uint32_t control;       /* the action of a Control request */
	void (*fill)(void *body, const struct action_options *options); /* sets the other fields; may be NULL */
};

/* A run that ends instances takes the queued ones before those that have a turn, so that none of them begins. Unless the
 * user has named a queue, it leaves a queued child until the instances that await it have been taken, which would
 * otherwise see its end and react to it. */
enum action_pass { PASS_QUEUED, PASS_AWAITING, PASS_REST };

/* ERR_NOT_FOUND, with a message that lists the actions. */
int action_find(const char *name, const struct instance_action **ret_action, struct error *error);
/* Narrows a filter to the instances that need the action. ERR_INVALID: it asks for a state that the action never takes. */
int action_narrow(const struct instance_action *action, struct instance_filter *filter, struct error *error);
enum action_pass action_first_pass(const struct instance_action *action, const struct instance_filter *filter);
struct instance_filter action_filter_of_pass(const struct instance_filter *filter, enum action_pass pass);
/* Fills in the request for one instance. It points into the arena and the options. Its payload is `options->value`. */
void action_prepare(const struct instance_action *action, const struct action_options *options, uint64_t id,
                    struct arena *arena, Clusterd__Wire__Request *request);

#endif
