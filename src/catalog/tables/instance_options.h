/* The labels and the deadline of an instance. The conventions of catalog.h apply. */
#ifndef CLUSTERD_CATALOG_INSTANCE_OPTIONS_H
#define CLUSTERD_CATALOG_INSTANCE_OPTIONS_H

#include "catalog/catalog.h"

/* A value without data removes the label. Returns 1 if something has changed, 0 if not, or an ERR_. */
int catalog_label_set(struct catalog *catalog, uint64_t instance, struct slice name, struct slice value);
/* Appends the labels as a JSON object, ordered by name. Returns their number or an ERR_. */
int catalog_labels(struct catalog *catalog, uint64_t instance, struct buffer *out);

/* The timer of a deadline has this in place of the reference of a call. */
#define DEADLINE_TIMER 2147483647

/* clang-format off */
#define DEADLINE_COLUMNS(FIRST, NEXT) \
	FIRST(msec, duration, number, "duration_ms") /* 0: the instance has none */ \
	NEXT(msec, due, number, "due_ms") \
	NEXT(bool, exceeded, number)
struct catalog_deadline { ROW_MEMBERS(DEADLINE_COLUMNS) };
/* clang-format on */

/* Writes the version, the arguments and the end of the delay of an instance that has not begun. */
int catalog_instance_replace(struct catalog *catalog, const struct catalog_instance *instance);

int catalog_deadline_put(struct catalog *catalog, uint64_t instance, const struct catalog_deadline *deadline);
int catalog_deadline_read(struct catalog *catalog, uint64_t instance, struct catalog_deadline *ret_deadline);

/* Deletes the labels, deadlines and origins of the instances from `first` to `last`. */
int catalog_instance_options_delete(struct catalog *catalog, uint64_t first, uint64_t last);

/* Records that a user gave this timer a date, not a duration. Deletes the instance's dates that have passed by `now`. */
int catalog_date_put(struct catalog *catalog, const struct catalog_timer *timer, msec now);
int catalog_date_exists(struct catalog *catalog, const struct catalog_timer *timer); /* 1, 0 or an ERR_ code */

#endif
