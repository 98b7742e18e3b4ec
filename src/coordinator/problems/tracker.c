/* See tracker.h. */
#include "coordinator/problems/tracker.h"

#include "base/memory.h"

#define REWRITE_MS 10000 /* A cause has counts, which may change all the time. */

/* A problem that is stored, or was seen recently. */
struct sighting {
	msec first_seen, last_seen, written_at;
	bool seen;                        /* in this step */
	const struct problem_row *stored; /* in this step */
	UT_hash_handle hh;
	char key[];
};

void problem_rows_add(struct problem_rows *rows, const struct problem_row *row)
{
	mem_grow(rows->all, rows->capacity, rows->count + 1);
	struct problem_row *copy = &rows->all[rows->count++];
	*copy = *row;
	struct slice *texts[] = {&copy->kind, &copy->subject, &copy->severity, &copy->cause, &copy->remedy};
	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
		texts[i]->data = arena_string(&rows->arena, *texts[i]);
}

void problem_rows_finish(struct problem_rows *rows)
{
	mem_free(rows->all);
	arena_finish(&rows->arena);
	*rows = (struct problem_rows){0};
}

static struct sighting *sighting_of(struct problem_tracker *tracker, const struct problem_row *row, msec now)
{
	char *key = mem_format("%.*s %.*s", SLICE_ARGS(row->kind), SLICE_ARGS(row->subject));
	size_t size = strlen(key);
	struct sighting *sighting;
	HASH_FIND(hh, tracker->sightings, key, size, sighting);
	if (sighting == NULL) {
		sighting = mem_zero(sizeof *sighting + size);
		sighting->first_seen = sighting->last_seen = sighting->written_at = now;
		memcpy(sighting->key, key, size);
		HASH_ADD_KEYPTR(hh, tracker->sightings, sighting->key, size, sighting);
	}
	mem_free(key);
	return sighting;
}

static bool says_the_same(const struct problem_row *left, const struct problem_row *right)
{
	return slice_equal(left->cause, right->cause) && slice_equal(left->remedy, right->remedy) &&
	       left->instance == right->instance && left->job == right->job;
}

/* These report what the catalog has recorded of one job, which cannot flap. */
static bool is_recorded_failure(const struct problem_row *row)
{
	return slice_is(row->kind, problem_kind_name(PROBLEM_SERVICE_FAILED)) ||
	       slice_is(row->kind, problem_kind_name(PROBLEM_ROLLOUT_FAILED));
}

static void take_found(struct problem_tracker *tracker, struct tracker_moment moment, struct problem_row row,
                       bool certain, struct problem_rows *changes)
{
	struct sighting *sighting = sighting_of(tracker, &row, moment.now);
	const struct problem_row *stored = sighting->stored;
	if (stored != NULL && stored->job != row.job &&
	    is_recorded_failure(&row)) { /* It is news, and not acknowledged. */
		problem_rows_add(changes, stored);
		changes->all[changes->count - 1].deleted = true;
		stored = NULL;
		sighting->first_seen = MSEC_NEVER;
	}
	if (sighting->first_seen == MSEC_NEVER)
		sighting->first_seen = moment.now;
	sighting->seen = true;
	sighting->last_seen = moment.now;
	if (stored != NULL && stored->ended_ms == 0) {
		if (says_the_same(stored, &row) ||
		    moment.now - sighting->written_at < msec_earlier(moment.after, REWRITE_MS))
			return;
	} else if (!certain && moment.now - sighting->first_seen < moment.after) {
		return;
	}
	/* A problem that returns before its end was announced has never ended, as far as the receiver knows. */
	row.announced = stored != NULL && stored->announced;
	row.since_ms = stored != NULL ? stored->since_ms : moment.wall - (moment.now - sighting->first_seen);
	sighting->written_at = moment.now;
	problem_rows_add(changes, &row);
}

static void take_absent(struct problem_tracker *tracker, struct tracker_moment moment, struct sighting *sighting,
                        size_t *ended, struct problem_rows *changes)
{
	/* Crashes end with a rollout, or after a quiet period of their own. A backlog of files only shrinks,
	 * and a replica that was replaced stays so. */
	bool may_flap = sighting->stored == NULL ||
	                !(is_recorded_failure(sighting->stored) ||
	                  (tracker->is_repaired != NULL && tracker->is_repaired(tracker->context, sighting->stored)) ||
	                  slice_is(sighting->stored->kind, problem_kind_name(PROBLEM_FILES_MISSING)) ||
	                  slice_is(sighting->stored->kind, problem_kind_name(PROBLEM_REPLICA_LOST)) ||
	                  slice_is(sighting->stored->kind, problem_kind_name(PROBLEM_SERVICE_CRASHING)));
	if (may_flap && moment.now - sighting->last_seen < moment.after / 3)
		return;
	if (sighting->stored == NULL) {
		HASH_DELETE(hh, tracker->sightings, sighting);
		mem_free(sighting);
		return;
	}
	struct problem_row row = *sighting->stored;
	sighting->first_seen = MSEC_NEVER;
	if (moment.now - tracker->begun_at < PROBLEM_SETTLE_MS || (row.ended_ms != 0 && moment.notices))
		return;
	row.ended_ms = moment.wall;
	row.deleted = !moment.notices || ++*ended > PROBLEM_ENDED_MAX;
	problem_rows_add(changes, &row);
}

void tracker_step(struct problem_tracker *tracker, struct tracker_moment moment, struct problem_list *found,
                  const struct problem_rows *stored, struct problem_rows *changes)
{
	struct sighting *sighting;
	struct sighting *next;
	size_t ended = 0;
	if (!tracker->begun)
		tracker->begun_at = moment.now;
	tracker->begun = true;
	for (sighting = tracker->sightings; sighting != NULL; sighting = sighting->hh.next) {
		sighting->seen = false;
		sighting->stored = NULL;
	}
	for (size_t i = 0; i < stored->count; i++) {
		sighting_of(tracker, &stored->all[i], moment.now)->stored = &stored->all[i];
		ended += stored->all[i].ended_ms != 0;
	}
	for (size_t kind = 0; kind < PROBLEM_KIND_COUNT; kind++) {
		for (const struct problem *problem = found->of_kind[kind]; problem != NULL; problem = problem->hh.next)
			take_found(tracker, moment, problem_describe(found, problem), problem->certain, changes);
	}
	HASH_ITER (hh, tracker->sightings, sighting, next) {
		if (!sighting->seen)
			take_absent(tracker, moment, sighting, &ended, changes);
	}
}

void tracker_finish(struct problem_tracker *tracker)
{
	struct sighting *sighting = tracker->sightings;
	HASH_CLEAR(hh, tracker->sightings);
	for (struct sighting *next; sighting != NULL; sighting = next) {
		next = sighting->hh.next;
		mem_free(sighting);
	}
	*tracker = (struct problem_tracker){0};
}
