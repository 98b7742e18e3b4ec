/* Reads the catalog for routes that list or show its rows. The queries are ordinary native SQL requests, and the
 * objects in the response have the names of the columns. */
#include "http/internal.h"
#include "base/memory.h"
#include "records/unknown_id.h"

#include <assert.h>
#include <stdio.h>

struct query query_begin(const char *sql)
{
	struct query query = {0};
	buffer_append_string(&query.sql, sql);
	return query;
}

void query_add_text(struct exchange *exchange, struct query *query, const char *sql, const char *value)
{
	assert(query->count < ROUTE_PARAMETERS_MAX);
	buffer_format(&query->sql, " %s", sql);
	query->parameters[query->count++] = arena_string(&exchange->arena, slice_of(value));
}

/* Parameters are bound as text. SQLite converts one that is compared with an integer column. */
void query_add_number(struct exchange *exchange, struct query *query, const char *sql, int64_t value)
{
	char digits[24];
	snprintf(digits, sizeof digits, "%" PRId64, value);
	query_add_text(exchange, query, sql, digits);
}

void query_filter(struct exchange *exchange, struct query *query, const char *sql, const char *parameter)
{
	const char *value = parameter_text(exchange, parameter);
	if (value[0] != '\0')
		query_add_text(exchange, query, sql, value);
}

void query_send(struct exchange *exchange, struct query *query, uint32_t limit, native_done *done)
{
	Clusterd__Wire__Query *body = native_prepare(exchange, &exchange->native, BODY(QUERY));
	body->sql = arena_string(&exchange->arena, buffer_slice(&query->sql));
	body->parameters = arena_alloc(&exchange->arena, (query->count + 1) * sizeof *body->parameters);
	memcpy(body->parameters, query->parameters, query->count * sizeof *body->parameters);
	body->n_parameters = query->count;
	body->row_limit = limit;
	buffer_finish(&query->sql);
	native_send(&exchange->native, SLICE(""), done);
}

/* --- rows --------------------------------------------------------------------------------------------------------- */

bool row_first(struct slice rows, struct slice *ret_row)
{
	struct json_iterator iterator;
	struct slice key;
	json_iterate(&iterator, rows);
	return json_next(&iterator, &key, ret_row);
}

struct slice row_cell(struct slice row, size_t index)
{
	struct json_iterator cells;
	struct slice key;
	struct slice cell;
	json_iterate(&cells, row);
	while (json_next(&cells, &key, &cell)) {
		if (index-- == 0)
			return cell;
	}
	return SLICE("null");
}

int64_t row_number(struct slice row, size_t index)
{
	long long number = 0;
	return json_integer(row_cell(row, index), INT64_MIN, INT64_MAX, &number) == 0 ? number : 0;
}

static bool holds_json(const char *column)
{
	static const char *const names[] = {"args", "result", "detail", "ports", "tags", "labels", "resources"};
	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
		if (strcmp(column, names[i]) == 0)
			return true;
	}
	return false;
}

void row_write(struct json_writer *json, const Clusterd__Wire__Rows *rows, struct slice row)
{
	struct json_iterator cells;
	struct buffer plain = BUFFER_EMPTY;
	struct slice key;
	struct slice cell;
	json_begin_object(json, NULL);
	json_iterate(&cells, row);
	for (size_t i = 0; i < rows->n_columns && json_next(&cells, &key, &cell); i++) {
		/* The name of a column that holds JSON begins with $, or with ? if the member is omitted for NULL. */
		bool marked = rows->columns[i][0] == '$' || rows->columns[i][0] == '?';
		if (rows->columns[i][0] == '?' && json_kind(cell) == JSON_NULL)
			continue;
		if (json_kind(cell) == JSON_STRING && (marked || holds_json(rows->columns[i]))) {
			buffer_clear(&plain);
			json_unquote(&plain, cell);
			cell = buffer_slice(&plain);
		}
		json_write_raw(json, rows->columns[i] + marked, cell);
	}
	json_end_object(json);
	buffer_finish(&plain);
}

/* --- responses ---------------------------------------------------------------------------------------------------- */

static bool refuse_oversized(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct slice row;
	if (!response->rows->truncated || row_first(payload, &row))
		return false;
	reply_error(exchange, ERR_LIMIT, "a row exceeds the size limit of a response; read parts of it with /v1/sql");
	return true;
}

static void reply_list(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct json_iterator rows;
	struct slice key;
	struct slice row;
	struct slice last = SLICE("[]");
	if (refuse_oversized(exchange, response, payload))
		return;
	json_begin_object(&exchange->json, NULL);
	json_begin_array(&exchange->json, "items");
	json_iterate(&rows, payload);
	while (json_next(&rows, &key, &row)) {
		row_write(&exchange->json, response->rows, row);
		last = row;
	}
	json_end_array(&exchange->json);
	json_write_raw(&exchange->json, "next", response->rows->truncated ? row_cell(last, 0) : SLICE("null"));
	json_end_object(&exchange->json);
	reply_json(exchange);
}

void query_reply_list(struct exchange *exchange, struct query *query, const char *order)
{
	buffer_format(&query->sql, " %s", order);
	query_send(exchange, query, page_limit(exchange), reply_list);
}

static void reply_row(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct slice row;
	if (refuse_oversized(exchange, response, payload))
		return;
	if (!row_first(payload, &row)) {
		reply_error(exchange, ERR_NOT_FOUND, exchange->state);
		return;
	}
	row_write(&exchange->json, response->rows, row);
	reply_json(exchange);
}

void query_reply_instance(struct exchange *exchange, struct query *query, const char *id)
{
	char *name = mem_format("%s" RETENTION_HINT, id);
	query_reply_row(exchange, query, "workflow with the id", name);
	mem_free(name);
}

void query_reply_row(struct exchange *exchange, struct query *query, const char *what, const char *name)
{
	struct error missing;
	error_set(&missing, ERR_NOT_FOUND, "there is no %s %s", what, name);
	exchange->state = arena_string(&exchange->arena, slice_of(missing.text));
	query_send(exchange, query, 1, reply_row);
}

struct requirement {
	const char *what;
	exchange_step *next;
};

static void check_required(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	const struct requirement *requirement = exchange->state;
	struct slice row;
	if (row_first(payload, &row))
		requirement->next(exchange);
	else
		reply_problem(exchange, 404, "not_found", "there is no %s with the id %" PRIu64 RETENTION_HINT,
		              requirement->what, exchange->id);
}

void query_require(struct exchange *exchange, const char *table, const char *what, exchange_step *next)
{
	exchange->id = (uint64_t)parameter_number(exchange, "id");
	query_require_id(exchange, table, what, next);
}

void query_require_id(struct exchange *exchange, const char *table, const char *what, exchange_step *next)
{
	struct requirement *requirement = arena_alloc(&exchange->arena, sizeof *requirement);
	struct query query = query_begin("SELECT 1 FROM ");
	*requirement = (struct requirement){what, next};
	exchange->state = requirement;
	buffer_append_string(&query.sql, table);
	query_add_number(exchange, &query, "WHERE id = ?", (int64_t)exchange->id);
	query_send(exchange, &query, 1, check_required);
}
