#include "client/client.h"

#include "base/memory.h"
#include "client/own_allocation.h"
#include "client/routing.h"
#include "wire/message.h"
#include "wire/request_changes.h"

#include <sys/random.h>

#define RETRY_MS 100         /* when the node does not say when to come back */
#define ANSWER_MARGIN_MS 200 /* the node gives up so much earlier, and says why */
#define SESSION_TTL_MOST 60000 /* that is relied on: the setting may be less than when the session was opened */
#define WRITES_BEFORE_SEARCH 16 /* a client that writes less gains nothing from a second connection */

static void send_or_wait(struct clusterd_request *request);
static request_answer session_opened;
static void request_free(struct clusterd_request *request);

/* --- states of a request ------------------------------------------------------------------------------------------- */

static void expect_answers(struct clusterd_client *client)
{
	const struct requests *requests = &client->requests;
	bool awaits = HASH_COUNT(requests->by_stream) > requests->direct_count;
	bool may_move = requests->cluster_count > 0 && client->base.address_count > 1;
	link_expect(client->link, awaits || may_move);
	failover_set_need(&client->failover, may_move ? NEED_CLUSTER : awaits ? NEED_NODE : NEED_NOTHING);
	if (leader_link(requests->leader) != NULL)
		link_expect(leader_link(requests->leader), requests->direct_count > 0);
}

static struct link *link_of(const struct clusterd_request *request)
{
	if (request->old != NULL)
		return request->old->link;
	return request->direct ? leader_link(request->client->requests.leader) : request->client->link;
}

/* Only writes in the client's own session go to the leader: they can be sent again on any connection. */
static bool goes_direct(const struct clusterd_request *request)
{
	const struct requests *requests = &request->client->requests;
	return request->changes && request->in == &requests->own && leader_link(requests->leader) != NULL;
}

/* It is awaited no more on its stream. */
static void leave_stream(struct clusterd_request *request)
{
	if (request->stream == 0)
		return;
	HASH_DELETE(hh, request->client->requests.by_stream, request);
	request->client->requests.direct_count -= request->direct;
	request->direct = false;
	if (request->old != NULL)
		request->old->requests--;
	request->old = NULL;
	request->stream = 0;
}

static void leave_session(struct clusterd_request *request)
{
	if (request->sequence != 0)
		TAILQ_REMOVE(&request->client->requests.sequenced, request, sequenced);
	request->session = request->sequence = 0;
	request->sends = 0;
}

static void set_needs_cluster(struct clusterd_request *request, bool needs)
{
	request->client->requests.cluster_count -= request->needs_cluster;
	request->client->requests.cluster_count += needs;
	request->needs_cluster = needs;
}

static void detach(struct clusterd_request *request)
{
	struct requests *requests = &request->client->requests;
	leave_stream(request);
	leave_session(request);
	set_needs_cluster(request, false);
	TAILQ_REMOVE(request->doomed ? &requests->doomed : &requests->open, request, entry);
	timers_set(&request->client->base.timers, &request->timer, MSEC_NEVER);
	expect_answers(request->client);
}

static void request_free(struct clusterd_request *request)
{
	buffer_finish(&request->body);
	buffer_finish(&request->payload);
	mem_free(request);
}

/* The end. */
static void answer(struct clusterd_request *request, struct clusterd_reply *reply, const struct error *error)
{
	struct clusterd_error public = {0};
	detach(request);
	client_say(&public, error);
	if (request->answer != NULL)
		request->answer(request->context, reply, error);
	else if (request->done != NULL)
		request->done(request->context, error == NULL ? reply : NULL, error != NULL ? &public : NULL);
	request_free(request);
}

/* To be told `why` at the end of the turn. */
static void doom(struct clusterd_request *request)
{
	struct requests *requests = &request->client->requests;
	leave_stream(request);
	timers_set(&request->client->base.timers, &request->timer, MSEC_NEVER);
	TAILQ_REMOVE(&requests->open, request, entry);
	TAILQ_INSERT_TAIL(&requests->doomed, request, entry);
	request->doomed = true;
	expect_answers(request->client);
}

void requests_tell(struct clusterd_client *client)
{
	struct clusterd_request *request;
	while ((request = TAILQ_FIRST(&client->requests.doomed)) != NULL) {
		struct error why = request->why;
		answer(request, NULL, &why);
	}
}

static void set_timer(struct clusterd_request *request, msec at)
{
	timers_set(&request->client->base.timers, &request->timer, msec_earlier(at, request->deadline));
}

static void pause_for(struct clusterd_request *request, msec time)
{
	leave_stream(request);
	expect_answers(request->client);
	request->paused = true;
	set_timer(request, request->client->base.now + time);
}

/* What waits for a session waits for the same as the request that opens it. */
static const struct error *reason_to_wait(const struct clusterd_request *request)
{
	const struct clusterd_request *other;
	if (request->why.code != 0 || !request->changes || request->sequence != 0)
		return &request->why;
	TAILQ_FOREACH(other, &request->client->requests.open, entry)
		if (other->answer == session_opened)
			return &other->why;
	return &request->why;
}

static void give_up(struct clusterd_request *request)
{
	const struct link *link = link_of(request);
	const struct error *failure = link_failure(link);
	const struct error last = *reason_to_wait(request);
	request->why = last;
	if (request->stream != 0)
		link_send(link_of(request), FRAME_CANCEL, request->stream, NULL, SLICE(""));
	if (request->stream == 0 && !link_is_open(link) && failure->code != 0)
		request->why = *failure;
	else if (request->stream != 0 && request->why.code == ERR_BUSY)
		error_set(&request->why, ERR_TIMEOUT, "timed out waiting for %s; the last refusal was: %s", link_address(link), last.text);
	else if (request->stream != 0 || request->why.code == 0)
		error_set(&request->why, ERR_TIMEOUT, "timed out waiting for %s", link_address(link));
	if (request->changes && request->sends != 0)
		request->why.code = ERR_TIMEOUT; /* whatever stands in the way now: it may have been carried out before */
	doom(request);
}

static void time_is_out(void *context)
{
	struct clusterd_request *request = context;
	if (request->client->base.now >= request->deadline) {
		give_up(request);
		return;
	}
	request->paused = false;
	set_timer(request, MSEC_NEVER);
	send_or_wait(request);
}

/* --- sessions ------------------------------------------------------------------------------------------------------ */

void request_session_init(struct request_session *session, struct clusterd_client *client)
{
	*session = (struct request_session){.client = client};
	while (getrandom(session->secret, sizeof session->secret, 0) != (ssize_t)sizeof session->secret) {
		/* So few are always given, but for a signal while the system is not up yet. */
	}
}

static void session_opened(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct clusterd_client *client = context;
	struct requests *requests = &client->requests;
	struct request_session *own = &requests->own;
	struct clusterd_request *request;
	struct clusterd_request *next;
	struct error failure = {0};
	own->asked = false;
	if (error != NULL)
		failure = *error;
	else if (reply->response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_OPENED)
		request_unexpected(&failure);
	if (failure.code == 0) {
		own->id = reply->response->opened->session;
		own->ttl = msec_earlier((msec)reply->response->opened->time_to_live_ms, SESSION_TTL_MOST);
	}
	own->sequence = 0;
	for (request = TAILQ_FIRST(&requests->open); request != NULL; request = next) {
		next = TAILQ_NEXT(request, entry);
		if (request->in != own || !request->changes || request->sequence != 0 || request->paused)
			continue;
		if (failure.code != 0) {
			request->why = failure;
			doom(request);
		} else {
			send_or_wait(request);
		}
	}
}

static void need_session(struct clusterd_client *client)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__OpenSession body = CLUSTERD__WIRE__OPEN_SESSION__INIT;
	if (client->requests.own.asked)
		return;
	client->requests.own.asked = true;
	body.allocation = client_own_allocation();
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_OPEN_SESSION;
	message.open_session = &body;
	request_begin(client, &message, SLICE(""), CLUSTERD_NO_TIMEOUT, session_opened, client);
}

static bool join_session(struct clusterd_request *request)
{
	struct requests *requests = &request->client->requests;
	struct request_session *session = request->in;
	if (request->sequence != 0)
		return true;
	if (session->id == 0) {
		if (session == &requests->own)
			need_session(request->client);
		return false;
	}
	request->session = session->id;
	request->sequence = ++session->sequence;
	TAILQ_INSERT_TAIL(&requests->sequenced, request, sequenced);
	return true;
}

/* Whoever carries it out hears of its session then, which lives for its full time from there: one that is gone sooner was gone before. Half
 * of that time is for clocks that differ. */
static bool may_be_carried_out(const struct clusterd_request *request)
{
	return request->sends != 1 && request->client->base.now - request->first_sent >= request->in->ttl / 2;
}

/* The session is gone. What was certainly not carried out in it is sent in another one. true: it is. */
static bool session_is_gone(struct clusterd_request *request)
{
	struct request_session *session = request->in;
	if (session->doubt != NULL) {
		timers_set(&request->client->base.timers, session->doubt, request->client->base.now);
		return false;
	}
	if (session->id == request->session)
		session->id = 0;
	if (may_be_carried_out(request) || request->begun)
		return false;
	leave_stream(request);
	leave_session(request);
	send_or_wait(request);
	return true;
}

/* --- sending ------------------------------------------------------------------------------------------------------- */

static uint64_t answered_below(const struct clusterd_request *request)
{
	const struct clusterd_request *lowest = TAILQ_FIRST(&request->client->requests.sequenced);
	while (lowest->session != request->session)
		lowest = TAILQ_NEXT(lowest, sequenced);
	return lowest->sequence;
}

/* Numbers come again after some days of many requests; a watch may still have one. */
static uint32_t next_stream(struct requests *requests)
{
	const struct clusterd_request *other;
	do {
		requests->next_stream++;
		HASH_FIND(hh, requests->by_stream, &requests->next_stream, sizeof other->stream, other);
	} while (requests->next_stream == 0 || requests->next_stream >= LEADER_STREAM || other != NULL);
	return requests->next_stream;
}

/* Until when an answer is of use. A session is opened for those that wait for it: the first of them is to hear why there is none. */
static msec useful_until(const struct clusterd_request *request)
{
	const struct clusterd_request *other;
	msec until = request->deadline;
	if (request->answer != session_opened)
		return until;
	TAILQ_FOREACH(other, &request->client->requests.open, entry)
		if (other->changes && other->sequence == 0)
			until = msec_earlier(until, other->deadline);
	return until;
}

static void send_now(struct clusterd_request *request)
{
	struct clusterd_client *client = request->client;
	struct requests *requests = &client->requests;
	struct buffer out = BUFFER_EMPTY;
	Clusterd__Wire__Request head = CLUSTERD__WIRE__REQUEST__INIT;
	msec until = useful_until(request);
	msec left = until == MSEC_NEVER || until <= client->base.now ? 0 : until - client->base.now;
	left -= left > 2 * ANSWER_MARGIN_MS ? ANSWER_MARGIN_MS : left / 2;
	head.timeout_ms = left > INT32_MAX ? INT32_MAX : (uint32_t)left;
	head.session = request->changes ? request->session : request->in->id;
	head.session_secret = (ProtobufCBinaryData){sizeof request->in->secret, request->in->secret};
	head.sequence = request->sequence;
	head.answered_below = request->changes ? answered_below(request) : 0;
	request->stream = next_stream(requests);
	HASH_ADD(hh, requests->by_stream, stream, sizeof request->stream, request);
	request->direct = goes_direct(request);
	requests->direct_count += request->direct;
	request->old = routing_old_link(request);
	if (request->old != NULL)
		request->old->requests++;
	set_needs_cluster(request, request->mobility == MOBILITY_FREE);
	if (request->sends++ == 0)
		request->first_sent = client->base.now;
	/* The fields of two messages of a type, one behind the other, are those of one message. */
	size_t at = frame_reserve(&out);
	message_append(&out, &head.base);
	buffer_append_slice(&out, buffer_slice(&request->body));
	frame_seal(&out, at, FRAME_REQUEST, request->stream, buffer_slice(&request->payload));
	link_send_frame(link_of(request), buffer_slice(&out));
	link_send_frame(link_of(request), buffer_slice(&request->payload));
	buffer_finish(&out);
	expect_answers(client);
}

static void send_or_wait(struct clusterd_request *request)
{
	struct clusterd_client *client = request->client;
	if (request->stream != 0 || request->paused || request->doomed)
		return;
	set_needs_cluster(request, request->mobility == MOBILITY_FREE || request->mobility == MOBILITY_UNTIL_SENT);
	/* A request that cannot be repeated must not go to a connection that closed while the client was idle. */
	bool is_open = link_is_open(client->link) && !(request->once && link_is_hung_up(client->link));
	if (!is_open && !goes_direct(request) && routing_old_link(request) == NULL)
		link_want(client->link);
	else if (request->mobility == MOBILITY_UNTIL_SENT && !client->failover.settled)
		expect_answers(client);
	else if (!request->changes || join_session(request))
		send_now(request);
}

/* --- what the link tells ------------------------------------------------------------------------------------------- */

/* Sends what waits, and moves the writes that are on the wrong connection. They all move together, to keep their order. */
void requests_send_all(void *context)
{
	struct clusterd_client *client = context;
	struct clusterd_request *request;
	TAILQ_FOREACH(request, &client->requests.open, entry) {
		if (request->stream == 0 || request->direct == goes_direct(request))
			continue;
		if (!request->direct)
			link_send(link_of(request), FRAME_CANCEL, request->stream, NULL, SLICE(""));
		leave_stream(request);
	}
	TAILQ_FOREACH(request, &client->requests.open, entry)
		send_or_wait(request);
	expect_answers(client);
}

static void take_direct_frame(void *context, const struct frame *frame)
{
	requests_take_frame(context, frame);
}

static void count_write(struct clusterd_client *client)
{
	static const struct leader_handler handler = {requests_send_all, take_direct_frame, requests_send_all};
	struct requests *requests = &client->requests;
	if (requests->writes == WRITES_BEFORE_SEARCH || ++requests->writes < WRITES_BEFORE_SEARCH)
		return;
	requests->leader = leader_create(&client->base, CLUSTERD__WIRE__ROLE__ROLE_CLIENT, &handler, client);
	leader_watch(requests->leader, client->link);
}

void request_recall(struct clusterd_request *request, const struct error *reason)
{
	bool was_sent = request->stream != 0;
	leave_stream(request);
	if (!was_sent || !(request->once || request->begun))
		return;
	request->why = *reason;
	doom(request);
}

void requests_lost(struct clusterd_client *client, const struct error *error, bool all)
{
	struct requests *requests = &client->requests;
	struct clusterd_request *request;
	struct clusterd_request *next;
	bool hopeless = all && (error->code == ERR_DENIED || error->code == ERR_VERSION);
	requests->denial = hopeless && error->code == ERR_DENIED ? *error : (struct error){0};
	for (request = TAILQ_FIRST(&requests->open); request != NULL; request = next) {
		next = TAILQ_NEXT(request, entry);
		if (request->direct || request->old != NULL)
			continue;
		if (hopeless) {
			request->why = *error;
			doom(request);
		} else {
			request_recall(request, error);
		}
	}
	expect_answers(client);
	if (!TAILQ_EMPTY(&requests->open) || leader_link(requests->leader) != NULL)
		link_want(client->link);
}

/* This node does not serve: it is asked again elsewhere, with all that was sent to it. */
static void leave_node(struct clusterd_request *request, uint32_t retry_after_ms)
{
	struct error why = request->why;
	const struct link *link = link_of(request);
	pause_for(request, retry_after_ms != 0 ? retry_after_ms : RETRY_MS);
	routing_leave(request->client, link, &why);
}

/* true: it is not over. */
static bool goes_on(struct clusterd_request *request, const Clusterd__Wire__Error *refusal)
{
	switch (refusal->code) {
	case ERR_BUSY:
		pause_for(request, refusal->retry_after_ms != 0 ? refusal->retry_after_ms : RETRY_MS);
		return true;
	case ERR_NOT_LEADER:
		leave_node(request, refusal->retry_after_ms);
		return true;
	case ERR_CLOSED:
		if (request->once)
			return false;
		leave_node(request, refusal->retry_after_ms);
		return true;
	case ERR_TIMEOUT:
		if (request->answer != session_opened)
			return false;
		pause_for(request, RETRY_MS); /* others may have more time */
		return true;
	case ERR_EXPIRED:
		return request->changes && session_is_gone(request);
	default:
		return false;
	}
}

static void take_reply(struct clusterd_request *request, struct clusterd_reply *reply)
{
	const Clusterd__Wire__Error *refusal = reply->response->error;
	if (request->changes && refusal != NULL && refusal->code == ERR_BUSY)
		error_set(&request->client->requests.write_refused, ERR_BUSY, "%s", refusal->text);
	else if (request->changes)
		request->client->requests.write_refused.code = 0;
	if (refusal == NULL || refusal->code == 0) {
		if (reply->response->more) {
			request->begun = true;
			if (request->answer != NULL)
				request->answer(request->context, reply, NULL);
		} else if (request->done != NULL && reply_service_error(reply, &request->why) != 0) {
			answer(request, reply, &request->why);
		} else {
			answer(request, reply, NULL);
		}
		return;
	}
	error_set(&request->why, refusal->code < 0 ? refusal->code : ERR_INVALID, "%s", refusal->text);
	request->why.reason = (enum error_reason)refusal->reason;
	if (goes_on(request, refusal))
		return;
	struct error why = request->why;
	answer(request, reply, &why);
}

void requests_take_frame(struct clusterd_client *client, const struct frame *frame)
{
	struct clusterd_request *request = NULL;
	struct error error;
	if (frame->type != FRAME_RESPONSE || leader_take_frame(client->requests.leader, frame))
		return;
	HASH_FIND(hh, client->requests.by_stream, &frame->stream, sizeof frame->stream, request);
	if (request == NULL)
		return;
	struct clusterd_reply *reply = reply_unpack(frame, &error);
	if (reply == NULL) {
		const struct link *link = link_of(request);
		error_prefix(&error, "malformed response from %s", link_address(link));
		request_recall(request, &error);
		routing_leave(client, link, &error);
		return;
	}
	take_reply(request, reply);
	clusterd_reply_destroy(reply);
}

/* --- begin and end ------------------------------------------------------------------------------------------------- */

static struct clusterd_request *begin(struct request_session *session, Clusterd__Wire__Request *message,
                                      struct slice payload, msec timeout_ms, request_answer *answer_call, void *context)
{
	struct clusterd_client *client = session->client;
	struct clusterd_request *request = mem_zero(sizeof *request);
	client_look_at_clock(client);
	request->client = client;
	request->in = session;
	request->answer = answer_call;
	request->context = context;
	request->changes = request_type_of(message)->kind == REQUEST_WRITE;
	request->once = message->body_case == CLUSTERD__WIRE__REQUEST__BODY_LEAVE ||
	                message->body_case == CLUSTERD__WIRE__REQUEST__BODY_CALL_SERVICE;
	if (request->changes)
		count_write(client);
	request->deadline = client_deadline(client, timeout_ms);
	request->timer = (struct timer){.call = time_is_out, .context = request};
	TAILQ_INSERT_TAIL(&client->requests.open, request, entry);
	if (!request->changes && message->consistency == CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LINEARIZABLE)
		message->consistency = client->consistency;
	request->mobility = routing_mobility(message);
	request->blocks = request_type_of(message)->blocks(message);
	if (client->has_all_namespaces)
		message->namespace_name = (char *)(uintptr_t)NAMESPACE_ALL;
	else if (client->in_node && request_changes(message)) /* An extension takes its ids from outside. */
		message->namespace_name = (char *)(uintptr_t)NAMESPACE_DEFAULT;
	if (client->check_change != nullptr && request_changes(message) &&
	    client->check_change(client, message, &request->why) != 0) {
		doom(request);
		return request;
	}
	if (!message_fits(FRAME_REQUEST, &message->base, payload)) {
		error_set(&request->why, ERR_LIMIT,
		          "the request is too large (limit %u bytes, or %u bytes excluding the value)", FRAME_SIZE_MAX,
		          FRAME_MESSAGE_MAX);
		doom(request);
		return request;
	}
	message_append(&request->body, &message->base);
	buffer_append_slice(&request->payload, payload);
	set_timer(request, MSEC_NEVER);
	/* A node that cannot read it hangs up, and so would each that it is sent to after that, with all else that was asked. */
	int code = message_check(&clusterd__wire__request__descriptor, buffer_slice(&request->body), &request->why);
	if (code == 0 && session->ended)
		code = error_set(&request->why, ERR_EXPIRED, "the session has expired or was closed");
	if (code != 0)
		doom(request);
	else
		send_or_wait(request);
	return request;
}

struct clusterd_request *request_begin(struct clusterd_client *client, Clusterd__Wire__Request *message,
                                       struct slice payload, msec timeout_ms, request_answer *answer_call,
                                       void *context)
{
	return begin(&client->requests.own, message, payload, timeout_ms, answer_call, context);
}

struct clusterd_request *request_begin_in(struct request_session *session, Clusterd__Wire__Request *message,
                                          msec timeout_ms, request_answer *answer_call, void *context)
{
	return begin(session, message, SLICE(""), timeout_ms, answer_call, context);
}

void request_session_end(struct request_session *session, const struct error *why)
{
	struct clusterd_request *request;
	struct clusterd_request *next;
	session->ended = true;
	session->id = 0;
	for (request = TAILQ_FIRST(&session->client->requests.open); request != NULL; request = next) {
		next = TAILQ_NEXT(request, entry);
		if (request->in != session)
			continue;
		request->why = *why;
		doom(request);
	}
}

static void cancel_all(struct request_session *session, struct request_list *list)
{
	struct clusterd_request *request;
	struct clusterd_request *next;
	for (request = TAILQ_FIRST(list); request != NULL; request = next) {
		next = TAILQ_NEXT(request, entry);
		if (request->in == session)
			clusterd_request_cancel(request);
	}
}

/* Nobody waits for the answer of its close: a session that nobody uses ends by itself, some time later. */
void request_session_leave(struct request_session *session)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__CloseSession body = CLUSTERD__WIRE__CLOSE_SESSION__INIT;
	struct requests *requests = &session->client->requests;
	cancel_all(session, &requests->open);
	cancel_all(session, &requests->doomed);
	if (session->id == 0)
		return;
	message.session = session->id;
	message.session_secret = (ProtobufCBinaryData){sizeof session->secret, session->secret};
	message.sequence = session->sequence + 1;
	message.answered_below = message.sequence;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_CLOSE_SESSION;
	message.close_session = &body;
	link_send(session->client->link, FRAME_REQUEST, next_stream(requests), &message.base, SLICE(""));
	session->id = 0;
}

struct clusterd_request *request_begin_strictly(struct clusterd_client *client, Clusterd__Wire__Request *message,
                                                msec timeout_ms, request_answer *answer_call, void *context)
{
	Clusterd__Wire__Consistency consistency = client->consistency;
	client->consistency = CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LINEARIZABLE;
	struct clusterd_request *request = request_begin(client, message, SLICE(""), timeout_ms, answer_call, context);
	client->consistency = consistency;
	return request;
}

struct clusterd_request *request_begin_public(struct clusterd_client *client, Clusterd__Wire__Request *message,
                                              struct slice payload, msec timeout_ms, clusterd_done *done, void *context)
{
	struct clusterd_request *request = request_begin(client, message, payload, timeout_ms, NULL, context);
	request->done = done;
	return request;
}

void request_prolong(struct clusterd_request *request, msec timeout_ms)
{
	client_look_at_clock(request->client);
	request->deadline = client_deadline(request->client, timeout_ms);
	if (!request->paused && !request->doomed)
		set_timer(request, MSEC_NEVER);
}

void clusterd_request_cancel(struct clusterd_request *request)
{
	if (request == NULL)
		return;
	if (request->stream != 0)
		link_send(link_of(request), FRAME_CANCEL, request->stream, NULL, SLICE(""));
	detach(request);
	request_free(request);
}

void requests_init(struct clusterd_client *client)
{
	struct requests *requests = &client->requests;
	request_session_init(&requests->own, client);
	TAILQ_INIT(&requests->open);
	TAILQ_INIT(&requests->sequenced);
	TAILQ_INIT(&requests->doomed);
}

void requests_finish(struct clusterd_client *client)
{
	struct request_list *lists[] = {&client->requests.open, &client->requests.doomed};
	for (int i = 0; i < 2; i++) {
		struct clusterd_request *request;
		while ((request = TAILQ_FIRST(lists[i])) != NULL) {
			detach(request);
			request_free(request);
		}
	}
	leader_destroy(client->requests.leader);
	client->requests.leader = NULL;
}
