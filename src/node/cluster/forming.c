#include "node/cluster/internal.h"

#include "base/random.h"
#include "wire/frame.h"

#include <stdio.h>

/* Servers that were told to expect one another begin a cluster together, once (INVARIANTS, 34): when `expect` of them are there, the one
 * with the lowest id proposes a cluster of the lowest `expect` ids, and each of these pledges itself to it, durably and for good. All
 * pledges together make the cluster. No server pledges itself to two clusters, so two cannot both be complete.
 *
 * Gossip may hold somebody for alive that has just gone, maybe for good with its disk, and a pledge with it would bind the others for ever:
 * so all are asked first whether they are there. */

#define TURN_MS 100
#define SETTLED_MS 500 /* nobody came or went for so long before something is proposed */
#define WILLING_MS 1000 /* who has said that it is there counts for so long */

static bool waits(const struct node *node)
{
	return node->cluster->bootstrap.expect > 0 && node->identity.cluster_id[0] == '\0' && !node->failed;
}

static bool is_founder(const struct node_identity *identity, uint64_t id)
{
	for (uint32_t i = 0; i < identity->founder_count; i++) {
		if (identity->founders[i] == id)
			return true;
	}
	return false;
}

static void send(struct node *node, uint64_t member, Clusterd__Wire__Form__Step step, const char *cluster_id)
{
	Clusterd__Wire__Form message = CLUSTERD__WIRE__FORM__INIT;
	message.step = step;
	message.cluster_id = (char *)(uintptr_t)cluster_id;
	message.n_founders = node->identity.founder_count;
	message.founders = node->identity.founders;
	node->host->peers.send(node->context, member, FRAME_FORM, 0, &message.base, NULL, 0);
}

/* --- proposing ----------------------------------------------------------------------------------------------------- */

struct present {
	uint64_t lowest[RAFT_VOTERS_MAX]; /* ids of those that wait for as many as this one does, ascending */
	uint32_t count;                   /* of all of them */
	bool pledged;                     /* one of them has made its promise already */
};

static struct present look(const struct node *node)
{
	struct present present = {.count = 0};
	struct gossip_member member;
	struct slice value;
	char expected[12];
	snprintf(expected, sizeof expected, "%u", node->cluster->bootstrap.expect);
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (!gossip_is_live(&member) || !cluster_is_server(&member) || !gossip_value(&member, KEY_EXPECT, &value) ||
		    !slice_is(value, expected))
			continue;
		if (present.count < node->cluster->bootstrap.expect && present.count < RAFT_VOTERS_MAX)
			present.lowest[present.count] = member.id;
		present.count++;
		present.pledged = present.pledged || (gossip_value(&member, KEY_PLEDGE, &value) && value.size != 0);
	}
	return present;
}

static void propose(struct node *node, const struct present *present)
{
	struct bootstrap *bootstrap = &node->cluster->bootstrap;
	struct node_identity *identity = &node->identity;
	struct random random = {bootstrap->forming_seed};
	unsigned long long low = random_next(&random);
	unsigned long long high = random_next(&random);
	snprintf(identity->pledged_id, sizeof identity->pledged_id, "%016llx%016llx", high, low);
	identity->founder_count = bootstrap->expect;
	for (uint32_t i = 0; i < bootstrap->expect; i++)
		identity->founders[i] = present->lowest[i];
	cluster_save_identity(node);
}

/* Of those that are to begin a cluster with this one, which is the first of them. */
static bool all_are_willing(struct node *node, const struct present *present, msec now)
{
	struct bootstrap *bootstrap = &node->cluster->bootstrap;
	bool all = true;
	if (memcmp(bootstrap->asked, present->lowest, bootstrap->expect * sizeof bootstrap->asked[0]) != 0 ||
	    now - bootstrap->asked_at >= WILLING_MS) {
		memcpy(bootstrap->asked, present->lowest, sizeof bootstrap->asked);
		bootstrap->asked_at = now;
		bootstrap->willing = 0;
	}
	for (uint32_t i = 1; i < bootstrap->expect; i++) {
		bool willing = (bootstrap->willing & UINT32_C(1) << i) != 0;
		if (!willing)
			send(node, bootstrap->asked[i], CLUSTERD__WIRE__FORM__STEP__STEP_ASK, "");
		all = all && willing;
	}
	return all;
}

/* The first of the founders that is there collects the pledges; any of them could. */
static bool collects(const struct node *node)
{
	struct gossip_member member;
	for (uint32_t i = 0; i < node->identity.founder_count; i++) {
		if (node->identity.founders[i] == node->id)
			return true;
		if (gossip_find(node->gossip, node->identity.founders[i], &member) && gossip_is_live(&member))
			return false;
	}
	return false;
}

static void collect(struct node *node)
{
	const struct node_identity *identity = &node->identity;
	bool all = true;
	for (uint32_t i = 0; i < identity->founder_count; i++) {
		bool own = identity->founders[i] == node->id;
		bool given = own || (node->cluster->bootstrap.pledges & UINT32_C(1) << i) != 0;
		if (!given)
			send(node, identity->founders[i], CLUSTERD__WIRE__FORM__STEP__STEP_PROPOSE, identity->pledged_id);
		all = all && given;
	}
	if (!all)
		return;
	for (uint32_t i = 0; i < identity->founder_count; i++) {
		if (identity->founders[i] != node->id)
			send(node, identity->founders[i], CLUSTERD__WIRE__FORM__STEP__STEP_FORMED, identity->pledged_id);
	}
	forming_formed(node);
}

void forming_formed(struct node *node)
{
	struct node_identity *identity = &node->identity;
	if (identity->cluster_id[0] != '\0' || node->cluster->saving_identity)
		return;
	memcpy(identity->cluster_id, identity->pledged_id, sizeof identity->cluster_id);
	cluster_save_identity(node);
}

void forming_turn(struct node *node, msec now)
{
	struct bootstrap *bootstrap = &node->cluster->bootstrap;
	if (!waits(node) || now < bootstrap->forming_at || node->cluster->saving_identity)
		return;
	bootstrap->forming_at = now + TURN_MS;
	if (node->identity.pledged_id[0] != '\0') {
		if (collects(node))
			collect(node);
		return;
	}
	struct present present = look(node);
	if (present.count != bootstrap->forming_seen) {
		bootstrap->forming_seen = present.count;
		bootstrap->forming_since = now;
	}
	if (present.count >= 2 * bootstrap->expect) {
		error_set(&node->cluster->problem, ERR_CONFLICT,
		          "refusing to bootstrap: found %u servers with --expect %u, enough to form two clusters; keep "
		          "--expect on %u of them and use only --join on the rest",
		          present.count, bootstrap->expect, bootstrap->expect);
		return;
	}
	if (present.count >= bootstrap->expect && !present.pledged && present.lowest[0] == node->id &&
	    now - bootstrap->forming_since >= SETTLED_MS && all_are_willing(node, &present, now))
		propose(node, &present);
}

msec forming_deadline(const struct node *node)
{
	return waits(node) && !node->cluster->saving_identity ? node->cluster->bootstrap.forming_at : MSEC_NEVER;
}

/* --- answering ----------------------------------------------------------------------------------------------------- */

static bool proposal_can_be(const struct node *node, uint64_t member, const Clusterd__Wire__Form *message)
{
	bool has_self = false;
	bool has_sender = false;
	if (message->n_founders != node->cluster->bootstrap.expect || strlen(message->cluster_id) + 1 != NODE_CLUSTER_ID_SIZE)
		return false;
	for (size_t i = 0; i < message->n_founders; i++) {
		if (i > 0 && message->founders[i] <= message->founders[i - 1])
			return false;
		has_self = has_self || message->founders[i] == node->id;
		has_sender = has_sender || message->founders[i] == member;
	}
	return has_self && has_sender;
}

static void take_proposal(struct node *node, uint64_t member, const Clusterd__Wire__Form *message)
{
	struct node_identity *identity = &node->identity;
	if (node->cluster->saving_identity)
		return; /* it is asked again */
	const char *bound = identity->cluster_id[0] != '\0' ? identity->cluster_id : identity->pledged_id;
	if (bound[0] != '\0') {
		bool same = strcmp(bound, message->cluster_id) == 0;
		send(node, member,
		     same ? CLUSTERD__WIRE__FORM__STEP__STEP_PLEDGED : CLUSTERD__WIRE__FORM__STEP__STEP_REFUSED, bound);
		return;
	}
	if (!waits(node) || !proposal_can_be(node, member, message)) {
		node->counts.messages_refused++;
		send(node, member, CLUSTERD__WIRE__FORM__STEP__STEP_REFUSED, "");
		return;
	}
	memcpy(identity->pledged_id, message->cluster_id, sizeof identity->pledged_id);
	identity->founder_count = (uint32_t)message->n_founders;
	for (size_t i = 0; i < message->n_founders; i++)
		identity->founders[i] = message->founders[i];
	cluster_save_identity(node); /* the pledge is given when it is asked for again, and durable */
}

static void take_willing(struct node *node, uint64_t member)
{
	struct bootstrap *bootstrap = &node->cluster->bootstrap;
	for (uint32_t i = 0; i < bootstrap->expect && i < RAFT_VOTERS_MAX; i++) {
		if (bootstrap->asked[i] == member)
			bootstrap->willing |= UINT32_C(1) << i;
	}
	bootstrap->forming_at = 0;
}

static void take_pledge(struct node *node, uint64_t member, const Clusterd__Wire__Form *message)
{
	for (uint32_t i = 0; i < node->identity.founder_count; i++) {
		if (node->identity.founders[i] == member && strcmp(node->identity.pledged_id, message->cluster_id) == 0)
			node->cluster->bootstrap.pledges |= UINT32_C(1) << i;
	}
	node->cluster->bootstrap.forming_at = 0;
}

static void take_refusal(struct node *node, uint64_t member, const Clusterd__Wire__Form *message)
{
	if (message->cluster_id[0] == '\0')
		return;
	error_set(&node->cluster->problem, ERR_CONFLICT,
	          "node %llu committed to bootstrapping cluster %s, but this node to cluster %s; remove the data "
	          "directory of one of them and restart it",
	          (unsigned long long)member, message->cluster_id, node->identity.pledged_id);
}

void forming_message(struct node *node, uint64_t member, const Clusterd__Wire__Form *message)
{
	switch (message->step) {
	case CLUSTERD__WIRE__FORM__STEP__STEP_PROPOSE:
		take_proposal(node, member, message);
		break;
	case CLUSTERD__WIRE__FORM__STEP__STEP_ASK:
		if (waits(node) && node->identity.pledged_id[0] == '\0')
			send(node, member, CLUSTERD__WIRE__FORM__STEP__STEP_WILLING, "");
		break;
	case CLUSTERD__WIRE__FORM__STEP__STEP_WILLING:
		if (waits(node))
			take_willing(node, member);
		break;
	case CLUSTERD__WIRE__FORM__STEP__STEP_PLEDGED:
		if (waits(node))
			take_pledge(node, member, message);
		break;
	case CLUSTERD__WIRE__FORM__STEP__STEP_REFUSED:
		if (waits(node) && is_founder(&node->identity, member))
			take_refusal(node, member, message);
		break;
	case CLUSTERD__WIRE__FORM__STEP__STEP_FORMED:
		if (waits(node) && is_founder(&node->identity, member) &&
		    strcmp(node->identity.pledged_id, message->cluster_id) == 0)
			forming_formed(node);
		break;
	default:
		node->counts.messages_refused++;
		break;
	}
}
