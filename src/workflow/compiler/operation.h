/* The operators and functions of the language, as pure functions from JSON texts to a JSON text. The checker has
 * established the types of the operands. */
#ifndef CLUSTERD_WORKFLOW_OPERATION_H
#define CLUSTERD_WORKFLOW_OPERATION_H

#include "base/buffer.h"
#include "base/error.h"

enum operation {
	OPERATION_ADD, /* numbers */
	OPERATION_SUBTRACT,
	OPERATION_MULTIPLY,
	OPERATION_DIVIDE,
	OPERATION_REMAINDER,
	OPERATION_NEGATE,
	OPERATION_DURATION,    /* rounds a number to milliseconds and checks that it is a valid duration */
	OPERATION_CONCATENATE, /* two texts or two lists */
	OPERATION_EQUAL,
	OPERATION_NOT_EQUAL,
	OPERATION_LESS,
	OPERATION_LESS_OR_EQUAL,
	OPERATION_GREATER,
	OPERATION_GREATER_OR_EQUAL,
	OPERATION_NOT,
	OPERATION_LENGTH, /* of a text */
	OPERATION_RANGE,
	OPERATION_CONTAINS,
	OPERATION_SPLIT,
	OPERATION_JOIN,
	OPERATION_FLATTEN,
	OPERATION_FORMAT, /* any number of values as one text: the characters of strings, the JSON of all others */
	OPERATION_MATCH, /* a value and a list: the position of the first equal item as a label ("0", "1", …), or "_" */
	OPERATION_PATHS, /* a value and its shape (file_value.h): the value with each File replaced by its path */
	OPERATION_NUMBER,
	OPERATION_SLICE,     /* a text or list, and two bounds, which may be null */
	OPERATION_PRESENCE,  /* an optional value as a choice: "null", or {"some": value} */
	OPERATION_EXIT_CODE, /* of a Failure */
	/* The engine evaluates these itself. */
	OPERATION_CONVERT, /* a value, and the index of a type among those of the program */
	OPERATION_COUNT,   /* the length of a list */
	OPERATION_INDEX,
	OPERATION_FAIL,
	/* operation_apply evaluates these too. */
	OPERATION_UNIQUE,
	OPERATION_MIN, /* a list, or two values */
	OPERATION_MAX,
	OPERATION_SUM,
};

const char *operation_name(enum operation operation);

/* Writes the result to the empty buffer `out`. Returns ERR_LIMIT if it would be larger than `limit` bytes, and
 * ERR_INVALID if there is none, as for a division by zero. The work is linear in the operands and the limit. */
int operation_apply(enum operation operation, const struct slice *operands, uint32_t count, size_t limit,
                    struct buffer *out, struct error *error);

/* Appends a form of a JSON value that is the same exactly for equal values. */
void operation_canonical(struct slice json, struct buffer *out);

#endif
