/* A table lists its columns once, and its struct, the columns and parameters of its statements, its binding and its reading
 * come from that list:
 *
 *   #define THING_COLUMNS(FIRST, NEXT) FIRST(uint64_t, id, number) NEXT(struct slice, name, text)
 *
 * A column has the type of its member, a name for both, and the name of one of the sql_ functions below. */
#ifndef CLUSTERD_CATALOG_COLUMNS_H
#define CLUSTERD_CATALOG_COLUMNS_H

#include "base/slice.h"

#include <stdint.h>

/* The value of a parameter. */
struct sql_value {
	enum { SQL_IS_NUMBER, SQL_IS_OPTIONAL, SQL_IS_TEXT, SQL_IS_NAME, SQL_IS_FILLED, SQL_IS_BYTES } form;
	uint64_t number;
	struct slice slice;
};

/* clang-format off */
#define sql_number(value) {SQL_IS_NUMBER, (uint64_t)(value), {0}}
#define sql_optional(value) {SQL_IS_OPTIONAL, (uint64_t)(value), {0}} /* a number; 0 is NULL */
#define sql_text(value) {SQL_IS_TEXT, 0, (value)}                     /* a slice without data is NULL */
#define sql_name(value) {SQL_IS_NAME, 0, (value)}                     /* a slice without data is '' */
#define sql_filled(value) {SQL_IS_FILLED, 0, (value)}                 /* an empty slice is NULL */
#define sql_bytes(value) {SQL_IS_BYTES, 0, (value)}

#define ROW_MEMBERS(columns) columns(COLUMN_MEMBER, COLUMN_MEMBER)
#define ROW_NAMES(columns) columns(COLUMN_NAME, ", " COLUMN_NAME)
#define ROW_INSERT(columns) " (" ROW_NAMES(columns) ") VALUES (" columns(COLUMN_MARK, ", " COLUMN_MARK) ")"
/* The parameters of ROW_INSERT, from the variable `row`. */
#define ROW_VALUES(columns) columns(COLUMN_VALUE, COLUMN_VALUE)
/* Declares `row`, and reads it from the variable `statement`, which selects ROW_NAMES. Its slices last until the next step. */
#define ROW_READ(type, columns) type row; int column = 0; columns(COLUMN_READ, COLUMN_READ) (void)0

#define COLUMN_MEMBER(type, name, form) type name;
#define COLUMN_NAME(type, name, form) "[" #name "]"
#define COLUMN_MARK(type, name, form) "?"
#define COLUMN_VALUE(type, name, form) sql_##form(row->name),
#define COLUMN_READ(type, name, form) row.name = COLUMN_READ_##form(type)(statement, column++);
#define COLUMN_READ_number(type) (type)column_number
#define COLUMN_READ_optional(type) (type)column_number
#define COLUMN_READ_text(type) column_text
#define COLUMN_READ_name(type) column_text
#define COLUMN_READ_filled(type) column_text
#define COLUMN_READ_bytes(type) column_bytes
/* clang-format on */

#endif
