#include "node/api/forward.h"
#include "node/api/handlers.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "coordinator/state/jobs/jobs.h"
#include "node/jobs/jobs.h"

#include <inttypes.h>

/* Requests about the cluster itself. Those that change the replicated group are the leader's to carry out; each may be asked again when its
 * answer was lost: what is as it was to be has succeeded. */

#define SILENCE_MIN_MS 1000 /* a voter that is silent for less may only be busy, or reconnecting */

static bool find(const struct request *request, const char *who, struct gossip_member *ret_member)
{
	if (cluster_find(request->node, who, ret_member))
		return true;
	request_refuse(request, ERR_NOT_FOUND, "there is no member %s", who);
	return false;
}

/* false: it was answered, since it is so already, or since something goes against it. */
static bool begin_change(const struct request *request, enum raft_change_kind kind, uint64_t id, const char *name)
{
	struct node *node = request->node;
	struct raft_event event = {.kind = RAFT_CHANGE, .change = {kind, id}};
	int code = replica_step(node, &event);
	switch (code) {
	case 0:
		return true;
	case ERR_EXISTS:
		respond_text(request, SLICE(""));
		break;
	case ERR_NOT_FOUND:
		if (kind == RAFT_REMOVE)
			respond_text(request, SLICE(""));
		else
			request_refuse(request, code, "%s is not in the Raft configuration", name);
		break;
	case ERR_LIMIT:
		request_refuse(request, code, "the Raft configuration is full (limit %d servers, %d voters)",
		               RAFT_MEMBERS_MAX, RAFT_VOTERS_MAX);
		break;
	case ERR_INVALID:
		request_refuse(request, code, "%s is the last voter; the cluster cannot run without it", name);
		break;
	case ERR_NOT_LEADER:
		request_refuse(request, code, "this node is no longer the leader");
		break;
	default:
		request_refuse(request, code,
		               "cannot change membership now: another change is in progress, too few voters are "
		               "reachable, or %s has not caught up yet",
		               name);
		break;
	}
	return false;
}

/* Answered when the new configuration is committed. */
static void change(const struct request *request, enum raft_change_kind kind, uint64_t id, const char *name)
{
	if (begin_change(request, kind, id, name))
		request_wait(request, WAIT_CONFIGURATION, raft_configuration(request->node->raft)->index, 0, 0);
}

/* A node that was started anew with an empty directory has the name of the one that it was: that is the one to remove, or was. */
static bool find_gone(const struct node *node, const char *name, struct gossip_member *ret_member)
{
	struct gossip_member member;
	bool found = false;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (strcmp(member.name, name) != 0 || gossip_is_live(&member) ||
		    (found && !cluster_is_seated(node, member.id)))
			continue;
		*ret_member = member;
		found = true;
	}
	return found;
}

/* The seat of one that gossip has forgotten, by the name that is written down, or by its id; 0: there is none. */
static uint64_t find_forgotten(const struct node *node, const char *who)
{
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	struct gossip_member member;
	long long wanted = 0;
	json_integer(slice_of(who), 1, GOSSIP_ID_MAX, &wanted);
	for (uint32_t i = 0; i < configuration->count; i++) {
		uint64_t id = configuration->members[i].id;
		const struct node_use *use = machine_node(node->machine, id);
		if ((id == (uint64_t)wanted || (use != NULL && strcmp(use->name, who) == 0)) &&
		    !gossip_find(node->gossip, id, &member))
			return id;
	}
	return 0;
}

static bool names_failed_node(const struct node *node, const char *name)
{
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (!use->alive && strcmp(use->name, name) == 0)
			return true;
	}
	return false;
}

/* Whom gossip does not know, and who has no seat: of that one there is only what is written down, and that goes, or will. */
static void forget(const struct request *request, const char *who)
{
	struct node *node = request->node;
	uint64_t before = raft_last_index(node->raft);
	bool known = false;
	bool goes = placing_end_awaiting(node, who);
	long long wanted = 0;
	json_integer(slice_of(who), 1, GOSSIP_ID_MAX, &wanted);
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (use->id != (uint64_t)wanted && strcmp(use->name, who) != 0)
			continue;
		if (use->alive && names_failed_node(node, who)) /* It has replaced the one that is meant. */
			continue;
		known = true;
		roster_remove(node, use->id);
	}
	if (goes || raft_last_index(node->raft) > before)
		request_wait(request, WAIT_CONFIGURATION, raft_last_index(node->raft), 0, 0);
	else if (known)
		respond_text(request, SLICE(""));
	else
		request_refuse(request, ERR_NOT_FOUND, "there is no member %s", who);
}

/* It loses its seat, if it has one, and then its row. */
static void remove_failed(const struct request *request, uint64_t id, const char *name)
{
	struct node *node = request->node;
	uint64_t before = raft_last_index(node->raft);
	if (cluster_is_seated(node, id) && !begin_change(request, RAFT_REMOVE, id, name))
		return;
	roster_remove(node, id);
	if (raft_last_index(node->raft) > before)
		request_wait(request, WAIT_CONFIGURATION, raft_last_index(node->raft), 0, 0);
	else
		respond_text(request, SLICE(""));
}

void request_remove(const struct request *request)
{
	const char *who = request->message->remove->member;
	struct gossip_member member;
	uint64_t forgotten = find_forgotten(request->node, who);
	if (forgotten != 0) {
		remove_failed(request, forgotten, who);
		return;
	}
	if (!find_gone(request->node, who, &member) && !cluster_find(request->node, who, &member)) {
		forget(request, who);
		return;
	}
	if (gossip_is_live(&member)) {
		request_refuse(
			request, ERR_CONFLICT,
			"cannot remove %s because it is alive; run `clusterctl member leave` on that node instead",
			member.name);
		return;
	}
	remove_failed(request, member.id, member.name);
}

/* First there is one voter more, so that none is missed meanwhile; then the other loses its vote (roster.c), and that is the answer. */
static void replace(const struct request *request, const struct gossip_member *member,
                    const struct gossip_member *other)
{
	struct node *node = request->node;
	bool votes = cluster_has_vote(node, member->id);
	if (other->self)
		request_refuse(request, ERR_CONFLICT, "%s is the leader; run `clusterctl leader transfer` first",
		               other->name);
	else if (votes && cluster_voters(node).count <= machine_settings(node->machine)->voters)
		request_refuse(request, ERR_EXISTS, "%s and %s are both voters already", member->name, other->name);
	else if (roster_displaced(node) != 0 && roster_displaced(node) != other->id)
		request_refuse(request, ERR_BUSY, "another membership change is in progress; try again later");
	else if (votes || begin_change(request, RAFT_PROMOTE, member->id, member->name)) {
		roster_displace(node, other->id);
		request_wait(request, WAIT_DISPLACED, other->id, 0, 0);
	}
}

/* One voter more than are wanted would lose its vote, or take another's, with the next change (roster.c). */
void request_promote(const struct request *request)
{
	const struct node *node = request->node;
	const Clusterd__Wire__Promote *body = request->message->promote;
	uint32_t wanted = machine_settings(node->machine)->voters;
	struct gossip_member member;
	struct gossip_member other = {.id = 0};
	if (!find(request, body->member, &member) ||
	    (body->instead_of[0] != '\0' && !find(request, body->instead_of, &other)))
		return;
	if (cluster_has_vote(node, other.id))
		replace(request, &member, &other);
	else if (cluster_is_learner(node, member.id) && cluster_voters(node).count >= wanted)
		request_refuse(request, ERR_LIMIT,
		               "the cluster already has the configured number of voters (%u); name the voter that %s "
		               "replaces with --instead-of NAME, or run `clusterctl setting set voters N` to have it "
		               "promoted automatically",
		               wanted, member.name);
	else
		change(request, RAFT_PROMOTE, member.id, member.name);
}

/* The leader accepts no writes during a transfer, and clients repeat one that times out. So a transfer does not begin unless
 * its target can take over, and is refused permanently once the target has been silent for long. False: it was refused. */
static bool can_take_over(const struct request *request, const struct gossip_member *member)
{
	struct node *node = request->node;
	struct raft_progress progress;
	if (!cluster_has_vote(node, member->id) || !raft_progress(node->raft, member->id, &progress))
		return true; /* Raft chooses the target, or refuses this one */
	bool connected = contact_has(node, member->id);
	msec silence = node->host->clock.now(node->context) - progress.heard_at;
	if (silence >= SILENCE_MIN_MS && (!connected || silence >= replica_election_timeout(node)))
		request_refuse(request, ERR_CONFLICT,
		               "%s has not responded to the leader for %" PRId64
		               " s and cannot take over; check that it is "
		               "running and reachable, or name another voter",
		               member->name, (int64_t)silence / 1000);
	else if (!connected || progress.state == RAFT_SNAPSHOT)
		request_refuse(request, ERR_BUSY, "%s cannot take over yet, because it %s; try again later",
		               member->name, connected ? "is receiving a snapshot" : "is not connected to the leader");
	else
		return true;
	return false;
}

void request_transfer(const struct request *request)
{
	struct node *node = request->node;
	struct gossip_member member = {.id = 0};
	const char *who = request->message->transfer->member;
	if (who[0] != '\0' && !find(request, who, &member))
		return;
	/* Another leads than was asked: it has been handed over, and the answer got lost. */
	bool done = who[0] == '\0' && request->message->transfer->from != 0 &&
	            request->message->transfer->from != node->id;
	if (done || member.id == node->id) {
		respond_text(request, SLICE(""));
		return;
	}
	if (!can_take_over(request, &member))
		return;
	int code = replica_step(node, &(struct raft_event){.kind = RAFT_TRANSFER, .peer = member.id});
	if (code == 0) {
		node->api->handing_over = true;
		node->api->successor = member.id;
		request_wait(request, WAIT_LEADER, 0, 0, 0);
	} else if (code == ERR_NOT_FOUND) {
		request_refuse(request, code,
		               who[0] != '\0' ? "%s is not a voter and cannot become the leader"
		                              : "no voter other than %s can become the leader",
		               who[0] != '\0' ? who : node->name);
	} else {
		request_refuse(request, code, "cannot transfer leadership now; try again later");
	}
}

/* Asked of the node that is to leave, and answered when it goes. */
void request_leave(const struct request *request)
{
	struct error error = {0};
	if (!leaving_allowed(request->node, &error)) {
		request_refuse(request, error.code, "%s", error.text);
		return;
	}
	if (leaving_announced(request->node)) {
		respond_text(request, SLICE(""));
		return;
	}
	request_wait(request, WAIT_LEFT, 0, 0, 0);
	leaving_begin(request->node, request->message->timeout_ms);
}

/* A client that has missed the answer to its Leave tries to open the store again, but nobody would get the writes. */
bool request_resumes_store_too_late(const struct request *request)
{
	const Clusterd__Wire__CallService *call = request->message->call_service;
	if (!leaving_announced(request->node) || strcmp(call->service, "store") != 0 ||
	    strcmp(call->method, "resume") != 0)
		return false;
	request_refuse(request, ERR_CONFLICT, "%s has left the cluster", request->node->name);
	return true;
}

void request_hand_over_files(const struct request *request)
{
	struct file_handover handover = {0};
	if (leaving_allowed(request->node, &handover.failure))
		handover = leaving_hand_over_files(request->node, request->message->hand_over_files->begin != 0);
	if (handover.failure.code != 0) {
		request_refuse(request, handover.failure.code, "%s", handover.failure.text);
		return;
	}
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	json_write_uint(&json, "files", handover.files);
	json_write_uint(&json, "copied", handover.copied);
	json_write_bool(&json, "done", handover.done);
	json_end_object(&json);
	respond_text(request, buffer_slice(&text));
	buffer_finish(&text);
}

/* An agent knows of no seats and drains. Who is there it can say also when nobody leads. */
bool request_members_forwarded(const struct request *request)
{
	if (!request->node->agent || request->message->members->follow || node_leader(request->node) == 0)
		return false;
	forward_request(request);
	return true;
}

void request_members(const struct request *request)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Text text = CLUSTERD__WIRE__TEXT__INIT;
	struct node *node = request->node;
	if (!request->message->members->backups) {
		request_follow(request, true, request->message->members->seen);
		return;
	}
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_TEXT;
	response.text = &text;
	buffer_clear(&node->scratch);
	cluster_print_backups(node, &node->scratch);
	node_respond(node, request->connection, request->stream, &response, buffer_slice(&node->scratch));
}
