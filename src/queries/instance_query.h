/* Builds the SQL statement that lists or counts workflow instances, for a Query request. clusterctl and the HTTP API share
 * it, and so do the bulk actions (instance_actions.h). Every filter but `argument`, `error` and `build` uses an index, so a
 * page costs about the same with a million finished instances as with a few. `key_prefix` reads all the keys that match,
 * and `key_contains` all keys, but from their index alone. */
#ifndef CLUSTERD_QUERIES_INSTANCE_QUERY_H
#define CLUSTERD_QUERIES_INSTANCE_QUERY_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/time.h"

#define INSTANCE_QUERY_COLUMNS "id, key, process, version, state, args, result, error, started_ms, finished_ms"
/* The last restart of a function is the event that follows its checkpoint's `seq`. Its call has the current arguments. */
#define INSTANCE_RESTART                                                                                  \
	"(SELECT h.ref FROM pi_checkpoint AS own CROSS JOIN pi_history AS h ON h.instance = own.instance" \
	" AND h.seq = own.seq + 1 AND h.kind = 'restarted' WHERE own.instance = pi_instance.id)"
#define INSTANCE_ROUND_ARGS                                                                                       \
	"ifnull((SELECT c.args FROM pi_call AS c WHERE c.instance = pi_instance.id AND c.ref = " INSTANCE_RESTART \
	"), pi_instance.args)"

/* This is simply the column. The form remains because nodes of release 0.11 allow only these texts to a token with a scope. */
#define INSTANCE_NEWER_COLUMN(name)                                                                                  \
	"(SELECT (SELECT " name " FROM pi_instance AS own WHERE own.id = pi_instance.id) FROM (SELECT NULL AS " name \
	"))"
#define INSTANCE_WAIT_COLUMNS          \
	INSTANCE_NEWER_COLUMN("queue") \
	" AS queue, " INSTANCE_NEWER_COLUMN("phase") " AS phase, " INSTANCE_NEWER_COLUMN("due_ms") " AS due_ms"

#define INSTANCE_LABELS(aggregate) \
	"(SELECT " aggregate " FROM instance_label AS own WHERE own.instance = pi_instance.id)"
#define INSTANCE_OPTION_COLUMNS                                                                              \
	INSTANCE_LABELS("json_group_object(name, value)")                                                    \
	" AS labels, (SELECT own.due_ms FROM instance_deadline AS own WHERE own.instance = pi_instance.id)"  \
	" AS deadline_ms, (SELECT origin FROM instance_fork AS own WHERE own.instance = pi_instance.id) AS " \
	"forked_from"

#define INSTANCE_ERROR_FILTER_MAX 1000 /* bytes */
#define INSTANCE_GROUPS_MAX 100

/* A count has the columns `count` and `last_id`. Groups have `value`, `count` and `total`, and the largest comes first. */
enum instance_form {
	LIST_NEWEST_FIRST,
	LIST_OLDEST_FIRST,
	COUNT_ALL,
	COUNT_BY_STATE,
	COUNT_BY_PROCESS,
	COUNT_BY_ERROR
};

/* What a bulk action adds to the user's filter. */
enum {
	ONLY_UNFINISHED = 1,
	ONLY_FINISHED = 2,
	ONLY_UNCANCELLED = 4,
	ONLY_UNFORKED = 8,              /* neither they nor their ancestors have a fork */
	ONLY_UNAWAITED = 32,            /* no parent would see their end */
	ONLY_BEHIND_QUEUE = 64,         /* they are queued, or await a descendant that is */
	ONLY_OLD_BUILDS_OR_TASKS = 128, /* they run on an old build, or will as plain tasks */
	ONLY_AWAITED = 256,             /* a parent would see their end */
	/* A filter by error finds the same instances with this, but through an index. Release 0.11 sends the statement
	 * without it too, and a token with a scope can use only exact texts. */
	ONLY_WITH_ERROR = 512,
};

/* NULL and 0 mean "any". */
struct instance_filter {
	const char *state;
	const char *process;
	const char *key;
	const char *key_prefix;
	const char *key_contains;
	const char *argument; /* VALUE or NAME=VALUE, at any depth of the arguments; text has no quotes */
	const char *queue;
	const char *phase;
	const char *labels;      /* a JSON object; an instance must have all of them */
	const char *error;       /* a part of the error, in which * stands for any text */
	const char *error_group; /* the value of a group of COUNT_BY_ERROR */
	const char *waiting;     /* a reason */
	const char *waiting_ids; /* the leader's answer to FindWaiting, if instance_filter_asks_leader */
	const char *build;       /* JOB@NUMBER */
	msec since_ms;           /* started at or after this time */
	msec until_ms;           /* started before this time */
	uint64_t parent;         /* the instance that started them */
	uint64_t forked_from;
	uint64_t after_id, before_id; /* for the next page: the last id of the previous one */
	unsigned only;
	enum instance_form form;
	uint32_t limit;
};

struct instance_query {
	struct buffer text;
	const char *sql;
	const char *parameters[14]; /* borrowed from the filter */
	size_t parameter_count;
};

/* Returns 0, or ERR_INVALID or ERR_LIMIT with the name of the wrong member in `ret_member`, which may be NULL. */
int instance_filter_check(const struct instance_filter *filter, const char **ret_member, struct error *error);
/* Whether only the leader knows which instances wait for the filter's reason. */
bool instance_filter_asks_leader(const struct instance_filter *filter);
/* Reads "state", "process" or "error". ERR_INVALID. */
int instance_form_of_groups(const char *by, enum instance_form *ret_form, struct error *error);

/* A list selects `columns` of pi_instance; a count ignores them. Errors as instance_filter_check. */
int instance_query_build(const struct instance_filter *filter, const char *columns, struct instance_query *ret_query,
                         struct error *error);
void instance_query_finish(struct instance_query *query);
/* Whether instance_query_build makes exactly this statement, with these columns, for some filter. */
bool instance_query_is_built(const char *sql, const char *const *parameters, size_t count, const char *columns);

#endif
