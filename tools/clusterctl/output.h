/* What goes to stdout: rows as a table, JSON or JSON lines. */
#ifndef CLUSTERCTL_OUTPUT_H
#define CLUSTERCTL_OUTPUT_H

#include "base/buffer.h"
#include "client.h"

#include <stdbool.h>
#include <stdio.h>

enum output_form { OUTPUT_TABLE, OUTPUT_JSON, OUTPUT_JSONL };

/* From now on, no table shortens a long cell. */
void output_keep_cells_whole(void);
/* The rows of a Rows answer. JSON: an array of objects keyed by column; a value that is JSON itself (the columns args,
 * result, detail, tags) stands as such. */
void output_rows(enum output_form form, const struct reply *reply, FILE *file);
#define OUTPUT_COLUMNS_MAX 16
/* A table that goes on: {0} before its first rows. */
struct output_table {
	bool begun;
	size_t widths[OUTPUT_COLUMNS_MAX];
};
/* More rows of one table: its header is printed once, and what comes later stands below it. JSON: of one array, which ends when it does
 * not go on. */
void output_more_rows(enum output_form form, struct output_table *begun, const struct reply *reply, bool goes_on, FILE *file);
/* The same for people: in a table, the times of columns named `…_ms` can be read (in UTC), so can memory, and columns that no row fills
 * are left out. */
void output_report(enum output_form form, const struct reply *reply, FILE *file);
/* The first row like that, a line for each column. JSON: as output_rows. */
void output_record(enum output_form form, const struct reply *reply, FILE *file);
/* One JSON object: as it is, or as a table of two columns. */
void output_object(enum output_form form, struct slice object, FILE *file);
/* A JSON array of objects that have the same members: as rows with these columns. */
void output_objects(enum output_form form, struct slice array, FILE *file);
void output_objects_report(enum output_form form, struct slice array, FILE *file); /* a table is as for output_report */
/* A JSON value on a line of its own. */
void output_json(struct slice value, FILE *file);
/* A JSON array like that; as JSON lines, each element. Not for tables. */
void output_array(enum output_form form, struct slice array, FILE *file);
/* Text as part of a line: quoted when it has bytes below `first`, which would break the line, or its words. */
void output_word(struct buffer *out, struct slice text, unsigned char first);
/* Columns that text takes on a terminal (wide characters count two). */
size_t text_width(struct slice text);
/* Colour is wanted on this stream. */
bool output_colour(FILE *file);
/* Returns the width at which a list for people cuts a cell, or a cell of its last column. */
size_t output_cell_width(bool is_last);

#endif
