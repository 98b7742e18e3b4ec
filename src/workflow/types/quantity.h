/* Amounts as people write them. */
#ifndef CLUSTERD_WORKFLOW_QUANTITY_H
#define CLUSTERD_WORKFLOW_QUANTITY_H

#include "base/slice.h"

#include <stdint.h>

/* Digits, perhaps a point and up to six more: times `unit`, of at most 2^40. False: not such a number, more than `most`, or,
 * with `exact`, not a whole number then; else it is cut. */
bool quantity_decimal(struct slice text, uint64_t unit, uint64_t most, bool exact, uint64_t *ret_value);
/* A size of at most `most` bytes: "4096", "256M", "256Mi", "1.5 GiB", "256MB". K, M, G and T are powers of 1024, also when "i" or "iB"
 * follows. They are powers of 1000 when only "B" follows. Case does not matter. */
bool quantity_bytes(struct slice text, uint64_t most, uint64_t *ret_bytes);
/* Whether a valid size has a form that state machine version 2 accepts: no space, and no unit or B, KiB, MiB, GiB or TiB. */
bool quantity_bytes_is_simple(struct slice text);
/* "20000-29999": ports from 1 on, both included, the second one not before the first. */
bool quantity_ports(struct slice text, uint16_t *ret_low, uint16_t *ret_high);

#endif
