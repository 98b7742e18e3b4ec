/* What `workflow show` adds about labels, the deadline, the instance that a fork came from, the build, and `workflow keep`. */
#ifndef CLUSTERCTL_SHOW_OPTIONS_H
#define CLUSTERCTL_SHOW_OPTIONS_H

#include "base/json_writer.h"
#include "command.h"

#define OPTION_COLUMNS_MAX 8

struct instance_options {
	const char *labels;                 /* a JSON object */
	const char *build;                  /* JOB@VERSION; empty: no worker job runs it */
	const char *refusal;                /* why it did not move to a newer build */
	const char *old_build;              /* what to do if it fails on an old build; otherwise empty */
	const char *moves, *moves_text;     /* its last moves, as a JSON array and for a table */
	long long deadline_ms, forked_from; /* 0: none */
	/* This is the id that was given to `workflow keep`. It is 0 if the instance is not kept, and -1 if the node
	 * does not tell. */
	long long keep_id;
	bool is_kept_itself;
};

/* Returns an exit code. */
int instance_options_load(struct context *context, uint64_t id, struct instance_options *ret_options);
void instance_options_write(const struct instance_options *options, struct json_writer *json); /* as members */
/* Writes the members or cells `kept` and `keep_id`. */
void write_kept(struct json_writer *json, bool as_members, long long keep_id);
/* Appends the cells that are not empty to a row, stores their names in `columns`, and returns their number. */
size_t instance_options_add(const struct instance_options *options, const char **columns, struct json_writer *row);

#endif
