#include "client/streams/door.h"

#include "base/memory.h"
#include "client/own_allocation.h"
#include "client/streams/stream_auth.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define BACKLOG 128
#define ACCEPTS_PER_TURN 32
#define PAUSE_MS 100 /* when the system has no descriptors left */
#define READ_SIZE 4096

struct stranger {
	struct door *door;
	TAILQ_ENTRY(stranger) entry;
	struct channel *channel;
	struct greeting greeting;
	struct buffer input;
	struct buffer out;
	struct timer timer;
	bool answered; /* It may take the connection for open, so it is no longer turned away. */
};

struct door {
	struct link_base *base;
	struct greeting_config config;
	struct stream_auth *auth;
	LIST_HEAD(, channel) admitted;
	const char *refusal; /* see door_refuse */
	struct channel *channel;
	struct channel *first_channel; /* This and `first_address` are what door_move has replaced. */
	struct buffer first_address;
	char *advertise;
	struct timer pause;
	char *topic;
	char *schema;
	struct buffer address;
	uint64_t allocation;
	bool allocation_is_default;
	door_guest *guest;
	void *context;
	TAILQ_HEAD(stranger_list, stranger) strangers; /* the longest there first */
	size_t stranger_count;
};

/* --- strangers ----------------------------------------------------------------------------------------------------- */

/* What is left to be said to it is said as far as it goes. */
static void send_off(struct stranger *stranger)
{
	struct door *door = stranger->door;
	if (stranger->channel != NULL)
		channel_flush(stranger->channel, &stranger->out, NULL);
	channel_destroy(stranger->channel);
	timers_set(&door->base->timers, &stranger->timer, MSEC_NEVER);
	TAILQ_REMOVE(&door->strangers, stranger, entry);
	door->stranger_count--;
	buffer_finish(&stranger->input);
	buffer_finish(&stranger->out);
	mem_free(stranger);
}

static void is_late(void *context)
{
	struct stranger *stranger = context;
	struct error error;
	error_set(&error, ERR_TIMEOUT, "no handshake within %d ms", DOOR_GREETING_MS);
	refusal_append(&stranger->out, &error);
	send_off(stranger);
}

static int check_access(const struct door *door, const struct channel *channel, struct error *error)
{
	return stream_auth_check(door->auth, tls_identity(channel->tls), error);
}

/* Their owners read the end, and close them. */
static void end_unauthorized(void *context)
{
	const struct door *door = context;
	const struct channel *channel;
	LIST_FOREACH (channel, &door->admitted, admitted) {
		if (check_access(door, channel, NULL) != 0)
			shutdown(channel->descriptor, SHUT_RDWR);
	}
}

static void let_in(struct stranger *stranger)
{
	struct door *door = stranger->door;
	struct channel *channel = stranger->channel;
	channel->is_admitted = true;
	LIST_INSERT_HEAD(&door->admitted, channel, admitted);
	struct buffer rest = stranger->input;
	struct greeting greeting = stranger->greeting;
	struct error error = {0};
	stranger->channel = NULL;
	stranger->input = BUFFER_EMPTY;
	send_off(stranger);
	if (door->guest(door->context, &greeting, channel, &rest, &error) == 0)
		return;
	struct buffer out = BUFFER_EMPTY;
	refusal_append(&out, &error);
	channel_flush(channel, &out, NULL);
	channel_destroy(channel);
	buffer_finish(&out);
	buffer_finish(&rest);
}

static int take_input(struct stranger *stranger, struct error *error)
{
	size_t taken = 0;
	if (stranger->input.size == 0)
		return 0;
	int code = check_access(stranger->door, stranger->channel, error);
	if (code == 0 && stranger->door->refusal != NULL && !stranger->answered)
		code = error_set(error, ERR_BUSY, "%s %s", stranger->door->topic, stranger->door->refusal);
	if (code != 0) {
		refusal_append(&stranger->out, error);
		return code;
	}
	code = greeting_take(&stranger->greeting, buffer_slice(&stranger->input), &taken, &stranger->out, error);
	buffer_consume(&stranger->input, taken);
	stranger->answered = stranger->answered || taken > 0;
	return code;
}

static void stranger_ready(void *context, uint32_t events)
{
	struct stranger *stranger = context;
	struct error error;
	ssize_t got = 0;
	if (events & (EPOLLIN | EPOLLHUP | EPOLLERR | EPOLLRDHUP))
		got = channel_read(stranger->channel, &stranger->input, READ_SIZE, &error);
	int code = got > 0 ? take_input(stranger, &error) : (int)got;
	if (code == 0)
		code = channel_flush(stranger->channel, &stranger->out, &error);
	bool writes = stranger->out.size != 0 || channel_has_output(stranger->channel);
	if (code != 0)
		send_off(stranger);
	else if (stranger->greeting.open && !writes)
		let_in(stranger);
	else
		channel_watch(stranger->channel, writes ? EPOLLOUT : EPOLLIN);
}

static void receive(struct door *door, int descriptor)
{
	struct stranger *stranger = mem_zero(sizeof *stranger);
	channel_tune(descriptor);
	stranger->door = door;
	stranger->timer = (struct timer){.call = is_late, .context = stranger};
	stranger->channel = channel_create(door->base, descriptor, stranger_ready, stranger);
	TAILQ_INSERT_TAIL(&door->strangers, stranger, entry);
	door->stranger_count++;
	channel_encrypt(stranger->channel, tls_server_create(stream_auth_find_key, door->auth));
	greeting_begin(&stranger->greeting, &door->config, &stranger->out);
	timers_set(&door->base->timers, &stranger->timer, door->base->now + DOOR_GREETING_MS);
	channel_watch(stranger->channel, EPOLLIN);
	if (door->stranger_count > DOOR_STRANGERS_MAX)
		send_off(TAILQ_FIRST(&door->strangers));
}

/* --- the socket ---------------------------------------------------------------------------------------------------- */

static void watch_sockets(struct door *door, uint32_t events)
{
	channel_watch(door->channel, events);
	if (door->first_channel != NULL)
		channel_watch(door->first_channel, events);
}

static void listen_again(void *context)
{
	watch_sockets(context, EPOLLIN);
}

static void accept_from(struct door *door, const struct channel *channel)
{
	for (int i = 0; i < ACCEPTS_PER_TURN; i++) {
		int descriptor = accept4(channel->descriptor, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (descriptor >= 0) {
			receive(door, descriptor);
		} else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
			watch_sockets(door, 0);
			timers_set(&door->base->timers, &door->pause, door->base->now + PAUSE_MS);
			return;
		} else if (errno != EINTR && errno != ECONNABORTED) {
			return;
		}
	}
}

static void door_ready(void *context, uint32_t)
{
	struct door *door = context;
	accept_from(door, door->channel);
	if (door->first_channel != NULL)
		accept_from(door, door->first_channel);
}

static int listen_at(struct door *door, const struct address *address, const char *text, bool listed, struct error *error)
{
	int on = 1;
	if (door->base->token[0] == '\0' && !listed && !address_is_loopback(address))
		return error_set(error, ERR_DENIED,
		                 "%s is reachable from other hosts; publishing an unlisted topic there requires the cluster's client token",
		                 text);
	int descriptor = socket(address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (descriptor < 0)
		return error_set(error, ERR_IO, "cannot create a socket for %s: %s", text, strerror(errno));
	setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
	if (bind(descriptor, &address->any, address->size) != 0 || listen(descriptor, BACKLOG) != 0) {
		error_set(error, ERR_IO, "cannot listen on %s: %s", text, strerror(errno));
		close(descriptor);
		return ERR_IO;
	}
	door->channel = channel_create(door->base, descriptor, door_ready, door);
	channel_watch(door->channel, EPOLLIN);
	return 0;
}

int door_advertised(const char *advertise, uint16_t port, struct buffer *ret_address, struct error *error)
{
	const char *colon = strrchr(advertise, ':');
	bool bracketed = advertise[0] == '[';
	bool has_port = colon != NULL && (bracketed ? colon[-1] == ']' : strchr(advertise, ':') == colon);
	buffer_clear(ret_address);
	if (has_port)
		buffer_append_string(ret_address, advertise);
	else if (colon != NULL && !bracketed)
		buffer_format(ret_address, "[%s]:%u", advertise, port);
	else
		buffer_format(ret_address, "%s:%u", advertise, port);
	if (ret_address->size > DOOR_ADDRESS_MAX)
		return error_set(error, ERR_LIMIT, "the address is too long (limit %d bytes, got %zu)", DOOR_ADDRESS_MAX,
		                 ret_address->size);
	return address_check(buffer_string(ret_address), error);
}

static int say_where(struct door *door, const char *advertise, struct error *error)
{
	struct address at = {.size = sizeof at.storage};
	char text[ADDRESS_TEXT_SIZE];
	if (getsockname(door->channel->descriptor, &at.any, &at.size) != 0)
		return error_set(error, ERR_IO, "cannot determine the listening port: %s", strerror(errno));
	if (advertise != NULL)
		return door_advertised(advertise, address_port(&at), &door->address, error);
	if (address_is_any(&at))
		return error_set(error, ERR_INVALID,
		                 "cannot advertise a wildcard listen address; specify the address to advertise");
	address_format(&at, text);
	buffer_append_string(&door->address, text);
	buffer_string(&door->address);
	return 0;
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

static int check(const struct door_options *options, struct error *error)
{
	size_t size = strlen(options->topic);
	if (size == 0 || size > GREETING_TOPIC_MAX)
		return error_set(error, ERR_LIMIT, "a topic name must be 1 to %d bytes long, not %zu", GREETING_TOPIC_MAX,
		                 size);
	size = strlen(options->schema);
	if (size > GREETING_SCHEMA_MAX)
		return error_set(error, ERR_LIMIT, "the schema is too long (limit %d bytes, got %zu)", GREETING_SCHEMA_MAX, size);
	return 0;
}

static int open_socket(struct door *door, const char *listen, const char *advertise, bool listed, struct error *error)
{
	struct address choices[ADDRESS_CHOICES];
	size_t count;
	int code = address_resolve(listen, true, choices, &count, error);
	if (code == 0)
		code = listen_at(door, &choices[0], listen, listed, error);
	return code != 0 ? code : say_where(door, advertise, error);
}

static int open_it(struct door *door, const struct door_options *options, struct error *error)
{
	const char *listen = options->listen != NULL ? options->listen : DOOR_LISTEN_DEFAULT;
	int code = check(options, error);
	door->config.life = options->life;
	if (code == 0 && options->life == 0)
		code = channel_draw(&door->config.life, sizeof door->config.life, error);
	return code != 0 ? code : open_socket(door, listen, options->advertise, options->listed, error);
}

int door_open(struct clusterd_client *client, const struct door_options *options, struct door **ret_door, struct error *error)
{
	struct door *door = mem_zero(sizeof *door);
	door->base = &client->base;
	TAILQ_INIT(&door->strangers);
	door->pause = (struct timer){.call = listen_again, .context = door};
	door->guest = options->guest;
	door->context = options->context;
	int code = open_it(door, options, error);
	if (code != 0) {
		door_close(door);
		return code;
	}
	door->topic = mem_string(options->topic);
	door->schema = mem_string(options->schema);
	door->advertise = mem_string(options->advertise);
	door->config.listens = true;
	door->config.topic = door->topic;
	door->config.schema = door->schema;
	door->config.kind = options->kind;
	door->config.name = "";
	door->allocation = options->allocation != 0 ? options->allocation : client_own_allocation();
	door->allocation_is_default = door->allocation != options->allocation;
	struct stream_auth_options auth = {
		.target = {options->kind == CLUSTERD__STREAM__KIND__KIND_SERVICE, door->topic, door_address(door), door->allocation},
		.listed = options->listed,
		.refreshed = end_unauthorized,
		.context = door,
	};
	door->auth = stream_auth_create(client, &auth);
	*ret_door = door;
	return 0;
}

int door_move(struct door *door, const char *listen, const char *advertise, struct error *error)
{
	if (strcmp(listen, DOOR_LISTEN_DEFAULT) == 0 && advertise == NULL)
		return 0;
	struct channel *channel = door->channel;
	struct buffer address = door->address;
	door->channel = NULL;
	door->address = BUFFER_EMPTY;
	int code = open_socket(door, listen, door->advertise != NULL ? door->advertise : advertise, true, error);
	if (code != 0) {
		channel_destroy(door->channel);
		buffer_finish(&door->address);
		door->channel = channel;
		door->address = address;
		return code;
	}
	door->first_channel = channel;
	door->first_address = address;
	stream_auth_retarget(door->auth, door_address(door), door->allocation);
	return 0;
}

void door_close(struct door *door)
{
	struct stranger *stranger;
	if (door == NULL)
		return;
	while ((stranger = TAILQ_FIRST(&door->strangers)) != NULL)
		send_off(stranger);
	for (struct channel *channel = LIST_FIRST(&door->admitted); channel != NULL; channel = LIST_NEXT(channel, admitted))
		channel->is_admitted = false;
	stream_auth_destroy(door->auth);
	timers_set(&door->base->timers, &door->pause, MSEC_NEVER);
	channel_destroy(door->channel);
	buffer_finish(&door->address);
	channel_destroy(door->first_channel);
	buffer_finish(&door->first_address);
	mem_free(door->advertise);
	mem_free(door->topic);
	mem_free(door->schema);
	mem_free(door);
}

void door_refuse(struct door *door, const char *reason)
{
	door->refusal = reason;
}

void door_refuse_state(struct door *door, bool refuse)
{
	door->config.no_state = refuse;
}

bool door_is_admitting(const struct door *door)
{
	const struct stranger *stranger;
	TAILQ_FOREACH (stranger, &door->strangers, entry) {
		if (stranger->answered)
			return true;
	}
	return false;
}

uint64_t door_allocation(const struct door *door)
{
	return door->allocation;
}

bool door_forget_default_allocation(struct door *door)
{
	if (!door->allocation_is_default)
		return false;
	door->allocation_is_default = false;
	door->allocation = 0;
	stream_auth_retarget(door->auth, door_address(door), 0);
	return true;
}

const char *door_address(const struct door *door)
{
	return door->address.data;
}
