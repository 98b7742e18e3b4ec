#include "client/link.h"

#include "base/buffer.h"
#include "base/memory.h"
#include "client/login.h"
#include "net/address.h"
#include "net/outbox.h"
#include "records/cluster_id.h"
#include "wire/message.h"
#include "wire/probe.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CONNECT_MS 3000 /* to connect, and to greet */
#define PAUSE_MIN_MS 50 /* when each address has failed */
#define PAUSE_MAX_MS 1000
#define CLUSTER_KEPT_MS 10000 /* longer than nodes take to start again */
#define READ_SIZE (64u << 10)
#define TURN_SIZE (1u << 20) /* read in one turn at most */
#define SLOW_MS 2000      /* see link_when_slow */
#define SLOW_AGAIN_MS 500 /* the same after a failure, which has taken time already */

enum link_state {
	LINK_IDLE,   /* nothing is to be done, or a pause */
	LINK_DIALS,  /* connect() is under way */
	LINK_GREETS, /* hello is on its way */
	LINK_OPEN,
};

struct link {
	struct pollee pollee; /* first */
	struct link_base *base;
	const struct link_handler *handler;
	void *context;
	TAILQ_ENTRY(link) entry;
	enum link_state state;
	bool dead;
	bool wanted;
	bool expects;
	size_t at;     /* of the addresses */
	msec since;    /* when it turned there */
	size_t failed; /* how many have, one after another */
	msec pause;
	msec resume_at;                          /* not connected again before */
	struct address choices[ADDRESS_CHOICES]; /* of the address; those not tried yet */
	size_t choice_count;
	size_t choice;
	int directory; /* of a socket's file; −1: none */
	int descriptor;
	uint32_t events;    /* that epoll watches for */
	struct timer timer; /* the end of a pause; or of the time to connect; or of silence */
	struct timer slow;  /* see link_when_slow */
	msec heard;
	uint64_t taken; /* bytes that the other side's system had acknowledged when it was last looked at */
	bool probed;
	bool mute; /* nothing was heard since an answer was awaited */
	struct connection_config config;
	bool shows_own; /* the token of the user's own secret, since none was named */
	bool has_token;
	struct tls *tls; /* NULL: not encrypted */
	struct connection *connection;
	struct buffer input;
	struct outbox outbox;
	struct error failure;
};

/* --- the descriptor ------------------------------------------------------------------------------------------------ */

static void watch(struct link *link, uint32_t events)
{
	struct epoll_event event = {.events = events, .data.ptr = &link->pollee};
	if (link->events == events)
		return;
	epoll_ctl(link->base->epoll, link->events == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD, link->descriptor, &event);
	link->events = events;
}

static void hang_up(struct link *link)
{
	if (link->descriptor >= 0)
		link_base_close(link->base, link->descriptor);
	link->descriptor = -1;
	link->events = 0;
	connection_destroy(link->connection);
	link->connection = NULL;
	tls_destroy(link->tls);
	link->tls = NULL;
	outbox_finish(&link->outbox);
}

static void disconnect(struct link *link)
{
	if (link->state == LINK_OPEN)
		link->base->met = link->base->now;
	timers_set(&link->base->timers, &link->slow, MSEC_NEVER);
	hang_up(link);
	if (link->directory >= 0)
		close(link->directory);
	link->directory = -1;
	buffer_finish(&link->input);
	link->choice_count = link->choice = 0;
	link->state = LINK_IDLE;
	link->probed = link->mute = false;
}

static void turn_to_next(struct link *link)
{
	link->at = (link->at + 1) % link->base->address_count;
	link->since = link->base->now;
}

/* Goes to the next address: at once, or after a pause when all have failed. */
static bool next_address(struct link *link)
{
	bool all = ++link->failed >= link->base->address_count;
	turn_to_next(link);
	if (all) {
		link->failed = 0;
		link->pause = backoff_next(link->pause, PAUSE_MIN_MS, PAUSE_MAX_MS);
	}
	link->resume_at = link->base->now + (all ? link->pause : 0);
	return all;
}

static void failed_with(struct link *link, const struct error *cause)
{
	int code = cause->code;
	const char *text = cause->text;
	bool was_open = link->state == LINK_OPEN;
	const char *address = link_address(link);
	if (was_open)
		error_set(&link->failure, code, "the connection to %s was lost: %s", address, text);
	else if (code == ERR_DENIED)
		login_refused(address, cause, link->shows_own, &link->failure);
	else if (code == ERR_TIMEOUT)
		error_set(&link->failure, ERR_CLOSED, "timed out waiting for %s", address);
	else if (code == ERR_CONFLICT)
		error_set(&link->failure, ERR_CLOSED, "the node at %s belongs to another cluster: %s", address, text);
	else
		error_set(&link->failure, code == ERR_VERSION ? code : ERR_CLOSED, "cannot connect to a node at %s: %s", address,
		          text);
	if (code != ERR_DENIED)
		link->failure.reason = cause->reason;
	disconnect(link);
	timers_set(&link->base->timers, &link->timer, MSEC_NEVER);
	bool all = next_address(link);
	link->wanted = false;
	struct error error = link->failure;
	link->handler->lost(link->context, &error, all && !was_open);
}

static void failed(struct link *link, int code, const char *text)
{
	struct error cause;
	error_set(&cause, code, "%s", text);
	failed_with(link, &cause);
}

/* --- the cluster --------------------------------------------------------------------------------------------------- */

static bool keeps_to_cluster(const struct link_base *base)
{
	const struct link *link;
	TAILQ_FOREACH (link, &base->links, entry) {
		if (link->state == LINK_OPEN)
			return true;
	}
	return base->now < base->met + CLUSTER_KEPT_MS;
}

static void meet_cluster(struct link_base *base, const char *cluster)
{
	if (cluster[0] == '\0')
		return;
	if (base->cluster[0] != '\0' && strcmp(base->cluster, cluster) != 0)
		base->clusters_left++;
	snprintf(base->cluster, sizeof base->cluster, "%s", cluster);
}

/* --- connecting ---------------------------------------------------------------------------------------------------- */

static void try_choices(struct link *link, int last_errno);

/* Other machines do not have the user's own secret, so its token is used only on loopback. */
static void prepare_hello(struct link *link)
{
	struct buffer hello = BUFFER_EMPTY;
	char own[SECRET_TOKEN_SIZE];
	link->shows_own = link->base->token[0] == '\0' && !address_is_file(link_address(link)) &&
	                  address_is_loopback(&link->choices[link->choice - 1]);
	if (link->shows_own)
		login_own_token(own);
	const char *token = link->shows_own ? own : link->base->token;
	link->has_token = token[0] != '\0';
	link->config.cluster_id = keeps_to_cluster(link->base) ? link->base->cluster : "";
	link->connection = connection_create(&link->config);
	if (!address_is_file(link_address(link)))
		link->tls = login_start_tls(token);
	connection_begin(link->connection, &hello);
	outbox_append(&link->outbox, hello.data, hello.size);
	buffer_finish(&hello);
	explicit_bzero(own, sizeof own);
	link->base->now = timers_now(); /* loading OpenSSL can be slow, so it happens before any deadline starts */
}

static void connected(struct link *link)
{
	int on = 1;
	int idle_s = 30;
	if (!address_is_file(link_address(link))) {
		setsockopt(link->descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
		setsockopt(link->descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
		setsockopt(link->descriptor, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
	}
	timers_set(&link->base->timers, &link->timer, link->base->now + CONNECT_MS);
	link->state = LINK_GREETS;
	watch(link, EPOLLIN);
}

static void dialled(struct link *link)
{
	int failure = 0;
	socklen_t size = sizeof failure;
	getsockopt(link->descriptor, SOL_SOCKET, SO_ERROR, &failure, &size);
	if (failure == 0 && address_is_own_echo(link->descriptor))
		failure = ECONNREFUSED;
	if (failure == 0) {
		connected(link);
		return;
	}
	hang_up(link);
	try_choices(link, failure);
}

static void try_choices(struct link *link, int last_errno)
{
	while (link->choice < link->choice_count) {
		const struct address *address = &link->choices[link->choice++];
		link->descriptor = socket(address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
		if (link->descriptor < 0) {
			last_errno = errno;
			continue;
		}
		prepare_hello(link);
		if (connect(link->descriptor, &address->any, address->size) == 0) {
			connected(link);
			return;
		}
		if (errno == EINPROGRESS) {
			bool last = link->choice == link->choice_count;
			timers_set(&link->base->timers, &link->timer,
			           link->base->now + (last ? CONNECT_MS : ADDRESS_SILENCE_MS));
			watch(link, EPOLLOUT);
			return;
		}
		last_errno = errno;
		hang_up(link);
	}
	failed(link, ERR_CLOSED, last_errno == EAGAIN ? "its listen backlog is full" : strerror(last_errno));
}

static void dial(struct link *link)
{
	const char *address = link_address(link);
	struct error error;
	int code;
	link->state = LINK_DIALS;
	link->choice = 0;
	if (address_is_file(address)) {
		struct address_file file = {.directory = -1};
		code = address_of_file(address, &file, &link->choices[0], &error);
		link->directory = file.directory;
		link->choice_count = 1;
	} else {
		code = address_resolve(address, false, link->choices, &link->choice_count, &error);
	}
	link->base->now = timers_now(); /* a name may take long to look up */
	if (link->slow.call != NULL)
		timers_set(&link->base->timers, &link->slow,
		           link->base->now + (link->failure.code != 0 ? SLOW_AGAIN_MS : SLOW_MS));
	if (code == 0)
		try_choices(link, 0);
	else
		failed(link, ERR_CLOSED, error.text);
}

static void dial_is_silent(struct link *link)
{
	if (link->choice == link->choice_count) {
		failed(link, ERR_TIMEOUT, "");
		return;
	}
	hang_up(link);
	try_choices(link, ETIMEDOUT);
}

/* --- silence ------------------------------------------------------------------------------------------------------- */

/* A node that has nothing to say and one that is gone look the same: so it is asked something. */
void link_probe(struct link *link)
{
	struct probe probe;
	link_send(link, FRAME_REQUEST, LINK_PROBE_STREAM, &probe_request(&probe)->base, SLICE(""));
}

/* It says nothing before it has the whole of what it is sent, which may take long. What was taken before it fell silent does not count. */
static bool is_taking(struct link *link)
{
	struct tcp_info info = {0};
	socklen_t size = sizeof info;
	getsockopt(link->descriptor, IPPROTO_TCP, TCP_INFO, &info, &size); /* of a file's socket it tells nothing */
	msec recent = link->probed ? link->base->silence : link->base->silence / 2; /* not the one that came with the last answer */
	bool more = info.tcpi_bytes_acked != link->taken && info.tcpi_last_ack_recv < recent;
	link->taken = info.tcpi_bytes_acked;
	return more && (info.tcpi_unacked != 0 || info.tcpi_notsent_bytes != 0);
}

static void listen_for(struct link *link)
{
	timers_set(&link->base->timers, &link->timer, link->expects ? link->heard + link->base->silence : MSEC_NEVER);
}

static void time_is_out(void *context)
{
	struct link *link = context;
	msec now = link->base->now;
	switch (link->state) {
	case LINK_IDLE:
		dial(link);
		break;
	case LINK_DIALS:
		dial_is_silent(link);
		break;
	case LINK_GREETS:
		failed(link, ERR_TIMEOUT, "");
		break;
	case LINK_OPEN:
		if (now < link->heard + link->base->silence) {
			listen_for(link);
		} else if (is_taking(link)) {
			link->heard = now;
			link->probed = false;
			listen_for(link);
		} else if (!link->probed) {
			link_probe(link);
			link->probed = true;
			link->heard = now; /* from here on its answer is waited for */
			listen_for(link);
		} else {
			failed(link, ERR_CLOSED, "the node stopped responding");
		}
		break;
	}
}

void link_expect(struct link *link, bool expects)
{
	if (link->expects == expects)
		return;
	link->expects = expects;
	if (link->state != LINK_OPEN)
		return;
	/* Giving up on one answer and asking for another one does not make it less silent. */
	if (expects && !link->mute) {
		link->heard = link->base->now;
		link->mute = true;
	}
	listen_for(link);
}

/* --- reading, writing ---------------------------------------------------------------------------------------------- */

static void opened(struct link *link)
{
	const char *cluster = connection_cluster(link->connection);
	if (link->base->required != NULL && !cluster_id_continues(cluster, link->base->required)) {
		struct error error;
		error_set(&error, ERR_CONFLICT, "%s, not %s; " CLUSTER_ID_REMEDY, cluster, link->base->required);
		if (cluster[0] == '\0')
			error_set(&error, ERR_CLOSED, "it has not joined a cluster yet");
		failed_with(link, &error);
		return;
	}
	link->state = LINK_OPEN;
	timers_set(&link->base->timers, &link->slow, MSEC_NEVER);
	link->failure = (struct error){0};
	meet_cluster(link->base, cluster);
	listen_for(link);
	link->handler->open(link->context);
}

/* A welcome alone does not make a node one that serves: it may refuse what is said to it each time. */
static void take_frame(struct link *link, const struct frame *frame)
{
	link->failed = 0;
	link->pause = 0;
	link->handler->frame(link->context, frame);
}

/* What is whole of the input. A call may end the connection; the next one is never made before the next turn. */
static void take_input(struct link *link)
{
	struct buffer out = BUFFER_EMPTY;
	size_t taken = 0;
	struct error error = {0};
	enum connection_event event = CONNECTION_OPENED;
	while (link->connection != NULL && event != CONNECTION_MORE) {
		struct slice rest = {link->input.data + taken, link->input.size - taken};
		struct frame frame;
		size_t size = 0;
		event = connection_next(link->connection, rest, &out, &size, &frame, &error);
		taken += size;
		outbox_append(&link->outbox, out.data, out.size);
		buffer_clear(&out);
		if (event == CONNECTION_OPENED)
			opened(link);
		else if (event == CONNECTION_GOODBYE || event == CONNECTION_FAILED)
			failed_with(link, &error);
		else if (event == CONNECTION_FRAME)
			take_frame(link, &frame);
	}
	buffer_finish(&out);
	if (link->connection != NULL)
		buffer_consume(&link->input, taken);
}

/* Frames that were decrypted before an error are still taken: the last one may say why the node closes. */
static void take_encrypted(struct link *link, struct slice received)
{
	struct error error = {0};
	bool was_established = tls_is_established(link->tls);
	int code = tls_receive(link->tls, received, &link->input, &error);
	/* The time that this side spends on the key exchange must not count against the node. */
	if (!was_established && tls_is_established(link->tls))
		timers_set(&link->base->timers, &link->timer, timers_now() + CONNECT_MS);
	take_input(link);
	if (code == 0 || link->connection == NULL)
		return;
	login_explain(link->has_token, &error);
	link_flush(link); /* the alert */
	failed_with(link, &error);
}

static void readable(struct link *link)
{
	for (size_t turn = 0; turn < TURN_SIZE;) {
		char *place = buffer_reserve(&link->input, READ_SIZE);
		if (link->tls != NULL)
			place = buffer_reserve(&link->base->encrypted, READ_SIZE);
		ssize_t got = recv(link->descriptor, place, READ_SIZE, 0);
		if (got < 0 && errno == EINTR)
			continue;
		if (got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
			return;
		if (got <= 0) {
			failed(link, ERR_CLOSED, got == 0 ? "closed by the remote side" : strerror(errno));
			return;
		}
		link->heard = link->base->now;
		link->probed = link->mute = false;
		turn += (size_t)got;
		if (link->tls != NULL) {
			take_encrypted(link, (struct slice){place, (size_t)got});
		} else {
			link->input.size += (size_t)got;
			take_input(link);
		}
		if (link->connection == NULL || (size_t)got < READ_SIZE)
			return;
	}
}

static void flush(struct link *link)
{
	while (tls_has_output(link->tls, &link->outbox)) {
		ssize_t written = outbox_write(tls_output(link->tls, &link->outbox), link->descriptor, true);
		if (written < 0 && errno == EINTR)
			continue;
		if (written < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
			watch(link, EPOLLIN | EPOLLOUT);
			return;
		}
		if (written < 0)
			break; /* what has come is still to be read, and then its end */
	}
	watch(link, EPOLLIN);
}

static void is_ready(struct pollee *pollee, uint32_t events)
{
	struct link *link = (struct link *)pollee;
	if (link->dead || link->descriptor < 0)
		return;
	if (link->state == LINK_DIALS) {
		dialled(link);
		return;
	}
	if (events & EPOLLOUT)
		watch(link, EPOLLIN);
	if (events & (EPOLLIN | EPOLLHUP | EPOLLERR))
		readable(link);
}

static bool can_flush(const struct link *link)
{
	return tls_has_output(link->tls, &link->outbox) && (link->events & EPOLLOUT) == 0 &&
	       (link->state == LINK_GREETS || link->state == LINK_OPEN);
}

void link_flush(struct link *link)
{
	if (can_flush(link))
		flush(link);
}

void link_base_end_turn(struct link_base *base)
{
	struct link *link;
	link_base_free_buried(base);
	TAILQ_FOREACH (link, &base->links, entry)
		link_flush(link);
}

bool link_base_is_idle(const struct link_base *base)
{
	const struct link *link;
	TAILQ_FOREACH (link, &base->links, entry) {
		if (can_flush(link))
			return false;
	}
	return true;
}

int link_send(struct link *link, enum frame_type type, uint32_t stream, const ProtobufCMessage *message,
              struct slice payload)
{
	struct buffer frame = BUFFER_EMPTY;
	int code = message_frame(&frame, type, stream, message, payload);
	if (code == 0)
		link_send_frame(link, buffer_slice(&frame));
	buffer_finish(&frame);
	return code;
}

void link_send_frame(struct link *link, struct slice frame)
{
	if (link->state == LINK_OPEN)
		outbox_append(&link->outbox, frame.data, frame.size);
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

struct link *link_create(struct link_base *base, Clusterd__Wire__Role role, const struct link_handler *handler,
                         void *context)
{
	struct link *link = mem_zero(sizeof *link);
	link->pollee.ready = is_ready;
	link->base = base;
	link->handler = handler;
	link->context = context;
	link->directory = link->descriptor = -1;
	link->timer = (struct timer){.call = time_is_out, .context = link};
	outbox_init(&link->outbox);
	link->config = (struct connection_config){
		.side = CONNECTION_CLIENT,
		.version_low = PROTOCOL_VERSION,
		.version_high = PROTOCOL_VERSION,
		.cluster_id = "",
		.name = base->name,
		.namespace = base->namespace,
		.role = role,
	};
	TAILQ_INSERT_TAIL(&base->links, link, entry);
	return link;
}

void link_start_at(struct link *link, size_t index)
{
	link->at = index;
	link->since = link->base->now;
}

size_t link_index(const struct link *link)
{
	return link->at;
}

void link_when_slow(struct link *link, timer_call *call, void *context)
{
	link->slow.call = call;
	link->slow.context = context;
}

void link_set_handler(struct link *link, const struct link_handler *handler, void *context)
{
	link->handler = handler;
	link->context = context;
}

void link_destroy(struct link *link)
{
	if (link == NULL)
		return;
	if (link->state == LINK_OPEN && can_flush(link))
		flush(link); /* what fits */
	disconnect(link);
	timers_set(&link->base->timers, &link->timer, MSEC_NEVER);
	TAILQ_REMOVE(&link->base->links, link, entry);
	link->dead = true;
	link_base_bury(link->base, &link->pollee);
}

void link_want(struct link *link)
{
	if (link->wanted)
		return;
	link->wanted = true;
	if (link->state == LINK_IDLE && link->timer.place == 0)
		timers_set(&link->base->timers, &link->timer, link->resume_at);
}

void link_move(struct link *link, const struct error *reason)
{
	link->failure = *reason;
	disconnect(link);
	turn_to_next(link);
	link->wanted = true;
	link->resume_at = link->base->now;
	timers_set(&link->base->timers, &link->timer, link->resume_at);
}

bool link_is_open(const struct link *link)
{
	return link->state == LINK_OPEN;
}

bool link_is_hung_up(const struct link *link)
{
	return link_is_open(link) && poll(&(struct pollfd){link->descriptor, POLLRDHUP, 0}, 1, 0) > 0;
}

const char *link_address(const struct link *link)
{
	return link->base->addresses[link->at];
}

msec link_since(const struct link *link)
{
	return link->since;
}

const struct error *link_failure(const struct link *link)
{
	return &link->failure;
}
