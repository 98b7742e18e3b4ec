#include "client/streams/visit.h"

#include "base/memory.h"
#include "client/streams/stream_auth.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define READ_SIZE 4096
#define RENEWAL_WAIT_MS 1000 /* for a ticket, if there is an earlier one */
#define OUTAGE_WAIT_MS 100   /* for a ticket, if the connection to the node is lost */
#define RETRY_MS 200         /* for the publisher to ask its node about a key or token that is new to it */

enum way { WAY_TICKET, WAY_TOKEN };

struct visit {
	struct link_base *base;
	struct visitor *visitor;
	struct greeting_config config;
	enum way way;
	struct clusterd_request *request;
	struct error no_ticket; /* why the node gave none */
	bool retried;
	char *address;
	struct address choices[ADDRESS_CHOICES];
	size_t choice_count;
	size_t choice;
	struct channel *channel; /* NULL: not begun */
	bool connected;
	struct greeting greeting;
	struct buffer input;
	struct buffer out;
	struct timer timer; /* its begin, or the end of what is under way */
	visit_done *done;
	void *context;
};

static void visit_free(struct visit *visit)
{
	timers_set(&visit->base->timers, &visit->timer, MSEC_NEVER);
	clusterd_request_cancel(visit->request);
	channel_destroy(visit->channel);
	buffer_finish(&visit->input);
	buffer_finish(&visit->out);
	mem_free(visit->address);
	mem_free(visit);
}

static void end(struct visit *visit, const struct error *error)
{
	visit_done *done = visit->done;
	void *context = visit->context;
	struct greeting greeting = visit->greeting;
	struct channel *channel = error == NULL ? visit->channel : NULL;
	struct buffer rest = error == NULL ? visit->input : BUFFER_EMPTY;
	struct error why = {0};
	if (error == NULL) {
		visit->channel = NULL;
		visit->input = BUFFER_EMPTY;
	} else {
		error_set(&why, error->code, "%s: %s", visit->address, error->text);
	}
	visit_free(visit);
	done(context, &greeting, channel, &rest, error == NULL ? NULL : &why);
}

/* --- greeting ------------------------------------------------------------------------------------------------------ */

static void start(struct visit *visit, enum way way);
static void give_time(struct visit *visit, msec time);

/* Without a token, WAY_TOKEN authenticates nobody, so a listed publisher is then reached only with a ticket. */
static bool has_token(const struct visit *visit)
{
	return visit->base->token[0] != '\0';
}

/* A listed publisher may not have its keys yet, so the visitor can try again. */
static void end_unauthenticated(struct visit *visit)
{
	struct error error;
	if (!visit->visitor->listed)
		error_set(&error, ERR_DENIED, "authentication failed: %s requires the same token as its publisher, but %s",
		          visit->config.topic, has_token(visit) ? "the publisher has a different token or none" : "none was given");
	else if (visit->no_ticket.code != 0)
		error_set(&error, ERR_CLOSED, "cannot get a ticket for %s: %.300s", visit->config.topic, visit->no_ticket.text);
	else
		error_set(&error, ERR_CLOSED, "the publisher of %s did not accept the node's ticket; it may be unable to reach a node",
		          visit->config.topic);
	end(visit, &error);
}

static void handshake_failed(struct visit *visit, struct error *error)
{
	if (error->code == ERR_VERSION)
		error_set(error, ERR_INVALID, "the remote side does not use the clusterd stream protocol");
	if (error->code == ERR_DENIED && visit->way == WAY_TICKET && has_token(visit)) {
		start(visit, WAY_TOKEN);
	} else if (error->code == ERR_DENIED && visit->visitor->listed && visit->no_ticket.code == 0 && !visit->retried) {
		visit->retried = true;
		channel_destroy(visit->channel);
		visit->channel = NULL;
		give_time(visit, RETRY_MS);
	} else if (error->code == ERR_DENIED) {
		end_unauthenticated(visit);
	} else {
		end(visit, error);
	}
}

static void greet(struct visit *visit, uint32_t events)
{
	struct channel *channel = visit->channel;
	struct error error;
	size_t taken = 0;
	ssize_t got = 0;
	int code = 0;
	if (events & (EPOLLIN | EPOLLHUP | EPOLLERR | EPOLLRDHUP))
		got = channel_read(channel, &visit->input, READ_SIZE, &error);
	if (got < 0 && !tls_is_established(channel->tls)) {
		handshake_failed(visit, &error);
		return;
	}
	if (got > 0) {
		code = greeting_take(&visit->greeting, buffer_slice(&visit->input), &taken, &visit->out, &error);
		buffer_consume(&visit->input, taken);
	}
	if (got >= 0 && code == 0)
		code = channel_flush(channel, &visit->out, &error);
	bool writes = visit->out.size != 0 || channel_has_output(channel);
	if (got < 0 || code != 0)
		end(visit, &error);
	else if (visit->greeting.open && !writes)
		end(visit, NULL);
	else
		channel_watch(channel, writes ? EPOLLIN | EPOLLOUT : EPOLLIN);
}

static struct tls *create_tls(const struct visit *visit)
{
	const struct ticket *ticket = &visit->visitor->ticket;
	struct token_key own;
	if (visit->way == WAY_TICKET)
		return tls_client_create((struct slice){(const char *)ticket->identity, sizeof ticket->identity}, ticket->key);
	stream_auth_token_key(visit->base->token, &own);
	struct tls *tls = tls_client_create((struct slice){(const char *)own.identity, sizeof own.identity}, own.key);
	explicit_bzero(&own, sizeof own);
	return tls;
}

/* --- connecting ---------------------------------------------------------------------------------------------------- */

static void visit_ready(void *context, uint32_t events);

static bool dial(struct visit *visit, const struct address *address, int *ret_errno)
{
	int descriptor = socket(address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (descriptor >= 0 && (connect(descriptor, &address->any, address->size) == 0 || errno == EINPROGRESS)) {
		visit->channel = channel_create(visit->base, descriptor, visit_ready, visit);
		channel_watch(visit->channel, EPOLLOUT);
		return true;
	}
	*ret_errno = errno;
	if (descriptor >= 0)
		close(descriptor);
	return false;
}

static void give_time(struct visit *visit, msec time)
{
	timers_set(&visit->base->timers, &visit->timer, visit->base->now + time);
}

static void dial_next(struct visit *visit, int last_errno)
{
	struct error error;
	channel_destroy(visit->channel);
	visit->channel = NULL;
	while (visit->choice < visit->choice_count) {
		if (dial(visit, &visit->choices[visit->choice++], &last_errno)) {
			give_time(visit, visit->choice < visit->choice_count ? ADDRESS_SILENCE_MS : VISIT_MS);
			return;
		}
	}
	error_set(&error, ERR_CLOSED, "cannot connect: %s", strerror(last_errno));
	end(visit, &error);
}

static void visit_ready(void *context, uint32_t events)
{
	struct visit *visit = context;
	int failure = 0;
	socklen_t size = sizeof failure;
	if (visit->connected) {
		greet(visit, events);
		return;
	}
	getsockopt(visit->channel->descriptor, SOL_SOCKET, SO_ERROR, &failure, &size);
	if (failure == 0 && address_is_own_echo(visit->channel->descriptor))
		failure = ECONNREFUSED;
	if (failure != 0) {
		dial_next(visit, failure);
		return;
	}
	visit->connected = true;
	give_time(visit, VISIT_MS);
	channel_tune(visit->channel->descriptor);
	channel_encrypt(visit->channel, create_tls(visit));
	greet(visit, 0);
}

/* Each way has a connection of its own. */
static void start(struct visit *visit, enum way way)
{
	visit->way = way;
	visit->connected = false;
	visit->choice = 0;
	buffer_clear(&visit->input);
	buffer_clear(&visit->out);
	greeting_begin(&visit->greeting, &visit->config, &visit->out);
	dial_next(visit, 0);
}

/* --- tickets ------------------------------------------------------------------------------------------------------- */

static void ticket_answered(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct visit *visit = context;
	struct visitor *visitor = visit->visitor;
	visit->request = NULL;
	if (error != NULL) {
		visit->no_ticket = *error;
	} else if (reply->response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_TICKET || reply->payload.size != sizeof visitor->ticket) {
		request_unexpected(&visit->no_ticket);
	} else {
		memcpy(&visitor->ticket, reply->payload.data, sizeof visitor->ticket);
		visitor->has_ticket = true;
	}
	if (visit->no_ticket.code == ERR_DENIED)
		end(visit, error);
	else if (visitor->has_ticket || has_token(visit))
		start(visit, visitor->has_ticket ? WAY_TICKET : WAY_TOKEN);
	else
		end_unauthenticated(visit);
}

static int ask_for_ticket(struct visit *visit, struct error *error)
{
	struct clusterd_client *client = visit->visitor->client;
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__GetTicket body = CLUSTERD__WIRE__GET_TICKET__INIT;
	unsigned char seed[TICKET_SEED_SIZE];
	int code = channel_draw(seed, sizeof seed, error);
	if (code != 0)
		return code;
	body.topic = (char *)(uintptr_t)visit->config.topic;
	body.address = visit->address;
	body.allocation = visit->visitor->allocation;
	body.seed = (ProtobufCBinaryData){sizeof seed, seed};
	if (visit->config.kind == CLUSTERD__STREAM__KIND__KIND_SERVICE) {
		message.body_case = CLUSTERD__WIRE__REQUEST__BODY_GET_SERVICE_TICKET;
		message.get_service_ticket = &body;
	} else {
		message.body_case = CLUSTERD__WIRE__REQUEST__BODY_GET_STREAM_TICKET;
		message.get_stream_ticket = &body;
	}
	msec wait = !link_is_open(client->link) ? OUTAGE_WAIT_MS : visit->visitor->has_ticket ? RENEWAL_WAIT_MS : VISIT_MS;
	visit->request = request_begin(client, &message, SLICE(""), wait, ticket_answered, visit);
	return 0;
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

static void time_is_out(void *context)
{
	struct visit *visit = context;
	struct error error = {0};
	if (visit->channel != NULL && !visit->connected && visit->choice < visit->choice_count) {
		dial_next(visit, ETIMEDOUT);
		return;
	}
	if (visit->channel != NULL) {
		error_set(&error, ERR_TIMEOUT, "no response within %d ms", VISIT_MS);
		end(visit, &error);
		return;
	}
	int code = address_resolve(visit->address, false, visit->choices, &visit->choice_count, &error);
	visit->base->now = timers_now(); /* a name may take long to look up */
	if (code == 0 && visit->visitor->listed)
		code = ask_for_ticket(visit, &error);
	if (code != 0)
		end(visit, &error);
	else if (!visit->visitor->listed)
		start(visit, WAY_TOKEN);
}

struct visit *visit_begin(struct visitor *visitor, const char *address, const struct greeting_config *config,
                          visit_done *done, void *context)
{
	struct visit *visit = mem_zero(sizeof *visit);
	struct link_base *base = &visitor->client->base;
	visit->base = base;
	visit->visitor = visitor;
	visit->config = *config;
	visit->address = mem_string(address);
	visit->done = done;
	visit->context = context;
	visit->timer = (struct timer){.call = time_is_out, .context = visit};
	timers_set(&base->timers, &visit->timer, base->now);
	return visit;
}

void visit_cancel(struct visit *visit)
{
	if (visit != NULL)
		visit_free(visit);
}

bool visit_is_final(int code)
{
	return code == ERR_DENIED || code == ERR_TYPE || code == ERR_VERSION;
}
