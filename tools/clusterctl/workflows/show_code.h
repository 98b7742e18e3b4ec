/* What `workflow show` adds for workflows that are functions: the parent, children, published values and warnings. */
#ifndef CLUSTERCTL_SHOW_CODE_H
#define CLUSTERCTL_SHOW_CODE_H

#include "show_options.h"
#include "timeline.h"

struct code_details {
	struct instance_options options;
	uint64_t parent;        /* 0: none */
	struct slice children;  /* rows of ref, id, process and state */
	struct slice published; /* rows of name and value */
	struct slice events;   /* Each row has the id, name and key of an event, and the role and ref of its receipt. */
	struct slice warnings; /* rows of ref and message; the newest ones */
	struct slice requests; /* those that it has received and not replied to; only for a table */
};

/* Returns an exit code. */
int code_details_load(struct context *context, uint64_t id, struct code_details *ret_details);
void code_details_write(const struct code_details *details, struct timeline *timeline, struct json_writer *json);
void code_details_print(const struct code_details *details, bool all); /* tables */

#endif
