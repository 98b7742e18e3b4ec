/* A connection of a data plane in the client's loop: reads, writes, and what wakes it. What the bytes mean is for whoever has it. */
#ifndef CLUSTERD_CLIENT_STREAMS_CHANNEL_H
#define CLUSTERD_CLIENT_STREAMS_CHANNEL_H

#include "client/link.h"

#include "base/buffer.h"
#include "net/address.h"
#include "net/tls.h"

#include <sys/uio.h>

/* `events`: EPOLLIN, …; the channel may be destroyed from inside. */
typedef void channel_ready(void *context, uint32_t events);

struct channel {
	struct pollee pollee; /* first */
	struct link_base *base;
	int descriptor;
	uint32_t events;
	channel_ready *ready; /* NULL: destroyed in this turn */
	void *context;
	struct timer timer; /* to look whether the other one is still there */
	bool waits;         /* at the last look something was not acknowledged, and `acked` bytes were */
	uint64_t acked;
	struct tls *tls;              /* NULL for a listener, and while it connects */
	struct outbox plain;          /* taken by channel_write, and not encrypted yet */
	LIST_ENTRY(channel) admitted; /* in a door's list, so that it can end connections that lose their right */
	bool is_admitted;
};

/* Takes the descriptor, which does not block. */
struct channel *channel_create(struct link_base *base, int take_descriptor, channel_ready *ready, void *context);
void channel_destroy(struct channel *channel); /* closes it; NULL is fine */
/* It must be called before the channel reads or writes. */
void channel_encrypt(struct channel *channel, struct tls *take_tls);
/* It belongs to another one from now on. */
void channel_pass(struct channel *channel, channel_ready *ready, void *context);
void channel_watch(struct channel *channel, uint32_t events); /* and its end (EPOLLRDHUP); 0: nothing, not even that */
/* Bytes added to `input`, up to `size`; 0: none are there now; ERR_CLOSED, or during a TLS handshake an error of tls_receive.
 * It may be up to a record more than `size`. */
ssize_t channel_read(struct channel *channel, struct buffer *input, size_t size, struct error *error);
/* Bytes written; 0: it takes none now; ERR_CLOSED. */
ssize_t channel_write(struct channel *channel, const struct iovec *parts, size_t count, struct error *error);
/* With TLS, bytes that count as written may still wait here. channel_write sends them first, also when it is given no parts. */
bool channel_has_output(const struct channel *channel);
/* Writes what the socket takes of `out`, which must be the only source of this channel's output. 0 or ERR_CLOSED. */
int channel_drain(struct channel *channel, struct outbox *out, struct error *error);
/* The other side has closed it, or it was lost, whatever is still to be read. */
bool channel_has_ended(const struct channel *channel);
/* The other machine has not answered several packets in a row. The kernel answers for a program that is only slow. */
bool channel_is_silent(const struct channel *channel);
/* Lets channel_is_silent notice within about 5 s on an idle connection. The connection survives an outage as long as before. */
void channel_probe_often(struct channel *channel);
/* The other machine has acknowledged every byte that was written. */
bool channel_is_acknowledged(const struct channel *channel);
/* Writes and consumes what it takes. 0 or ERR_CLOSED. */
int channel_flush(struct channel *channel, struct buffer *out, struct error *error);
/* Small frames are not held back, and who only reads notices within a minute that the other's host is gone. Who writes does so, too. */
void channel_tune(int descriptor);
/* Random bytes. ERR_IO. */
int channel_draw(void *ret_bytes, size_t size, struct error *error);

#endif
