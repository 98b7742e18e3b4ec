/* Reads a sheet, which is a CSV or TSV file with a header, as a list of records. The type decides what a cell means,
 * and a cell that could mean two things is refused. docs/reference/sheets.md has the rules. */
#ifndef CLUSTERD_WORKFLOW_SHEET_H
#define CLUSTERD_WORKFLOW_SHEET_H

#include "workflow/types/type.h"

/* It bounds the memory. It is twice the largest value_max, because a path can be longer than its File value. */
#define SHEET_VALUE_MAX (16U << 20)

struct sheet_paths {
	/* Checks a path that the sheet has for a File, Directory or Path, and appends the JSON that replaces it. */
	int (*resolve)(void *context, const char *path, const struct type *type, struct buffer *out,
	               struct error *error);
	void *context;
};

/* The type of the rows if `type` is a list of records, and otherwise NULL. */
const struct type *sheet_row_type(const struct type *type);
/* Appends a JSON array to `out`, and a line to `warnings` for what it has ignored. An error names the row and column. */
int sheet_read(const struct type *row_type, struct slice bytes, const struct sheet_paths *paths, struct buffer *out,
               struct buffer *warnings, struct error *error);

/* sheet_cell.c, for sheet.c */
/* The field or label with this name, or else the only one that differs from it in case. A field may also differ in
 * spaces, `_` and `-`. */
const struct type_member *sheet_find_member(const struct type *type, struct slice name);
/* The cells of a column tell how to read a number such as 1,234 in it. */
enum number_clue {
	CLUE_DECIMAL_POINT = 1,   /* A number has no reading with a decimal comma, such as 1.5 or 1,234,567. */
	CLUE_DECIMAL_COMMA = 2,   /* A number has no reading with a decimal point. */
	CLUE_POINT_GROUPS = 4,    /* That number has points between its thousands, too. */
	CLUE_POINT_MAY_GROUP = 8, /* A cell has a comma, or the sheet has semicolons. */
};
unsigned sheet_number_clues(struct slice text);
/* Appends the JSON value of a cell that is not empty. `clues` are those of its column. */
int sheet_read_cell(const struct type *type, struct slice text, unsigned clues, const struct sheet_paths *paths,
                    struct buffer *out, struct error *error);

#endif
