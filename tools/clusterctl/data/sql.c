/* `clusterctl sql`: takes one statement from the command line or standard input, and prints its rows. */
#include "ask.h"
#include "csv.h"
#include "input.h"

#include "base/json.h"
#include "base/name_map.h"
#include "base/utf8.h"
#include "queries/tables.h"

#include <strings.h>
#include <unistd.h>

#define STATEMENT_MAX (1u << 20) /* the node's limit */
#define ROWS_MAX 10000000
#define UNKNOWN_TABLE "no such table: " /* SQLite has no error code for it. */

/* SQLite ends a -- comment only at LF, so after a CR it would silently skip the rest of the statement. */
static void end_comments_at_cr(char *sql)
{
	for (char *at = sql; at != NULL && *at != '\0';) {
		if (strncmp(at, "--", 2) == 0) {
			at = strpbrk(at, "\r\n");
			if (at != NULL && at[1] != '\n')
				*at = '\n';
		} else if (strncmp(at, "/*", 2) == 0) {
			at = strstr(at + 2, "*/");
			at = at != NULL ? at + 1 : NULL;
		} else if (strchr("'\"`[", *at) != NULL) {
			at = strchr(at + 1, *at == '[' ? ']' : *at);
		}
		at = at != NULL ? at + 1 : NULL;
	}
}

static int read_statement(struct context *context, const struct arguments *arguments, struct buffer *out)
{
	const char *given = arguments->value_count > 0 ? arguments->values[0] : NULL;
	if (flag_given(arguments, "--tables")) {
		if (given != NULL)
			return FAIL_WITH(EXIT_USAGE, "give either a statement or --tables");
		output_keep_cells_whole();
		table_listing_write(context->form == OUTPUT_TABLE && !flag_given(arguments, "--format") &&
		                            isatty(STDOUT_FILENO),
		                    out);
		return 0;
	}
	if (given != NULL && strcmp(given, "-") != 0) {
		buffer_append_string(out, given);
		return 0;
	}
	if ((given != NULL || !isatty(STDIN_FILENO)) && read_text_file("-", STATEMENT_MAX, out, &context->error) != 0)
		return report(context);
	if (json_trim(buffer_slice(out)).size == 0)
		return FAIL_WITH(
			EXIT_USAGE,
			"sql needs a statement, as an argument or on standard input; --tables lists the tables");
	if (!utf8_is_text(buffer_slice(out)))
		return FAIL_WITH(EXIT_FAILED,
		                 "the statement on standard input is not UTF-8 text; save the file as UTF-8");
	return 0;
}

/* Other SQL shells list tables with commands such as .tables, \dt and SHOW TABLES. */
static int report_with_hint(struct context *context, const char *sql)
{
	sql += strspn(sql, " \t\r\n");
	const char *unknown = strstr(context->error.text, UNKNOWN_TABLE);
	const char *meant = unknown != NULL ? table_suggest(slice_of(unknown + strlen(UNKNOWN_TABLE))) : NULL;
	bool seeks_tables = *sql == '.' || *sql == '\\' || strncasecmp(sql, "show", 4) == 0 ||
	                    strncasecmp(sql, "desc", 4) == 0 || unknown != NULL;
	int code = report(context);
	if (meant != NULL)
		fprintf(stderr, "Did you mean %s?\n", meant);
	if (seeks_tables)
		fprintf(stderr, "`clusterctl sql --tables` lists the tables and their columns\n");
	return code;
}

static void warn_of_repeated_column(const Clusterd__Wire__Rows *rows)
{
	struct name_map names = {0};
	size_t at = 0;
	while (at < rows->n_columns && name_map_add(&names, slice_of(rows->columns[at]), &rows->columns[at]))
		at++;
	if (at < rows->n_columns) {
		char *const *first = name_map_get(&names, slice_of(rows->columns[at]));
		print_error("warning: columns %td and %zu have the same name, and readers of JSON keep only one; "
		            "rename it with AS",
		            first - rows->columns + 1, at + 1);
	}
	name_map_finish(&names);
}

static int run_statement(struct context *context, char *sql, uint32_t limit, const char *format)
{
	struct reply reply;
	int code = need_client(context);
	if (code != 0)
		return code;
	uint32_t time_limit = context->timeout > UINT32_MAX ? UINT32_MAX : (uint32_t)context->timeout;
	client_set_timeout(context->client, context->timeout + 1000);
	end_comments_at_cr(sql);
	if (try_ask(context, REQUEST(query, Query, .sql = sql, .row_limit = limit, .time_limit_ms = time_limit),
	            &reply) != 0)
		return report_with_hint(context, sql);
	bool truncated = reply.response->rows->truncated;
	if (format != NULL)
		csv_print_rows(&reply, strcmp(format, "spreadsheet") == 0);
	else
		output_rows(context->form, &reply, stdout);
	if (format == NULL && context->form != OUTPUT_TABLE)
		warn_of_repeated_column(reply.response->rows);
	/* The node's JSON cannot hold these bytes, and its response does not say whether it has replaced any. */
	if (memmem(reply.payload.data, reply.payload.size, "\xEF\xBF\xBD", 3) != NULL)
		print_error("U+FFFD in the result may stand for NUL or invalid UTF-8; hex(COLUMN) shows the bytes");
	reply_finish(&reply);
	if (truncated && format != NULL)
		print_error("the result was truncated at its limit of rows or bytes; there are more rows");
	if (!truncated || limit != 0)
		return EXIT_DONE;
	fprintf(stderr, "Raise the limit with --limit, or select fewer rows or columns\n");
	return EXIT_FAILED;
}

int run_sql(struct context *context, const struct arguments *arguments)
{
	const char *format = flag_value(arguments, "--format");
	struct buffer sql = BUFFER_EMPTY;
	long long limit = 0;
	if (flag_given(arguments, "--limit") &&
	    json_integer(slice_of(flag_value(arguments, "--limit")), 1, ROWS_MAX, &limit) != 0)
		return FAIL_WITH(EXIT_USAGE, "--limit must be a number from 1 to %d", ROWS_MAX);
	if (format != NULL && strcmp(format, "csv") != 0 && strcmp(format, "spreadsheet") != 0)
		return FAIL_WITH(EXIT_USAGE, "--format must be csv or spreadsheet, not \"%s\"; for JSON, use -o json",
		                 format);
	if (format != NULL && context->form_given)
		return FAIL_WITH(EXIT_USAGE, "give either --format or -o");
	int code = read_statement(context, arguments, &sql);
	if (code == 0)
		code = run_statement(context, unconst(buffer_string(&sql)), (uint32_t)limit, format);
	buffer_finish(&sql);
	return code;
}
