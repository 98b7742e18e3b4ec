/* Parses durations; see duration.h. */
#include "base/duration.h"

#include <stdio.h>

#include "base/error.h"

#include <inttypes.h>

#define DECIMALS_MAX 9

static const struct {
	const char *name;
	int64_t ms;
} units[] = {{"d", 86400000}, {"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}};

#define UNIT_COUNT (sizeof units / sizeof units[0])

/* Removes the characters from `first` to `last` from the start of `text`, and returns them. */
static struct slice take(struct slice *text, char first, char last)
{
	struct slice taken = {text->data, 0};
	while (taken.size < text->size && text->data[taken.size] >= first && text->data[taken.size] <= last)
		taken.size++;
	*text = (struct slice){text->data + taken.size, text->size - taken.size};
	return taken;
}

/* Stops growing just above DURATION_MAX_MS. */
static int64_t number_of(struct slice digits)
{
	int64_t number = 0;
	for (size_t i = 0; i < digits.size && number <= DURATION_MAX_MS; i++)
		number = number * 10 + (digits.data[i] - '0');
	return number;
}

/* Adds one number and its unit to `total`. `next_unit` is the largest unit that may still come. */
static int take_part(struct slice *text, size_t *next_unit, int64_t *total)
{
	struct slice whole = take(text, '0', '9');
	size_t points = take(text, '.', '.').size;
	struct slice decimals = take(text, '0', '9');
	take(text, ' ', ' ');
	struct slice name = take(text, 'a', 'z');
	size_t unit = *next_unit;
	while (unit < UNIT_COUNT && !slice_is(name, units[unit].name))
		unit++;
	if (whole.size == 0 || points != (decimals.size > 0) || decimals.size > DECIMALS_MAX || unit == UNIT_COUNT)
		return ERR_INVALID;
	int64_t scale = 1;
	for (size_t i = 0; i < decimals.size; i++)
		scale *= 10;
	int64_t fraction = number_of(decimals) * units[unit].ms;
	if (fraction % scale != 0)
		return ERR_INVALID;
	if (number_of(whole) > DURATION_MAX_MS / units[unit].ms)
		return ERR_LIMIT;
	*total += number_of(whole) * units[unit].ms + fraction / scale;
	*next_unit = unit + 1;
	return *total > DURATION_MAX_MS ? ERR_LIMIT : 0;
}

int duration_parse(struct slice text, int64_t *ret_ms)
{
	size_t next_unit = 0;
	int64_t total = 0;
	if (text.size < 2 || (text.data[0] == '0' && text.data[1] >= '0' && text.data[1] <= '9'))
		return ERR_INVALID; /* like other numbers, it has no leading zero */
	for (;;) {
		int code = take_part(&text, &next_unit, &total);
		if (code != 0)
			return code;
		if (text.size == 0)
			break;
		take(&text, ' ', ' ');
	}
	*ret_ms = total;
	return 0;
}

bool duration_is_simple(struct slice text)
{
	take(&text, '0', '9');
	take(&text, 'a', 'z');
	return text.size == 0;
}

/* In a form that duration_parse reads back: "250ms", "3.6s", "1h30m". */
static void append_duration(struct buffer *out, int64_t ms)
{
	for (size_t unit = 0; unit < UNIT_COUNT && ms > 0; unit++) {
		int64_t whole = ms / units[unit].ms;
		if (whole == 0)
			continue;
		ms %= units[unit].ms;
		buffer_format(out, "%" PRId64, whole);
		if (units[unit].ms == 1000 && ms > 0) {
			buffer_format(out, ".%03" PRId64, ms);
			while (out->data[out->size - 1] == '0')
				out->size--;
			ms = 0;
		}
		buffer_append_string(out, units[unit].name);
	}
}

bool duration_warn_without_unit(const char *what, struct slice text, struct buffer *out)
{
	struct slice digits = take(&text, '0', '9');
	int64_t ms = number_of(digits);
	if (text.size > 0 || ms == 0 || ms > DURATION_MAX_MS)
		return false;
	buffer_format(out, "%s has no unit, so %" PRId64 " means milliseconds: ", what, ms);
	append_duration(out, ms);
	buffer_format(out, "; for seconds, write %" PRId64 "s", ms);
	return true;
}

const char *duration_word(int64_t ms, char word[DURATION_WORD_SIZE])
{
	static const char *const names[] = {"d", "h", "m", "s", "ms"};
	static const int64_t sizes[] = {86400000, 3600000, 60000, 1000, 1};
	for (size_t i = 0, at = 0; i < sizeof sizes / sizeof *sizes; ms %= sizes[i++]) {
		if (ms >= sizes[i])
			at += (size_t)snprintf(word + at, DURATION_WORD_SIZE - at, "%lld%s", (long long)(ms / sizes[i]),
			                       names[i]);
	}
	return word;
}
