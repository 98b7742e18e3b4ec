#include "output.h"
#include "safe_streams.h"

#include "base/json.h"
#include "base/memory.h"
#include "base/terminal.h"
#include "base/size_text.h"

#include <locale.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <wchar.h>

#define CELL_WIDTH_MAX 60
#define LAST_CELL_WIDTH_MAX 200 /* of lists for people */

static bool cells_stay_whole;

size_t output_cell_width(bool is_last)
{
	return cells_stay_whole ? SIZE_MAX : is_last ? LAST_CELL_WIDTH_MAX : CELL_WIDTH_MAX;
}

void output_keep_cells_whole(void)
{
	cells_stay_whole = true;
}

/* The filtered standard streams have no descriptor of their own. */
static bool is_terminal(FILE *file)
{
	return isatty(file == stdout ? STDOUT_FILENO : file == stderr ? STDERR_FILENO : fileno(file));
}

bool output_colour(FILE *file)
{
	const char *no_colour = getenv("NO_COLOR");
	return is_terminal(file) && (no_colour == NULL || no_colour[0] == '\0');
}

size_t text_width(struct slice text)
{
	mbstate_t state = {0};
	size_t width = terminal_plain_size(text);
	size_t at = width;
	while (at < text.size) {
		wchar_t character;
		size_t size = mbrtowc(&character, text.data + at, text.size - at, &state);
		if (size == 0 || size > text.size - at) {
			memset(&state, 0, sizeof state);
			size = 1;
			width += ((unsigned char)text.data[at] & 0xC0) != 0x80; /* the system may have no UTF-8 locale */
		} else {
			int columns = wcwidth(character);
			width += columns > 0 ? (size_t)columns : 0;
		}
		at += size;
	}
	return width;
}

static void append_line(struct slice text, size_t width_max, struct buffer *out)
{
	size_t plain = terminal_plain_size((struct slice){text.data, text.size < width_max ? text.size : width_max});
	buffer_append(out, text.data, plain);
	text = plain > 0 ? (struct slice){text.data + plain, text.size - plain} : text;
	for (size_t columns = plain; text.size > 0; columns++) {
		bool is_space = text.data[0] == '\n' || text.data[0] == '\t' || text.data[0] == '\r';
		if (columns == width_max) {
			buffer_append_string(out, "…");
			break;
		}
		struct slice shown = terminal_next(&text);
		buffer_append_slice(out, is_space ? SLICE(" ") : shown);
	}
}

/* A value as a table shows it: strings plain, on one line, cut when they are longer than `width_max`. */
static void cell_text(struct slice value, size_t width_max, struct buffer *out)
{
	struct buffer plain = BUFFER_EMPTY;
	if (json_kind(value) == JSON_STRING)
		json_unquote(&plain, value);
	else if (json_kind(value) != JSON_NULL)
		buffer_append_slice(&plain, value);
	append_line(buffer_slice(&plain), width_max, out);
	buffer_finish(&plain);
}

void output_word(struct buffer *out, struct slice text, unsigned char first)
{
	bool plain = true;
	for (size_t i = 0; i < text.size && plain; i++)
		plain = (unsigned char)text.data[i] >= first && text.data[i] != '"';
	if (plain)
		buffer_append_slice(out, text);
	else
		json_quote(out, text);
}

/* --- tables --------------------------------------------------------------------------------------------------------- */

#define CLOCK_MS_MIN 1000000000000ll /* what counts the milliseconds since 1970 is more since 2001; no duration is */

struct table {
	struct buffer *cells; /* row by row */
	size_t columns;
	size_t rows;
	char **names;
	bool *numbers;
	bool *hidden;
	size_t *widths;
};

static void pad(FILE *file, size_t count)
{
	while (count-- > 0)
		fputc(' ', file);
}

static const struct buffer *cell_at(const struct table *table, size_t row, size_t column)
{
	return &table->cells[row * table->columns + column];
}

static void print_cell(const struct table *table, size_t column, const char *before, struct slice text, const char *behind, bool last,
                       FILE *file)
{
	size_t width = text_width(text);
	size_t room = table->widths[column] > width ? table->widths[column] - width : 0;
	pad(file, table->numbers[column] ? room : 0);
	safe_streams_payload(before, strlen(before));
	fwrite(text.size > 0 ? text.data : "", 1, text.size, file);
	safe_streams_payload(behind, strlen(behind));
	pad(file, last || table->numbers[column] ? 0 : room);
	fputs(last ? "\n" : "  ", file);
}

static void table_print_header(const struct table *table, size_t end, FILE *file)
{
	bool colour = file == stdout && output_colour(file);
	for (size_t c = 0; c < end; c++) {
		if (!table->hidden[c])
			print_cell(table, c, colour ? "\033[1m" : "", slice_of(table->names[c]), colour ? "\033[0m" : "", c + 1 == end,
			           file);
	}
}

static void table_print(const struct table *table, bool with_header, FILE *file)
{
	size_t end = table->columns;
	while (end > 0 && table->hidden[end - 1])
		end--;
	if (with_header)
		table_print_header(table, end, file);
	for (size_t r = 0; r < table->rows; r++) {
		for (size_t c = 0; c < end; c++) {
			if (!table->hidden[c])
				print_cell(table, c, "", buffer_slice(cell_at(table, r, c)), "", c + 1 == end, file);
		}
	}
}

/* A line for each column. */
static void table_print_record(const struct table *table, FILE *file)
{
	size_t width = 0;
	for (size_t c = 0; c < table->columns; c++)
		width = !table->hidden[c] && strlen(table->names[c]) > width ? strlen(table->names[c]) : width;
	for (size_t c = 0; c < table->columns; c++) {
		if (!table->hidden[c])
			fprintf(file, "%-*s  %.*s\n", (int)width, table->names[c], SLICE_ARGS(buffer_slice(cell_at(table, 0, c))));
	}
}

static void table_init(struct table *table, const Clusterd__Wire__Rows *rows, struct slice json, size_t width_max,
                       size_t last_width_max)
{
	struct json_iterator row_iterator;
	struct slice key;
	struct slice row;
	size_t at = 0;
	size_t columns = rows->n_columns;
	if (cells_stay_whole)
		width_max = last_width_max = SIZE_MAX;
	*table = (struct table){
		.columns = columns,
		.rows = json_count(json),
		.names = mem_array(columns, sizeof(char *)),
		.numbers = mem_array(columns, sizeof(bool)),
		.hidden = mem_array(columns, sizeof(bool)),
		.widths = mem_array(columns, sizeof(size_t)),
	};
	table->cells = mem_array(table->rows * columns, sizeof *table->cells);
	for (size_t c = 0; c < columns; c++) {
		struct buffer name = BUFFER_EMPTY;
		append_line(slice_of(rows->columns[c]), SIZE_MAX, &name);
		table->names[c] = mem_string(buffer_string(&name));
		buffer_finish(&name);
		table->numbers[c] = table->rows > 0;
		table->hidden[c] = false;
	}
	json_iterate(&row_iterator, json);
	while (json_next(&row_iterator, &key, &row)) {
		struct json_iterator cells;
		struct slice value;
		json_iterate(&cells, row);
		for (size_t c = 0; c < columns && json_next(&cells, &key, &value); c++, at++) {
			cell_text(value, c + 1 < columns ? width_max : last_width_max, &table->cells[at]);
			if (json_kind(value) != JSON_NUMBER && json_kind(value) != JSON_NULL)
				table->numbers[c] = false;
		}
	}
}

static void measure(struct table *table)
{
	for (size_t c = 0; c < table->columns; c++) {
		table->widths[c] = text_width(slice_of(table->names[c]));
		for (size_t r = 0; r < table->rows; r++) {
			size_t width = text_width(buffer_slice(cell_at(table, r, c)));
			width = width < CELL_WIDTH_MAX ? width : CELL_WIDTH_MAX;
			table->widths[c] = width > table->widths[c] ? width : table->widths[c];
		}
	}
}

static void table_finish(struct table *table)
{
	for (size_t i = 0; i < table->rows * table->columns; i++)
		buffer_finish(&table->cells[i]);
	for (size_t c = 0; c < table->columns; c++)
		mem_free(table->names[c]);
	mem_free(table->cells);
	mem_free(table->names);
	mem_free(table->numbers);
	mem_free(table->hidden);
	mem_free(table->widths);
}

static void rows_as_table(const Clusterd__Wire__Rows *rows, struct slice json, struct output_table *begun, FILE *file)
{
	struct table table;
	/* A program may read it: then nothing is cut off, though it may stand out. */
	table_init(&table, rows, json, is_terminal(file) ? CELL_WIDTH_MAX : SIZE_MAX, SIZE_MAX);
	measure(&table);
	for (size_t c = 0; c < table.columns && c < OUTPUT_COLUMNS_MAX; c++) {
		if (begun->widths[c] < table.widths[c])
			begun->widths[c] = table.widths[c];
		table.widths[c] = begun->widths[c];
	}
	table_print(&table, !begun->begun, file);
	table_finish(&table);
}

/* Milliseconds since 1970 as the time in UTC, as the log has it. */
static void column_as_time(struct table *table, size_t column)
{
	size_t size = strlen(table->names[column]);
	long long number;
	if (!table->numbers[column] || size <= 3 || strcmp(table->names[column] + size - 3, "_ms") != 0)
		return;
	for (size_t r = 0; r < table->rows; r++) {
		const struct buffer *cell = cell_at(table, r, column);
		if (cell->size != 0 && json_integer(buffer_slice(cell), CLOCK_MS_MIN, INT64_MAX, &number) != 0)
			return; /* some other time */
	}
	table->names[column][size - 3] = '\0';
	table->numbers[column] = false;
	for (size_t r = 0; r < table->rows; r++) {
		struct buffer *cell = &table->cells[r * table->columns + column];
		char text[40];
		struct tm parts;
		if (cell->size == 0 || json_integer(buffer_slice(cell), CLOCK_MS_MIN, INT64_MAX, &number) != 0)
			continue;
		time_t seconds = (time_t)(number / 1000);
		strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&seconds, &parts));
		buffer_clear(cell);
		buffer_append_string(cell, text);
	}
}

static void column_as_size(struct table *table, size_t column)
{
	static const char *const sizes[] = {"memory",          "disk",        "releasable",     "peak_memory",
	                                    "reserved_memory", "free_memory", "memory_per_cpu", "max_memory"};
	bool is_size = false;
	for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++)
		is_size |= strcmp(table->names[column], sizes[i]) == 0;
	for (size_t r = 0; r < table->rows && is_size; r++) {
		struct buffer *cell = &table->cells[r * table->columns + column];
		double size = strtod(buffer_string(cell), NULL);
		bool empty = cell->size == 0;
		buffer_clear(cell);
		if (!empty)
			buffer_append_string(cell, SIZE_TEXT(size));
	}
}

/* For people: times and sizes can be read, and columns with nothing in them are left out. */
static void table_report(struct table *table)
{
	for (size_t c = 0; c < table->columns; c++) {
		bool empty = table->rows > 0;
		for (size_t r = 0; r < table->rows && empty; r++)
			empty = cell_at(table, r, c)->size == 0;
		table->hidden[c] = empty;
		column_as_time(table, c);
		column_as_size(table, c);
	}
	measure(table);
}

/* --- JSON ----------------------------------------------------------------------------------------------------------- */

/* Columns whose text is JSON. */
static bool column_is_json(const char *name)
{
	static const char *const known[] = {"args", "result", "detail", "tags", "metadata", "labels"};
	for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
		if (strcmp(name, known[i]) == 0)
			return true;
	}
	return false;
}

/* On one line, whatever its author has done: no string of it has a line break as such. */
static void append_json(struct buffer *out, struct slice json)
{
	buffer_append_slice(out, json);
	for (size_t i = out->size - json.size; i < out->size; i++) {
		if (out->data[i] == '\n' || out->data[i] == '\r')
			out->data[i] = ' ';
	}
}

static void append_value(struct buffer *out, const char *column, struct slice value)
{
	struct buffer plain = BUFFER_EMPTY;
	if (json_kind(value) == JSON_STRING && column_is_json(column)) {
		json_unquote(&plain, value);
		if (json_check(buffer_slice(&plain), NULL) == 0)
			value = buffer_slice(&plain);
	}
	append_json(out, value);
	buffer_finish(&plain);
}

/* `begun`: rows of the same array stand before them; `goes_on`: others follow. */
static void rows_as_json(const Clusterd__Wire__Rows *rows, struct slice json, bool lines, bool begun, bool goes_on, FILE *file)
{
	struct json_iterator row_iterator;
	struct slice key;
	struct slice row;
	struct buffer out = BUFFER_EMPTY;
	bool first = !begun;
	json_iterate(&row_iterator, json);
	fputs(lines || begun ? "" : "[", file);
	while (json_next(&row_iterator, &key, &row)) {
		struct json_iterator cells;
		struct slice value;
		buffer_clear(&out);
		json_iterate(&cells, row);
		for (size_t c = 0; c < rows->n_columns && json_next(&cells, &key, &value); c++) {
			buffer_append_char(&out, c == 0 ? '{' : ',');
			json_quote(&out, slice_of(rows->columns[c]));
			buffer_append_char(&out, ':');
			append_value(&out, rows->columns[c], value);
		}
		buffer_append_char(&out, '}');
		fprintf(file, "%s%s", first || lines ? "" : ",\n ", buffer_string(&out));
		fputs(lines ? "\n" : "", file);
		first = false;
	}
	fputs(lines || goes_on ? "" : "]\n", file);
	buffer_finish(&out);
}

/* --- the door ------------------------------------------------------------------------------------------------------- */

static void warn_when_cut(const struct reply *reply)
{
	if (reply->response->rows->truncated)
		fprintf(stderr, "clusterctl: the result was truncated at its limit of rows or bytes; there are more rows\n");
}

void output_rows(enum output_form form, const struct reply *reply, FILE *file)
{
	struct output_table begun = {0};
	output_more_rows(form, &begun, reply, false, file);
}

void output_more_rows(enum output_form form, struct output_table *begun, const struct reply *reply, bool goes_on, FILE *file)
{
	const Clusterd__Wire__Rows *rows = reply->response->rows;
	if (form == OUTPUT_TABLE)
		rows_as_table(rows, reply->payload, begun, file);
	else
		rows_as_json(rows, reply->payload, form == OUTPUT_JSONL, begun->begun, goes_on, file);
	begun->begun = true;
	if (!goes_on)
		warn_when_cut(reply);
}

void output_report(enum output_form form, const struct reply *reply, FILE *file)
{
	struct table table;
	if (form != OUTPUT_TABLE) {
		output_rows(form, reply, file);
		return;
	}
	table_init(&table, reply->response->rows, reply->payload, CELL_WIDTH_MAX, LAST_CELL_WIDTH_MAX);
	table_report(&table);
	table_print(&table, true, file);
	table_finish(&table);
	warn_when_cut(reply);
}

void output_record(enum output_form form, const struct reply *reply, FILE *file)
{
	struct table table;
	if (form != OUTPUT_TABLE) {
		output_rows(form, reply, file);
		return;
	}
	table_init(&table, reply->response->rows, reply->payload, SIZE_MAX, SIZE_MAX);
	table_report(&table);
	if (table.rows > 0)
		table_print_record(&table, file);
	table_finish(&table);
}

static void print_objects(enum output_form form, struct slice array, bool readable, FILE *file)
{
	Clusterd__Wire__Rows rows = CLUSTERD__WIRE__ROWS__INIT;
	struct json_iterator objects;
	struct slice key;
	struct slice object;
	struct buffer cells = BUFFER_EMPTY;
	size_t capacity = 0;
	struct output_table begun = {0};
	json_iterate(&objects, array);
	buffer_append_char(&cells, '[');
	for (bool first = true; json_next(&objects, &key, &object); first = false) {
		struct json_iterator members;
		struct slice value;
		const char *comma = first ? "[" : ",[";
		json_iterate(&members, object);
		while (json_next(&members, &key, &value)) {
			if (first) {
				mem_grow(rows.columns, capacity, rows.n_columns + 1);
				rows.columns[rows.n_columns++] = mem_format("%.*s", SLICE_ARGS(key));
			}
			buffer_append_string(&cells, comma);
			buffer_append_slice(&cells, value);
			comma = ",";
		}
		buffer_append_string(&cells, comma[0] == ',' && comma[1] == '\0' ? "]" : first ? "[]" : ",[]");
	}
	buffer_append_char(&cells, ']');
	Clusterd__Wire__Response response = {.rows = &rows};
	if (form == OUTPUT_TABLE && readable)
		output_report(form, &(struct reply){.response = &response, .payload = buffer_slice(&cells)}, file);
	else if (form == OUTPUT_TABLE)
		rows_as_table(&rows, buffer_slice(&cells), &begun, file);
	else
		rows_as_json(&rows, buffer_slice(&cells), form == OUTPUT_JSONL, false, false, file);
	for (size_t i = 0; i < rows.n_columns; i++)
		mem_free(rows.columns[i]);
	mem_free(rows.columns);
	buffer_finish(&cells);
}

void output_objects(enum output_form form, struct slice array, FILE *file)
{
	print_objects(form, array, false, file);
}

void output_objects_report(enum output_form form, struct slice array, FILE *file)
{
	print_objects(form, array, true, file);
}

void output_object(enum output_form form, struct slice object, FILE *file)
{
	struct json_iterator members;
	struct slice key;
	struct slice value;
	size_t width = 0;
	if (form != OUTPUT_TABLE) {
		fprintf(file, "%.*s\n", SLICE_ARGS(object));
		return;
	}
	json_iterate(&members, object);
	while (json_next(&members, &key, &value))
		width = key.size > width ? key.size : width;
	json_iterate(&members, object);
	while (json_next(&members, &key, &value)) {
		struct buffer text = BUFFER_EMPTY;
		cell_text(value, SIZE_MAX, &text);
		fprintf(file, "%-*.*s  %s\n", (int)width, SLICE_ARGS(key), buffer_string(&text));
		buffer_finish(&text);
	}
}

void output_json(struct slice value, FILE *file)
{
	struct buffer line = BUFFER_EMPTY;
	append_json(&line, value);
	buffer_append_char(&line, '\n');
	fwrite(line.data, 1, line.size, file);
	buffer_finish(&line);
}

void output_array(enum output_form form, struct slice array, FILE *file)
{
	struct json_iterator elements;
	struct slice key;
	struct slice element;
	if (form != OUTPUT_JSONL) {
		output_json(array, file);
		return;
	}
	json_iterate(&elements, array);
	while (json_next(&elements, &key, &element))
		output_json(element, file);
}
