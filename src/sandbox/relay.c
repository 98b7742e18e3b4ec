/* Copies TCP streams and UDP datagrams between the network of a sandbox and that of the host. It reads from a stream
 * only when the other end has taken everything so far, so a slow reader slows the writer down. */
#include "sandbox/forwarder.h"

#include "base/buffer.h"
#include "base/memory.h"
#include "os/clock.h"
#include "process/rights.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

#define CHUNK 65536
#define SESSIONS_MAX 1024
#define SESSION_IDLE_MS 60000

/* What epoll reports starts with one of these, or with the kind of a door. */
enum { END = DOOR_DATAGRAM + 1, SESSION, HOOK };

/* One of the two sockets of a relayed connection. */
struct end {
	int kind;
	int socket;
	uint32_t events;
	bool connecting;
	bool finished;         /* nothing more is read from it */
	struct buffer pending; /* to be written to it */
	struct end *peer;
};

/* The control message that names the local address to which a datagram was sent. The reply must come from there. */
struct asked {
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct in6_pktinfo))];
	size_t size;
};

/* One UDP client, with the socket that stands for it on the other side. */
struct session {
	int kind;
	int socket;
	const struct door *door;
	struct address client;
	struct asked asked;
	msec used;
	TAILQ_ENTRY(session) link;
};

static int monitor;
static int poller;
static size_t connections;
static size_t session_count;
static TAILQ_HEAD(, session) sessions = TAILQ_HEAD_INITIALIZER(sessions); /* the least recently used first */
static char chunk[CHUNK];

static bool watch(int operation, int socket, uint32_t events, void *owner)
{
	return epoll_ctl(poller, operation, socket, &(struct epoll_event){events, {.ptr = owner}}) == 0;
}

bool relay_init(int monitor_socket)
{
	monitor = monitor_socket;
	poller = epoll_create1(EPOLL_CLOEXEC);
	return poller >= 0 && watch(EPOLL_CTL_ADD, monitor, EPOLLIN, NULL);
}

void relay_hook(struct hook *hook, uint32_t events)
{
	int operation = events == 0 ? EPOLL_CTL_DEL : hook->events == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
	hook->kind = HOOK;
	if (events != hook->events)
		watch(operation, hook->socket, events, hook);
	hook->events = events;
}

/* epoll forgets a socket by itself only when every copy of it is closed, and the monitor may still have its own. */
void relay_close(int socket)
{
	watch(EPOLL_CTL_DEL, socket, 0, NULL);
	close(socket);
}

bool relay_has_monitor(void)
{
	return poll(&(struct pollfd){.fd = monitor, .events = POLLIN}, 1, 0) <= 0;
}

int relay_accept(int listener)
{
	int client = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
	if (client < 0 && (errno == EMFILE || errno == ENFILE))
		usleep(1000); /* the listener stays readable */
	return client;
}

int relay_socket(enum side side, int family, int type, int protocol)
{
	const int request[] = {family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol};
	int made = -1;
	char byte;
	if (side == HOST)
		return socket(request[0], request[1], request[2]);
	if (send(monitor, request, sizeof request, MSG_NOSIGNAL) > 0)
		rights_receive(monitor, &byte, 1, &made, 1);
	errno = EMFILE;
	return made;
}

bool relay_open(struct door *door)
{
	bool stream = door->kind == DOOR_STREAM;
	int family = door->address.any.sa_family;
	int made = relay_socket(door->side, family, stream ? SOCK_STREAM : SOCK_DGRAM, 0);
	if (made < 0)
		return false;
	setsockopt(made, SOL_SOCKET, SO_REUSEADDR, &(int){stream}, sizeof(int));
	if (family == AF_INET6)
		setsockopt(made, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int));
	if (!stream)
		setsockopt(made, family == AF_INET ? IPPROTO_IP : IPPROTO_IPV6,
		           family == AF_INET ? IP_PKTINFO : IPV6_RECVPKTINFO, &(int){1}, sizeof(int));
	if (bind(made, &door->address.any, door->address.size) != 0 || (stream && listen(made, SOMAXCONN) != 0) ||
	    !watch(EPOLL_CTL_ADD, made, EPOLLIN, door)) {
		int failure = errno;
		close(made);
		errno = failure;
		return false;
	}
	door->socket = made;
	return true;
}

static int connect_beyond(const struct door *door, const struct address *target, int type)
{
	int made = relay_socket(door->side == HOST ? SANDBOX : HOST, target->any.sa_family, type, 0);
	if (made < 0 || connect(made, &target->any, target->size) == 0 || errno == EINPROGRESS)
		return made;
	close(made);
	return -1;
}

/* ---- TCP ---- */

static void close_socket(int socket, bool reset)
{
	if (reset)
		setsockopt(socket, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
	relay_close(socket);
}

static void close_connection(struct end *end, bool reset)
{
	struct end *both[] = {end, end->peer};
	for (int i = 0; i < 2; i++) {
		close_socket(both[i]->socket, reset);
		buffer_finish(&both[i]->pending);
		mem_free(both[i]);
	}
	connections--;
}

/* A socket without events leaves the set, where its hang-up would be reported again and again. */
static void update(struct end *end)
{
	bool reads = !end->finished && !end->connecting && !end->peer->connecting && end->peer->pending.size == 0;
	uint32_t events = (reads ? EPOLLIN : 0) | (end->connecting || end->pending.size != 0 ? EPOLLOUT : 0);
	int operation = events == 0 ? EPOLL_CTL_DEL : end->events == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
	if (events != end->events)
		watch(operation, end->socket, events, end);
	end->events = events;
}

/* Returns how much is done with. If the socket takes nothing more, what it has sent is still delivered. */
static size_t write_to(struct end *end, const char *data, size_t size)
{
	ssize_t written = send(end->socket, data, size, MSG_NOSIGNAL);
	if (written >= 0 || errno == EAGAIN)
		return written > 0 ? (size_t)written : 0;
	end->peer->finished = true;
	return size;
}

/* Returns false if the connection has failed. */
static bool read_from(struct end *end)
{
	ssize_t size = recv(end->socket, chunk, sizeof chunk, 0);
	if (size < 0)
		return errno == EAGAIN;
	if (size == 0) {
		end->finished = true;
		shutdown(end->peer->socket, SHUT_WR);
		return true;
	}
	size_t written = write_to(end->peer, chunk, (size_t)size);
	if (written < (size_t)size)
		buffer_append(&end->peer->pending, chunk + written, (size_t)size - written);
	return true;
}

static void serve_end(struct end *end)
{
	end->connecting = false;
	if (end->pending.size != 0)
		buffer_consume(&end->pending, write_to(end, end->pending.data, end->pending.size));
	if (end->pending.size == 0)
		buffer_finish(&end->pending);
	if (!end->finished && end->peer->pending.size == 0 && !read_from(end)) {
		close_connection(end, true);
	} else if (end->finished && end->peer->finished && end->pending.size + end->peer->pending.size == 0) {
		close_connection(end, false);
	} else {
		update(end);
		update(end->peer);
	}
}

static struct end *create_end(int socket)
{
	struct end *end = mem_zero(sizeof *end);
	end->kind = END;
	end->socket = socket;
	setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
	return end;
}

static void accept_connection(const struct door *door)
{
	struct address target = door->target;
	int client = relay_accept(door->socket);
	if (client < 0)
		return;
	bool known = target.size != 0;
	if (!known) {
		target.size = sizeof target.storage;
		known = getsockname(client, &target.any, &target.size) == 0 && address_is_loopback(&target);
	}
	int server = known ? connect_beyond(door, &target, SOCK_STREAM) : -1;
	if (server < 0) {
		close_socket(client, true);
		return;
	}
	struct end *end = create_end(server);
	end->peer = create_end(client);
	end->peer->peer = end;
	end->connecting = true;
	connections++;
	update(end);
}

/* ---- UDP ---- */

static void close_oldest_session(void)
{
	struct session *session = TAILQ_FIRST(&sessions);
	TAILQ_REMOVE(&sessions, session, link);
	session_count--;
	relay_close(session->socket);
	mem_free(session);
}

static struct session *find_session(const struct door *door, const struct address *client, const struct asked *asked)
{
	struct session *session;
	TAILQ_FOREACH (session, &sessions, link) {
		if (session->door == door && memcmp(&session->client.any, &client->any, client->size) == 0 &&
		    memcmp(session->asked.control, asked->control, sizeof asked->control) == 0)
			return session;
	}
	if (session_count == SESSIONS_MAX)
		close_oldest_session();
	int made = connect_beyond(door, &door->target, SOCK_DGRAM);
	if (made < 0)
		return NULL;
	session = mem_zero(sizeof *session);
	*session = (struct session){.kind = SESSION, .socket = made, .door = door, .client = *client, .asked = *asked};
	watch(EPOLL_CTL_ADD, made, EPOLLIN, session);
	TAILQ_INSERT_TAIL(&sessions, session, link);
	session_count++;
	return session;
}

/* Leaves the choice of the interface to the routes. */
static void keep_source(struct asked *asked)
{
	struct cmsghdr *header = (void *)asked->control;
	struct in_pktinfo *four = (void *)CMSG_DATA(header);
	struct in6_pktinfo *six = (void *)CMSG_DATA(header);
	if (asked->size != 0 && header->cmsg_level == IPPROTO_IP)
		four->ipi_ifindex = 0;
	else if (asked->size != 0 && !IN6_IS_ADDR_LINKLOCAL(&six->ipi6_addr))
		six->ipi6_ifindex = 0;
}

static void pass_datagram(const struct door *door)
{
	struct address client = {0};
	struct asked asked = {0};
	struct msghdr message = {.msg_name = &client.storage,
	                         .msg_namelen = sizeof client.storage,
	                         .msg_iov = &(struct iovec){chunk, sizeof chunk},
	                         .msg_iovlen = 1,
	                         .msg_control = asked.control,
	                         .msg_controllen = sizeof asked.control};
	ssize_t size = recvmsg(door->socket, &message, 0);
	client.size = message.msg_namelen;
	asked.size = message.msg_controllen;
	keep_source(&asked);
	struct session *session = size >= 0 ? find_session(door, &client, &asked) : NULL;
	if (session == NULL)
		return;
	session->used = monotonic_ms();
	TAILQ_REMOVE(&sessions, session, link);
	TAILQ_INSERT_TAIL(&sessions, session, link);
	send(session->socket, chunk, (size_t)size, 0);
}

static void pass_reply(struct session *session)
{
	ssize_t size = recv(session->socket, chunk, sizeof chunk, 0);
	const struct msghdr message = {.msg_name = &session->client.storage,
	                               .msg_namelen = session->client.size,
	                               .msg_iov = &(struct iovec){chunk, (size_t)size},
	                               .msg_iovlen = 1,
	                               .msg_control = session->asked.control,
	                               .msg_controllen = session->asked.size};
	/* A broadcast or multicast address cannot be the source. */
	if (size >= 0 && sendmsg(session->door->socket, &message, 0) < 0 && errno != EAGAIN)
		sendto(session->door->socket, chunk, (size_t)size, 0, &session->client.any, session->client.size);
}

/* ---- The loop ---- */

/* One event at a time, because handling it may free the owner of another. Returns false if it is the monitor's. */
static bool step(msec timeout)
{
	struct epoll_event event;
	if (epoll_wait(poller, &event, 1, (int)timeout) <= 0)
		return true;
	if (event.data.ptr == NULL)
		return false;
	int kind = *(const int *)event.data.ptr;
	if (kind == DOOR_STREAM)
		accept_connection(event.data.ptr);
	else if (kind == DOOR_DATAGRAM)
		pass_datagram(event.data.ptr);
	else if (kind == END)
		serve_end(event.data.ptr);
	else if (kind == HOOK)
		((struct hook *)event.data.ptr)->ready(event.data.ptr);
	else
		pass_reply(event.data.ptr);
	return true;
}

bool relay_step(msec until)
{
	msec now = monotonic_ms();
	while (session_count != 0 && TAILQ_FIRST(&sessions)->used + SESSION_IDLE_MS <= now)
		close_oldest_session();
	if (session_count != 0 && TAILQ_FIRST(&sessions)->used + SESSION_IDLE_MS < until)
		until = TAILQ_FIRST(&sessions)->used + SESSION_IDLE_MS;
	return step(until == MSEC_NEVER ? -1 : until > now ? until - now : 0);
}

void relay_drain(msec duration)
{
	msec end = monotonic_ms() + duration;
	watch(EPOLL_CTL_DEL, monitor, 0, NULL);
	for (msec left = duration; connections != 0 && left > 0; left = end - monotonic_ms())
		step(left);
}
