/* Consistency levels. A level is a number of copies that is required in each of one or more groups of replicas: the
 * whole roster, or a data centre. Replicas that are down count towards the size of their group. */
#include "levels.h"

#include <stdlib.h>
#include <string.h>

#define EVERYWHERE SIZE_MAX

static const char *const names[] = {"none", "one", "two", "three", "quorum", "local_quorum", "each_quorum", "all"};

/* All of these include this node, if it is in the group. */
struct tally {
	size_t required;
	size_t done;
	size_t expected; /* done, or being asked */
	size_t unsettled;
	size_t members;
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

void level_begin(struct level *level, const struct roster *roster, size_t draw)
{
	size_t count;
	const struct member *members = roster_members(roster, &count);
	const struct member *self = roster_find(roster, roster->self);
	const char **datacenters = allocate((count + 1) * sizeof *datacenters);
	level_finish(level);
	level->candidates = allocate(count * sizeof *level->candidates);
	datacenters[level->datacenters++] = self != NULL ? self->datacenter : "";
	/* The numbered levels prefer other data centres, which the first pass lists. */
	bool remote_first = level->kind <= LEVEL_THREE;
	for (size_t i = 0; count != 0 && i < 2 * count; i++) {
		const struct member *member = &members[(draw % count + i) % count];
		bool early = remote_first && strcmp(member->datacenter, datacenters[0]) != 0;
		if (member == self || !roster_counts(roster, member) || early != (i < count))
			continue;
		size_t at = 0;
		while (at < level->datacenters && strcmp(datacenters[at], member->datacenter) != 0)
			at++;
		if (at == level->datacenters)
			datacenters[level->datacenters++] = member->datacenter;
		level->candidates[level->count++] = (struct candidate){
			.id = member->id, .datacenter = at, .state = member->live ? CANDIDATE_IDLE : CANDIDATE_DOWN};
	}
	free((void *)datacenters);
}

static size_t group_count(const struct level *level)
{
	return level->kind == LEVEL_EACH ? level->datacenters : 1;
}

static size_t group_at(const struct level *level, size_t index)
{
	return level->kind == LEVEL_EACH || level->kind == LEVEL_LOCAL ? index : EVERYWHERE;
}

static bool is_in(const struct candidate *candidate, size_t group)
{
	return candidate->state != CANDIDATE_EXCLUDED && (group == EVERYWHERE || candidate->datacenter == group);
}

static struct tally count_group(const struct level *level, size_t group)
{
	size_t members = group == EVERYWHERE || group == 0;
	size_t unsettled = level->self_unsettled ? members : 0;
	struct tally tally = {.done = members - unsettled, .expected = members - unsettled, .unsettled = unsettled};
	for (size_t i = 0; i < level->count; i++) {
		enum candidate_state state = level->candidates[i].state;
		if (!is_in(&level->candidates[i], group))
			continue;
		members++;
		tally.done += state == CANDIDATE_DONE;
		tally.unsettled += state == CANDIDATE_UNSETTLED;
		tally.expected += state == CANDIDATE_DONE || state == CANDIDATE_CHOSEN || state == CANDIDATE_ASKED;
	}
	tally.members = members;
	if (level->kind <= LEVEL_THREE)
		tally.required = (size_t)level->kind + 1;
	else
		tally.required = level->kind == LEVEL_ALL || members == 0 ? members : members / 2 + 1;
	return tally;
}

void level_choose(struct level *level, bool eager)
{
	for (size_t index = 0; index < group_count(level); index++) {
		size_t group = group_at(level, index);
		struct tally tally = count_group(level, group);
		size_t planned = eager ? tally.done : tally.expected;
		for (size_t i = 0; i < level->count && planned < tally.required; i++) {
			if (level->candidates[i].state == CANDIDATE_IDLE && is_in(&level->candidates[i], group)) {
				level->candidates[i].state = CANDIDATE_CHOSEN;
				planned += !eager;
			}
		}
	}
}

static const char *datacenter_name(const struct level *level, const struct roster *roster, size_t group)
{
	const struct member *member = group == 0 ? roster_find(roster, roster->self) : NULL;
	for (size_t i = 0; i < level->count && member == NULL; i++)
		if (level->candidates[i].datacenter == group)
			member = roster_find(roster, level->candidates[i].id);
	return member != NULL ? member->datacenter : "";
}

int level_check(const struct level *level, const struct roster *roster, struct clusterd_error *error)
{
	if (level->kind >= LEVEL_QUORUM && roster->damaged)
		return clusterd_error_set(error, CLUSTERD_ERR_BUSY,
		                          "the list of replicas is damaged; start another replica, or delete the file "
		                          "extensions/store/replicas and load the store again");
	for (size_t index = 0; index < group_count(level); index++) {
		size_t group = group_at(level, index);
		struct tally tally = count_group(level, group);
		if (tally.done >= tally.required ||
		    (tally.unsettled != 0 && tally.done + tally.unsettled == tally.members))
			continue;
		if (tally.done + tally.unsettled >= tally.required)
			return clusterd_error_set(
				error, CLUSTERD_ERR_BUSY,
				"level %s was not reached, because a new, rebuilt or restored replica may lack "
				"writes that only the absent replicas have; start those, or give them up with "
				"`clusterctl store forget`",
				names[level->kind]);
		const char *datacenter = datacenter_name(level, roster, group);
		return clusterd_error_set(error, CLUSTERD_ERR_BUSY,
		                          "level %s needs %zu nodes%s%s, but only %zu are alive and run the store "
		                          "(see `clusterctl store replicas`)",
		                          names[level->kind], tally.required,
		                          datacenter[0] != '\0' ? " in data centre " : "", datacenter, tally.done);
	}
	return 0;
}

void level_finish(struct level *level)
{
	free(level->candidates);
	*level = (struct level){.kind = level->kind};
}

/* Each write at a quorum is on a majority of the replicas, apart from those that are not settled. Without this replica,
 * that majority and half of all replicas, rounded up, have a member in common. */
bool level_may_settle(const struct roster *roster)
{
	size_t count;
	size_t replicas = 1, sourced = 1, settled = 0;
	const struct member *members = roster_members(roster, &count);
	for (const struct member *member = members; member < members + count; member++) {
		if (member->id == roster->self || !roster_counts(roster, member))
			continue;
		replicas++;
		sourced += member->sourced;
		settled += member->sourced_settled;
	}
	return !roster->damaged && (sourced == replicas || settled >= (replicas + 1) / 2);
}
