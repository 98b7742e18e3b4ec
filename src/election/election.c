#include "base/error.h"
#include "election/raft_internal.h"

#include <assert.h>
#include <string.h>

/* A sync or a round trip may take much longer than the election timeout. Elections converge all the same, because:
 *   - a member that is saving its vote neither campaigns nor helps another one to, and its timer starts when the vote is durable;
 *   - a candidate that has timed out still counts the votes of its term;
 *   - after a split vote all but one candidate yield, for a time that grows with what an election costs them.
 * With fast disks and short round trips none of this adds more than a few milliseconds. */

#define YIELD_MAX_MS 15000
#define TURN_MIN_MS 5
#define PROMISE_SKEW_MS 2 /* the other voters may have heard the last round so much later */

/* --- candidates ---------------------------------------------------------------------------------------------------- */

static msec patience(const struct raft *raft)
{
	return raft->patient ? raft->election_ms : raft->promise_ms;
}

/* Time for a rival to ask for pre-votes, save its vote and ask for votes. */
static msec election_cost(const struct raft *raft)
{
	return msec_earlier(3 * (raft->save_ms + raft->round_trip), YIELD_MAX_MS);
}

void election_timer(struct raft *raft)
{
	uint64_t spread = random_below(&raft->random, (uint64_t)raft->promise_ms + 1);
	raft->election_deadline = raft->now + patience(raft) + (msec)spread + (raft->yielding ? election_cost(raft) : 0);
}

/* After a crash the voters take turns, so that they do not split the vote. A turn grows with the leader's promise, and so with the
 * round trip. */
static msec turn_ms(const struct raft *raft)
{
	msec turn = (raft->promise_asked - raft->heartbeat_ms) * 2 / 3;
	return turn > TURN_MIN_MS ? turn : TURN_MIN_MS;
}

static uint32_t voters_before(const struct raft *raft)
{
	const struct raft_configuration *configuration = latest(raft);
	uint32_t count = 0;
	for (uint32_t i = 0; i < configuration->count && configuration->members[i].id != raft->id; i++)
		count += configuration->members[i].voter && configuration->members[i].id != raft->leader;
	return count;
}

/* The leader may be alive and serving reads, so the promise to it is kept. The pre-vote succeeds only if a majority has also failed to
 * reach the leader, and has not heard it since. */
void election_unreachable(struct raft *raft, uint64_t peer)
{
	if (raft->role != RAFT_FOLLOWER || peer != raft->leader || raft->leader_gone)
		return;
	raft->leader_gone = true;
	raft->patient = false;
	msec first = (raft->promised_until > raft->now ? raft->promised_until : raft->now) + PROMISE_SKEW_MS;
	raft->election_deadline = msec_earlier(raft->election_deadline, first + voters_before(raft) * turn_ms(raft));
}

static void count_vote(const struct raft *raft, enum vote *votes, uint64_t voter, enum vote vote)
{
	const struct raft_configuration *configuration = latest(raft);
	const struct raft_member *member = configuration_find(configuration, voter);
	/* Each member counts once, however often it answers; learners and others do not. */
	if (member != NULL && member->voter)
		votes[member - configuration->members] = vote;
}

static uint32_t votes_that_are(const struct raft *raft, const enum vote *votes, enum vote vote)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < latest(raft)->count; i++)
		count += votes[i] == vote;
	return count;
}

static void request_votes(struct raft *raft, bool pre)
{
	const struct raft_configuration *configuration = latest(raft);
	for (uint32_t i = 0; i < configuration->count; i++) {
		if (!configuration->members[i].voter || configuration->members[i].id == raft->id)
			continue;
		struct raft_message *message = raft_send(raft, RAFT_VOTE_REQUEST, configuration->members[i].id);
		message->vote_request = (struct raft_vote_request){
			.pre = pre,
			.transfer = !pre && raft->transfer_campaign,
			.for_term = pre ? raft->term + 1 : raft->term,
			.last_index = raft->log.last_index,
			.last_term = log_terms_last_term(&raft->log),
		};
	}
}

static void lead(struct raft *raft)
{
	assert(vote_is_durable(raft) && raft->voted_for == raft->id);
	assert(raft->leader == 0);
	if (raft->role != RAFT_CANDIDATE)
		set_role(raft, RAFT_CANDIDATE);
	set_role(raft, RAFT_LEADER);
	raft->counting = raft->yielding = false;
	raft->answers_due = raft->now + raft->election_ms + msec_earlier(raft->now - raft->asked_at, ROUND_TRIP_MAX_MS);
	set_leader(raft, raft->id);
	raft->effects.became_leader = true;
	replication_lead(raft);
}

/* Is the vote, or the pre-vote, decided? */
static void count_up(struct raft *raft, bool pre)
{
	const enum vote *votes = pre ? raft->pre_votes : raft->votes;
	uint32_t quorum = configuration_quorum(latest(raft));
	uint32_t voters = configuration_voters(latest(raft));
	if (votes_that_are(raft, votes, VOTE_GRANTED) >= quorum) {
		if (pre)
			election_campaign(raft, false);
		else
			lead(raft);
	} else if (votes_that_are(raft, votes, VOTE_REFUSED) > voters - quorum && (pre || raft->role == RAFT_CANDIDATE)) {
		follow(raft, 0);
	}
}

/* Asks first whether it would be elected, so that one that cannot be does not disturb others with its terms (§9.6). */
static void pre_vote(struct raft *raft)
{
	if (raft->term == RAFT_TERM_MAX)
		return;
	set_role(raft, RAFT_PRE_CANDIDATE);
	raft->counts.pre_votes++;
	memset(raft->pre_votes, 0, sizeof raft->pre_votes);
	count_vote(raft, raft->pre_votes, raft->id, VOTE_GRANTED);
	request_votes(raft, true);
	count_up(raft, true);
}

void election_campaign(struct raft *raft, bool transfer)
{
	raft->counts.elections++;
	raft->patient = raft->yielding = false;
	set_role(raft, RAFT_CANDIDATE);
	set_leader(raft, 0);
	enter_term(raft, raft->term + 1);
	vote_for(raft, raft->id);
	memset(raft->votes, 0, sizeof raft->votes);
	raft->transfer_campaign = transfer;
	raft->requests_wait = true;
	election_timer(raft);
}

void election_timeout(struct raft *raft)
{
	set_leader(raft, 0);
	raft->patient = false;
	raft->yielding = raft->yielding && raft->saving;
	election_timer(raft);
	/* The others may not have noticed the crash yet: ask again after their turns. */
	if (raft->leader_gone && latest(raft)->count > 0 && raft->now < raft->leader_heard + raft->promise_ms)
		raft->election_deadline = msec_earlier(raft->election_deadline,
		                                       raft->now + configuration_voters(latest(raft)) * turn_ms(raft));
	if (raft->reception.installing || raft->saving)
		return;
	if (configurations_may_lead(&raft->configurations, raft->id))
		pre_vote(raft);
	else
		raft->election_deadline = MSEC_NEVER; /* no voter: it can only wait to be heard from */
}

/* Term and vote are on disk: what waited for that may be said. */
void election_durable(struct raft *raft)
{
	if (raft->grant_waits != 0) {
		struct raft_message *message = raft_send(raft, RAFT_VOTE_RESPONSE, raft->grant_waits);
		message->vote_response = (struct raft_vote_response){.granted = true, .for_term = raft->term};
		raft->grant_waits = 0;
		raft->granted_at = raft->now;
		election_timer(raft);
	}
	if (raft->role == RAFT_CANDIDATE && raft->requests_wait) {
		raft->requests_wait = false;
		raft->counting = true;
		raft->asked_at = raft->now;
		election_timer(raft);
		count_vote(raft, raft->votes, raft->id, VOTE_GRANTED);
		request_votes(raft, false);
		count_up(raft, false);
	}
}

void election_vote_response(struct raft *raft, const struct raft_message *message)
{
	const struct raft_vote_response *response = &message->vote_response;
	bool wanted = response->pre ? raft->role == RAFT_PRE_CANDIDATE : raft->counting;
	uint64_t for_term = response->pre ? raft->term + 1 : raft->term;
	if (!wanted || response->for_term != for_term) {
		raft->counts.stale++;
		return;
	}
	if (!response->pre && !response->granted) { /* a refusal waits for no disk */
		raft->round_trip = msec_earlier(raft->now - raft->asked_at, ROUND_TRIP_MAX_MS);
		if (raft->yielding)
			election_timer(raft);
	}
	count_vote(raft, response->pre ? raft->pre_votes : raft->votes, message->from, response->granted ? VOTE_GRANTED : VOTE_REFUSED);
	count_up(raft, response->pre);
}

/* --- voters -------------------------------------------------------------------------------------------------------- */

/* A leader was heard so lately that nobody has a reason to campaign: also what the leader's lease rests on (§6.4.1, §4.2.3). */
static bool leader_is_recent(const struct raft *raft)
{
	msec until = raft->leader_gone ? raft->promised_until : raft->leader_heard + patience(raft);
	return raft->role == RAFT_LEADER || raft->now < until;
}

static bool log_is_up_to_date(const struct raft *raft, const struct raft_vote_request *request)
{
	uint64_t last_term = log_terms_last_term(&raft->log);
	return request->last_term > last_term ||
	       (request->last_term == last_term && request->last_index >= raft->log.last_index);
}

/* Its vote is being saved, or went to another member a moment ago: that election may still succeed. */
static bool is_voting(const struct raft *raft, uint64_t asker)
{
	bool for_another = raft->voted_for != 0 && raft->voted_for != raft->id && raft->voted_for != asker;
	return raft->saving || (for_another && raft->granted_at != 0 && raft->now < raft->granted_at + raft->promise_ms);
}

/* Of two candidates of one term, the one with the better log, or else the higher id, tries again first. */
static void meet_rival(struct raft *raft, const struct raft_message *message)
{
	const struct raft_vote_request *request = &message->vote_request;
	bool level = request->last_term == log_terms_last_term(&raft->log) && request->last_index == raft->log.last_index;
	bool better = level ? message->from > raft->id : log_is_up_to_date(raft, request);
	if (raft->voted_for != raft->id || raft->leader != 0 || !better)
		return;
	raft->yielding = true;
	if (raft->role == RAFT_PRE_CANDIDATE)
		follow(raft, 0);
	else
		election_timer(raft);
}

static void answer_vote(struct raft *raft, const struct raft_message *message, bool granted)
{
	struct raft_message *answer = raft_send(raft, RAFT_VOTE_RESPONSE, message->from);
	answer->vote_response = (struct raft_vote_response){
		.pre = message->vote_request.pre,
		.granted = granted,
		.for_term = message->vote_request.for_term,
	};
}

void election_vote_request(struct raft *raft, const struct raft_message *message)
{
	const struct raft_vote_request *request = &message->vote_request;
	bool wanted = (request->transfer && !request->pre) || !leader_is_recent(raft);
	if (request->pre) {
		bool would_win = request->for_term > raft->term && log_is_up_to_date(raft, request);
		answer_vote(raft, message, wanted && would_win && !is_voting(raft, message->from));
		return;
	}
	if (message->term < raft->term) {
		answer_vote(raft, message, false);
		return;
	}
	if (!wanted)
		return;
	if (message->term > raft->term) {
		enter_term(raft, message->term);
		follow(raft, 0);
	}
	if ((raft->voted_for != 0 && raft->voted_for != message->from) || !log_is_up_to_date(raft, request)) {
		meet_rival(raft, message);
		answer_vote(raft, message, false);
		return;
	}
	if (raft->role == RAFT_PRE_CANDIDATE) /* it has learned of the term while the candidate was saving its vote */
		follow(raft, 0);
	assert(raft->role == RAFT_FOLLOWER);
	vote_for(raft, message->from);
	raft->patient = false;
	raft->yielding = true;
	raft->grant_waits = message->from;
	if (vote_is_durable(raft))
		election_durable(raft);
}

/* --- transfer of leadership (§3.10) -------------------------------------------------------------------------------- */

void election_timeout_now(struct raft *raft, const struct raft_message *message)
{
	if (raft->role != RAFT_FOLLOWER || raft->leader != message->from || raft->reception.installing ||
	    !configurations_may_lead(&raft->configurations, raft->id) || raft->term == RAFT_TERM_MAX) {
		raft->counts.stale++;
		return;
	}
	election_campaign(raft, true);
}

static uint64_t best_voter(const struct raft *raft)
{
	const struct progress *best = NULL;
	for (size_t i = 0; i < raft->peer_count; i++) {
		const struct progress *peer = &raft->peers[i];
		if (!configuration_is_voter(latest(raft), peer->id))
			continue;
		/* In an idle cluster a dead voter has the whole log too. */
		if (best == NULL || peer->match > best->match || (peer->match == best->match && peer->heard_at > best->heard_at))
			best = peer;
	}
	return best != NULL ? best->id : 0;
}

int transfer_begin(struct raft *raft, uint64_t peer)
{
	if (raft->role != RAFT_LEADER)
		return ERR_NOT_LEADER;
	if (raft->transferee != 0)
		return ERR_BUSY;
	if (peer == 0)
		peer = best_voter(raft);
	if (peer == raft->id)
		return ERR_INVALID;
	if (!configuration_is_voter(latest(raft), peer))
		return ERR_NOT_FOUND;
	raft->transferee = peer;
	raft->transfer_deadline = raft->now + raft->election_ms + election_cost(raft);
	find_peer(raft, peer)->asked_to_lead = false;
	return 0;
}

void transfer_tick(struct raft *raft)
{
	if (raft->transferee == 0)
		return;
	struct progress *peer = find_peer(raft, raft->transferee);
	if (peer == NULL || raft->now >= raft->transfer_deadline) {
		raft->transferee = 0;
	} else if (peer->match == raft->log.last_index && !peer->asked_to_lead) {
		peer->asked_to_lead = true;
		raft->lease_forfeited = true;
		raft_send(raft, RAFT_TIMEOUT_NOW, peer->id);
	}
}
