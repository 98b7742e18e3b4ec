/* Prints CSV for `sql` and `workflow metrics`. Quotes tell a program that a field is text, but a spreadsheet still turns
 * "007" into 7 and "1-2" into a date. The form for spreadsheets therefore writes text as a constant formula: ="007". */
#include "csv.h"

#include "base/json.h"
#include "base/text_file.h"

#include <stdio.h>

#define FORMULA_TEXT_MAX 255  /* Excel's limit for a string in a formula */
#define SPREADSHEET_DIGITS 15 /* A spreadsheet rounds a number that has more. */

static bool has_any(struct slice text, const char *characters)
{
	for (; text.size > 0 && *characters != '\0'; characters++) {
		if (memchr(text.data, *characters, text.size) != NULL)
			return true;
	}
	return false;
}

static bool starts_with_any(struct slice text, const char *characters)
{
	return text.size > 0 && has_any((struct slice){text.data, 1}, characters);
}

static void print_enclosed(const char *before, struct slice text, const char *after)
{
	fputs(before, stdout);
	for (size_t i = 0; i < text.size; i++) {
		if (text.data[i] == '"')
			putchar('"');
		putchar(text.data[i]);
	}
	fputs(after, stdout);
}

void csv_print_text(struct slice text, bool always_quote)
{
	bool is_formula = starts_with_any(json_trim(text), "=+-@") || starts_with_any(text, "\t\r");
	const char *quote = always_quote || is_formula || has_any(text, "\",;\t\r\n") ? "\"" : "";
	print_enclosed(is_formula ? "\"'" : quote, text, quote);
}

static void print_text(struct slice text, bool for_spreadsheet)
{
	if (for_spreadsheet && text.size <= FORMULA_TEXT_MAX && !has_any(text, "\"\r\n"))
		print_enclosed("\"=\"\"", text, "\"\"\"");
	else
		csv_print_text(text, true);
}

static void print_value(struct slice value, bool for_spreadsheet)
{
	if (json_kind(value) == JSON_STRING) {
		struct buffer text = BUFFER_EMPTY;
		json_unquote(&text, value);
		print_text(buffer_slice(&text), for_spreadsheet);
		buffer_finish(&text);
	} else if (for_spreadsheet && !has_any(value, ".e") &&
	           value.size - (value.data[0] == '-') > SPREADSHEET_DIGITS) {
		print_text(value, true);
	} else if (json_kind(value) != JSON_NULL) {
		fwrite(value.data, 1, value.size, stdout);
	}
}

void csv_print_rows(const struct reply *reply, bool for_spreadsheet)
{
	const Clusterd__Wire__Rows *header = reply->response->rows;
	struct json_iterator rows, values;
	struct slice key, row, value;
	if (for_spreadsheet)
		fputs(UTF8_MARK, stdout); /* Without a byte order mark, Excel does not assume UTF-8. */
	for (size_t i = 0; i < header->n_columns; i++) {
		csv_print_text(slice_of(header->columns[i]), true);
		putchar(i + 1 < header->n_columns ? ',' : '\n');
	}
	for (json_iterate(&rows, reply->payload); json_next(&rows, &key, &row);) {
		json_iterate(&values, row);
		for (size_t i = 0; json_next(&values, &key, &value); i++) {
			if (header->n_columns == 1 && json_kind(value) == JSON_NULL)
				fputs("\"\"", stdout); /* Readers skip a blank line. */
			print_value(value, for_spreadsheet);
			putchar(i + 1 < header->n_columns ? ',' : '\n');
		}
	}
}
