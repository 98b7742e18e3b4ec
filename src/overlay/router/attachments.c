/* The connections of monitors, each of which stands for one attached task; see overlay/protocol.h. */
#include "overlay/router/internal.h"

#include "base/json.h"
#include "base/memory.h"
#include "process/rights.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/queue.h>
#include <unistd.h>

#define BACKLOG 4096
#define STUCK_MS 25000   /* after 30 s the supervisor would end the task without knowing why */
#define NEW_TASKS_MAX 32 /* in one round, so that a change of the map does not wait long */

struct attachment {
	struct router *router;
	int socket;
	struct loop_watch *watch;
	enum { CONNECTED, WAITING, ATTACHING, ATTACHED } state;
	uint64_t id;
	int namespace; /* while WAITING */
	msec since;
	int *ports; /* bound sockets */
	size_t port_count, port_capacity;
	TAILQ_ENTRY(attachment) link;
};

struct attachments {
	int listener;
	struct loop_watch *watch;
	TAILQ_HEAD(, attachment) all;
	size_t count;
};

/* The ports are free before the monitor sees the end of the connection. */
static void destroy(struct attachment *attachment)
{
	struct router *router = attachment->router;
	for (size_t i = 0; i < attachment->port_count; i++)
		close(attachment->ports[i]);
	if (attachment->state == WAITING)
		close(attachment->namespace);
	loop_watch_destroy(attachment->watch);
	close(attachment->socket);
	TAILQ_REMOVE(&router->attachments->all, attachment, link);
	router->attachments->count--;
	mem_free(attachment->ports);
	mem_free(attachment);
	router_changed(router);
}

/* A reason that does not fit loses whole clauses at its end, where a program repeats its input, or else whole words. */
static void refuse(struct attachment *attachment, const char *reason)
{
	static const char more[] = " …";
	struct router_reply reply = {0};
	size_t size = strlen(reason);
	const size_t room = sizeof reply.reason - sizeof more;
	const char *end = size > room ? memrchr(reason, ';', room) : reason + size;
	end = end != NULL ? end : memrchr(reason, ' ', room);
	snprintf(reply.reason, sizeof reply.reason, "%.*s%s", (int)(end != NULL ? (size_t)(end - reason) : room),
	         reason, size > room ? more : "");
	send(attachment->socket, &reply, sizeof reply, MSG_NOSIGNAL);
	destroy(attachment);
}

static void on_message(void *context, bool readable, bool writable)
{
	(void)readable;
	(void)writable;
	struct attachment *attachment = context;
	char text[32];
	int namespace = -1;
	long long id = 0;
	ssize_t size = rights_receive(attachment->socket, text, sizeof text, &namespace, 1);
	if (size < 0 && errno == EAGAIN)
		return;
	if (size <= 0 || attachment->state != CONNECTED || namespace < 0 ||
	    json_integer((struct slice){text, (size_t)size}, 1, INT64_MAX, &id) != 0) {
		if (namespace >= 0)
			close(namespace);
		destroy(attachment);
		return;
	}
	attachment->state = WAITING;
	attachment->id = (uint64_t)id;
	attachment->namespace = namespace;
	router_changed(attachment->router);
}

/* Without a free descriptor, accepting pauses until attachments_expire. */
static void on_connection(void *context, bool readable, bool writable)
{
	(void)readable;
	(void)writable;
	struct router *router = context;
	int connection = accept4(router->attachments->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (connection < 0) {
		loop_watch_set(router->attachments->watch, errno == EAGAIN || errno == ECONNABORTED, false);
		return;
	}
	struct attachment *attachment = mem_zero(sizeof *attachment);
	*attachment = (struct attachment){.router = router, .socket = connection, .since = loop_now(router->loop)};
	attachment->watch = loop_watch_create(router->loop, connection, on_message, attachment);
	loop_watch_set(attachment->watch, true, false);
	TAILQ_INSERT_TAIL(&router->attachments->all, attachment, link);
	router->attachments->count++;
}

int attachments_open(struct router *router, struct error *error)
{
	const struct sockaddr_un address = {AF_UNIX, ROUTER_SOCKET};
	struct attachments *attachments = router->attachments = mem_zero(sizeof *attachments);
	TAILQ_INIT(&attachments->all);
	unlink(ROUTER_SOCKET);
	attachments->listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (bind(attachments->listener, (const void *)&address, sizeof address) != 0 ||
	    listen(attachments->listener, BACKLOG) != 0)
		return error_set(error, ERR_IO, "cannot create the router's socket: %s", strerror(errno));
	attachments->watch = loop_watch_create(router->loop, attachments->listener, on_connection, router);
	loop_watch_set(attachments->watch, true, false);
	return 0;
}

void attachments_close(struct router *router)
{
	loop_watch_destroy(router->attachments->watch);
	close(router->attachments->listener);
	unlink(ROUTER_SOCKET);
}

size_t attachments_count(const struct router *router)
{
	return router->attachments->count;
}

/* The socket never listens or reads. It keeps other programs from a port whose packets they would never get. Turning
 * SO_REUSEADDR off again lets it pass the closed connections of an earlier program, but lets no later program pass it. */
static bool hold_port(struct attachment *attachment, int type, uint32_t host, uint16_t port)
{
	const struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(host)}};
	int held = socket(AF_INET, type | SOCK_CLOEXEC, 0);
	if (held < 0)
		return false;
	mem_grow(attachment->ports, attachment->port_capacity, attachment->port_count + 1);
	attachment->ports[attachment->port_count++] = held;
	setsockopt(held, SOL_SOCKET, SO_RCVBUF, &(int){0}, sizeof(int));
	setsockopt(held, SOL_SOCKET, SO_REUSEADDR, &(int){type == SOCK_STREAM}, sizeof(int));
	return bind(held, (const void *)&address, sizeof address) == 0 &&
	       setsockopt(held, SOL_SOCKET, SO_REUSEADDR, &(int){0}, sizeof(int)) == 0;
}

static int hold_ports(struct attachment *attachment, struct error *error)
{
	const struct network_map *map = &attachment->router->map;
	for (const struct map_port *port = map->ports; port < map->ports + map->port_count; port++) {
		uint32_t host = map_port_address(map, port);
		if (port->id == attachment->id && (!hold_port(attachment, SOCK_STREAM, host, port->outer) ||
		                                   !hold_port(attachment, SOCK_DGRAM, host, port->outer)))
			return error_set(error, ERR_EXISTS, "cannot publish port %u on " IPV4_FORMAT ": %s",
			                 port->outer, IPV4_ARGS(host), strerror(errno));
	}
	return 0;
}

/* Returns false if the task is refused. */
static bool consider(struct attachment *attachment, struct kernel_round *round)
{
	const struct network_map *map = &attachment->router->map;
	struct error error = {0};
	uint32_t address = table_get(&map->addresses, attachment->id, UINT32_MAX);
	if (address == UINT32_MAX)
		return true;
	if (round->task_count == NEW_TASKS_MAX) {
		router_changed(attachment->router);
		return true;
	}
	if (address == 0)
		error_set(&error, ERR_LIMIT, "network_range " IPV4_FORMAT "/%u has no free address",
		          IPV4_ARGS(map->range.first), map->range.prefix);
	if (address == 0 || hold_ports(attachment, &error) != 0) {
		refuse(attachment, error.text);
		return false;
	}
	round->tasks[round->task_count++] = (struct new_task){attachment->id, address, attachment->namespace, {0}};
	attachment->state = ATTACHING;
	return true;
}

void attachments_begin_round(struct router *router, struct kernel_round *round)
{
	struct attachment *next;
	round->tasks = mem_array(NEW_TASKS_MAX, sizeof *round->tasks);
	for (struct attachment *attachment = TAILQ_FIRST(&router->attachments->all); attachment != NULL;
	     attachment = next) {
		next = TAILQ_NEXT(attachment, link);
		if ((attachment->state != WAITING || consider(attachment, round)) && attachment->state >= ATTACHING)
			table_put(&round->view.attached, attachment->id, 1);
	}
}

static void answer(struct attachment *attachment, const struct kernel_round *round, const struct new_task *task)
{
	const struct router_reply reply = {.address = task->address};
	if (round->failure.code != 0 || task->failure.code != 0) {
		refuse(attachment, round->failure.code != 0 ? round->failure.text : task->failure.text);
		return;
	}
	send(attachment->socket, &reply, sizeof reply, MSG_NOSIGNAL);
	attachment->state = ATTACHED;
}

void attachments_end_round(struct router *router, struct kernel_round *round)
{
	struct attachment *next;
	for (struct attachment *attachment = TAILQ_FIRST(&router->attachments->all); attachment != NULL;
	     attachment = next) {
		next = TAILQ_NEXT(attachment, link);
		const struct new_task *task = round->tasks;
		if (attachment->state != ATTACHING)
			continue;
		while (task->namespace != attachment->namespace)
			task++;
		answer(attachment, round, task);
	}
	for (size_t i = 0; i < round->task_count; i++)
		close(round->tasks[i].namespace);
	mem_free(round->tasks);
}

static void refuse_as_stuck(struct attachment *attachment)
{
	struct error error = {0};
	error_set(&error, ERR_TIMEOUT, "the network was not ready within %d s; the node's router is waiting for %s",
	          STUCK_MS / 1000, command_latest());
	refuse(attachment, error.text);
}

void attachments_expire(struct router *router)
{
	struct attachment *next;
	loop_watch_set(router->attachments->watch, true, false);
	for (struct attachment *attachment = TAILQ_FIRST(&router->attachments->all); attachment != NULL;
	     attachment = next) {
		next = TAILQ_NEXT(attachment, link);
		if (attachment->state <= WAITING && loop_now(router->loop) - attachment->since > ROUTER_WAIT_MS &&
		    table_get(&router->map.addresses, attachment->id, 0) == 0)
			refuse(attachment, "the leader has not sent the task's address");
		else if (attachment->state != ATTACHED && loop_now(router->loop) - attachment->since > STUCK_MS)
			refuse_as_stuck(attachment);
	}
}
