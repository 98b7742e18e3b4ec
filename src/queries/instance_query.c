/* The SQL behind lists and counts of workflow instances. Texts from the user are always bound as parameters. */
#include "queries/instance_query.h"

#include "base/json.h"
#include "catalog/fork_queries.h"
#include "records/labels.h"

#include <inttypes.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>

/* The texts of a filter, in the order in which they become parameters. */
static const size_t texts[] = {
	offsetof(struct instance_filter, key),          offsetof(struct instance_filter, key_prefix),
	offsetof(struct instance_filter, argument),     offsetof(struct instance_filter, queue),
	offsetof(struct instance_filter, phase),        offsetof(struct instance_filter, process),
	offsetof(struct instance_filter, state),        offsetof(struct instance_filter, labels),
	offsetof(struct instance_filter, error),        offsetof(struct instance_filter, waiting),
	offsetof(struct instance_filter, waiting_ids),  offsetof(struct instance_filter, build),
	offsetof(struct instance_filter, key_contains), offsetof(struct instance_filter, error_group),
};

#define TEXT_COUNT (sizeof texts / sizeof texts[0])
#define FILTER_COMMENT "/* filter "

/* A statement begins with its filter, apart from the parameters, so that a node can build it again. */
static void write_filter(struct buffer *sql, const struct instance_filter *filter)
{
	unsigned given = 0;
	for (size_t i = 0; i < TEXT_COUNT; i++)
		given |= (unsigned)(*(const char *const *)((const char *)filter + texts[i]) != NULL) << i;
	const int64_t numbers[] = {given,
	                           filter->since_ms,
	                           filter->until_ms,
	                           (int64_t)filter->parent,
	                           (int64_t)filter->forked_from,
	                           (int64_t)filter->after_id,
	                           (int64_t)filter->before_id,
	                           filter->only,
	                           filter->form,
	                           filter->limit};
	buffer_append_string(sql, FILTER_COMMENT);
	for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
		buffer_format(sql, "%" PRId64 " ", numbers[i]);
	buffer_append_string(sql, "*/ ");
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
	filter.forked_from = (uint64_t)next_number(&numbers);
	filter.after_id = (uint64_t)next_number(&numbers);
	filter.before_id = (uint64_t)next_number(&numbers);
	filter.only = (unsigned)next_number(&numbers);
	filter.form = (enum instance_form)((unsigned long long)next_number(&numbers) % (COUNT_BY_ERROR + 1));
	filter.limit = (uint32_t)next_number(&numbers);
	for (size_t i = 0, used = 0; i < TEXT_COUNT && used < count; i++) {
		if ((given >> i & 1) != 0)
			*(const char **)((char *)&filter + texts[i]) = parameters[used++];
	}
	return filter;
}

/* --- checking --- */

#define STATES "running paused completed failed cancelled stuck"
#define PHASES "delayed queued cancelling"
/* The catalog shows these reasons for waiting. They follow from the phase and the kinds of calls. */
#define STORED_REASONS "delayed queued signal sleep child reply"
#define LEADER_REASONS                                                                                         \
	"no_worker no_node no_sandbox secret_missing secret_unreadable capacity concurrency rate backoff job " \
	"unreachable paused stopping transfer dispatching mismatch error stalled invalid lost"

/* `words` are separated by spaces. */
static bool is_among(const char *word, const char *words)
{
	for (size_t size; *words != '\0'; words += size + (words[size] == ' ')) {
		size = strcspn(words, " ");
		if (slice_is((struct slice){words, size}, word))
			return true;
	}
	return false;
}

bool instance_filter_asks_leader(const struct instance_filter *filter)
{
	return filter->waiting != NULL && is_among(filter->waiting, LEADER_REASONS);
}

static bool is_reason(const char *word)
{
	return is_among(word, STORED_REASONS " " LEADER_REASONS) || strncmp(word, "signal:", strlen("signal:")) == 0;
}

static bool is_build(const char *text)
{
	const char *at = strchr(text, '@');
	return at != NULL && at > text && at[1] >= '1' && at[1] <= '9' && at[1 + strspn(at + 1, "0123456789")] == '\0';
}

static int check_member(const struct instance_filter *filter, const char **member, struct error *error)
{
	*member = "state";
	if (filter->state != NULL && !is_among(filter->state, STATES))
		return error_set(error, ERR_INVALID,
		                 "the state must be running, paused, completed, failed, cancelled or stuck, not \"%s\"",
		                 filter->state);
	*member = "phase";
	if (filter->phase != NULL && !is_among(filter->phase, PHASES))
		return error_set(error, ERR_INVALID, "the phase must be delayed, queued or cancelling, not \"%s\"",
		                 filter->phase);
	*member = "waiting";
	if (filter->waiting != NULL && !is_reason(filter->waiting))
		return error_set(error, ERR_INVALID,
		                 "the reason for waiting must be signal:NAME or one of " STORED_REASONS
		                 " " LEADER_REASONS ", not \"%s\"",
		                 filter->waiting);
	*member = "build";
	if (filter->build != NULL && !is_build(filter->build))
		return error_set(error, ERR_INVALID, "the build must be JOB@NUMBER, such as shop@3, not \"%s\"",
		                 filter->build);
	*member = "error";
	if (filter->error != NULL && strlen(filter->error) > INSTANCE_ERROR_FILTER_MAX)
		return error_set(error, ERR_LIMIT, "the text to find in errors can have at most %d bytes",
		                 INSTANCE_ERROR_FILTER_MAX);
	*member = "label";
	return filter->labels != NULL ? labels_check(slice_of(filter->labels), error) : 0;
}

int instance_filter_check(const struct instance_filter *filter, const char **ret_member, struct error *error)
{
	const char *member;
	int code = check_member(filter, &member, error);
	if (code != 0 && ret_member != NULL)
		*ret_member = member;
	return code;
}

int instance_form_of_groups(const char *by, enum instance_form *ret_form, struct error *error)
{
	if (!is_among(by, "state process error"))
		return error_set(error, ERR_INVALID, "instances can be counted by state, process or error, not \"%s\"",
		                 by);
	*ret_form = strcmp(by, "state") == 0   ? COUNT_BY_STATE
	            : strcmp(by, "error") == 0 ? COUNT_BY_ERROR
	                                       : COUNT_BY_PROCESS;
	return 0;
}

/* --- conditions --- */

/* Returns the number of the new parameter. */
static size_t add_parameter(struct instance_query *query, const char *value)
{
	query->parameters[query->parameter_count++] = value;
	return query->parameter_count;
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
static void add_time_bound(struct buffer *sql, const char *id, const char *comparison, msec time)
{
	static const char middle[] = "(low + high) / 2";
	char is_late[200];
	snprintf(is_late, sizeof is_late,
	         "(SELECT started_ms FROM pi_instance WHERE id >= %s ORDER BY id LIMIT 1) >= %" PRId64, middle, time);
	buffer_format(sql,
	              " AND %s %s (WITH RECURSIVE search(low, high) AS ("
	              "SELECT 0, (SELECT max(id) + 1 FROM pi_instance) UNION ALL "
	              "SELECT iif(%s, low, %s + 1), iif(%s, %s, high) FROM search WHERE low < high) "
	              "SELECT max(low) FROM search)",
	              id, comparison, is_late, middle, is_late, middle);
}

static void add_state(struct instance_query *query, const char *state, bool use_index)
{
	bool running = strcmp(state, "running") == 0;
	add_equality(query, "state", state, use_index && !running);
	if (use_index)
		buffer_append_string(&query->text, running ? " AND finished_ms IS NULL"
		                                           : " AND state <> 'running' AND state <> 'completed'");
}

/* The first label is looked up in the index, and the others are checked for each instance that has it. */
static void add_labels(struct instance_query *query, const char *labels)
{
	size_t n = add_parameter(query, labels);
	buffer_format(&query->text,
	              " AND label.name = (SELECT key FROM json_each(?%zu) LIMIT 1)"
	              " AND label.value = (SELECT atom FROM json_each(?%zu) LIMIT 1)",
	              n, n);
	if (json_count(json_trim(slice_of(labels))) > 1)
		buffer_format(&query->text,
		              " AND NOT EXISTS (SELECT 1 FROM json_each(?%zu) AS wanted WHERE NOT EXISTS"
		              " (SELECT 1 FROM instance_label AS own WHERE own.instance = pi_instance.id"
		              " AND own.name = wanted.key AND own.value = wanted.atom))",
		              n);
}

#define IN_ANSWER(list) " IN (SELECT atom FROM json_each(?%zu, '$." list "'))"

/* For the form of the leader's answer that names queues; see FindWaiting. */
static void add_waiting_queues(struct instance_query *query, size_t reason, size_t answer)
{
	/* clang-format off */
	buffer_format(&query->text,
	              " AND ?%zu IS NOT NULL AND (+id" IN_ANSWER("ids") " OR +id NOT" IN_ANSWER("other_ids")
	              " AND EXISTS (SELECT 1 FROM call_entry AS own WHERE own.instance = pi_instance.id"
	              " AND (own.queue" IN_ANSWER("queues") ") <> (own.queue || ' ' || own.lane" IN_ANSWER("lanes") ")))",
	              reason, answer, answer, answer, answer);
	/* clang-format on */
}

static void add_waiting(struct instance_query *query, const struct instance_filter *filter)
{
	size_t n = add_parameter(query, filter->waiting);
	buffer_append_string(&query->text, " AND finished_ms IS NULL");
	if (instance_filter_asks_leader(filter) && filter->waiting_ids != NULL && filter->waiting_ids[0] == '{')
		add_waiting_queues(query, n, add_parameter(query, filter->waiting_ids));
	else if (instance_filter_asks_leader(filter))
		buffer_format(&query->text, " AND ?%zu IS NOT NULL AND id IN (SELECT atom FROM json_each(?%zu))", n,
		              add_parameter(query, filter->waiting_ids != NULL ? filter->waiting_ids : "[]"));
	else
		buffer_format(&query->text,
		              " AND (pi_instance.phase = ?%zu OR EXISTS (SELECT 1 FROM pi_call AS own"
		              " WHERE own.instance = pi_instance.id AND own.state = 'running'"
		              " AND ?%zu IN (own.kind || ':' || own.process,"
		              " CASE own.kind WHEN 'ask' THEN 'reply' WHEN 'await' THEN 'child' ELSE own.kind END)))",
		              n, n);
}

#define ERROR_LINE "substr(error, 1, min(200, instr(error || char(10), char(10)) - 1))"

/* Errors that differ only in their numbers, such as the id of an order, belong together. Their group has a * for each
 * number, and so can be used as a filter. */
static void write_error_pattern(struct buffer *sql)
{
	enum { DIGITS = 10, HALVINGS = 8 };
	for (int i = 0; i < DIGITS + HALVINGS; i++)
		buffer_append_string(sql, "replace(");
	buffer_append_string(sql, ERROR_LINE);
	for (int digit = 0; digit < DIGITS; digit++)
		buffer_format(sql, ", '%d', '*')", digit);
	for (int i = 0; i < HALVINGS; i++)
		buffer_append_string(sql, ", '**', '*')");
}

/* In the order of `texts`. */
static void add_texts(struct instance_query *query, const struct instance_filter *filter)
{
	/* Most instances are completed, so that state is found by a scan. Each other state has an index. */
	bool by_state = filter->state != NULL && strcmp(filter->state, "completed") != 0;
	bool only_unfinished = filter->phase != NULL || filter->waiting != NULL ||
	                       (filter->only & ONLY_UNFINISHED) != 0;
	if (filter->key != NULL)
		add_equality(query, "key", filter->key, true);
	if (filter->key_prefix != NULL)
		add_key_prefix(query, filter->key_prefix);
	if (filter->argument != NULL)
		add_argument(query, filter->argument);
	if (filter->queue != NULL)
		add_equality(query, "pi_instance.queue", filter->queue, true);
	if (filter->phase != NULL) {
		add_equality(query, "pi_instance.phase", filter->phase, false);
		buffer_append_string(&query->text, " AND finished_ms IS NULL");
	}
	if (filter->process != NULL)
		add_equality(query, "pi_instance.process", filter->process,
		             !by_state && filter->queue == NULL && !only_unfinished);
	if (filter->state != NULL)
		add_state(query, filter->state, by_state);
	if (filter->labels != NULL)
		add_labels(query, filter->labels);
	if (filter->error != NULL)
		buffer_format(&query->text,
		              " AND error GLOB '*' || replace(replace(?%zu, '[', '[[]'), '?', '[?]') || '*'",
		              add_parameter(query, filter->error));
	if (filter->waiting != NULL)
		add_waiting(query, filter);
	if (filter->build != NULL)
		buffer_format(&query->text, " AND pi_instance.worker_job || '@' || pi_instance.build = ?%zu",
		              add_parameter(query, filter->build));
	if (filter->key_contains != NULL)
		buffer_format(&query->text,
		              " AND id IN (SELECT id FROM pi_instance WHERE key >= ''"
		              " AND instr(lower(key), lower(?%zu)))",
		              add_parameter(query, filter->key_contains));
	if (filter->error_group != NULL) {
		buffer_format(&query->text, " AND ?%zu IN (" ERROR_LINE ", ",
		              add_parameter(query, filter->error_group));
		write_error_pattern(&query->text);
		buffer_append_char(&query->text, ')');
	}
}

static void add_action_conditions(struct buffer *sql, unsigned only)
{
	if ((only & ONLY_UNFINISHED) != 0)
		buffer_append_string(sql, " AND finished_ms IS NULL");
	if ((only & ONLY_FINISHED) != 0)
		buffer_append_string(sql, " AND +finished_ms IS NOT NULL AND state <> 'expired'");
	if ((only & ONLY_WITH_ERROR) != 0)
		buffer_append_string(sql, " AND error IS NOT NULL");
	if ((only & ONLY_UNCANCELLED) != 0)
		buffer_append_string(sql, " AND pi_instance.phase IS NOT 'cancelling'");
	if ((only & ONLY_OLD_BUILDS_OR_TASKS) != 0)
		buffer_append_string(sql,
		                     " AND ((pi_instance.worker_job, pi_instance.build) IN "
		                     "(SELECT job, build FROM build WHERE state = 'old') OR pi_instance.build IS NULL"
		                     " AND pi_instance.process || '@' || pi_instance.version IN (SELECT e.value"
		                     " FROM (SELECT 1, (SELECT (SELECT task_versions FROM worker_build AS own"
		                     " WHERE own.job = listed.job AND own.build = listed.build)"
		                     " FROM (SELECT NULL AS task_versions)) AS task_versions FROM build AS listed"
		                     " WHERE state = 'old'), json_each(task_versions) AS e))");
	const char *awaited = "EXISTS (SELECT 1 FROM instance_parent AS link"
			      " WHERE link.instance = pi_instance.id AND link.ref <> 0)";
	if ((only & ONLY_UNAWAITED) != 0)
		buffer_format(sql, " AND NOT %s", awaited);
	if ((only & ONLY_AWAITED) != 0)
		buffer_format(sql, " AND %s", awaited);
	if ((only & ONLY_BEHIND_QUEUE) != 0)
		buffer_append_string(sql, " AND EXISTS (WITH RECURSIVE below(id) AS (SELECT pi_instance.id UNION"
		                          " SELECT link.instance FROM below CROSS JOIN instance_parent AS link"
		                          " WHERE link.parent = below.id AND link.ref <> 0)"
		                          " SELECT 1 FROM below CROSS JOIN pi_instance AS own WHERE own.id = below.id"
		                          " AND own.phase = 'queued' AND own.finished_ms IS NULL)");
	if ((only & ONLY_UNFORKED) != 0)
		buffer_append_string(sql, " AND NOT EXISTS (" SQL_FORKS_OF_LINE("pi_instance.id") ")");
}

/* `id` is the column by which the rows are read. */
static void add_numbers(struct buffer *sql, const struct instance_filter *filter, const char *id)
{
	if (filter->parent != 0)
		buffer_format(
			sql, " AND id IN (SELECT instance FROM instance_parent WHERE parent = %" PRIu64 " AND started)",
			filter->parent);
	if (filter->forked_from != 0)
		buffer_format(sql, " AND id IN (SELECT instance FROM instance_fork WHERE origin = %" PRIu64 ")",
		              filter->forked_from);
	if (filter->after_id != 0)
		buffer_format(sql, " AND %s > %" PRIu64, id, filter->after_id);
	if (filter->before_id != 0)
		buffer_format(sql, " AND %s < %" PRIu64, id, filter->before_id);
	if (filter->since_ms != 0)
		add_time_bound(sql, id, ">=", filter->since_ms);
	if (filter->until_ms != 0)
		add_time_bound(sql, id, "<", filter->until_ms);
}

/* --- statements --- */

#define GROUP_COUNTS " AS value, count(*) AS count, sum(count(*)) OVER () AS total"

static void write_columns(struct buffer *sql, enum instance_form form, const char *columns)
{
	if (form == COUNT_BY_ERROR) {
		buffer_append_string(sql, "iif(min(" ERROR_LINE ") = max(" ERROR_LINE "), min(" ERROR_LINE "), ");
		write_error_pattern(sql);
		buffer_append_string(sql, ")" GROUP_COUNTS);
	} else if (form >= COUNT_BY_STATE) {
		buffer_append_string(sql, form == COUNT_BY_STATE ? "state" GROUP_COUNTS : "process" GROUP_COUNTS);
	} else {
		buffer_append_string(sql, form == COUNT_ALL ? "count(*) AS count, max(id) AS last_id" : columns);
	}
}

static void write_order(struct buffer *sql, const struct instance_filter *filter, const char *id)
{
	if (filter->form >= COUNT_BY_STATE) {
		buffer_append_string(sql, " GROUP BY ");
		if (filter->form == COUNT_BY_ERROR)
			write_error_pattern(sql);
		else
			buffer_append_char(sql, '1');
		buffer_format(sql, " ORDER BY 2 DESC, 1 LIMIT %d", INSTANCE_GROUPS_MAX);
	} else if (filter->form != COUNT_ALL) {
		buffer_format(sql, " ORDER BY %s%s", id, filter->form == LIST_NEWEST_FIRST ? " DESC" : "");
		if (filter->limit != 0)
			buffer_format(sql, " LIMIT %u", filter->limit);
	}
}

int instance_query_build(const struct instance_filter *given, const char *columns, struct instance_query *ret_query,
                         struct error *error)
{
	struct instance_filter filter = *given;
	struct instance_query query = {0};
	int code = instance_filter_check(&filter, NULL, error);
	if (code != 0)
		return code;
	if (filter.labels != NULL && json_count(json_trim(slice_of(filter.labels))) == 0)
		filter.labels = NULL;
	/* The index of labels has the instances of each in order, so a page reads no more than its own rows. */
	const char *id = filter.labels != NULL ? "label.instance" : "id";
	write_filter(&query.text, &filter);
	buffer_append_string(&query.text, "SELECT ");
	write_columns(&query.text, filter.form, columns);
	buffer_append_string(&query.text,
	                     filter.labels != NULL
	                             ? " FROM instance_label AS label CROSS JOIN pi_instance WHERE id = +label.instance"
	                             : " FROM pi_instance WHERE 1");
	add_texts(&query, &filter);
	add_action_conditions(&query.text, filter.only);
	add_numbers(&query.text, &filter, id);
	write_order(&query.text, &filter, id);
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
