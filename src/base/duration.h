/* Durations as people write them. Source files, options and schedules all use this parser. */
#ifndef CLUSTERD_BASE_DURATION_H
#define CLUSTERD_BASE_DURATION_H

#include "base/buffer.h"
#include "base/slice.h"

#include <stdint.h>

#define DURATION_MAX_MS ((int64_t)9007199254740991) /* 2^53 − 1: JSON's largest exact integer, some 285,000 years */

/* Parses one or more numbers, each with a unit (d, h, m, s, ms), from the largest unit to the smallest: "90s", "1.5h", "1h30m",
 * "1h 30m". Returns 0; ERR_INVALID, also for a fraction of a millisecond; or ERR_LIMIT above DURATION_MAX_MS. */
int duration_parse(struct slice text, int64_t *ret_ms);
#define DURATION_WORD_SIZE 40
/* Gives a positive duration as one word that duration_parse reads, such as "1d12h". It lives as long as the calling block. */
#define DURATION_WORD(ms) duration_word(ms, (char[DURATION_WORD_SIZE]){0})
const char *duration_word(int64_t ms, char word[DURATION_WORD_SIZE]);
/* Whether a valid duration is one whole number and its unit, the only form that state machine version 2 accepts. */
bool duration_is_simple(struct slice text);
/* For the places that read a bare number as milliseconds. If `text` is such a number other than 0, appends a warning that gives
 * the duration as it was understood, and returns true. `what` names the value. */
bool duration_warn_without_unit(const char *what, struct slice text, struct buffer *out);

#endif
