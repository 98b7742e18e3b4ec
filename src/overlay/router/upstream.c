/* Passes a DNS query to the host's name servers, unchanged and over the protocol by which it came. Each attempt has a
 * socket of its own, and so a random port. */
#include "overlay/router/internal.h"

#include "base/memory.h"
#include "net/stream.h"

#include <errno.h>
#include <unistd.h>

#define ATTEMPT_MS 2000
#define PENDING_MAX 1024
#define HEADER_SIZE 12

struct lookup {
	struct loop *loop;
	struct dns_query *query;
	struct upstream_servers servers;
	size_t next;
	struct loop_timer *timer;
	int socket; /* UDP; -1: none */
	struct loop_watch *watch;
	struct stream *stream; /* TCP */
};

static size_t pending;

static void end_attempt(struct lookup *lookup)
{
	loop_watch_destroy(lookup->watch);
	if (lookup->socket >= 0)
		close(lookup->socket);
	stream_destroy(lookup->stream);
	lookup->watch = NULL;
	lookup->socket = -1;
	lookup->stream = NULL;
}

static void destroy(struct lookup *lookup)
{
	end_attempt(lookup);
	loop_timer_destroy(lookup->timer);
	mem_free(lookup);
	pending--;
}

static void give_up_server(struct lookup *lookup)
{
	loop_timer_set(lookup->timer, loop_now(lookup->loop));
}

/* A server that fails or refuses is skipped if another one is left. */
static void take_answer(struct lookup *lookup, struct slice answer)
{
	if (answer.size < HEADER_SIZE || memcmp(answer.data, dns_query_message(lookup->query).data, 2) != 0)
		return;
	int status = answer.data[3] & 0xF;
	if ((status == DNS_STATUS_SERVER_FAILURE || status == DNS_STATUS_REFUSED) &&
	    lookup->next < lookup->servers.count) {
		give_up_server(lookup);
		return;
	}
	dns_query_reply_with(lookup->query, answer);
	destroy(lookup);
}

static void on_datagram(void *context, bool readable, bool writable)
{
	(void)readable;
	(void)writable;
	struct lookup *lookup = context;
	char bytes[DNS_TCP_SIZE_MAX];
	ssize_t size = recv(lookup->socket, bytes, sizeof bytes, 0);
	if (size >= 0)
		take_answer(lookup, (struct slice){bytes, (size_t)size});
	else if (errno != EAGAIN)
		give_up_server(lookup);
}

static void on_readable(void *context, struct stream *stream, struct buffer *input)
{
	(void)stream;
	size_t size = input->size >= 2 ? (size_t)(uint8_t)input->data[0] << 8 | (uint8_t)input->data[1] : 0;
	if (input->size >= 2 + size)
		take_answer(context, (struct slice){input->data + 2, size});
}

static void on_closed(void *context, struct stream *stream, const char *reason)
{
	(void)stream;
	(void)reason;
	give_up_server(context);
}

static bool send_query(struct lookup *lookup, const struct address *server)
{
	static const struct stream_handler handler = {.readable = on_readable, .closed = on_closed};
	struct slice message = dns_query_message(lookup->query);
	if (dns_query_is_over_tcp(lookup->query)) {
		const uint8_t length[] = {(uint8_t)(message.size >> 8), (uint8_t)message.size};
		lookup->stream = stream_connect_to(lookup->loop, server, 1, "a name server", &handler, lookup);
		stream_write_slices(lookup->stream, (const struct slice[]){{(const char *)length, 2}, message}, 2);
		return true;
	}
	lookup->socket = socket(server->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (lookup->socket < 0 || connect(lookup->socket, &server->any, server->size) != 0 ||
	    send(lookup->socket, message.data, message.size, 0) < 0)
		return false;
	lookup->watch = loop_watch_create(lookup->loop, lookup->socket, on_datagram, lookup);
	loop_watch_set(lookup->watch, true, false);
	return true;
}

static void try_next_server(void *context)
{
	struct lookup *lookup = context;
	while (lookup->next < lookup->servers.count) {
		end_attempt(lookup);
		if (send_query(lookup, &lookup->servers.all[lookup->next++])) {
			/* The last server gets longer, because a recursive query can take that long. */
			bool last = lookup->next == lookup->servers.count;
			loop_timer_set(lookup->timer, loop_now(lookup->loop) + (last ? 2 * ATTEMPT_MS : ATTEMPT_MS));
			return;
		}
	}
	dns_query_reply(lookup->query, DNS_STATUS_SERVER_FAILURE);
	destroy(lookup);
}

void upstream_ask(struct loop *loop, const struct upstream_servers *servers, struct dns_query *query)
{
	if (pending == PENDING_MAX) {
		dns_query_reply(query, DNS_STATUS_SERVER_FAILURE);
		return;
	}
	struct lookup *lookup = mem_zero(sizeof *lookup);
	*lookup = (struct lookup){.loop = loop, .query = query, .servers = *servers, .socket = -1};
	lookup->timer = loop_timer_create(loop, try_next_server, lookup);
	pending++;
	try_next_server(lookup);
}
