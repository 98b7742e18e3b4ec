/* Resolves job names, and reads single rows for commands that poll the catalog. */
#include "job_query.h"

#include "base/json.h"
#include "wire/listings.h"

#include <inttypes.h>
#include <string.h>

int query_row(struct context *context, const char *sql, const char *const *parameters, size_t count,
              struct buffer *ret_row)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Query body = CLUSTERD__WIRE__QUERY__INIT;
	struct json_iterator rows;
	struct reply reply;
	struct slice key;
	struct slice row;
	body.sql = (char *)(uintptr_t)sql;
	body.parameters = (char **)(uintptr_t)parameters;
	body.n_parameters = count;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_QUERY;
	request.query = &body;
	buffer_clear(ret_row);
	int code = client_ask(context->client, &request, SLICE(""), &reply, &context->error);
	if (code != 0)
		return code;
	json_iterate(&rows, reply.payload);
	if (json_next(&rows, &key, &row))
		buffer_append_slice(ret_row, row);
	reply_finish(&reply);
	return 0;
}

static struct slice cell(const struct buffer *row, size_t column)
{
	struct json_iterator cells;
	struct slice key;
	struct slice value;
	json_iterate(&cells, row->size != 0 ? buffer_slice(row) : SLICE("[]"));
	for (size_t i = 0; json_next(&cells, &key, &value); i++) {
		if (i == column)
			return value;
	}
	return SLICE("null");
}

long long row_number(const struct buffer *row, size_t column)
{
	long long number = 0;
	return json_integer(cell(row, column), 0, INT64_MAX, &number) == 0 ? number : 0;
}

const char *row_text(const struct buffer *row, size_t column, struct buffer *ret_text)
{
	struct slice value = cell(row, column);
	buffer_clear(ret_text);
	if (json_kind(value) == JSON_STRING)
		json_unquote(ret_text, value);
	return buffer_string(ret_text);
}

static int find_by_name(struct context *context, const char *name, struct job_ref *job)
{
	struct buffer row = BUFFER_EMPTY;
	int code = check_text(name, "the job name") ? need_client(context) : EXIT_USAGE;
	if (code == 0 && query_row(context, JOB_OF_NAME, &name, 1, &row) != 0)
		code = report(context);
	job->id = (uint64_t)row_number(&row, 0);
	job->ambiguous = row_number(&row, 1) > 1;
	buffer_finish(&row);
	if (code != 0 || job->id != 0)
		return code;
	error_set(&context->error, ERR_NOT_FOUND, "there is no job named \"%s\"; see `clusterctl job list`", name);
	return report(context);
}

int find_job(struct context *context, const char *word, struct job_ref *ret_job)
{
	struct job_ref job = {0};
	int code = 0;
	if (word[strspn(word, "+-.0123456789")] != '\0')
		code = find_by_name(context, word, &job);
	else if (!parse_number(word, "the job id", &job.id))
		code = EXIT_USAGE;
	snprintf(job.text, sizeof job.text, "%" PRIu64, job.id);
	if (code == 0)
		*ret_job = job;
	return code;
}
