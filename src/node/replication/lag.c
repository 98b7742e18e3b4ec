/* The leader measures how far each server is behind, in time. It notes its commit index, waits until the server has stored
 * that entry, and starts again. */
#include "node/replication/internal.h"

#define LOOK_MS 50
#define PROMPT_MS 300 /* a server that stores a committed entry within this time has caught up */

static const struct lag *lag_of(const struct node *node, uint64_t member)
{
	for (uint32_t i = 0; i < node->replica->lag_count; i++) {
		if (node->replica->lags[i].member == member)
			return &node->replica->lags[i];
	}
	return NULL;
}

static void look_at(struct lag *lag, uint64_t match, uint64_t commit, msec now)
{
	if (match < lag->awaited)
		return;
	lag->complete_as_of = match >= commit ? now : lag->awaited_since;
	if (now - lag->complete_as_of <= PROMPT_MS)
		lag->caught_up = match;
	lag->awaited = commit;
	lag->awaited_since = now;
}

void lag_turn(struct node *node, msec now)
{
	struct replica *replica = node->replica;
	if (!node->ready || now < replica->lags_at)
		return;
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	uint64_t commit = raft_commit_index(node->raft);
	struct lag lags[RAFT_MEMBERS_MAX];
	struct raft_progress progress;
	uint32_t count = 0;
	for (uint32_t i = 0; i < configuration->count; i++) {
		uint64_t member = configuration->members[i].id;
		const struct lag *known = lag_of(node, member);
		if (!raft_progress(node->raft, member, &progress))
			continue;
		lags[count] = known != NULL ? *known
		                            : (struct lag){.member = member, .awaited = commit, .awaited_since = now};
		look_at(&lags[count++], progress.match, commit, now);
	}
	memcpy(replica->lags, lags, count * sizeof *lags);
	replica->lag_count = count;
	replica->lags_at = now + LOOK_MS;
}

bool lag_exceeds(const struct node *node, uint64_t member, msec time)
{
	const struct lag *lag = lag_of(node, member);
	msec limit = node->host->clock.now(node->context) - time;
	return lag != NULL && (lag->complete_as_of != 0 ? lag->complete_as_of : lag->awaited_since) < limit;
}

/* Having the entry is not enough: a client's watch may be waiting there for later entries. */
bool lag_may_hide(const struct node *node, uint64_t member, uint64_t index, msec time)
{
	const struct lag *lag = lag_of(node, member);
	struct raft_progress progress;
	if (index == 0 || !raft_progress(node->raft, member, &progress) ||
	    progress.match >= raft_commit_index(node->raft))
		return false;
	return lag == NULL || lag->complete_as_of == 0 || (lag->caught_up < index && lag_exceeds(node, member, time));
}
