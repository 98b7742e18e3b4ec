/* A table lists its columns once, and its struct, the columns and parameters of its statements, its binding and its reading
 * come from that list:
 *
 *   #define THING_COLUMNS(FIRST, NEXT) FIRST(uint64_t, id, number) NEXT(struct slice, name, text)
 *
 * A column has the type of its member, a name for both, and the name of one of the sql_ forms below. A fourth argument is the SQL
 * for a member that has another name than its column, or that a query computes: `NEXT(msec, due, number, "due_ms")`.
 * A table can add a form by defining sql_FORM and COLUMN_READ_FORM. A list can include another one as
 * `OTHER_COLUMNS(NEXT, NEXT)`, which suits the columns that an UPDATE writes. */
#ifndef CLUSTERD_CATALOG_COLUMNS_H
#define CLUSTERD_CATALOG_COLUMNS_H

#include "base/slice.h"

#include <stdbool.h>
#include <stdint.h>

/* The value of a parameter. */
struct sql_value {
	enum { SQL_IS_NUMBER, SQL_IS_OPTIONAL, SQL_IS_TEXT, SQL_IS_NAME, SQL_IS_FILLED, SQL_IS_BYTES } form;
	uint64_t number;
	struct slice slice;
};

/* The member of a column in which both 0 and NULL occur. */
struct maybe_number {
	bool known;
	int64_t value;
};

/* clang-format off */
#define sql_number(value) {SQL_IS_NUMBER, (uint64_t)(value), {0}}
#define sql_optional(value) {SQL_IS_OPTIONAL, (uint64_t)(value), {0}} /* a number; 0 is NULL */
#define sql_maybe(maybe) {(maybe).known ? SQL_IS_NUMBER : SQL_IS_OPTIONAL, (maybe).known ? (uint64_t)(maybe).value : 0, {0}}
#define sql_text(value) {SQL_IS_TEXT, 0, (value)}                     /* a slice without data is NULL */
#define sql_name(value) {SQL_IS_NAME, 0, (value)}                     /* a slice without data is '' */
#define sql_filled(value) {SQL_IS_FILLED, 0, (value)}                 /* an empty slice is NULL */
#define sql_bytes(value) {SQL_IS_BYTES, 0, (value)}

#define ROW_MEMBERS(columns) columns(COLUMN_MEMBER, COLUMN_MEMBER)
#define ROW_NAMES(columns) columns(COLUMN_NAME, ", " COLUMN_NAME)
#define ROW_MARKS(columns) columns(COLUMN_MARK, ", " COLUMN_MARK)
#define ROW_INSERT(columns) " (" ROW_NAMES(columns) ") VALUES (" ROW_MARKS(columns) ")"
#define ROW_SET(columns) " SET (" ROW_NAMES(columns) ") = (" ROW_MARKS(columns) ")"
/* This clause of an INSERT writes these columns to the row that has the same key. */
#define ROW_UPSERT(columns) \
	" ON CONFLICT DO UPDATE SET (" ROW_NAMES(columns) ") = (" columns(COLUMN_EXCLUDED, ", " COLUMN_EXCLUDED) ")"
/* The parameters of ROW_MARKS, ROW_INSERT and ROW_SET, from the variable `row`. Each is followed by a comma. */
#define ROW_VALUES(columns) columns(COLUMN_VALUE, COLUMN_VALUE)
/* Declares `row`, and reads it from the variable `statement`, which selects ROW_NAMES. Its slices last until the next step.
 * Afterwards, the variable `column` is the index of whatever the statement selects next. */
#define ROW_READ(type, columns) type row = {0}; ROW_READ_INTO(columns)
/* The same for some members of a `row` that exists. */
#define ROW_READ_INTO(columns) int column = 0; columns(COLUMN_READ, COLUMN_READ) (void)0
/* Gives a pointer to each slice of `row`, and NULL for each other member. */
#define ROW_SLICES(columns) columns(COLUMN_SLICE, COLUMN_SLICE)
/* Copies the slices of `row` to the arena, so that they outlast the statement. */
#define ROW_KEEP(arena, columns) \
	row_keep(arena, (struct slice *[]){ROW_SLICES(columns)}, sizeof((struct slice *[]){ROW_SLICES(columns)}) / sizeof(struct slice *))

#define COLUMN_MEMBER(type, name, ...) type name;
#define COLUMN_NAME(type, name, ...) COLUMN_SQL(__VA_ARGS__, "[" #name "]", _)
#define COLUMN_MARK(type, name, ...) "?"
#define COLUMN_EXCLUDED(type, name, ...) "excluded." COLUMN_NAME(type, name, __VA_ARGS__)
#define COLUMN_SLICE(type, name, ...) _Generic(&row.name, struct slice *: &row.name, default: NULL),
#define COLUMN_VALUE(type, name, ...) COLUMN_FORM(sql_, __VA_ARGS__, _)(row->name),
#define COLUMN_READ(type, name, ...) row.name = COLUMN_FORM(COLUMN_READ_, __VA_ARGS__, _)(type)(statement, column++);
#define COLUMN_FORM(prefix, form, ...) prefix##form
#define COLUMN_SQL(form, sql, ...) sql
#define COLUMN_READ_number(type) (type)column_number
#define COLUMN_READ_optional(type) (type)column_number
#define COLUMN_READ_maybe(type) column_maybe
#define COLUMN_READ_text(type) column_text
#define COLUMN_READ_name(type) column_text
#define COLUMN_READ_filled(type) column_text
#define COLUMN_READ_bytes(type) column_bytes
/* clang-format on */

struct arena;
void row_keep(struct arena *arena, struct slice *const *slices, size_t count);

#endif
