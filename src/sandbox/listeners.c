/* Finds out which TCP ports are listening, for the forwarder.
 *
 * The kernel does not announce a new listener, and listing them takes longer the more there are on the machine. Only one
 * forwarder of a node therefore polls the host. It holds a lock, and sends the list to the others whenever it changes.
 * When it exits, their connections end and one of them takes over. The daemon has no part in this, so that it can
 * restart. */
#include "sandbox/forwarder.h"

#include "base/buffer.h"
#include "base/memory.h"
#include "os/clock.h"
#include "process/rights.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* Forwarders of different releases meet here. The number stands for the layout of struct listener. */
#define SOCKET_NAME "listeners-1"
#define LOCK_NAME "listeners-1.lock"
#define POLL_MS 200
#define POLL_MAX_MS 1000
#define REST 200 /* the poller rests this many times as long as a list takes */
#define CHUNK 32768

struct listener {
	uint16_t family;
	uint16_t port; /* in network byte order */
	uint32_t address[4];
};

static struct {
	listeners_changed *changed;
	int directory;
	int diagnosis;
	int lock;
	bool polls;       /* this forwarder has the lock */
	struct hook peer; /* its listening socket if it polls, otherwise its connection to the poller; -1: none */
	int *followers;
	size_t follower_count;
	size_t follower_capacity;
	struct buffer list;
	struct timespec name_servers; /* when /etc/resolv.conf last changed */
	msec due;
} host;

static _Alignas(struct nlmsghdr) char answer[CHUNK];

static bool ask(int diagnosis, uint16_t flags, struct inet_diag_req_v2 body)
{
	body.sdiag_protocol = IPPROTO_TCP;
	body.idiag_states = 1U << TCP_LISTEN;
	const struct {
		struct nlmsghdr header;
		struct inet_diag_req_v2 body;
	} question = {{sizeof question, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | flags, 0, 0}, body};
	return send(diagnosis, &question, sizeof question, 0) > 0;
}

bool listeners_accept(int diagnosis, const struct address *address)
{
	const struct sockaddr_in *wanted = (const void *)&address->storage;
	const struct inet_diag_req_v2 body = {
		.sdiag_family = AF_INET,
		.id = {.idiag_sport = wanted->sin_port,
	               .idiag_src = {wanted->sin_addr.s_addr},
	               .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}},
	};
	const struct nlmsghdr *header = (const void *)answer;
	return ask(diagnosis, 0, body) && recv(diagnosis, answer, sizeof answer, 0) > 0 &&
	       header->nlmsg_type == SOCK_DIAG_BY_FAMILY;
}

/* ---- The host's list ---- */

/* Returns false if the kernel does not answer. */
static bool append_listeners(uint8_t family, struct buffer *list)
{
	ssize_t size = ask(host.diagnosis, NLM_F_DUMP, (struct inet_diag_req_v2){.sdiag_family = family});
	while (size > 0 && (size = recv(host.diagnosis, answer, sizeof answer, 0)) > 0) {
		const struct nlmsghdr *header;
		for (size_t at = 0; at < (size_t)size; at += NLMSG_ALIGN(header->nlmsg_len)) {
			header = (const void *)(answer + at);
			if (header->nlmsg_type != SOCK_DIAG_BY_FAMILY)
				return header->nlmsg_type == NLMSG_DONE;
			const struct inet_diag_msg *found = (const void *)(header + 1);
			struct listener listener = {.family = family, .port = found->id.idiag_sport};
			memcpy(listener.address, found->id.idiag_src, sizeof listener.address);
			buffer_append(list, &listener, sizeof listener);
		}
	}
	return false;
}

static struct address address_of(const struct listener *listener)
{
	struct address address;
	address_parse(listener->family == AF_INET ? "0.0.0.0:1" : "[::]:1", &address);
	if (listener->family == AF_INET)
		((struct sockaddr_in *)&address.storage)->sin_addr.s_addr = listener->address[0];
	else
		memcpy(&((struct sockaddr_in6 *)&address.storage)->sin6_addr, listener->address,
		       sizeof listener->address);
	address_set_port(&address, ntohs(listener->port));
	return address;
}

static void announce(void)
{
	const struct listener *list = (const void *)host.list.data;
	size_t count = host.list.size / sizeof *list;
	struct address *addresses = mem_array(count + 1, sizeof *addresses);
	for (size_t i = 0; i < count; i++)
		addresses[i] = address_of(&list[i]);
	host.changed(addresses, count);
	mem_free(addresses);
}

/* Sends the list to the followers from number `first` on. One that cannot take it is dropped, and connects again. */
static void publish(size_t first)
{
	int file = memfd_create("listeners", MFD_CLOEXEC);
	bool written = file >= 0 && write(file, host.list.data, host.list.size) == (ssize_t)host.list.size;
	for (size_t i = host.follower_count; i > first; i--) {
		if (written && rights_send(host.followers[i - 1], "l", &file, 1) == 0)
			continue;
		close(host.followers[i - 1]);
		host.followers[i - 1] = host.followers[--host.follower_count];
	}
	if (file >= 0)
		close(file);
}

static bool poll_host(void)
{
	struct buffer list = BUFFER_EMPTY;
	struct stat status = {0};
	int64_t before = clock_us(CLOCK_PROCESS_CPUTIME_ID);
	bool answered = append_listeners(AF_INET, &list);
	append_listeners(AF_INET6, &list);
	msec rest = (clock_us(CLOCK_PROCESS_CPUTIME_ID) - before) * REST / 1000;
	host.due = monotonic_ms() + (rest < POLL_MS ? POLL_MS : rest < POLL_MAX_MS ? rest : POLL_MAX_MS);
	stat("/etc/resolv.conf", &status);
	bool same = slice_equal(buffer_slice(&list), buffer_slice(&host.list)) &&
	            memcmp(&status.st_ctim, &host.name_servers, sizeof status.st_ctim) == 0;
	buffer_finish(&host.list);
	host.list = list;
	host.name_servers = status.st_ctim;
	if (!same) {
		publish(0);
		announce();
	}
	return answered;
}

/* ---- Sharing it ---- */

static void accept_follower(struct hook *hook)
{
	char byte;
	for (size_t i = host.follower_count; i > 0; i--) {
		if (recv(host.followers[i - 1], &byte, 1, 0) != 0)
			continue;
		close(host.followers[i - 1]);
		host.followers[i - 1] = host.followers[--host.follower_count];
	}
	int follower = relay_accept(hook->socket);
	if (follower < 0)
		return;
	mem_grow(host.followers, host.follower_capacity, host.follower_count + 1);
	host.followers[host.follower_count++] = follower;
	publish(host.follower_count - 1);
}

static void close_peer(void)
{
	if (host.peer.socket >= 0) {
		relay_hook(&host.peer, 0);
		close(host.peer.socket);
	}
	host.peer.socket = -1;
}

static void receive_list(struct hook *hook)
{
	char byte;
	int file = -1;
	ssize_t size = rights_receive(hook->socket, &byte, 1, &file, 1);
	if (size < 0 && errno == EAGAIN)
		return;
	if (file < 0) {
		close_peer();
		host.due = monotonic_ms() + getpid() % POLL_MS; /* so that most followers find the new poller ready */
		return;
	}
	buffer_clear(&host.list);
	while ((size = pread(file, buffer_reserve(&host.list, CHUNK), CHUNK, (off_t)host.list.size)) > 0)
		host.list.size += (size_t)size;
	close(file);
	announce();
}

/* Becomes the poller or its follower. A forwarder that can be neither polls for itself, and tries again. */
static void join(void)
{
	struct address address = {.local = {.sun_family = AF_UNIX}, .size = sizeof address.local};
	snprintf(address.local.sun_path, sizeof address.local.sun_path, "/proc/self/fd/%d/" SOCKET_NAME,
	         host.directory);
	host.polls = host.polls || flock(host.lock, LOCK_EX | LOCK_NB) == 0;
	host.peer.socket = relay_socket(HOST, AF_UNIX, SOCK_SEQPACKET, 0);
	host.peer.ready = host.polls ? accept_follower : receive_list;
	if (host.polls)
		unlinkat(host.directory, SOCKET_NAME, 0);
	bool joined = host.polls ? bind(host.peer.socket, &address.any, address.size) == 0 &&
	                                   listen(host.peer.socket, SOMAXCONN) == 0
	                         : connect(host.peer.socket, &address.any, address.size) == 0;
	if (joined)
		relay_hook(&host.peer, EPOLLIN);
	else
		close_peer();
}

bool listeners_open(const char *directory, listeners_changed *changed)
{
	host.changed = changed;
	host.peer.socket = -1;
	host.directory = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
	host.lock = openat(host.directory, LOCK_NAME, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	host.diagnosis = relay_socket(HOST, AF_NETLINK, SOCK_RAW, NETLINK_SOCK_DIAG);
	return poll_host();
}

msec listeners_follow(void)
{
	if (host.due > monotonic_ms())
		return host.due;
	if (host.peer.socket < 0)
		join();
	if (host.polls || host.peer.socket < 0)
		poll_host();
	else
		host.due = MSEC_NEVER;
	return host.due;
}

void listeners_close(void)
{
	close_peer();
	close(host.lock);
	while (host.follower_count > 0)
		close(host.followers[--host.follower_count]);
}
