/* Finds the header and the separator of a sheet, assigns its columns to fields, and reads its rows. */
#include "workflow/sheet.h"

#include "base/csv_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/text_file.h"
#include "base/utf8.h"
#include "workflow/types/file_value.h"

#define NO_COLUMN SIZE_MAX

struct sheet {
	const struct type *type;
	const struct sheet_paths *paths;
	struct slice text;
	struct csv_reader header; /* stays at that row */
	size_t named;             /* the number of fields that have a column */
	size_t *columns;          /* of each field */
	size_t width;             /* up to the last column with a name */
	struct buffer *warnings;
};

const struct type *sheet_row_type(const struct type *type)
{
	type = type_required(type);
	bool fits = type->kind == TYPE_LIST && type->parts[0]->kind == TYPE_RECORD && !type_is_stored(type->parts[0]);
	return fits ? type->parts[0] : NULL;
}

static bool is_required(const struct type_member *field)
{
	return !field->has_default && field->type->kind != TYPE_OPTIONAL;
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
	for (size_t i = 0; i < row->count || i < sheet->width; i++) {
		if (i == row->count)
			error_set(error, ERR_INVALID, "the row ends before this column");
		else if (!utf8_is_text(row->cells[i].text))
			error_set(error, ERR_INVALID, "the text is not UTF-8; save the sheet as CSV in UTF-8");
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
		return error_set(error, ERR_INVALID, "this is not UTF-8 text; save the sheet as CSV in UTF-8");
	for (uint32_t i = 0; i < type->member_count; i++)
		buffer_format(&names, "%s%.*s", i > 0 ? "," : "", SLICE_ARGS(type->members[i].name));
	error_set(error, ERR_INVALID, "no row is a header; begin the sheet with the row %s", buffer_string(&names));
	buffer_finish(&names);
	return ERR_INVALID;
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
			buffer_format(sheet->warnings,
			              "column %zu is ignored, because no field has the name \"%.*s\"\n", i + 1,
			              SLICE_ARGS(utf8_cut(name, 60)));
		} else if (sheet->columns[field - type->members] == NO_COLUMN) {
			sheet->columns[field - type->members] = i;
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
	int code = text.size != 0
	                   ? sheet_read_cell(field->type, text, sheet->header.separator, sheet->paths, &value, error)
	                   : 0;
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
	}
	json_end_object(json);
	return 0;
}

/* Sorting a sheet can move its header below some records, which must not be lost. */
static int skip_title(const struct sheet *sheet, const struct csv_reader *row, struct error *error)
{
	struct buffer record = BUFFER_EMPTY;
	bool is_record = read_row(sheet, row, &(struct json_writer){.out = &record}, &(struct error){0}) == 0;
	buffer_finish(&record);
	if (is_record)
		return error_set(error, ERR_INVALID,
		                 "row %zu could be a record, but is above the header in row %zu; move or remove it",
		                 row->row, sheet->header.row);
	buffer_format(sheet->warnings, "row %zu is ignored, because it is above the header\n", row->row);
	return 0;
}

static int read_rows(const struct sheet *sheet, struct buffer *out, struct error *error)
{
	struct csv_reader row = {.rest = sheet->text, .separator = sheet->header.separator};
	struct json_writer json = {.out = out};
	bool has_records = false;
	int code = 0;
	json_begin_array(&json, NULL);
	while (code == 0 && csv_next_row(&row)) {
		has_records = row.row > sheet->header.row;
		if (row.row != sheet->header.row)
			code = has_records ? read_row(sheet, &row, &json, error) : skip_title(sheet, &row, error);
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
	int code = sheet.named == 0 ? refuse_without_header(row_type, is_text, error)
	                            : check_cells(&sheet, &sheet.header, error);
	if (code == 0)
		code = assign_columns(&sheet, error);
	if (code == 0)
		code = read_rows(&sheet, out, error);
	csv_reader_finish(&sheet.header);
	mem_free(sheet.columns);
	buffer_finish(&text);
	return code;
}
