/* Decides when a problem begins and ends, from what the leader sees over time. The table problem_record is the truth, and
 * the tracker only remembers since when it has seen what. A new leader starts with an empty tracker, so it neither
 * begins nor announces a stored problem again. */
#ifndef CLUSTERD_COORDINATOR_PROBLEMS_TRACKER_H
#define CLUSTERD_COORDINATOR_PROBLEMS_TRACKER_H

#include "coordinator/problems/list.h"

#define PROBLEM_SETTLE_MS 5000 /* a new leader ends no problem earlier, because nodes have yet to report */
#define PROBLEM_ENDED_MAX 1000 /* rows that wait for a notice of their end */

/* All zero is empty. */
struct problem_rows {
	struct problem_row *all;
	size_t count, capacity;
	struct arena arena;
};
void problem_rows_add(struct problem_rows *rows, const struct problem_row *row); /* copies the texts */
void problem_rows_finish(struct problem_rows *rows);

/* All zero is new. */
struct problem_tracker {
	struct sighting *sightings;
	bool begun;
	msec begun_at;
	/* Optional. A problem that has been repaired ends as soon as it is absent. */
	bool (*is_repaired)(const void *context, const struct problem_row *stored);
	const void *context;
};

struct tracker_moment {
	msec now;     /* monotonic */
	msec wall;    /* since 1970 */
	msec after;   /* the setting problem_after. A problem ends when it has been absent for a third of that. */
	bool notices; /* ended problems are kept for a notice */
};

/* Adds to `changes` what has to be written so that the `stored` rows follow what was `found`. */
void tracker_step(struct problem_tracker *tracker, struct tracker_moment moment, struct problem_list *found,
                  const struct problem_rows *stored, struct problem_rows *changes);
void tracker_finish(struct problem_tracker *tracker); /* leaves it new */

#endif
