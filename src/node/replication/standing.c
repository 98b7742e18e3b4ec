#include "node/replication/internal.h"

#include "base/memory.h"
#include "wire/frame.h"

#include <inttypes.h>
#include <string.h>

/* What the other members were promised: a node that begins a new life with less than it had said to be durable has an old copy of its
 * directory, and would vote, and count towards what is committed, as if it had never said so. Raft has no cure for that. So each message
 * says with what its sender began; members compare that with what they have heard of its former lives since they began themselves, and
 * from one that lacks some of it they take nothing any more. */

/* One start of a member. Two starts from the same disk image differ only in `process`. */
struct start {
	uint64_t generation, process, born_term, born_index;
};

struct standing {
	uint64_t member;
	struct start accepted, refused; /* the latest of each */
	uint64_t term;                  /* of its durable vote, or durable entries */
	uint64_t index;                 /* up to here its log was durable and as the leader's of that term */
	UT_hash_handle hh;
};

static struct standing *standing_of(struct node *node, uint64_t member)
{
	struct standing *standing;
	HASH_FIND(hh, node->replica->standings, &member, sizeof member, standing);
	if (standing != NULL)
		return standing;
	standing = mem_zero(sizeof *standing);
	standing->member = member;
	HASH_ADD(hh, node->replica->standings, member, sizeof standing->member, standing);
	return standing;
}

void standing_sign(const struct node *node, Clusterd__Wire__RaftMessage *packed)
{
	packed->generation = node->generation;
	packed->process = node->replica->process;
	packed->born_term = node->replica->born_term;
	packed->born_index = node->replica->born_index;
}

/* In a term an entry that is durable and the leader's is never cut, and what cuts it later has a higher term, durable before. */
static bool lacks(const Clusterd__Wire__RaftMessage *packed, const struct standing *standing)
{
	return packed->born_term < standing->term ||
	       (packed->born_term == standing->term && packed->born_index < standing->index);
}

bool standing_allows(struct node *node, uint64_t member, const Clusterd__Wire__RaftMessage *packed)
{
	struct standing *standing = standing_of(node, member);
	const struct start start = {packed->generation, packed->process, packed->born_term, packed->born_index};
	if (start.generation < standing->accepted.generation)
		return false;
	if (memcmp(&start, &standing->accepted, sizeof start) == 0 || !lacks(packed, standing)) {
		standing->accepted = start;
		return true;
	}
	/* The accepted process stays so, because it may still run, and has stored more since its own start. */
	node->counts.set_back += memcmp(&start, &standing->refused, sizeof start) != 0;
	standing->refused = start;
	node->host->peers.send(node->context, member, FRAME_SET_BACK, 0, NULL, NULL, 0);
	return false;
}

static void raise(struct standing *standing, uint64_t term, uint64_t index)
{
	if (term > standing->term)
		standing->index = 0;
	if (term < standing->term)
		return;
	standing->term = term;
	standing->index = index > standing->index ? index : standing->index;
}

void standing_heard(struct node *node, const struct raft_message *message, uint64_t durable)
{
	struct standing *standing = standing_of(node, message->from);
	if (message->kind == RAFT_VOTE_RESPONSE && message->vote_response.granted && !message->vote_response.pre)
		raise(standing, message->vote_response.for_term, 0);
	else if (message->kind == RAFT_APPEND_RESPONSE && !message->append_response.rejected)
		raise(standing, message->term, durable);
	else if (message->kind == RAFT_APPEND_REQUEST && durable != 0)
		raise(standing, message->term, durable);
}

void standing_told(struct node *node, uint64_t member, struct slice reason)
{
	struct error error = {0};
	error_set(&error, ERR_CONFLICT,
	          "member %" PRIx64 " has seen newer state from this node than its data directory contains, so the "
	                            "directory is an old copy; remove it and restart the node to join as a new member",
	          member);
	if (reason.size != 0) /* cluster/refusals.c */
		error_set(&error, ERR_EXISTS, "%.*s", SLICE_ARGS(reason));
	node_on_refused(node, &error);
}

void standings_destroy(struct node *node)
{
	struct standing *standing;
	struct standing *next;
	HASH_ITER (hh, node->replica->standings, standing, next) {
		HASH_DELETE(hh, node->replica->standings, standing);
		mem_free(standing);
	}
}
