#include "node/cluster/internal.h"

#include "base/memory.h"
#include "coordinator/state/cluster/former_nodes.h"
#include "coordinator/state/jobs/jobs.h"
#include "workflow/types/quantity.h"

#include <inttypes.h>

/* The leader's part in membership: gossip is soft state, which enters replicated tables as commands of the leader only (INVARIANTS, 36),
 * and who is written down and never heard of has failed. The replicated group follows it, one change at a time (Raft dissertation §4.1):
 * servers that join get the log as learners, learners that have caught up become voters while there are fewer than the setting `voters`, a
 * voter that stays away is replaced when there is somebody to take its seat, and who has left or was forgotten goes. A leader without room,
 * or whose disk hangs, lets another one lead. */

#define RETRY_MS 100        /* after a change that could not be begun now */
#define AWAY_MS 10000       /* a voter that has failed so long loses its seat to a learner */
#define BETTER_MS 1000      /* between two attempts to let another one lead that holds up nobody */
#define NOTED_AT_ONCE 64    /* rows in one turn */
#define JUDGE_MS 60000      /* from one look at rows of which gossip knows nothing to the next */

/* What the leader has proposed of a member. */
struct noted {
	uint64_t id;
	uint64_t generation;
	uint64_t version;
	const char *state;
	bool removed; /* by an operator */
	bool has_resources;
	UT_hash_handle hh;
};

/* --- rows ---------------------------------------------------------------------------------------------------------- */

/* Suspicion is no state of a row: it comes and goes. */
static const char *row_state(const struct gossip_member *member)
{
	if (gossip_is_live(member))
		return "alive";
	return member->state == GOSSIP_LEFT ? "left" : "failed";
}

static struct noted *noted_find(const struct node *node, uint64_t id)
{
	struct noted *noted;
	HASH_FIND(hh, node->cluster->autopilot.noted, &id, sizeof id, noted);
	return noted;
}

static void propose_row(struct node *node, const struct gossip_member *member, const char *state)
{
	Log__Entry command = ENTRY_NODE();
	struct buffer tags = BUFFER_EMPTY;
	struct slice role = SLICE("");
	struct slice datacenter = SLICE("");
	struct slice ports = SLICE("");
	uint16_t port_low = 0;
	uint16_t port_high = 0;
	gossip_value(member, GOSSIP_KEY_ROLE, &role);
	gossip_value(member, GOSSIP_KEY_DATACENTER, &datacenter);
	gossip_value(member, GOSSIP_KEY_PORTS, &ports);
	quantity_ports(ports, &port_low, &port_high);
	cluster_print_tags(&tags, member);
	command.node->id = member->id;
	command.node->name = bytes_of(member->name);
	command.node->role = to_bytes(role);
	command.node->address = bytes_of(member->address);
	command.node->datacenter = to_bytes(datacenter);
	command.node->state = bytes_of(state);
	command.node->tags = to_bytes(buffer_slice(&tags));
	command.node->generation = member->generation;
	command.node->cpu = (uint32_t)cluster_number(member, GOSSIP_KEY_CPU, UINT32_MAX);
	command.node->memory = cluster_number(member, GOSSIP_KEY_MEMORY, UINT64_C(1) << 52);
	command.node->port_low = port_low;
	command.node->port_high = port_high;
	node_propose(node, &command, true);
	buffer_finish(&tags);
}

/* They follow the row, which must exist. Most nodes have never had any, and need no command. */
static void propose_resources(struct node *node, const struct gossip_member *member, struct noted *noted)
{
	const struct node_use *use = machine_node(node->machine, member->id);
	Log__Entry command = ENTRY_JOB_CONTROL(.action = JOB_ACTION_SET_RESOURCES, .node = member->id);
	struct slice resources = SLICE("");
	gossip_value(member, KEY_RESOURCES, &resources);
	command.job_control->text = to_bytes(resources);
	bool had_resources = noted->has_resources || (use != NULL && use->resources != NULL);
	noted->has_resources = resources.size != 0;
	if (had_resources || noted->has_resources)
		node_propose(node, &command, true);
}

static bool note(struct node *node, const struct gossip_member *member)
{
	const char *state = row_state(member);
	struct noted *noted = noted_find(node, member->id);
	if (noted == NULL && !gossip_is_live(member) && machine_node(node->machine, member->id) == NULL)
		return false; /* its row was deleted */
	if (noted != NULL && noted->generation == member->generation && noted->version == member->version &&
	    noted->state == state)
		return false;
	uint64_t successor = refusals_successor(node, member);
	if (successor != 0 && gossip_is_live(member)) {
		refusals_dismiss(node, member, successor);
		node->cluster->autopilot.roster_at = node->host->clock.now(node->context) + RETRY_MS; /* the message can be lost */
		return false;
	}
	if (successor != 0 && machine_node(node->machine, member->id) == NULL)
		return false;
	if (noted == NULL) {
		noted = mem_zero(sizeof *noted);
		noted->id = member->id;
		HASH_ADD(hh, node->cluster->autopilot.noted, id, sizeof noted->id, noted);
	}
	noted->generation = member->generation;
	noted->version = member->version;
	noted->state = state;
	noted->removed = noted->removed && !gossip_is_live(member);
	propose_row(node, member, state);
	propose_resources(node, member, noted);
	return true;
}

/* true: all rows are as gossip says. */
static bool note_members(struct node *node)
{
	struct gossip_member member;
	size_t count = 0;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (note(node, &member) && ++count == NOTED_AT_ONCE)
			return false;
	}
	return true;
}

static void fail(struct node *node, const struct catalog_node *row)
{
	Log__Entry command = ENTRY_NODE();
	command.node->id = row->id;
	command.node->name = to_bytes(row->name);
	command.node->role = to_bytes(row->role);
	command.node->address = to_bytes(row->address);
	command.node->datacenter = to_bytes(row->datacenter);
	command.node->state = BYTES("failed");
	command.node->tags = to_bytes(row->tags);
	command.node->generation = row->generation;
	command.node->cpu = row->cpu;
	command.node->memory = row->memory;
	command.node->port_low = row->port_low;
	command.node->port_high = row->port_high;
	node_propose(node, &command, true);
}

static void propose_gone(struct node *node, uint64_t id)
{
	Log__Entry command = ENTRY_NODE();
	command.node->id = id;
	command.node->state = BYTES(NODE_GONE);
	node_propose(node, &command, true);
}

bool roster_forget(struct node *node, uint64_t id)
{
	const struct node_use *use = machine_node(node->machine, id);
	if (use == NULL || use->alive || !TAILQ_EMPTY(&use->allocations) || cluster_is_seated(node, id))
		return false;
	propose_gone(node, id);
	return true;
}

struct removal {
	struct node *node;
	uint64_t id;
};

static void fail_removed(void *context, const struct catalog_node *row)
{
	const struct removal *removal = context;
	if (row->id == removal->id && slice_is(row->state, "alive"))
		fail(removal->node, row);
}

void roster_remove(struct node *node, uint64_t id)
{
	struct noted *noted = noted_find(node, id);
	if (noted != NULL)
		noted->removed = true;
	/* After a restart of all nodes its row may still say that it is alive, and such a row cannot be deleted. */
	catalog_nodes(node->catalog, fail_removed, &(struct removal){node, id});
	/* Its row stays while it has tasks, but it gives up its name at once (former_nodes.h). */
	if (!roster_forget(node, id))
		propose_gone(node, id);
}

bool roster_is_removed(const struct node *node, uint64_t id)
{
	const struct noted *noted = noted_find(node, id);
	const struct node_use *use = machine_node(node->machine, id);
	if (noted != NULL && noted->removed)
		return true;
	/* The catalog also knows of a removal by an earlier leader, or of a member that gossip has never heard of. */
	return use != NULL && !use->alive && machine_node_is_former(node->machine, id) &&
	       machine_node_successor(node->machine, id, use->name) == 0;
}

/* A node that has failed is a problem, so its row stays until it is removed or another node has its name. */
static bool is_missed(const struct node *node, const struct catalog_node *row)
{
	return !slice_is(row->name, NODE_OF_BACKUP) &&
	       !cluster_has_successor(node, machine_node(node->machine, row->id));
}

/* Who is written down as alive, and was gone before all who knew it were started anew, has failed. What people have said of a failed node
 * (a drain) is kept for it, unless it has left for good. */
static void judge_unknown(void *context, const struct catalog_node *row)
{
	struct node *node = context;
	struct gossip_member member;
	if (roster_is_removed(node, row->id))
		roster_forget(node, row->id);
	if (gossip_find(node->gossip, row->id, &member))
		return;
	if (slice_is(row->state, "alive"))
		fail(node, row);
	else if (slice_is(row->state, "left") || (row->eligible && row->drain.size == 0 && !is_missed(node, row)))
		roster_forget(node, row->id);
}

/* --- the group ----------------------------------------------------------------------------------------------------- */

struct standing {
	const struct raft_member *seat;
	struct gossip_member member;
	bool known;
	bool live;
	bool away;  /* failed for some time, left, forgotten or replaced: its seat may go to another */
	bool leaving;
	bool ready; /* a learner that has caught up, and stays */
	struct slice datacenter;
	uint32_t votes; /* that its data centre has, as far as they are not away */
};

/* All that have a seat. */
struct standings {
	struct standing all[RAFT_MEMBERS_MAX];
	uint32_t count;
};

/* After a restart of all nodes the others are not known yet: nobody loses a seat before there was time to hear of them. */
static bool may_judge(const struct node *node, msec now)
{
	return now - node->cluster->autopilot.leader_since >= AWAY_MS;
}

/* Gossip may take seconds to learn that somebody is back whose vote the leader counts on already. */
static bool still_votes(const struct node *node, const struct raft_member *seat, msec now)
{
	struct raft_progress progress;
	return seat->voter && raft_progress(node->raft, seat->id, &progress) && now - progress.heard_at < AWAY_MS;
}

static bool is_away(const struct node *node, const struct standing *standing, msec now)
{
	if (standing->live)
		return false;
	bool missed = !standing->known || standing->member.state == GOSSIP_LEFT || now - standing->member.since >= AWAY_MS;
	if (missed && may_judge(node, now) && !still_votes(node, standing->seat, now))
		return true;
	return standing->known && standing->seat->voter && cluster_is_replaced(node, &standing->member);
}

static struct standing standing_of(const struct node *node, const struct raft_member *seat, msec now)
{
	struct standing standing = {.seat = seat};
	struct raft_progress progress;
	standing.known = gossip_find(node->gossip, seat->id, &standing.member);
	standing.live = standing.known && gossip_is_live(&standing.member) &&
	                !(seat->voter && cluster_is_replaced(node, &standing.member));
	standing.away = is_away(node, &standing, now);
	standing.leaving = standing.live && cluster_is_leaving(&standing.member);
	standing.ready = !seat->voter && standing.live && !standing.leaving && raft_progress(node->raft, seat->id, &progress) &&
	                 progress.keeps_up && now - progress.heard_at < NODE_ELECTION_MIN_MS &&
	                 refusals_successor(node, &standing.member) == 0;
	standing.datacenter = SLICE("");
	if (standing.known)
		gossip_value(&standing.member, GOSSIP_KEY_DATACENTER, &standing.datacenter);
	return standing;
}

static void look_at_all(const struct node *node, msec now, struct standings *ret_standings)
{
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	struct standing *all = ret_standings->all;
	ret_standings->count = configuration->count;
	for (uint32_t i = 0; i < configuration->count; i++)
		all[i] = standing_of(node, &configuration->members[i], now);
	for (uint32_t i = 0; i < configuration->count; i++) {
		for (uint32_t j = 0; j < configuration->count; j++)
			all[i].votes += all[j].seat->voter && !all[j].away && slice_equal(all[i].datacenter, all[j].datacenter);
	}
}

/* Whether a vote should go from one to the other: when a data centre is lost, as many votes as can be are to be left. */
static bool is_lopsided(const struct standing *from, const struct standing *to)
{
	return from != NULL && to != NULL && from->votes >= to->votes + 2;
}

static bool change(struct node *node, enum raft_change_kind kind, uint64_t member)
{
	struct raft_event event = {.kind = RAFT_CHANGE, .change = {kind, member}};
	return replica_step(node, &event) == 0;
}

/* Who has left, and a learner of whom nobody has heard for long, or whose place another may need: one that comes back gets a new one. */
static bool is_vacant(const struct node *node, const struct standing *standing)
{
	if (standing->known && standing->member.state == GOSSIP_LEFT)
		return true;
	return !standing->seat->voter && standing->away &&
	       (!standing->known || raft_configuration(node->raft)->count == RAFT_MEMBERS_MAX);
}

static bool newcomer(const struct node *node, uint64_t *ret_id)
{
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	struct gossip_member member;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		bool seated = false;
		for (uint32_t i = 0; i < configuration->count; i++)
			seated = seated || configuration->members[i].id == member.id;
		if (!seated && gossip_is_live(&member) && cluster_is_server(&member) && !member.self &&
		    versions_suffice(node, &member) && refusals_successor(node, &member) == 0) {
			*ret_id = member.id;
			return configuration->count < RAFT_MEMBERS_MAX;
		}
	}
	return false;
}

/* Who must go, whoever may come; false: nobody. */
static bool next_farewell(const struct node *node, const struct standings *standings, struct raft_change *ret_change)
{
	for (uint32_t i = 0; i < standings->count; i++) {
		const struct standing *standing = &standings->all[i];
		uint64_t id = standing->seat->id;
		bool vacant = id != node->id && is_vacant(node, standing);
		if (!vacant && (id == node->id || !standing->seat->voter || !standing->leaving || !cluster_spares_one(node)))
			continue;
		*ret_change = (struct raft_change){vacant ? RAFT_REMOVE : RAFT_DEMOTE, id};
		return true;
	}
	return false;
}

/* Decides how the candidate gets its vote while the voters are odd in number. Beside an absent voter it would raise the quorum, and
 * gossip calls a stopped server alive for seconds. So every voter must have answered this leader since the candidate caught up. A voter
 * that stays silent loses its vote first. Returns false if the leader must wait. */
static bool next_for_candidate(const struct node *node, const struct standings *standings, msec now,
                               struct raft_change *ret_change)
{
	const struct autopilot *autopilot = &node->cluster->autopilot;
	bool all_answer = true;
	for (const struct standing *voter = standings->all; voter < standings->all + standings->count; voter++) {
		struct raft_progress progress;
		if (!voter->seat->voter || !raft_progress(node->raft, voter->seat->id, &progress))
			continue; /* The leader has no progress of itself. */
		if (!still_votes(node, voter->seat, now)) {
			*ret_change = (struct raft_change){RAFT_DEMOTE, voter->seat->id};
			return true;
		}
		all_answer = all_answer && voter->live && progress.heard_at > autopilot->candidate_since &&
		             now - progress.heard_at < NODE_ELECTION_MIN_MS;
	}
	if (all_answer)
		*ret_change = (struct raft_change){RAFT_PROMOTE, autopilot->candidate};
	return all_answer;
}

static void note_candidate(struct autopilot *autopilot, uint64_t learner, msec now)
{
	if (learner != autopilot->candidate)
		autopilot->candidate_since = now;
	autopilot->candidate = learner;
}

/* Finds the next change between voters and learners. Returns false if there is none. */
static bool next_vote(struct node *node, const struct standings *standings, msec now, struct raft_change *ret_change)
{
	uint32_t wanted = machine_settings(node->machine)->voters;
	uint32_t voters = 0;
	uint32_t missing = 0;
	uint32_t gone = 0;
	const struct standing *ready = NULL; /* of the data centre with the fewest votes */
	const struct standing *spare = NULL; /* of the one with the most */
	const struct standing *away = NULL;
	for (uint32_t i = 0; i < standings->count; i++) {
		const struct standing *standing = &standings->all[i];
		bool other = standing->seat->voter && standing->seat->id != node->id;
		voters += standing->seat->voter;
		missing += other && !standing->live;
		gone += other && standing->away;
		if (standing->ready && (ready == NULL || standing->votes < ready->votes))
			ready = standing;
		if (other && standing->away)
			away = standing;
		if (other && (spare == NULL || standing->votes >= spare->votes))
			spare = standing;
	}
	bool odd = voters % 2 == 1;
	bool uneven = voters == wanted && missing == 0 && is_lopsided(spare, ready);
	bool has_vacancy = ready != NULL && voters < RAFT_VOTERS_MAX && (voters < wanted || uneven);
	note_candidate(&node->cluster->autopilot, has_vacancy ? ready->seat->id : 0, now);
	/* The quorum falls by one without one vote of an even number, or without two of an odd number. */
	if (away != NULL && (!odd || gone >= 2 || ready != NULL || voters > wanted))
		*ret_change = (struct raft_change){RAFT_DEMOTE, away->seat->id};
	else if (has_vacancy && odd)
		return next_for_candidate(node, standings, now, ret_change);
	else if (has_vacancy)
		*ret_change = (struct raft_change){RAFT_PROMOTE, ready->seat->id};
	else if (spare != NULL && missing == 0 && (voters > wanted || uneven))
		*ret_change = (struct raft_change){RAFT_DEMOTE, spare->seat->id};
	else
		return false;
	return true;
}

/* What should change next; false: nothing. */
static bool next_change(struct node *node, msec now, struct raft_change *ret_change)
{
	struct standings standings;
	if (cluster_has_vote(node, node->cluster->autopilot.displaced)) {
		*ret_change = (struct raft_change){RAFT_DEMOTE, node->cluster->autopilot.displaced};
		return true;
	}
	look_at_all(node, now, &standings);
	if (next_farewell(node, &standings, ret_change))
		return true;
	if (newcomer(node, &ret_change->member)) {
		ret_change->kind = RAFT_ADD_LEARNER;
		return true;
	}
	return next_vote(node, &standings, now, ret_change);
}

/* Whether something is to be looked at again though nothing new is heard: a seat that will be lost, a learner that catches up. */
static bool unsettled(const struct node *node, msec now)
{
	struct standings standings;
	const struct standing *learner = NULL; /* of the data centre with the fewest votes */
	const struct standing *voter = NULL;   /* of the one with the most */
	uint32_t voters = 0;
	uint32_t absent = 0;
	bool full = false; /* and a seat will be free */
	look_at_all(node, now, &standings);
	for (uint32_t i = 0; i < standings.count; i++) {
		const struct standing *standing = &standings.all[i];
		voters += standing->seat->voter;
		absent += standing->seat->voter && !standing->live;
		full = full || (!standing->seat->voter && !standing->live && standings.count == RAFT_MEMBERS_MAX);
		if (standing->seat->voter && (voter == NULL || standing->votes > voter->votes))
			voter = standing;
		if (!standing->seat->voter && standing->live && (learner == NULL || standing->votes < learner->votes))
			learner = standing;
	}
	bool wants = voters < machine_settings(node->machine)->voters || absent > 0 || is_lopsided(voter, learner);
	return full || (learner != NULL && wants) || absent > voters % 2;
}

uint64_t roster_displaced(const struct node *node)
{
	return node->cluster->autopilot.displaced;
}

void roster_displace(struct node *node, uint64_t voter)
{
	node->cluster->autopilot.displaced = voter;
	roster_changed(node);
}

/* Who has asked for it is answered when it is committed. */
static void tell_displaced(struct node *node)
{
	struct autopilot *autopilot = &node->cluster->autopilot;
	if (cluster_has_vote(node, autopilot->displaced) || raft_configuration(node->raft)->index > machine_applied_index(node->machine))
		return;
	node_on_voter_replaced(node, autopilot->displaced);
	autopilot->displaced = 0;
}

/* --- who leads ----------------------------------------------------------------------------------------------------- */

uint64_t roster_successor(const struct node *node, bool with_room)
{
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	uint64_t successor = 0;
	uint64_t most = 0;
	for (uint32_t i = 0; i < configuration->count; i++) {
		const struct raft_member *seat = &configuration->members[i];
		struct raft_progress progress;
		struct gossip_member member;
		if (!seat->voter || !raft_progress(node->raft, seat->id, &progress) || progress.state != RAFT_REPLICATE ||
		    !gossip_find(node->gossip, seat->id, &member) || !gossip_is_live(&member))
			continue;
		if (cluster_is_leaving(&member) || (with_room && !cluster_has_room(&member)) || progress.match < most)
			continue;
		successor = seat->id;
		most = progress.match;
	}
	return successor;
}

/* A leader without room, or that does not apply what others have, holds up everybody: another one is to lead (INVARIANTS, 28). */
static bool holds_up_all(const struct node *node)
{
	bool stands = standstill_time(node) > 0 && raft_commit_index(node->raft) > machine_applied_index(node->machine);
	return (node->refusal != NULL || stands) && !node->cluster->leave.leaving && !node->draining;
}

static void look_for_better(struct node *node, msec now)
{
	if (now < node->cluster->autopilot.better_at)
		return;
	node->cluster->autopilot.better_at = now + BETTER_MS;
	uint64_t other = raft_transferee(node->raft) == 0 ? roster_successor(node, true) : 0;
	if (other != 0)
		replica_step(node, &(struct raft_event){.kind = RAFT_TRANSFER, .peer = other});
}

/* --- when ---------------------------------------------------------------------------------------------------------- */

void roster_turn(struct node *node, msec now)
{
	struct autopilot *autopilot = &node->cluster->autopilot;
	struct raft_change wish;
	if (holds_up_all(node))
		look_for_better(node, now);
	if (!node->ready || (!autopilot->roster_changed && now < autopilot->roster_at))
		return;
	autopilot->roster_changed = false;
	if (now >= autopilot->judge_at && catalog_committing(node->catalog))
		autopilot->judge_at = now + RETRY_MS;
	if (now >= autopilot->judge_at)
		autopilot->judge_at = now + (catalog_nodes(node->catalog, judge_unknown, node) == 0 ? JUDGE_MS : RETRY_MS);
	autopilot->roster_at = autopilot->judge_at;
	if (autopilot->displaced != 0)
		tell_displaced(node);
	if (!note_members(node) || unsettled(node, now) || autopilot->displaced != 0)
		autopilot->roster_at = now + RETRY_MS;
	versions_raise(node);
	if (raft_transferee(node->raft) != 0 || !next_change(node, now, &wish))
		return;
	change(node, wish.kind, wish.member); /* what cannot be now is tried again */
	autopilot->roster_at = now + RETRY_MS;
}

msec roster_deadline(const struct node *node)
{
	const struct autopilot *autopilot = &node->cluster->autopilot;
	msec at = holds_up_all(node) ? msec_earlier(autopilot->roster_at, autopilot->better_at) : autopilot->roster_at;
	return autopilot->roster_changed ? 0 : at;
}

void roster_changed(struct node *node)
{
	node->cluster->autopilot.roster_changed = true;
}

static void forget(struct node *node)
{
	struct noted *noted;
	struct noted *next;
	HASH_ITER(hh, node->cluster->autopilot.noted, noted, next) {
		HASH_DELETE(hh, node->cluster->autopilot.noted, noted);
		mem_free(noted);
	}
}

/* What earlier leaders have written down is not known here: all is said once more. */
void roster_begin_term(struct node *node)
{
	struct autopilot *autopilot = &node->cluster->autopilot;
	forget(node);
	copies_begin_term(node);
	autopilot->leader_since = node->host->clock.now(node->context);
	autopilot->roster_changed = true;
	autopilot->displaced = 0;
	autopilot->candidate = 0;
	autopilot->judge_at = autopilot->leader_since + AWAY_MS;
}

void roster_destroy(struct node *node)
{
	forget(node);
}
