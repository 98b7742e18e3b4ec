/* Parses, prints and calculates with the numbers of expressions. Every server must get the same bytes, so only operations
 * that IEEE 754 defines exactly are used. */
#include "workflow/types/number.h"

#include <math.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

#define DOUBLE_DIGITS 17
#define TWO_TO_63 9223372036854775808.0
#define PLAIN_EXPONENT_MIN (-6)
#define PLAIN_EXPONENT_MAX 14 /* a larger double written as an integer would read back as a different, exact value */

struct number number_exact(int64_t integer)
{
	return (struct number){.exact = true, .integer = integer, .real = (double)integer};
}

struct number number_real(double real)
{
	return (struct number){.real = real};
}

static bool parse_integer(struct slice json, int64_t *ret_integer)
{
	bool negative = json.data[0] == '-';
	int64_t value = 0;
	for (size_t i = negative; i < json.size; i++) {
		int digit = json.data[i] - '0';
		if (digit < 0 || digit > 9 || ckd_mul(&value, value, 10) ||
		    ckd_add(&value, value, negative ? -digit : digit))
			return false;
	}
	*ret_integer = value;
	return true;
}

struct number number_parse(struct slice json)
{
	struct buffer terminated = BUFFER_EMPTY;
	int64_t integer;
	if (parse_integer(json, &integer))
		return number_exact(integer);
	buffer_append_slice(&terminated, json);
	double real = strtod(buffer_string(&terminated), NULL);
	buffer_finish(&terminated);
	return number_real(real);
}

void number_print(struct number number, struct buffer *out)
{
	char text[32];
	int digits = 0;
	int64_t exponent = 0;
	if (number.exact || number.real == 0) {
		buffer_append_decimal(out, number.exact ? number.integer : 0);
		return;
	}
	do
		snprintf(text, sizeof text, "%.*e", digits++, number.real);
	while (digits < DOUBLE_DIGITS && strtod(text, NULL) != number.real);
	const char *mark = strchr(text, 'e');
	parse_integer(slice_of(mark[1] == '+' ? mark + 2 : mark + 1), &exponent);
	if (exponent < PLAIN_EXPONENT_MIN || exponent > PLAIN_EXPONENT_MAX)
		buffer_format(out, "%.*se%d", (int)(mark - text), text, (int)exponent);
	else
		buffer_format(out, "%.*f", digits - 1 > exponent ? digits - 1 - (int)exponent : 0, number.real);
}

bool number_to_integer(struct number number, int64_t *ret_integer)
{
	if (!number.exact && !(number.real >= -TWO_TO_63 && number.real < TWO_TO_63))
		return false;
	int64_t integer = number.exact ? number.integer : (int64_t)number.real;
	if ((double)integer != number.real)
		return false;
	*ret_integer = integer;
	return true;
}

int number_compare(struct number left, struct number right)
{
	int64_t first;
	int64_t second;
	if (number_to_integer(left, &first) && number_to_integer(right, &second))
		return (first > second) - (first < second);
	if (left.real == right.real) /* the largest integers round to 2^63, which is not an integer here */
		return (int)right.exact - (int)left.exact;
	return left.real > right.real ? 1 : -1;
}

static const char *calculate_exactly(char sign, int64_t left, int64_t right, struct number *ret_result)
{
	int64_t result = 0;
	bool overflow = false;
	if (sign == '+')
		overflow = ckd_add(&result, left, right);
	else if (sign == '-')
		overflow = ckd_sub(&result, left, right);
	else if (sign == '*' || (sign == '/' && right == -1))
		overflow = ckd_mul(&result, left, right);
	else if (right != -1)
		result = sign == '/' ? left / right : left % right;
	if (overflow)
		return "integer overflow";
	*ret_result = number_exact(result);
	return NULL;
}

const char *number_calculate(char sign, struct number left, struct number right, struct number *ret_result)
{
	if ((sign == '/' || sign == '%') && right.real == 0)
		return "division by zero";
	if (left.exact && right.exact && (sign != '/' || right.integer == -1 || left.integer % right.integer == 0))
		return calculate_exactly(sign, left.integer, right.integer, ret_result);
	double result = sign == '+'   ? left.real + right.real
	                : sign == '-' ? left.real - right.real
	                : sign == '*' ? left.real * right.real
	                : sign == '/' ? left.real / right.real
	                              : fmod(left.real, right.real);
	if (!isfinite(result) || !isfinite(left.real) || !isfinite(right.real))
		return "floating-point overflow";
	*ret_result = number_real(result);
	return NULL;
}
