/* See failure_streaks.h. */
#include "node/jobs/failure_streaks.h"

#include "base/memory.h"

#include <assert.h>
#include <uthash.h>

struct failure_streak {
	uint64_t node;
	uint32_t failures;
	msec avoided_for; /* It is 0 unless the node is blamed. */
	msec avoided_until;
	UT_hash_handle hh;
};

static struct failure_streak *find(const struct failure_streaks *streaks, uint64_t node)
{
	struct failure_streak *streak;
	HASH_FIND(hh, streaks->by_node, &node, sizeof node, streak);
	return streak;
}

static bool acquit(struct failure_streaks *streaks, struct failure_streak *streak)
{
	bool was_blamed = streak->avoided_for != 0;
	assert(streaks->blamed >= was_blamed);
	streaks->blamed -= was_blamed;
	streak->avoided_for = streak->avoided_until = 0;
	return was_blamed;
}

static bool has_success(const struct failure_streaks *streaks)
{
	return streaks->succeeded_on[0] != 0 || streaks->succeeded_on[1] != 0;
}

bool streaks_note_success(struct failure_streaks *streaks, uint64_t node)
{
	struct failure_streak *streak = find(streaks, node);
	if (streaks->succeeded_on[0] != node && streaks->succeeded_on[0] != 0)
		streaks->succeeded_on[1] = streaks->succeeded_on[0];
	streaks->succeeded_on[0] = node;
	if (streak != NULL)
		streak->failures = 0;
	return streak != NULL && acquit(streaks, streak);
}

bool streaks_note_failure(struct failure_streaks *streaks, struct task_failure failure, msec now)
{
	struct failure_streak *streak = find(streaks, failure.node);
	if (streak == NULL) {
		streak = mem_zero(sizeof *streak);
		streak->node = failure.node;
		HASH_ADD(hh, streaks->by_node, node, sizeof streak->node, streak);
	}
	streak->failures = failure.duration < STREAK_QUICK_MS ? streak->failures + 1 : 0;
	if (streak->failures < STREAK_FAILURES)
		return false;
	for (size_t i = 0; i < 2; i++)
		streaks->succeeded_on[i] = streaks->succeeded_on[i] != failure.node ? streaks->succeeded_on[i] : 0;
	if (!failure.runs_elsewhere && !has_success(streaks)) { /* No node does better, so none is to blame. */
		bool changes = streaks->blamed > 0;
		for (streak = streaks->by_node; streaks->blamed > 0; streak = streak->hh.next)
			acquit(streaks, streak);
		return changes;
	}
	if (now < streak->avoided_until) /* The task was placed before the node was avoided. */
		return false;
	streaks->blamed += streak->avoided_for == 0;
	streak->avoided_for = streak->avoided_for == 0 ? STREAK_AVOIDED_MS
	                                               : msec_earlier(2 * streak->avoided_for, STREAK_AVOIDED_MAX_MS);
	streak->avoided_until = now + streak->avoided_for;
	return true;
}

bool streaks_has(const struct failure_streaks *streaks, uint64_t node)
{
	const struct failure_streak *streak = find(streaks, node);
	return streak != NULL && streak->failures >= STREAK_FAILURES;
}

bool streaks_avoids(const struct failure_streaks *streaks, uint64_t node, msec now)
{
	const struct failure_streak *streak = find(streaks, node);
	return streak != NULL && now < streak->avoided_until;
}

void streaks_each_confirmed(const struct failure_streaks *streaks, void (*visit)(void *context, uint64_t node),
                            void *context)
{
	if (streaks->blamed == 0 || !has_success(streaks))
		return;
	for (const struct failure_streak *streak = streaks->by_node; streak != NULL; streak = streak->hh.next) {
		if (streak->avoided_for != 0)
			visit(context, streak->node);
	}
}

void streaks_finish(struct failure_streaks *streaks)
{
	struct failure_streak *streak = streaks->by_node;
	HASH_CLEAR(hh, streaks->by_node);
	for (struct failure_streak *next; streak != NULL; streak = next) {
		next = streak->hh.next;
		mem_free(streak);
	}
}
