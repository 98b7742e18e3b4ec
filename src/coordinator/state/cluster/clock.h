/* The state machine's time. It is the timestamp of the last entry minus an offset, which each correction of a clock that
 * was ahead increases. Timestamps therefore never go back, although the time does.
 *
 * The machine also remembers its largest jumps: long intervals without an entry. A running leader leaves none, so each is
 * either downtime or a step of the clock, and retention does not count it. */
#ifndef CLUSTERD_COORDINATOR_STATE_CLOCK_H
#define CLUSTERD_COORDINATOR_STATE_CLOCK_H

#include "base/time.h"

#include <stdbool.h>
#include <stdint.h>

#define CLOCK_JUMPS_KEPT 16

struct machine;

struct clock_jump {
	msec from;
	msec to;
};

struct machine_clock {
	msec offset;
	struct clock_jump jumps[CLOCK_JUMPS_KEPT + 1]; /* oldest first */
	uint32_t jump_count;
	bool changed; /* since it was saved */
};

msec machine_time(const struct machine *machine); /* of the last entry, since 1970 */
msec machine_clock_offset(const struct machine *machine);
/* A longer interval between two entries is a jump. */
msec machine_jump_threshold(const struct machine *machine);
/* The time at which something that is `age` old at `now` happened, not counting jumps. */
msec machine_time_before(const struct machine *machine, msec now, msec age);
/* The total length of the jumps that end after `time`. */
msec machine_jumped_since(const struct machine *machine, msec time);

/* For the state machine. */
int machine_clock_load(struct machine *machine);
int machine_clock_save(struct machine *machine);
void machine_clock_advance(struct machine *machine, uint64_t stamp); /* sets `last_stamp` and `now` */
int apply_correct_clock(struct machine *machine, msec time);
int apply_expire(struct machine *machine); /* retention.c */
/* Keeps a correction from moving this date of a delayed start (`ref` 0) or a sleep. Ignores one that is not in the future. */
int clock_note_date(struct machine *machine, uint64_t instance, uint32_t ref, msec date);

#endif
