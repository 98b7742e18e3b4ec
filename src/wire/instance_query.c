/* The SQL behind lists of workflow instances. Texts from the user are always bound as parameters. */
#include "wire/instance_query.h"

#include "base/json.h"

#include <inttypes.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>

/* The texts of a filter, in the order in which they become parameters. */
static const size_t texts[] = {
	offsetof(struct instance_filter, key),      offsetof(struct instance_filter, key_prefix),
	offsetof(struct instance_filter, argument), offsetof(struct instance_filter, queue),
	offsetof(struct instance_filter, phase),    offsetof(struct instance_filter, process),
	offsetof(struct instance_filter, state),
};

#define TEXT_COUNT (sizeof texts / sizeof texts[0])
#define FILTER_COMMENT "/* filter "

/* A statement begins with its filter, apart from the parameters, so that a node can build it again. */
static void write_filter(struct buffer *sql, const struct instance_filter *filter)
{
	unsigned given = 0;
	for (size_t i = 0; i < TEXT_COUNT; i++)
		given |= (unsigned)(*(const char *const *)((const char *)filter + texts[i]) != NULL) << i;
	buffer_format(sql, FILTER_COMMENT "%u %" PRId64 " %" PRId64 " %" PRId64 " %" PRId64 " %u */ ", given,
	              filter->since_ms, filter->until_ms, (int64_t)filter->parent, (int64_t)filter->before_id,
	              filter->limit);
}

/* Reads a number and the space after it. Anything else counts as 0, and the statement built from it will differ. */
static long long next_number(const char **at)
{
	const char *space = strchr(*at, ' ');
	if (space == NULL)
		return 0;
	const struct slice word = {*at, (size_t)(space - *at)};
	long long number;
	*at = space + 1;
	return json_check(word, NULL) == 0 && json_integer(word, LLONG_MIN, LLONG_MAX, &number) == 0 ? number : 0;
}

static struct instance_filter read_filter(const char *numbers, const char *const *parameters, size_t count)
{
	struct instance_filter filter = {0};
	unsigned given = (unsigned)next_number(&numbers);
	filter.since_ms = next_number(&numbers);
	filter.until_ms = next_number(&numbers);
	filter.parent = (uint64_t)next_number(&numbers);
	filter.before_id = (uint64_t)next_number(&numbers);
	filter.limit = (uint32_t)next_number(&numbers);
	for (size_t i = 0, used = 0; i < TEXT_COUNT && used < count; i++) {
		if ((given >> i & 1) != 0)
			*(const char **)((char *)&filter + texts[i]) = parameters[used++];
	}
	return filter;
}

static bool is_state(const char *word)
{
	static const char *const states[] = {"running", "paused", "completed", "failed", "cancelled", "stuck"};
	for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
		if (strcmp(word, states[i]) == 0)
			return true;
	}
	return false;
}

/* A unary plus keeps SQLite from using the column's index. */
static void add_equality(struct instance_query *query, const char *column, const char *value, bool use_index)
{
	query->parameters[query->parameter_count++] = value;
	buffer_format(&query->text, " AND %s%s = ?%zu", use_index ? "" : "+", column, query->parameter_count);
}

/* No UTF-8 text contains the byte 0xff, so it sorts after every key that has the prefix. */
static void add_key_prefix(struct instance_query *query, const char *prefix)
{
	query->parameters[query->parameter_count++] = prefix;
	buffer_format(&query->text,
	              " AND id IN (SELECT id FROM pi_instance WHERE key >= ?%zu AND key < ?%zu || CAST(x'ff' AS TEXT))",
	              query->parameter_count, query->parameter_count);
}

#define LEAF_TEXT "iif(leaf.type IN ('true', 'false', 'null'), leaf.type, CAST(leaf.atom AS TEXT))"

static void add_argument(struct instance_query *query, const char *argument)
{
	query->parameters[query->parameter_count++] = argument;
	buffer_format(&query->text,
	              " AND EXISTS (SELECT 1 FROM json_tree(pi_instance.args) AS leaf"
	              " WHERE ?%zu IN (" LEAF_TEXT ", leaf.key || '=' || " LEAF_TEXT "))",
	              query->parameter_count);
}

/* Ids and start times rise together, so a binary search over the ids finds the first instance that started at or
 * after a time. That saves an index, which every start would have to update. */
static void add_time_bound(struct buffer *sql, const char *comparison, msec time)
{
	static const char middle[] = "(low + high) / 2";
	char is_late[200];
	snprintf(is_late, sizeof is_late,
	         "(SELECT started_ms FROM pi_instance WHERE id >= %s ORDER BY id LIMIT 1) >= %" PRId64, middle, time);
	buffer_format(sql,
	              " AND id %s (WITH RECURSIVE search(low, high) AS ("
	              "SELECT 0, (SELECT max(id) + 1 FROM pi_instance) UNION ALL "
	              "SELECT iif(%s, low, %s + 1), iif(%s, %s, high) FROM search WHERE low < high) "
	              "SELECT max(low) FROM search)",
	              comparison, is_late, middle, is_late, middle);
}

int instance_query_build(const struct instance_filter *filter, const char *columns, struct instance_query *ret_query,
                         struct error *error)
{
	if (filter->state != NULL && !is_state(filter->state))
		return error_set(error, ERR_INVALID,
		                 "the state must be running, paused, completed, failed, cancelled or stuck, not \"%s\"",
		                 filter->state);
	if (filter->phase != NULL && strcmp(filter->phase, "delayed") != 0 && strcmp(filter->phase, "queued") != 0 &&
	    strcmp(filter->phase, "cancelling") != 0)
		return error_set(error, ERR_INVALID, "the phase must be delayed, queued or cancelling, not \"%s\"",
		                 filter->phase);
	struct instance_query query = {0};
	/* Most instances are completed, so that state is found by a scan. Each other state has an index. */
	bool by_state = filter->state != NULL && strcmp(filter->state, "completed") != 0;
	write_filter(&query.text, filter);
	buffer_format(&query.text, "SELECT %s FROM pi_instance WHERE 1", columns);
	if (filter->key != NULL)
		add_equality(&query, "key", filter->key, true);
	if (filter->key_prefix != NULL)
		add_key_prefix(&query, filter->key_prefix);
	if (filter->argument != NULL)
		add_argument(&query, filter->argument);
	if (filter->queue != NULL)
		add_equality(&query, "pi_instance.queue", filter->queue, true);
	if (filter->phase != NULL) {
		add_equality(&query, "pi_instance.phase", filter->phase, false);
		buffer_append_string(&query.text, " AND finished_ms IS NULL");
	}
	if (filter->process != NULL)
		add_equality(&query, "pi_instance.process", filter->process,
		             !by_state && filter->queue == NULL && filter->phase == NULL);
	if (filter->state != NULL)
		add_equality(&query, "state", filter->state, by_state && strcmp(filter->state, "running") != 0);
	if (by_state)
		buffer_append_string(&query.text, strcmp(filter->state, "running") == 0
		                                          ? " AND finished_ms IS NULL"
		                                          : " AND state <> 'running' AND state <> 'completed'");
	if (filter->parent != 0)
		buffer_format(&query.text,
		              " AND id IN (SELECT instance FROM instance_parent WHERE parent = %" PRIu64
		              " AND started)",
		              filter->parent);
	if (filter->before_id != 0)
		buffer_format(&query.text, " AND id < %" PRIu64, filter->before_id);
	if (filter->since_ms != 0)
		add_time_bound(&query.text, ">=", filter->since_ms);
	if (filter->until_ms != 0)
		add_time_bound(&query.text, "<", filter->until_ms);
	buffer_append_string(&query.text, " ORDER BY id DESC");
	if (filter->limit != 0)
		buffer_format(&query.text, " LIMIT %u", filter->limit);
	query.sql = buffer_string(&query.text);
	*ret_query = query;
	return 0;
}

void instance_query_finish(struct instance_query *query)
{
	buffer_finish(&query->text);
}

bool instance_query_is_built(const char *sql, const char *const *parameters, size_t count, const char *columns)
{
	struct instance_query query;
	if (strncmp(sql, FILTER_COMMENT, strlen(FILTER_COMMENT)) != 0)
		return false;
	const struct instance_filter filter = read_filter(sql + strlen(FILTER_COMMENT), parameters, count);
	if (instance_query_build(&filter, columns, &query, NULL) != 0)
		return false;
	bool same = strcmp(query.sql, sql) == 0;
	instance_query_finish(&query);
	return same;
}
