/* Finds the header, the separator and the section of a sheet, assigns its columns to fields, and reads its rows. */
#include "workflow/arguments/sheet.h"

#include "base/csv_reader.h"
#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/text_file.h"
#include "base/utf8.h"
#include "workflow/types/file_value.h"
#include "workflow/types/sent_values.h"

#define NO_COLUMN SIZE_MAX
#define WARNINGS_MAX 50 /* of each kind */
#define ENCODING_ADVICE "save the sheet as CSV in UTF-8, or use --sheet-encoding"

enum warning { WARNING_COLUMN, WARNING_TITLE, WARNING_RECORD, WARNING_KINDS };

struct sheet {
	const struct type *type;
	const struct sheet_paths *paths;
	struct slice text;
	struct csv_reader header; /* stays at that row */
	size_t named;             /* the number of fields that have a column */
	size_t *columns;          /* of each field */
	size_t width;             /* up to the last column with a name */
	bool *is_read;            /* of each column: it has a field */
	uint8_t *clues;           /* Each column has a set of enum number_clue. */
	size_t heading, end;      /* the rows of the headings before and after the header; 0 and SIZE_MAX: none */
	struct buffer *warnings;
	size_t warning_counts[WARNING_KINDS];
};

const struct type *sheet_row_type(const struct type *type)
{
	type = type_required(type);
	bool fits = type->kind == TYPE_LIST && type->parts[0]->kind == TYPE_RECORD &&
	            (!type_is_stored(type->parts[0]) || type->parts[0] == &loose_file_type);
	return fits ? type->parts[0] : NULL;
}

static bool is_required(const struct type_member *field)
{
	return !field->has_default && field->type->kind != TYPE_OPTIONAL;
}

static bool may_warn(struct sheet *sheet, enum warning kind)
{
	if (sheet->warning_counts[kind] == WARNINGS_MAX)
		buffer_append_string(sheet->warnings, "further warnings of that kind are left out\n");
	return sheet->warning_counts[kind]++ < WARNINGS_MAX;
}

/* Puts the place before the error, and returns its code. */
static int at_cell(const struct sheet *sheet, const struct csv_reader *row, size_t column, struct error *error)
{
	struct slice name = column < sheet->width ? sheet->header.cells[column].text : SLICE("");
	if (name.size == 0 || !utf8_is_text(name))
		return error_prefix(error, "row %zu, column %zu", row->row, column + 1);
	return error_prefix(error, "row %zu, column %zu (%.*s)", row->row, column + 1, SLICE_ARGS(utf8_cut(name, 60)));
}

static int check_cells(const struct sheet *sheet, const struct csv_reader *row, struct error *error)
{
	if (row->is_cut)
		return error_set(error, ERR_INVALID, "row %zu has more than %u columns", row->row, CSV_COLUMNS_MAX);
	for (size_t i = 0; i < row->count || i < sheet->width; i++) {
		if (i == row->count)
			error_set(error, ERR_INVALID, "the row ends before this column");
		else if (i < sheet->width && sheet->is_read[i] && !utf8_is_text(row->cells[i].text))
			error_set(error, ERR_INVALID, "the text is not UTF-8; " ENCODING_ADVICE);
		else if (row->cells[i].misquoted)
			error_set(error, ERR_INVALID,
			          "a cell that begins with a quote must end with one, and double those inside");
		else if (i >= sheet->width && row->cells[i].text.size != 0)
			error_set(error, ERR_INVALID,
			          "the header has no such column; put a cell that contains the separator in quotes");
		else
			continue;
		return at_cell(sheet, row, i, error);
	}
	return 0;
}

/* --- the header --- */

static size_t count_named_fields(const struct type *type, const struct csv_reader *row)
{
	bool *named = mem_zero(type->member_count + 1);
	size_t count = 0;
	for (size_t i = 0; i < row->count; i++) {
		const struct type_member *field = sheet_find_member(type, row->cells[i].text);
		if (field != NULL && !named[field - type->members]) {
			named[field - type->members] = true;
			count++;
		}
	}
	mem_free(named);
	return count;
}

/* The header is the first row that names the most fields, with any separator. */
static void find_header(struct sheet *sheet)
{
	size_t number = 0;
	for (const char *separator = ",;\t|"; *separator != '\0'; separator++) {
		struct csv_reader row = {.rest = sheet->text, .separator = *separator};
		while ((sheet->named < sheet->type->member_count || row.row < number) && csv_next_row(&row)) {
			size_t named = count_named_fields(sheet->type, &row);
			if (named > sheet->named || (named == sheet->named && row.row < number)) {
				sheet->named = named;
				sheet->header = (struct csv_reader){.rest = sheet->text, .separator = *separator};
				number = row.row;
			}
		}
		csv_reader_finish(&row);
	}
	while (sheet->header.row < number)
		csv_next_row(&sheet->header);
	for (size_t i = 0; i < sheet->header.count; i++)
		sheet->width = sheet->header.cells[i].text.size != 0 ? i + 1 : sheet->width;
}

static int refuse_without_header(const struct type *type, bool is_text, struct error *error)
{
	struct buffer names = BUFFER_EMPTY;
	if (!is_text)
		return error_set(error, ERR_INVALID, "this is not UTF-8 text; " ENCODING_ADVICE);
	for (uint32_t i = 0; i < type->member_count; i++)
		buffer_format(&names, "%s%.*s", i > 0 ? "," : "", SLICE_ARGS(type->members[i].name));
	error_set(error, ERR_INVALID, "no row is a header; begin the sheet with the row %s", buffer_string(&names));
	buffer_finish(&names);
	return ERR_INVALID;
}

static void warn_of_column(struct sheet *sheet, size_t column, struct slice name)
{
	if (!may_warn(sheet, WARNING_COLUMN))
		return;
	buffer_format(sheet->warnings, "column %zu is ignored, because ", column + 1);
	if (utf8_is_text(name))
		buffer_format(sheet->warnings, "no field has the name \"%.*s\"\n", SLICE_ARGS(utf8_cut(name, 60)));
	else
		buffer_append_string(sheet->warnings, "its name is not UTF-8; to read it, " ENCODING_ADVICE "\n");
}

static int assign_columns(struct sheet *sheet, struct error *error)
{
	const struct type *type = sheet->type;
	for (uint32_t i = 0; i < type->member_count; i++)
		sheet->columns[i] = NO_COLUMN;
	for (size_t i = 0; i < sheet->width; i++) {
		struct slice name = sheet->header.cells[i].text;
		const struct type_member *field = sheet_find_member(type, name);
		if (field == NULL) {
			warn_of_column(sheet, i, name);
		} else if (sheet->columns[field - type->members] == NO_COLUMN) {
			sheet->columns[field - type->members] = i;
			sheet->is_read[i] = true;
		} else {
			error_set(error, ERR_INVALID, "column %zu names the same field",
			          sheet->columns[field - type->members] + 1);
			return at_cell(sheet, &sheet->header, i, error);
		}
	}
	for (uint32_t i = 0; i < type->member_count; i++) {
		if (sheet->columns[i] == NO_COLUMN && is_required(&type->members[i]))
			return error_set(error, ERR_INVALID, "row %zu: the header lacks the column %.*s",
			                 sheet->header.row, SLICE_ARGS(type->members[i].name));
	}
	return 0;
}

/* --- rows --- */

static int read_field(const struct sheet *sheet, const struct type_member *field, struct slice text,
                      struct json_writer *json, struct error *error)
{
	struct buffer value = BUFFER_EMPTY;
	if (text.size == 0 && is_required(field))
		return error_set(error, ERR_INVALID, "the cell is empty, and the field has no default");
	if (text.size == 0 && field->has_default)
		return 0;
	/* Spreadsheets write semicolons and decimal commas in the countries where a point separates thousands. */
	size_t column = sheet->columns[field - sheet->type->members];
	unsigned clues = (sheet->header.separator == ';' ? CLUE_POINT_MAY_GROUP : 0) |
	                 (column != NO_COLUMN ? sheet->clues[column] : 0U);
	int code = text.size != 0 ? sheet_read_cell(field->type, text, clues, sheet->paths, &value, error) : 0;
	json_write_key(json, field->name);
	json_write_raw(json, NULL, buffer_slice(&value));
	buffer_finish(&value);
	return code;
}

/* The fields are in the order of the type, so that the order of the columns does not change the value. */
static int read_row(const struct sheet *sheet, const struct csv_reader *row, struct json_writer *json,
                    struct error *error)
{
	if (check_cells(sheet, row, error) != 0)
		return error->code;
	if (count_named_fields(sheet->type, row) == sheet->named)
		return error_set(error, ERR_INVALID, "row %zu repeats the header in row %zu; remove one of them",
		                 row->row, sheet->header.row);
	json_begin_object(json, NULL);
	for (uint32_t i = 0; i < sheet->type->member_count; i++) {
		size_t column = sheet->columns[i];
		struct slice text = column != NO_COLUMN ? row->cells[column].text : SLICE("");
		if (read_field(sheet, &sheet->type->members[i], text, json, error) != 0)
			return at_cell(sheet, row, column, error);
		if (json->out->size > SHEET_VALUE_MAX)
			return error_set(error, ERR_LIMIT,
			                 "the records up to row %zu are larger than the setting value_max can allow; "
			                 "divide the sheet",
			                 row->row);
	}
	json_end_object(json);
	return 0;
}

static bool is_record(const struct sheet *sheet, const struct csv_reader *row)
{
	struct buffer record = BUFFER_EMPTY;
	bool is_valid = row->count >= sheet->width &&
	                read_row(sheet, row, &(struct json_writer){.out = &record}, &(struct error){0}) == 0;
	buffer_finish(&record);
	return is_valid;
}

/* --- sections --- */

/* A name in brackets, alone in its row. A mistaken JSON list such as ["a"] or [1,] is none. */
static bool looks_like_heading(const struct csv_reader *row)
{
	struct slice text = row->cells[0].text;
	if (text.size < 3 || text.data[0] != '[' || text.data[text.size - 1] != ']' || json_check(text, NULL) == 0 ||
	    memchr(text.data, '"', text.size) != NULL || memchr(text.data, ',', text.size) != NULL)
		return false;
	for (size_t i = 1; i < row->count; i++) {
		if (row->cells[i].text.size != 0)
			return false;
	}
	return true;
}

/* Finds the section that has the header, and what its records show about the numbers in each column.
 *
 * A spreadsheet pads headings with separators, which can make valid records of them. Such a row is a heading only in a
 * sheet that begins with one. If that first heading is the only one above the header, it may be a mere title. A row
 * below could then be either, and a wrong choice would lose records or add some. */
static int survey_rows(struct sheet *sheet, struct error *error)
{
	struct csv_reader row = {.rest = sheet->text, .separator = sheet->header.separator};
	bool begins_with_heading = false, is_ambiguous = false;
	sheet->end = SIZE_MAX;
	while (sheet->end == SIZE_MAX && csv_next_row(&row)) {
		begins_with_heading |= row.row == 1 && sheet->header.row > 1 && looks_like_heading(&row);
		bool is_below = row.row > sheet->header.row;
		if (row.row != sheet->header.row && looks_like_heading(&row) &&
		    (begins_with_heading || !is_record(sheet, &row))) {
			is_ambiguous = is_below && sheet->heading == 1 && is_record(sheet, &row);
			*(is_below ? &sheet->end : &sheet->heading) = row.row;
		}
		for (size_t i = 0; is_below && i < row.count && i < sheet->width; i++)
			sheet->clues[i] |= (uint8_t)sheet_number_clues(row.cells[i].text);
	}
	csv_reader_finish(&row);
	if (is_ambiguous)
		return error_set(error, ERR_INVALID,
		                 "row %zu could be a record or the heading of another section; to read it as a record, "
		                 "remove the title in row 1, and otherwise remove that section",
		                 sheet->end);
	if (sheet->heading > 1)
		buffer_format(sheet->warnings, "the sections above row %zu are ignored\n", sheet->heading);
	if (sheet->end != SIZE_MAX)
		buffer_format(sheet->warnings, "the sections from row %zu on are ignored\n", sheet->end);
	return 0;
}

/* Sorting a sheet can move its header below some records, which must not be lost. */
static int skip_title(struct sheet *sheet, const struct csv_reader *row, struct error *error)
{
	bool names_separator = row->row == 1 && slice_is(row->cells[0].text, "sep="); /* a line for Excel */
	if (!names_separator && is_record(sheet, row))
		return error_set(error, ERR_INVALID,
		                 "row %zu could be a record, but is above the header in row %zu; move or remove it",
		                 row->row, sheet->header.row);
	if (may_warn(sheet, WARNING_TITLE))
		buffer_format(sheet->warnings, "row %zu is ignored, because it is above the header\n", row->row);
	return 0;
}

/* A lone quote, such as a ditto mark, makes one cell of everything up to the next quote. */
static bool may_contain_row(const struct sheet *sheet, struct slice cell)
{
	size_t separators = 0;
	if (memchr(cell.data, '\n', cell.size) == NULL && memchr(cell.data, '\r', cell.size) == NULL)
		return false;
	for (size_t i = 0; i < cell.size; i++)
		separators += cell.data[i] == sheet->header.separator;
	return separators + 1 >= sheet->width;
}

static int take_record(struct sheet *sheet, const struct csv_reader *row, struct json_writer *json, struct error *error)
{
	bool has_hash = row->cells[0].text.size != 0 && row->cells[0].text.data[0] == '#';
	if ((has_hash || looks_like_heading(row)) && may_warn(sheet, WARNING_RECORD))
		buffer_format(sheet->warnings, "row %zu %s, but is read as a record; remove the row to leave it out\n",
		              row->row, has_hash ? "starts with #" : "looks like a heading");
	for (size_t i = 0; i < row->count; i++) {
		if (may_contain_row(sheet, row->cells[i].text) && may_warn(sheet, WARNING_RECORD))
			buffer_format(
				sheet->warnings,
				"row %zu, column %zu: the quotes enclose several lines, which are read as one cell\n",
				row->row, i + 1);
	}
	return read_row(sheet, row, json, error);
}

static int read_rows(struct sheet *sheet, struct buffer *out, struct error *error)
{
	struct csv_reader row = {.rest = sheet->text, .separator = sheet->header.separator};
	struct json_writer json = {.out = out};
	bool has_records = false;
	int code = survey_rows(sheet, error);
	json_begin_array(&json, NULL);
	while (code == 0 && csv_next_row(&row) && row.row < sheet->end) {
		has_records = row.row > sheet->header.row;
		if (row.row > sheet->heading && row.row != sheet->header.row)
			code = has_records ? take_record(sheet, &row, &json, error) : skip_title(sheet, &row, error);
	}
	json_end_array(&json);
	if (code == 0 && !has_records)
		buffer_append_string(sheet->warnings, "no row follows the header\n");
	csv_reader_finish(&row);
	return code;
}

int sheet_read(const struct type *row_type, struct slice bytes, const struct sheet_paths *paths, struct buffer *out,
               struct buffer *warnings, struct error *error)
{
	struct buffer text = BUFFER_EMPTY;
	bool is_text = text_file_decode(bytes, &text, NULL) == 0;
	struct sheet sheet = {.type = row_type, .paths = paths, .text = buffer_slice(&text), .warnings = warnings};
	sheet.columns = mem_array(row_type->member_count + 1, sizeof *sheet.columns);
	find_header(&sheet);
	sheet.is_read = mem_zero(sheet.width + 1);
	sheet.clues = mem_zero(sheet.width + 1);
	int code = sheet.named == 0 ? refuse_without_header(row_type, is_text, error)
	                            : check_cells(&sheet, &sheet.header, error);
	if (code == 0)
		code = assign_columns(&sheet, error);
	if (code == 0)
		code = read_rows(&sheet, out, error);
	csv_reader_finish(&sheet.header);
	mem_free(sheet.clues);
	mem_free(sheet.is_read);
	mem_free(sheet.columns);
	buffer_finish(&text);
	return code;
}
