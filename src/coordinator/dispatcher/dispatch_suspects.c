/* Keeps the calls of a crashed worker apart, since any of them may have caused the crash.
 *
 * A worker runs one such call at a time, beside its other calls. A call that must run alone reserves a worker, which gets
 * nothing else until that call has ended. When such a call has had its turn, it leaves its lane and waits in the
 * dispatcher's `suspects`, so that it does not hold up the calls behind it. */
#include "coordinator/dispatcher/dispatch_internal.h"

static bool has_open_place(const struct waiting *queue)
{
	for (size_t i = 0; i < queue->place_count; i++) {
		if (queue->places[i]->credit > 0)
			return true;
	}
	return false;
}

bool suspect_set_aside(struct dispatch *dispatch, struct work *work)
{
	if (!has_open_place(work->queue))
		return false;
	lane_remove(dispatch, work, false);
	work->is_aside = true;
	TAILQ_INSERT_TAIL(&dispatch->suspects, work, link);
	return true;
}

static void end_reservation(struct dispatch *dispatch, const struct work *work)
{
	struct place *place;
	TAILQ_FOREACH (place, &dispatch->places, link) {
		if (place->reserved == work) {
			place->reserved = NULL;
			place_wake(dispatch, place);
		}
	}
}

void suspect_leave(struct dispatch *dispatch, struct work *work)
{
	if (work->is_aside)
		TAILQ_REMOVE(&dispatch->suspects, work, link);
	work->is_aside = false;
	end_reservation(dispatch, work);
}

/* The worker that the call has reserved, or else the least busy one that it may use. */
static struct place *choose_place(const struct work *work)
{
	struct place *best = NULL;
	for (size_t i = 0; i < work->queue->place_count; i++) {
		struct place *place = work->queue->places[i];
		if (place->credit > 0 && place->reserved == work)
			return place;
		bool fits = work->options.company == COMPANY_NONE ? place->credit > 0 : place->running < place->credit;
		if (fits && place->reserved == NULL && place->suspect == NULL &&
		    (best == NULL || place_demand(place) < place_demand(best)))
			best = place;
	}
	return best;
}

struct work *suspects_next(struct dispatch *dispatch, msec now, struct place **ret_place)
{
	struct work *next;
	for (struct work *work = TAILQ_FIRST(&dispatch->suspects); work != NULL; work = next) {
		struct place *place = choose_place(work);
		next = TAILQ_NEXT(work, link);
		if (place != NULL && work->options.company == COMPANY_NONE && place->reserved != work) {
			end_reservation(dispatch, work);
			place->reserved = work;
		}
		bool is_due = place != NULL && (work->options.company != COMPANY_NONE || place_demand(place) == 0);
		if (!is_due && has_open_place(work->queue))
			continue;
		/* In its lane it counts for scaling, and limits apply to it. */
		suspect_leave(dispatch, work);
		lane_add(dispatch, work);
		if (is_due && lane_admits(dispatch, work->lane, now)) {
			*ret_place = place;
			return work;
		}
	}
	return NULL;
}
