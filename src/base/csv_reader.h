/* Splits CSV or TSV text (RFC 4180, after base/text_file.h) into rows and cells. */
#ifndef CLUSTERD_BASE_CSV_READER_H
#define CLUSTERD_BASE_CSV_READER_H

#include "base/arena.h"

#define CSV_COLUMNS_MAX (1U << 19)

struct csv_cell {
	struct slice text; /* without its quotes, and without the spaces outside them */
	bool misquoted;    /* it begins with a quote, but does not end with the matching one */
};

/* Set the first two members, and clear the others. */
struct csv_reader {
	struct slice rest;
	char separator;
	size_t row;             /* from 1, as a spreadsheet counts: a quoted line break begins no row */
	struct csv_cell *cells; /* of that row */
	size_t count;
	bool is_cut; /* that row has text beyond CSV_COLUMNS_MAX cells */
	size_t capacity;
	struct arena arena;
};

/* Reads the next row that has any text. Returns false at the end. */
bool csv_next_row(struct csv_reader *reader);
void csv_reader_finish(struct csv_reader *reader);

#endif
