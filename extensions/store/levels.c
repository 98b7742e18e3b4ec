/* Consistency levels. A level is a number of copies that is required in each of one or more groups of replicas: the
 * whole roster, or a data centre. Replicas that are down count towards the size of their group. */
#include "levels.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EVERYWHERE SIZE_MAX
#define NAMES_SIZE 100

static const char *const names[] = {"none", "one", "two", "three", "quorum", "local_quorum", "each_quorum", "all"};

/* The replicas of a group, compared with a roster that one of them is settled for. */
struct tally {
	size_t members;
	size_t answered;
	size_t steady;    /* These have answered, are settled, and are in both rosters. */
	size_t unsettled; /* These have answered, but may have lost writes. */
	size_t removed;   /* These have been replicas since the older roster, but are none now. */
};

int level_parse(struct level *level, const char *name, struct clusterd_error *error)
{
	for (level->kind = LEVEL_NONE; level->kind <= LEVEL_ALL; level->kind++)
		if (strcmp(name, names[level->kind]) == 0)
			return 0;
	return clusterd_error_set(
		error, CLUSTERD_ERR_INVALID,
		"invalid level \"%s\"; use none, one, two, three, quorum, local_quorum, each_quorum or all", name);
}

void level_begin(struct level *level, const struct roster *roster, struct span settled_for, size_t draw)
{
	size_t count;
	const struct member *members = roster_members(roster, &count);
	const struct member *self = roster_find(roster, roster->self);
	const char **datacenters = allocate((count + 1) * sizeof *datacenters);
	level_finish(level);
	level->roster_changes = roster->changes;
	level->candidates = allocate((count + 1) * sizeof *level->candidates);
	level->candidates[level->count++] = (struct candidate){
		.id = roster->self, .epoch = self != NULL ? self->epoch : 0, .state = CANDIDATE_DONE};
	bytes_assign(&level->candidates[0].settled_for, settled_for);
	datacenters[level->datacenters++] = self != NULL ? self->datacenter : "";
	/* The numbered levels prefer other data centres, which the first pass lists. */
	bool remote_first = level->kind <= LEVEL_THREE;
	for (size_t i = 0; count != 0 && i < 2 * count; i++) {
		const struct member *member = &members[(draw % count + i) % count];
		bool early = remote_first && strcmp(member->datacenter, datacenters[0]) != 0;
		bool counts = roster_counts(roster, member);
		if (member == self || (!counts && member->epoch == 0) || early != (i < count))
			continue;
		size_t at = 0;
		while (at < level->datacenters && strcmp(datacenters[at], member->datacenter) != 0)
			at++;
		if (at == level->datacenters)
			datacenters[level->datacenters++] = member->datacenter;
		enum candidate_state state = member->live ? CANDIDATE_IDLE : CANDIDATE_DOWN;
		level->candidates[level->count++] = (struct candidate){member->id, member->epoch, .datacenter = at,
		                                                       .state = counts ? state : CANDIDATE_EXCLUDED};
	}
	free((void *)datacenters);
}

bool level_is_outdated(const struct level *level, const struct roster *roster)
{
	return level->roster_changes != roster->changes;
}

struct candidate *level_find(const struct level *level, uint64_t id)
{
	for (size_t i = 0; i < level->count; i++)
		if (level->candidates[i].id == id)
			return &level->candidates[i];
	return NULL;
}

void level_take_answers(struct level *level, const struct level *earlier)
{
	for (struct candidate *other = level->candidates + 1; other < level->candidates + level->count; other++) {
		const struct candidate *answer = level_find(earlier, other->id);
		if (other->state != CANDIDATE_EXCLUDED && answer != NULL && answer->state == CANDIDATE_DONE) {
			other->state = CANDIDATE_DONE;
			bytes_assign(&other->settled_for, bytes_span(&answer->settled_for));
		}
	}
}

/* A write at `each_quorum` must also overlap with a read at `quorum`, so its last group is the whole roster. */
static size_t group_count(const struct level *level)
{
	return level->kind == LEVEL_EACH ? level->datacenters + 1 : 1;
}

static size_t group_at(const struct level *level, size_t index)
{
	bool is_datacenter = level->kind == LEVEL_EACH || level->kind == LEVEL_LOCAL;
	return is_datacenter && index < level->datacenters ? index : EVERYWHERE;
}

static bool is_in(const struct candidate *candidate, size_t group)
{
	return group == EVERYWHERE || candidate->datacenter == group;
}

static bool is_awaited(const struct candidate *candidate)
{
	return candidate->state == CANDIDATE_CHOSEN || candidate->state == CANDIDATE_ASKED;
}

/* `older` is NULL for the coordinator's own roster. With `hopeful`, the awaited candidates count as steady. */
static struct tally count_group(const struct level *level, size_t group, const struct bytes *older, bool hopeful)
{
	struct tally tally = {0};
	/* The replicas of the older roster that are no candidates have been removed so long ago that their entries are gone. */
	size_t unknown = older != NULL ? epochs_count_replicas(bytes_span(older)) : 0;
	for (const struct candidate *other = level->candidates; other < level->candidates + level->count; other++) {
		uint64_t earlier = older != NULL ? epochs_find(bytes_span(older), other->id) : other->epoch;
		bool is_done = other->state == CANDIDATE_DONE;
		bool is_hoped = hopeful && is_awaited(other);
		unknown -= older != NULL && earlier % 2 == 1;
		if (!is_in(other, group))
			continue;
		if (other->state == CANDIDATE_EXCLUDED) {
			tally.removed += earlier != other->epoch;
			continue;
		}
		tally.members++;
		tally.answered += is_done || is_hoped;
		tally.unsettled += is_done && other->settled_for.size == 0;
		tally.steady += is_hoped || (is_done && other->settled_for.size != 0 && earlier == other->epoch);
	}
	tally.removed += unknown;
	return tally;
}

static size_t required(const struct level *level, struct tally tally)
{
	if (level->kind <= LEVEL_THREE)
		return (size_t)level->kind + 1;
	return level->kind == LEVEL_ALL || tally.members == 0 ? tally.members : tally.members / 2 + 1;
}

/* An unsettled replica is as good as absent. One of them can be left out, because half of a roster still overlaps with
 * each majority of it, and two groups cannot both outnumber each other. */
static bool is_majority(struct tally tally)
{
	size_t absent = tally.members - tally.answered;
	return tally.steady > absent + tally.removed + (tally.unsettled > 1 ? tally.unsettled - 1 : 0);
}

/* Half of a roster overlaps with each majority of it. */
static bool is_half(struct tally tally)
{
	return tally.steady >= tally.members - tally.answered + tally.removed + tally.unsettled;
}

/* Whether the test holds for the roster that any of the group's answers is settled for. */
static bool holds_for_any(const struct level *level, size_t group, bool (*test)(struct tally tally))
{
	for (const struct candidate *other = level->candidates; other < level->candidates + level->count; other++)
		if (other->state == CANDIDATE_DONE && is_in(other, group) && other->settled_for.size != 0 &&
		    test(count_group(level, group, &other->settled_for, false)))
			return true;
	return false;
}

static bool is_reached(const struct level *level, size_t group)
{
	struct tally tally = count_group(level, group, NULL, false);
	return tally.answered >= required(level, tally) &&
	       (level->kind < LEVEL_QUORUM || tally.answered == tally.members ||
	        holds_for_any(level, group, is_majority));
}

/* Whether the awaited answers would reach the level, if they were settled for the coordinator's roster. */
static bool may_be_reached(const struct level *level, size_t group)
{
	struct tally tally = count_group(level, group, NULL, true);
	return tally.answered > count_group(level, group, NULL, false).answered &&
	       tally.answered >= required(level, tally) && (level->kind < LEVEL_QUORUM || is_majority(tally));
}

void level_choose(struct level *level, bool eager)
{
	for (size_t index = 0; index < group_count(level); index++) {
		size_t group = group_at(level, index);
		if (is_reached(level, group))
			continue;
		for (size_t i = 0; i < level->count; i++) {
			if (level->candidates[i].state != CANDIDATE_IDLE || !is_in(&level->candidates[i], group))
				continue;
			if (!eager && may_be_reached(level, group))
				break;
			level->candidates[i].state = CANDIDATE_CHOSEN;
		}
	}
}

static const char *datacenter_name(const struct level *level, const struct roster *roster, size_t group)
{
	const struct member *member = NULL;
	for (size_t i = 0; i < level->count && member == NULL; i++)
		if (level->candidates[i].datacenter == group)
			member = roster_find(roster, level->candidates[i].id);
	return member != NULL ? member->datacenter : "";
}

static bool is_unsettled(const struct candidate *candidate)
{
	return candidate->state == CANDIDATE_DONE && candidate->settled_for.size == 0;
}

static bool is_absent(const struct candidate *candidate)
{
	return candidate->state != CANDIDATE_DONE && candidate->state != CANDIDATE_EXCLUDED;
}

/* Lists the names of the group's candidates that pass the test. A list that is too long ends with "...". */
static const char *list_names(const struct level *level, const struct roster *roster, size_t group,
                              bool (*test)(const struct candidate *candidate), char text[NAMES_SIZE])
{
	size_t count, size = 0;
	const struct member *members = roster_members(roster, &count);
	text[0] = '\0';
	for (const struct member *member = members; member < members + count && size < NAMES_SIZE; member++) {
		const struct candidate *candidate = level_find(level, member->id);
		if (candidate != NULL && is_in(candidate, group) && test(candidate))
			size += (size_t)snprintf(text + size, NAMES_SIZE - size, "%s%s", size != 0 ? ", " : "",
			                         member->name);
	}
	if (size >= NAMES_SIZE)
		memcpy(text + NAMES_SIZE - sizeof "...", "...", sizeof "...");
	return text;
}

static int explain(const struct level *level, const struct roster *roster, size_t group, struct clusterd_error *error)
{
	char absent[NAMES_SIZE], unsettled[NAMES_SIZE];
	struct tally tally = count_group(level, group, NULL, false);
	const char *datacenter = datacenter_name(level, roster, group);
	if (tally.answered < required(level, tally))
		return clusterd_error_set(error, CLUSTERD_ERR_BUSY,
		                          "level %s needs %zu nodes%s%s, but only %zu are alive and run the store "
		                          "(see `clusterctl store replicas`)",
		                          names[level->kind], required(level, tally),
		                          datacenter[0] != '\0' ? " in data centre " : "", datacenter, tally.answered);
	list_names(level, roster, group, is_absent, absent);
	if (tally.unsettled != 0)
		return clusterd_error_set(
			error, CLUSTERD_ERR_BUSY,
			"level %s was not reached, because the new, rebuilt or restored replica of %s "
			"has not copied enough others yet; try again, or start %s",
			names[level->kind], list_names(level, roster, group, is_unsettled, unsettled), absent);
	return clusterd_error_set(error, CLUSTERD_ERR_BUSY,
	                          "level %s was not reached, because replicas were added or removed, and those that "
	                          "answer have not copied enough others since; try again, or start %s",
	                          names[level->kind], absent);
}

int level_check(const struct level *level, const struct roster *roster, struct clusterd_error *error)
{
	if (level->kind >= LEVEL_QUORUM && roster->damaged)
		return clusterd_error_set(error, CLUSTERD_ERR_BUSY,
		                          "the list of replicas is damaged; start another replica, or delete the file "
		                          "extensions/store/replicas and load the store again");
	if (level->kind >= LEVEL_QUORUM && level_is_outdated(level, roster))
		return clusterd_error_set(
			error, CLUSTERD_ERR_BUSY,
			"level %s was not reached, because the list of replicas has changed; try again",
			names[level->kind]);
	for (size_t index = 0; level->kind != LEVEL_NONE && index < group_count(level); index++)
		if (!is_reached(level, group_at(level, index)))
			return explain(level, roster, group_at(level, index), error);
	return 0;
}

bool level_lacks_answers(const struct level *level)
{
	for (size_t index = 0; index < group_count(level); index++) {
		struct tally tally = count_group(level, group_at(level, index), NULL, false);
		if (tally.answered < required(level, tally))
			return true;
	}
	return false;
}

void level_finish(struct level *level)
{
	for (size_t i = 0; i < level->count; i++)
		bytes_finish(&level->candidates[i].settled_for);
	free(level->candidates);
	*level = (struct level){.kind = level->kind};
}

/* The replica's own data centre may be the only one that has a write at `local_quorum`. */
bool level_may_settle(const struct level *level, const struct roster *roster)
{
	return !roster->damaged && !level_is_outdated(level, roster) && is_reached(level, EVERYWHERE) &&
	       is_reached(level, 0);
}

int level_may_forget(const struct level *level, const struct roster *roster, struct clusterd_error *error)
{
	char absent[NAMES_SIZE];
	if (!roster->damaged && holds_for_any(level, EVERYWHERE, is_half))
		return 0;
	return clusterd_error_set(error, CLUSTERD_ERR_LIMIT,
	                          "the running replicas may lack writes that were acknowledged at a quorum, and that "
	                          "only %s and the replicas that were removed earlier have",
	                          list_names(level, roster, EVERYWHERE, is_absent, absent));
}
