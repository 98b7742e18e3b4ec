#include "node/api/forward.h"

#include "base/memory.h"
#include "node/api/parked.h"
#include "wire/frame.h"
#include "wire/request.h"

#include <assert.h>
#include <inttypes.h>

#define TAKEN_AT_ONCE 256    /* of what has waited for a leader, in one turn */
#define REACH_MS 5000        /* a member that a request is for is reached within, or it is refused */
#define KNOCK_MS 500         /* between attempts to reach it */
#define PIECE_MS 10000       /* between two pieces of a member's responses */
#define ANSWER_MARGIN_MS 100 /* so long before this node gives up, whoever has the request is to answer */

/* A write whose handler is running while committed entries are not applied yet. */
struct tentative {
	const struct request *request;
	bool refused;
};

struct forwarding {
	struct parking parking;
	uint32_t next_stream;
	/* As they were when all was looked at last. */
	uint64_t leader;
	uint64_t term;
	bool serves;
	msec sure_until;
	bool changed;     /* one of these has differed since */
	bool again;       /* not all could be looked at */
	uint64_t awaited; /* the lowest index that a parked request waits for; 0: none */
	size_t held;      /* parked writes that wait for room in the log */
	struct tentative *tentative;
	struct arena arena;
};

struct forwarding *forwarding_create(void)
{
	struct forwarding *forwarding = mem_zero(sizeof *forwarding);
	forwarding->parking.next = MSEC_NEVER;
	forwarding->next_stream = 1;
	return forwarding;
}

void forwarding_destroy(struct forwarding *forwarding)
{
	if (forwarding == NULL)
		return;
	parked_clear(&forwarding->parking);
	arena_finish(&forwarding->arena);
	mem_free(forwarding);
}

/* Much is refused by what the state machine has, without the log being asked: a leader that others may have left behind refuses nothing,
 * and renews no lease. It serves a request only if no other member can have been elected when the request arrived. When round trips
 * are slow, the request waits until a quorum answers a later heartbeat. */
static bool serves_arrival(const struct node *node, msec arrived)
{
	return node->leader && node->ready && raft_transferee(node->raft) == 0 && arrived < raft_sure_until(node->raft);
}

bool forward_serves(const struct node *node)
{
	return serves_arrival(node, node->host->clock.now(node->context));
}

bool forward_reaches(const struct node *node, uint64_t member)
{
	return contact_is_connected(node, member);
}

static bool is_peer(uint64_t connection)
{
	return (connection & NODE_PEER_CONNECTION) != 0;
}

static bool has_changed(const struct node *node)
{
	const struct forwarding *forwarding = node->api->forwarding;
	if (forwarding->changed)
		return true;
	if (!forwarding->serves && forwarding->parking.count > 0 &&
	    raft_sure_until(node->raft) != forwarding->sure_until)
		return true;
	return node_leader(node) != forwarding->leader || node_leader_term(node) != forwarding->term ||
	       forward_serves(node) != forwarding->serves;
}

/* Contact with the leader, or the leader's with a quorum, can be lost and regained between two looks. A request that is left waiting
 * in that gap needs another look, although nothing seems to have changed. */
static void remember_change(struct node *node)
{
	node->api->forwarding->changed = has_changed(node);
}

static void wait_for_leader(struct node *node, struct parked *parked)
{
	remember_change(node);
	parked_waits(&node->api->forwarding->parking, parked, node->host->clock.now(node->context));
}

static uint32_t new_stream(struct forwarding *forwarding)
{
	uint32_t stream;
	do {
		stream = forwarding->next_stream++;
	} while (stream == 0 || parked_find(&forwarding->parking, stream) != NULL);
	return stream;
}

/* NULL: too many requests are parked, and this one has been refused. */
static struct parked *park(const struct request *request)
{
	struct node *node = request->node;
	struct forwarding *forwarding = node->api->forwarding;
	struct error error = {0};
	uint32_t stream = new_stream(forwarding);
	struct parked *parked = parked_add(&forwarding->parking, stream, request->connection, request->stream,
	                                   request->message, request->payload, node->host->clock.now(node->context),
	                                   &error);
	if (parked == NULL) {
		node->counts.busy++;
		request_refuse(request, error.code, "%s", error.text);
		return NULL;
	}
	request_wait(request, WAIT_FORWARDED, stream, 0, 0);
	return parked;
}

/* --- serving as the leader ----------------------------------------------------------------------------------------- */

/* A leader applies an entry later than its followers if its log or its catalog is slow. A client may then have seen on a
 * follower what the leader's handlers do not see yet. So a read waits for the entries that were committed when it
 * arrived. If every write did so, the log would be idle while entries are applied. A write therefore waits only if its
 * handler refuses it, or if it might choose an outdated version of a definition. */

static bool awaits_entry(const struct node *node, const struct parked *parked)
{
	return node->leader && parked->awaited > machine_applied_index(node->machine);
}

static void await_entry(struct node *node, struct parked *parked)
{
	struct forwarding *forwarding = node->api->forwarding;
	parked_rests(parked);
	if (forwarding->awaited == 0 || parked->awaited < forwarding->awaited)
		forwarding->awaited = parked->awaited;
}

/* A small write does not wait for room in the log, unless an earlier one of its session does. */
static bool needs_room(const struct request *request)
{
	const struct forwarding *forwarding = request->node->api->forwarding;
	const Clusterd__Wire__Request *message = request->message;
	if (message->session == 0 || request_type_of(message)->kind != REQUEST_WRITE)
		return false;
	const struct parked *parked = forwarding->held > 0 ? forwarding->parking.items : NULL;
	for (; parked != NULL; parked = parked->hh.next) {
		if (parked->held_session == message->session)
			return true;
	}
	return request->payload.size + protobuf_c_message_get_packed_size(&message->base) > BULK_SMALL_MAX;
}

static void hold(const struct request *request, struct parked *parked)
{
	parked->held_session = request->message->session;
	request->node->api->forwarding->held++;
}

static void serve_after(const struct request *request, uint64_t index)
{
	struct parked *parked = park(request);
	if (parked == NULL)
		return;
	if (needs_room(request)) /* or all that wait for this entry would enter the log at once */
		hold(request, parked);
	parked->awaited = index;
	await_entry(request->node, parked);
}

/* Returns false if the handler has refused the request, in which case nothing was sent. */
static bool serve_tentatively(const struct request *request)
{
	struct node *node = request->node;
	struct forwarding *forwarding = node->api->forwarding;
	struct tentative tentative = {.request = request};
	struct tentative *outer = forwarding->tentative;
	uint64_t refusals = node->counts.refused;
	forwarding->tentative = &tentative;
	request_serve(request);
	forwarding->tentative = outer;
	if (tentative.refused)
		node->counts.refused = refusals;
	return !tentative.refused;
}

bool forward_withholds_refusal(struct node *node, uint64_t connection, uint32_t stream, int code)
{
	struct tentative *tentative = node->api->forwarding->tentative;
	if (tentative == NULL || tentative->request->connection != connection || tentative->request->stream != stream)
		return false;
	/* These three describe the node and not the state, and the client tries again. */
	tentative->refused = code != ERR_BUSY && code != ERR_CLOSED && code != ERR_NOT_LEADER;
	return tentative->refused;
}

static void serve_admitted(const struct request *request)
{
	const struct node *node = request->node;
	enum request_kind kind = request_type_of(request->message)->kind;
	uint64_t applied = machine_applied_index(node->machine);
	uint64_t committed = raft_commit_index(node->raft);
	if (applied >= committed || kind == REQUEST_CONTROL)
		request_serve(request);
	else if (kind == REQUEST_READ || replica_last_registration(node) > applied || !serve_tentatively(request))
		serve_after(request, committed);
}

static bool awaits_room(const struct node *node, const struct parked *parked)
{
	return node->leader && parked->held_session != 0 && !backpressure_admits_bulk(node);
}

void forward_serve(const struct request *request)
{
	struct forwarding *forwarding = request->node->api->forwarding;
	struct parked *parked;
	if ((forwarding->held == 0 && backpressure_admits_bulk(request->node)) || !needs_room(request)) {
		serve_admitted(request);
	} else if ((parked = park(request)) != NULL) {
		hold(request, parked);
		forwarding->again |= !awaits_room(request->node, parked);
	}
}

/* --- giving to the leader ------------------------------------------------------------------------------------------ */

/* The leader that it could be given to; 0: there is none, or it is this node. */
static uint64_t other_leader(const struct node *node)
{
	uint64_t leader = node_leader(node);
	return leader != node->id ? leader : 0;
}

/* Whom it is to be given to; 0: nobody, for now. */
static uint64_t destination(const struct node *node, const struct parked *parked)
{
	return parked->target != 0 ? parked->target : other_leader(node);
}

static bool was_given_to(const struct parked *parked, uint64_t leader)
{
	return leader != 0 && parked->member == leader;
}

static void send_cancel(struct node *node, uint64_t member, uint32_t stream)
{
	bulk_cancel(node, member, BULK_REQUESTS, stream);
	bulk_send(node, member, &(struct bulk_frame){.type = FRAME_FORWARD_CANCEL, .stream = stream});
}

static void cancel_at(struct node *node, const struct parked *parked)
{
	if (parked->member != 0 && !parked->refused && forward_reaches(node, parked->member))
		send_cancel(node, parked->member, (uint32_t)parked->id);
}

/* What the other one may take; 0: as long as it likes. Who watches is answered when its time is out, too, and goes on from what that says:
 * were this node's time out as soon, the answer would always come too late. */
static uint32_t time_left(const struct node *node, const struct parked *parked)
{
	if (parked->deadline == MSEC_NEVER)
		return 0;
	msec left = parked->deadline - node->host->clock.now(node->context);
	left -= left > 2 * ANSWER_MARGIN_MS ? ANSWER_MARGIN_MS : left / 2;
	return left > 0 ? (uint32_t)left : 1;
}

static void give(struct node *node, struct parked *parked, const Clusterd__Wire__Request *message, struct slice payload)
{
	uint64_t leader = destination(node, parked);
	Clusterd__Wire__Request head = *message;
	if (!request_understood(node, message, leader)) {
		wait_for_leader(node, parked);
		return;
	}
	head.timeout_ms = time_left(node, parked);
	if (parked->member != leader)
		cancel_at(node, parked);
	parked->member = leader;
	parked->doubtful = parked->doubtful || (parked->first != 0 && !parked->refused);
	parked->first = parked->first != 0 ? parked->first : leader;
	parked->refused = false;
	parked_rests(parked);
	node->counts.forwarded++;
	bulk_send(node, leader, &(struct bulk_frame){FRAME_FORWARD, (uint32_t)parked->id, head.sequence != 0 ? head.session : 0,
	                                                &head.base, &payload, payload.size != 0});
}

/* The request, which can be read: this node has packed it. */
static const Clusterd__Wire__Request *unpack(struct node *node, const struct parked *parked, struct slice *ret_payload)
{
	struct error error = {0};
	const Clusterd__Wire__Request *message = parked_read(parked, &node->api->forwarding->arena, ret_payload,
	                                                     &error);
	assert(message != NULL);
	/* What one leader has done another must not do once more. */
	if (message->body_case == CLUSTERD__WIRE__REQUEST__BODY_TRANSFER && message->transfer->from == 0)
		message->transfer->from = parked->first;
	/* Who watches is told nothing twice. */
	if (message->body_case == CLUSTERD__WIRE__REQUEST__BODY_WATCH && message->watch->after < parked->grown)
		message->watch->after = parked->grown;
	return message;
}

static void give_again(struct node *node, struct parked *parked)
{
	struct slice payload;
	give(node, parked, unpack(node, parked, &payload), payload);
	arena_reset(&node->api->forwarding->arena);
}

/* Out of the parking, and no more waiting; released by the caller. */
static void take_out(struct node *node, struct parked *parked)
{
	struct waiter waiter;
	waiters_take(node->waiters, WAIT_FORWARDED, parked->id, 0, &waiter);
	node->api->forwarding->held -= parked->held_session != 0;
	parked_take(&node->api->forwarding->parking, parked);
}

static void refuse(struct node *node, struct parked *parked, int code, const char *text)
{
	take_out(node, parked);
	respond_error(node, parked->connection, parked->stream, code, slice_of(text));
	parked_destroy(parked);
}

static void carry_out(struct node *node, struct parked *parked)
{
	struct request request = {.node = node, .connection = parked->connection, .stream = parked->stream};
	take_out(node, parked);
	cancel_at(node, parked);
	request.message = unpack(node, parked, &request.payload);
	if (parked->awaited != 0)
		request_serve(&request);
	else if (parked->held_session != 0)
		serve_admitted(&request);
	else
		forward_serve(&request);
	arena_reset(&node->api->forwarding->arena);
	parked_destroy(parked);
}

/* It waits until its member is reached; to send anything to it is to try. */
static void knock(struct node *node, struct parked *parked)
{
	struct parking *parking = &node->api->forwarding->parking;
	msec now = node->host->clock.now(node->context);
	if (parked->until == MSEC_NEVER) {
		parked->until = msec_earlier(parked->deadline, now + REACH_MS);
		parking->next = msec_earlier(parking->next, parked->until);
	}
	send_cancel(node, parked->target, 0);
	parked_again(parking, parked, now + KNOCK_MS);
}

static void look_at_direct(struct node *node, struct parked *parked)
{
	if (parked->member == parked->target)
		parked_rests(parked);
	else if (forward_reaches(node, parked->target))
		give_again(node, parked);
	else
		knock(node, parked);
}

/* What can be done with one of them. */
static void look_at(struct node *node, struct parked *parked)
{
	uint64_t leader = other_leader(node);
	if (parked->target != 0)
		look_at_direct(node, parked);
	else if (awaits_entry(node, parked))
		await_entry(node, parked);
	else if (awaits_room(node, parked))
		parked_rests(parked);
	else if (serves_arrival(node, parked->arrived))
		carry_out(node, parked);
	else if (is_peer(parked->connection) && !node->leader)
		refuse(node, parked, ERR_NOT_LEADER,
		       "this node is not the leader"); /* it goes on from there, not from here */
	else if (was_given_to(parked, leader) && !parked->refused)
		parked_rests(parked);
	else if (leader != 0 && !was_given_to(parked, leader) && forward_reaches(node, leader))
		give_again(node, parked);
	else
		wait_for_leader(node, parked);
}

static void look_at_all(struct node *node)
{
	struct forwarding *forwarding = node->api->forwarding;
	struct parked *parked;
	struct parked *next;
	uint32_t taken = 0;
	forwarding->again = false;
	forwarding->awaited = 0;
	HASH_ITER (hh, forwarding->parking.items, parked, next) {
		/* Those for members stay: to look at them costs nothing, and they would be looked at again without end. */
		if (parked->target == 0 && !awaits_entry(node, parked) && !awaits_room(node, parked) &&
		    ++taken > TAKEN_AT_ONCE && forwarding->serves) {
			forwarding->again = true;
			return;
		}
		look_at(node, parked);
	}
}

void forward_look(struct node *node)
{
	struct forwarding *forwarding = node->api->forwarding;
	if (!has_changed(node))
		return;
	uint64_t term = node_leader_term(node);
	/* Who leads in another term may take what it did not in the last one. */
	for (struct parked *parked = forwarding->parking.items; parked != NULL; parked = parked->hh.next) {
		if (parked->refused && term != forwarding->term)
			parked->member = 0;
	}
	forwarding->changed = false;
	forwarding->leader = node_leader(node);
	forwarding->term = term;
	forwarding->serves = forward_serves(node);
	forwarding->sure_until = raft_sure_until(node->raft);
	look_at_all(node);
}

void forward_applied(struct node *node)
{
	uint64_t awaited = node->api->forwarding->awaited;
	bool has_room = node->api->forwarding->held > 0 && node->leader && backpressure_admits_bulk(node);
	if (has_room || (awaited != 0 && awaited <= machine_applied_index(node->machine)))
		look_at_all(node);
}

/* --- taking them --------------------------------------------------------------------------------------------------- */

void forward_request(const struct request *request)
{
	struct node *node = request->node;
	uint64_t leader = other_leader(node);
	if (is_peer(request->connection) && !node->leader) {
		request_refuse(request, ERR_NOT_LEADER, "this node is not the leader");
		return;
	}
	if (request_refused_for_leader(request, leader))
		return;
	struct parked *parked = park(request);
	if (parked == NULL)
		return;
	if (request->message->session != 0 && !is_peer(request->connection))
		session_touch(node, request->message->session, request->connection);
	if (leader != 0 && forward_reaches(node, leader))
		give(node, parked, request->message, request->payload);
	else
		wait_for_leader(node, parked);
}

void forward_to(const struct request *request, uint64_t member)
{
	struct parked *parked = park(request);
	if (parked == NULL)
		return;
	parked->target = member;
	look_at(request->node, parked);
}

bool forward_awaits_deletion(const struct node *node, uint64_t connection)
{
	struct arena arena = {};
	struct slice payload;
	const struct parked *parked = node->api->forwarding->parking.items;
	while (parked != nullptr && (parked->connection != connection ||
	                             parked_read(parked, &arena, &payload, &(struct error){})->body_case !=
	                                     CLUSTERD__WIRE__REQUEST__BODY_DELETE_NAMESPACE))
		parked = parked->hh.next;
	arena_finish(&arena);
	return parked != nullptr;
}

void forward_forget(struct node *node, uint64_t id)
{
	struct parked *parked = parked_find(&node->api->forwarding->parking, id);
	if (parked == NULL)
		return;
	cancel_at(node, parked);
	node->api->forwarding->held -= parked->held_session != 0;
	parked_take(&node->api->forwarding->parking, parked);
	parked_destroy(parked);
}

/* --- time ---------------------------------------------------------------------------------------------------------- */

static void refuse_unreachable(struct node *node, struct parked *parked)
{
	const char *name = cluster_member_name(node, parked->target);
	char *text = mem_format("%s cannot reach %s%sthe target node of this request", node->name, name,
	                        name[0] != '\0' ? ", " : "");
	refuse(node, parked, ERR_TIMEOUT, text);
	mem_free(text);
}

/* The host fetches files. While responses arrive over a slow link, asking again would only repeat their bytes. */
static void extend_deadline(const struct node *node, struct parked *parked)
{
	msec last = parked->connection == NODE_HOST_CONNECTION ? bulk_last_piece(node, parked->member, BULK_RESPONSES) : 0;
	if (parked->target != 0 && last > parked->arrived && last + PIECE_MS > parked->deadline)
		parked->deadline = last + PIECE_MS;
}

static void expire(struct node *node, msec now)
{
	struct parking *parking = &node->api->forwarding->parking;
	struct parked *parked;
	struct parked *next;
	HASH_ITER (hh, parking->items, parked, next) {
		extend_deadline(node, parked);
		if (parked->until <= now && parked->target != 0)
			refuse_unreachable(node, parked);
		else if (parked->until <= now)
			refuse(node, parked, ERR_NOT_LEADER,
			       "no leader accepted the request in time: the cluster has none, or this node cannot "
			       "reach it");
		else if (parked->deadline <= now) {
			cancel_at(node, parked);
			refuse(node, parked, ERR_TIMEOUT,
			       parked->target != 0 ? "timed out waiting for a response from the target node"
			                           : "timed out waiting for a response from the leader");
		} else if (parked->target != 0 && parked->again <= now) {
			knock(node, parked);
		}
	}
	parking_looked(parking, now);
}

void forward_turn(struct node *node)
{
	msec now = node->host->clock.now(node->context);
	forward_look(node);
	if (node->api->forwarding->again)
		look_at_all(node);
	if (node->api->forwarding->parking.next <= now)
		expire(node, now);
}

msec forward_deadline(const struct node *node)
{
	return node->api->forwarding->again || has_changed(node) ? node->host->clock.now(node->context)
	                                                         : node->api->forwarding->parking.next;
}

/* --- other nodes --------------------------------------------------------------------------------------------------- */

void forward_peer_down(struct node *node, uint64_t member)
{
	struct forwarding *forwarding = node->api->forwarding;
	for (struct parked *parked = forwarding->parking.items; parked != NULL; parked = parked->hh.next) {
		if (parked->member != member)
			continue;
		parked->member = 0; /* it or its answer may be lost */
		if (parked->target != 0)
			parked_again(&forwarding->parking, parked, node->host->clock.now(node->context));
		else
			wait_for_leader(node, parked);
	}
	node_connection_closed(node, NODE_PEER_CONNECTION | member);
}

/* What the member knew of this node's requests is gone. */
static void give_all_again(struct node *node, uint64_t member)
{
	struct parking *parking = &node->api->forwarding->parking;
	if (!forward_reaches(node, member))
		return; /* they are given when it is reached */
	send_cancel(node, member, 0);
	for (struct parked *parked = parking->items; parked != NULL; parked = parked->hh.next) {
		if (parked->member != member)
			continue;
		parked->member = 0;
		parked->refused = false;
		if (member == destination(node, parked))
			give_again(node, parked);
		else
			wait_for_leader(node, parked);
	}
}

/* Each side has its own connection to the other, and only that: what was asked before over one may have been answered over the other,
 * and be lost. So both begin anew. */
void forward_peer_up(struct node *node, uint64_t member)
{
	Clusterd__Wire__Response lost = CLUSTERD__WIRE__RESPONSE__INIT;
	forward_peer_down(node, member);
	send_cancel(node, member, 0);
	node_respond_to_member(node, member, 0, &lost, SLICE(""));
	if (member == other_leader(node)) {
		look_at_all(node);
		return;
	}
	remember_change(node);
	struct parked *next;
	struct parked *parked;
	HASH_ITER (hh, node->api->forwarding->parking.items, parked, next) {
		if (parked->target == member)
			look_at(node, parked);
	}
}

static bool is_refusal(const Clusterd__Wire__Response *response)
{
	const Clusterd__Wire__Error *error = response->error;
	return error != NULL && (error->code == ERR_NOT_LEADER || error->code == ERR_CLOSED);
}

/* Who has sent a change once takes it for not carried out when its session has expired. */
static bool may_be_done(struct node *node, const struct parked *parked)
{
	struct slice payload;
	bool changes = parked->doubtful && unpack(node, parked, &payload)->sequence != 0;
	arena_reset(&node->api->forwarding->arena);
	return changes;
}

/* What it was given twice for, because its connection broke, may be answered twice: from what was under way then, and anew. */
static bool is_news(struct parked *parked, const Clusterd__Wire__Grown *grown)
{
	if (grown->seq <= parked->grown)
		return false;
	parked->grown = grown->seq;
	return true;
}

static void forwarded(struct node *node, uint64_t member, uint32_t stream, const Clusterd__Wire__Response *response,
                      struct slice payload)
{
	struct parked *parked = parked_find(&node->api->forwarding->parking, stream);
	if (parked == NULL || parked->member != member)
		return; /* nobody waits for it any more, or another has been asked since */
	if (is_refusal(response) && parked->target == 0) {
		parked->refused = true;
		look_at(node, parked);
		return;
	}
	if (response->more) {
		if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_GROWN && !is_news(parked, response->grown))
			return;
		node_respond(node, parked->connection, parked->stream, response, payload);
		return;
	}
	if (response->error != NULL && response->error->code == ERR_EXPIRED && may_be_done(node, parked)) {
		refuse(node, parked, ERR_TIMEOUT,
		       "the session expired before a response arrived; the request may have been executed");
		return;
	}
	take_out(node, parked);
	node_respond(node, parked->connection, parked->stream, response, payload);
	parked_destroy(parked);
}

void forward_message(struct node *node, uint64_t member, int frame_type, uint32_t stream,
                     const ProtobufCMessage *message, struct slice payload)
{
	uint64_t connection = NODE_PEER_CONNECTION | member;
	if (frame_type == FRAME_FORWARD_CANCEL && stream != 0)
		bulk_cancel(node, member, BULK_RESPONSES, stream);
	if (frame_type == FRAME_FORWARD)
		node_request(node, connection, stream, (const Clusterd__Wire__Request *)message, payload);
	else if (frame_type == FRAME_FORWARDED && stream == 0)
		give_all_again(node, member);
	else if (frame_type == FRAME_FORWARDED)
		forwarded(node, member, stream, (const Clusterd__Wire__Response *)message, payload);
	else if (stream == 0)
		requests_dropped(node, connection);
	else
		node_request_cancelled(node, connection, stream);
}
