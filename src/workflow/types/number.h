/* The numbers of expressions. An integer that fits in 64 bits is exact; every other number is an IEEE double. */
#ifndef CLUSTERD_WORKFLOW_NUMBER_H
#define CLUSTERD_WORKFLOW_NUMBER_H

#include "base/buffer.h"

struct number {
	bool exact;
	int64_t integer; /* if exact */
	double real;     /* the nearest double; infinite if the text was too large for one */
};

struct number number_exact(int64_t integer);
struct number number_real(double real);
/* `json` is a valid JSON number. */
struct number number_parse(struct slice json);
/* Appends a finite number as JSON, a double with the fewest digits that read back as the same value. */
void number_print(struct number number, struct buffer *out);
/* Returns -1, 0 or 1, by the exact values. */
int number_compare(struct number left, struct number right);
/* Returns false if the number has a fraction or does not fit. */
bool number_to_integer(struct number number, int64_t *ret_integer);
/* Applies one of + - * / %. Returns NULL, or why there is no result. */
const char *number_calculate(char sign, struct number left, struct number right, struct number *ret_result);

#endif
