/* Builds the SQL statement that lists workflow instances, for a Query request. clusterctl and the HTTP API share it.
 * Every filter but `argument` uses an index, so a page costs about the same with a million finished instances as with a
 * few. `key_prefix` reads all the keys that match. */
#ifndef CLUSTERD_WIRE_INSTANCE_QUERY_H
#define CLUSTERD_WIRE_INSTANCE_QUERY_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/time.h"

#define INSTANCE_QUERY_COLUMNS "id, key, process, version, state, args, result, error, started_ms, finished_ms"

/* A column that servers with an older schema lack. There the name refers to the NULL of the enclosing query. */
#define INSTANCE_NEWER_COLUMN(name)                                                                                  \
	"(SELECT (SELECT " name " FROM pi_instance AS own WHERE own.id = pi_instance.id) FROM (SELECT NULL AS " name \
	"))"
#define INSTANCE_WAIT_COLUMNS          \
	INSTANCE_NEWER_COLUMN("queue") \
	" AS queue, " INSTANCE_NEWER_COLUMN("phase") " AS phase, " INSTANCE_NEWER_COLUMN("due_ms") " AS due_ms"

/* NULL and 0 mean "any". */
struct instance_filter {
	const char *state;
	const char *process;
	const char *key;
	const char *key_prefix;
	const char *argument; /* VALUE or NAME=VALUE, at any depth of the arguments; text has no quotes */
	const char *queue;
	const char *phase;
	msec since_ms;      /* started at or after this time */
	msec until_ms;      /* started before this time */
	uint64_t parent;    /* the instance that started them */
	uint64_t before_id; /* for the next page: the last id of the previous one */
	uint32_t limit;
};

struct instance_query {
	struct buffer text;
	const char *sql;
	const char *parameters[7]; /* borrowed from the filter */
	size_t parameter_count;
};

/* Selects `columns` of pi_instance, newest first. ERR_INVALID: there is no such state or phase. */
int instance_query_build(const struct instance_filter *filter, const char *columns, struct instance_query *ret_query,
                         struct error *error);
void instance_query_finish(struct instance_query *query);
/* Whether instance_query_build makes exactly this statement, with these columns, for some filter. */
bool instance_query_is_built(const char *sql, const char *const *parameters, size_t count, const char *columns);

#endif
