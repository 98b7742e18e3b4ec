#include "client/streams/channel.h"

#include "base/memory.h"

#include <errno.h>
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#define LOOK_MS 30000
#define SILENCE_MS 3000
#define TLS_WRITE_SIZE (128u << 10) /* bounds the copy that a slow reader costs */

static void is_ready(struct pollee *pollee, uint32_t events)
{
	struct channel *channel = (struct channel *)pollee;
	if (channel->ready != NULL)
		channel->ready(channel->context, events);
}

/* The system gives a connection up a quarter of an hour after what was written last has not arrived, and sends no keep-alive meanwhile. Who
 * stands still and does not read acknowledges all the same. */
static void look_at_other(void *context)
{
	struct channel *channel = context;
	struct tcp_info info = {0};
	socklen_t size = sizeof info;
	bool waited = channel->waits;
	channel->waits = getsockopt(channel->descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && info.tcpi_unacked != 0;
	if (channel->waits && waited && info.tcpi_bytes_acked == channel->acked)
		shutdown(channel->descriptor, SHUT_RDWR); /* whoever has it reads the end */
	else if (channel->waits)
		timers_set(&channel->base->timers, &channel->timer, channel->base->now + LOOK_MS);
	channel->acked = info.tcpi_bytes_acked;
}

struct channel *channel_create(struct link_base *base, int take_descriptor, channel_ready *ready, void *context)
{
	struct channel *channel = mem_zero(sizeof *channel);
	channel->pollee.ready = is_ready;
	channel->base = base;
	channel->descriptor = take_descriptor;
	channel->ready = ready;
	channel->context = context;
	channel->timer = (struct timer){.call = look_at_other, .context = channel};
	outbox_init(&channel->plain);
	return channel;
}

void channel_destroy(struct channel *channel)
{
	if (channel == NULL)
		return;
	timers_set(&channel->base->timers, &channel->timer, MSEC_NEVER);
	link_base_close(channel->base, channel->descriptor);
	channel->ready = NULL;
	tls_destroy(channel->tls);
	outbox_finish(&channel->plain);
	if (channel->is_admitted)
		LIST_REMOVE(channel, admitted);
	link_base_bury(channel->base, &channel->pollee);
}

void channel_pass(struct channel *channel, channel_ready *ready, void *context)
{
	channel->ready = ready;
	channel->context = context;
}

void channel_watch(struct channel *channel, uint32_t events)
{
	struct epoll_event event = {.events = events != 0 ? events | EPOLLRDHUP : 0, .data.ptr = &channel->pollee};
	if (channel->events == event.events)
		return;
	int change = channel->events == 0 ? EPOLL_CTL_ADD : events == 0 ? EPOLL_CTL_DEL : EPOLL_CTL_MOD;
	epoll_ctl(channel->base->epoll, change, channel->descriptor, &event);
	channel->events = event.events;
}

static bool is_only_for_now(void)
{
	return errno == EAGAIN || errno == EWOULDBLOCK;
}

static void wrote(struct channel *channel)
{
	if (channel->timer.place == 0)
		timers_set(&channel->base->timers, &channel->timer, channel->base->now + LOOK_MS);
}

static ssize_t receive(struct channel *channel, char *bytes, size_t size, struct error *error)
{
	ssize_t got;
	do
		got = recv(channel->descriptor, bytes, size, 0);
	while (got < 0 && errno == EINTR);
	if (got < 0 && is_only_for_now())
		return 0;
	if (got == 0)
		return error_set(error, ERR_CLOSED, "connection closed by the remote side");
	if (got < 0)
		return error_set(error, ERR_CLOSED, "the connection was lost: %s", strerror(errno));
	return got;
}

static int decrypt(struct channel *channel, struct slice received, struct buffer *input, struct error *error)
{
	struct error failure = {0};
	int code = tls_receive(channel->tls, received, input, &failure);
	if (code != 0 && tls_is_established(channel->tls))
		return error_set(error, ERR_CLOSED, "the connection was lost: %s", failure.text);
	return code != 0 ? error_set(error, code, "%s", failure.text) : 0;
}

void channel_encrypt(struct channel *channel, struct tls *take_tls)
{
	channel->tls = take_tls;
}

ssize_t channel_read(struct channel *channel, struct buffer *input, size_t size, struct error *error)
{
	char *bytes = buffer_reserve(&channel->base->encrypted, size);
	size_t before = input->size;
	ssize_t got = receive(channel, bytes, size, error);
	if (got <= 0)
		return got;
	int code = decrypt(channel, (struct slice){bytes, (size_t)got}, input, error);
	return code != 0 ? code : (ssize_t)(input->size - before);
}

int channel_drain(struct channel *channel, struct outbox *out, struct error *error)
{
	while (tls_has_output(channel->tls, out)) {
		ssize_t written = outbox_write(tls_output(channel->tls, out), channel->descriptor, true);
		if (written < 0 && is_only_for_now())
			break;
		if (written < 0 && errno != EINTR)
			return error_set(error, ERR_CLOSED, "the connection was lost: %s", strerror(errno));
		wrote(channel);
	}
	return 0;
}

bool channel_has_output(const struct channel *channel)
{
	return tls_has_output(channel->tls, &channel->plain);
}

/* Takes more only when all that it took before has gone out. */
ssize_t channel_write(struct channel *channel, const struct iovec *parts, size_t count, struct error *error)
{
	size_t taken = 0;
	int code = channel_drain(channel, &channel->plain, error);
	if (code != 0 || channel_has_output(channel))
		return code;
	for (size_t i = 0; i < count && taken < TLS_WRITE_SIZE; i++) {
		size_t size = parts[i].iov_len < TLS_WRITE_SIZE - taken ? parts[i].iov_len : TLS_WRITE_SIZE - taken;
		tls_append(channel->tls, &channel->plain, (struct slice){parts[i].iov_base, size});
		taken += size;
	}
	code = channel_drain(channel, &channel->plain, error);
	return code != 0 ? code : (ssize_t)taken;
}

bool channel_has_ended(const struct channel *channel)
{
	struct pollfd end = {channel->descriptor, POLLRDHUP, 0};
	return poll(&end, 1, 0) > 0;
}

/* The kernel repeats data, or probes if the window is closed or the connection idle. One may just be on its way. */
bool channel_is_silent(const struct channel *channel)
{
	struct tcp_info info = {0};
	socklen_t size = sizeof info;
	getsockopt(channel->descriptor, IPPROTO_TCP, TCP_INFO, &info, &size);
	return (info.tcpi_retransmits > 1 || info.tcpi_probes > 1) && info.tcpi_last_ack_recv >= SILENCE_MS &&
	       info.tcpi_last_data_recv >= SILENCE_MS;
}

void channel_probe_often(struct channel *channel)
{
	int idle_s = 3;
	int between_s = 2;
	int count = 26; /* 55 s in all, as with channel_tune */
	setsockopt(channel->descriptor, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof count);
	setsockopt(channel->descriptor, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
	setsockopt(channel->descriptor, IPPROTO_TCP, TCP_KEEPINTVL, &between_s, sizeof between_s);
}

bool channel_is_acknowledged(const struct channel *channel)
{
	int pending = 0;
	ioctl(channel->descriptor, SIOCOUTQ, &pending);
	return pending == 0 && !channel_has_output(channel);
}

int channel_flush(struct channel *channel, struct buffer *out, struct error *error)
{
	while (out->size != 0) {
		struct iovec part = {out->data, out->size};
		ssize_t written = channel_write(channel, &part, 1, error);
		if (written <= 0)
			return (int)written;
		buffer_consume(out, (size_t)written);
	}
	return channel_drain(channel, &channel->plain, error);
}

void channel_tune(int descriptor)
{
	int on = 1;
	int idle_s = 10;
	int between_s = 5;
	setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
	setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
	setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
	setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPINTVL, &between_s, sizeof between_s);
}

int channel_draw(void *ret_bytes, size_t size, struct error *error)
{
	if (getrandom(ret_bytes, size, 0) != (ssize_t)size)
		return error_set(error, ERR_IO, "cannot generate random numbers: %s", strerror(errno));
	return 0;
}
