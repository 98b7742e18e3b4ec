#include "daemon/transport/network.h"

#include "base/memory.h"
#include "daemon/transport/disk_alarm.h"
#include "daemon/transport/own_address.h"
#include "daemon/transport/secret_source.h"
#include "net/address.h"
#include "net/datagram.h"
#include "os/file.h"
#include "os/log.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PORT_TRIES 64 /* a free port of TCP may be taken for UDP */

struct network {
	const struct config *config;
	const struct network_handler *handler;
	void *context;
	struct service *service;
	struct resolver *resolver;
	struct peers *peers;
	struct datagram_socket *socket;
	struct datagrams *datagrams;
	struct disk_alarm *disk_alarm;
	struct secret_source *secret_source;
	const struct secret *secret;
	char token[SECRET_TOKEN_SIZE];
	char *listening; /* HOST:PORT */
	char *address;   /* as others reach it */
	struct buffer out;
	uint64_t sent;
	uint64_t received;
	uint64_t refused[SEAL_REFUSAL_COUNT];
};

/* --- files that others read ---------------------------------------------------------------------------------------- */

int network_write_file(const struct network *network, const char *name, const char *line, mode_t mode,
                       struct error *error)
{
	char *path = mem_format("%s/%s", network->config->data_dir, name);
	if (line == NULL) {
		unlink(path);
		mem_free(path);
		return 0;
	}
	char *text = mem_format("%s\n", line);
	int code = file_replace(AT_FDCWD, path, slice_of(text), mode, FILE_ATOMIC) != 0 ? errno : 0;
	if (code != 0)
		code = error_set(error, code == ENOSPC ? ERR_NO_SPACE : ERR_IO, "cannot write %s: %s", path,
		                 strerror(code));
	mem_free(text);
	mem_free(path);
	return code;
}

/* Who finds the endpoint finds the token that goes with it. */
static int write_files(const struct network *network, struct error *error)
{
	int code = network_write_file(network, "token", network->token, 0600, error);
	return code != 0 ? code : network_write_file(network, "endpoint", network->listening, 0666, error);
}

/* --- the secret ---------------------------------------------------------------------------------------------------- */

static void derive_tokens(struct network *network)
{
	secret_token(network->secret, network->token);
}

static void secret_changed(void *context)
{
	struct network *network = context;
	struct error error;
	derive_tokens(network);
	if (network_write_file(network, "token", network->token, 0600, &error) != 0)
		log_write(LOG_ERROR, "network", "%s; it keeps the previous token until the node restarts", error.text);
	peers_keys_changed(network->peers);
}

static int read_secret(struct network *network, struct loop *loop, struct error *error)
{
	int code = secret_source_open(loop, network->config, secret_changed, network, &network->secret_source, error);
	if (code != 0)
		return code;
	network->secret = secret_source_secret(network->secret_source);
	derive_tokens(network);
	return 0;
}

void network_check_secret(struct network *network)
{
	secret_source_check(network->secret_source);
}

/* --- addresses ----------------------------------------------------------------------------------------------------- */

static char *with_port(const char *address, uint16_t port)
{
	const char *colon = strrchr(address, ':');
	return mem_format("%.*s:%u", (int)(colon - address), address, port);
}

/* A fallback is not kept, and does not replace what a member has kept: its network may just not be up yet. */
static int remember_address(const struct network *network, bool keep, bool is_member, struct error *error)
{
	if (!keep && is_member)
		return 0;
	return network_write_file(network, OWN_ADDRESS_FILE, keep ? network->address : "", 0666, error);
}

static int choose_address(struct network *network, bool ipv6, bool is_member, uint16_t port, struct error *error)
{
	struct own_address own;
	char text[ADDRESS_TEXT_SIZE];
	if (network->config->outbound_only) {
		/* Only its own tasks use the address, and the machine may change networks. */
		network->address = mem_format("127.0.0.1:%u", port);
		return remember_address(network, false, is_member, error);
	}
	if (!own_address_find(network->config, ipv6, is_member, &own))
		return error_set(error, ERR_INVALID,
		                 "cannot determine an address to advertise for listen address \"%s\"; specify one with "
		                 "--advertise",
		                 network->config->listen);
	address_format(&own.address, text);
	network->address = with_port(text, port);
	log_write(LOG_INFO, "network", "advertising %s (interface %s); override with --advertise", network->address,
	          own.interface);
	return remember_address(network, own.routed, is_member, error);
}

/* Others on other machines, as far as can be seen from what was said. */
static const char *far_away(const struct config *config)
{
	struct address address;
	for (size_t i = 0; i < config->join_count; i++) {
		if (address_parse(config->join[i], &address) && !address_is_loopback(&address))
			return config->join[i];
	}
	return NULL;
}

/* Forgotten `listen`, or a host name that stands for 127.0.1.1, as Debian has it: the others hear of this node, and never reach it. */
static void warn_when_out_of_reach(const struct network *network)
{
	struct address choices[ADDRESS_CHOICES];
	struct error error;
	size_t count = 0;
	const char *other = network->config->outbound_only ? NULL : far_away(network->config);
	if (other != NULL && address_resolve(network->address, false, choices, &count, &error) == 0 && count > 0 &&
	    address_is_loopback(&choices[0]))
		log_write(LOG_WARNING, "network",
		          "%s cannot reach this node at the loopback address %s; specify a reachable address with "
		          "--listen",
		          other, network->address);
}

static int find_address(struct network *network, bool is_member, struct error *error)
{
	const struct config *config = network->config;
	uint16_t port = service_port(network->service);
	const char *advertise = config->advertise != NULL ? config->advertise : config->listen;
	const char *colon = strrchr(advertise, ':');
	struct address address;
	network->listening = with_port(config->listen, port);
	if (address_parse(advertise, &address) && address_is_any(&address)) {
		if (config->advertise != NULL)
			return error_set(error, ERR_INVALID,
			                 "cannot advertise \"%s\": other nodes cannot connect to that address",
			                 advertise);
		return choose_address(network, address.any.sa_family == AF_INET6, is_member, port, error);
	}
	network->address = strcmp(colon, ":0") == 0 ? with_port(advertise, port) : mem_string(advertise);
	return remember_address(network, true, is_member, error);
}

/* --- datagrams ----------------------------------------------------------------------------------------------------- */

static void received(void *context, const struct address *from, struct slice bytes)
{
	struct network *network = context;
	struct slice message;
	char text[ADDRESS_TEXT_SIZE];
	address_format(from, text);
	enum seal_refusal refusal = datagrams_open(network->datagrams, text, bytes, &message);
	if (refusal != SEAL_INTACT) {
		network->refused[refusal]++;
		return;
	}
	network->received++;
	network->handler->datagram(network->context, text, message);
	datagrams_handled(network->datagrams);
}

void network_datagram(struct network *network, const char *address, struct slice bytes)
{
	struct address addresses[ADDRESS_CHOICES];
	struct error error;
	size_t count;
	assert(bytes.size <= SEALER_MESSAGE_MAX);
	if (resolver_find(network->resolver, address, addresses, &count, &error) <= 0)
		return;
	buffer_clear(&network->out);
	datagrams_seal(network->datagrams, address, bytes, &network->out);
	/* The first may be of a family that this node does not speak. */
	bool sent = false;
	for (size_t i = 0; i < count && !sent; i++) {
		bool allowed = network->config->secret_file != NULL || address_is_loopback(&addresses[i]);
		sent = allowed && datagram_send(network->socket, &addresses[i], buffer_slice(&network->out));
	}
	network->sent += sent;
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

/* One port for both. A given one must be free for both, of free ones some are tried. */
static int listen_on_both(struct network *network, struct loop *loop, const struct service_options *options,
                          struct error *error)
{
	const char *colon = strrchr(options->listen, ':');
	bool any_port = strcmp(colon, ":0") == 0;
	int code = ERR_EXISTS;
	for (int i = 0; i < (any_port ? PORT_TRIES : 1) && code == ERR_EXISTS; i++) {
		service_destroy(network->service);
		network->service = NULL;
		code = service_create(loop, options, &network->service, error);
		if (code != 0)
			return code;
		char *address = with_port(options->listen, service_port(network->service));
		code = datagram_open(loop, address, received, network, &network->socket, error);
		mem_free(address);
	}
	return code;
}

static void open_peers(struct network *network, struct loop *loop, const struct network_options *options)
{
	struct peers_options peers = {
		.id = options->id,
		.generation = options->generation,
		.cluster_id = options->cluster_id,
		.name = network->config->name,
		.address = network->address,
		.listening = network->listening,
		.secret = network->secret,
		.secret_file = secret_source_path(network->secret_source),
		.local = network->config->secret_file == NULL,
		.outbound_only = network->config->outbound_only,
		.seed = options->seed,
		.election_timeout = network->config->election_timeout,
	};
	char *names = mem_format("%s/reached-names", network->config->data_dir);
	network->resolver = resolver_create(loop);
	resolver_remember(network->resolver, names, network->address);
	mem_free(names);
	network->peers = peers_create(loop, &peers, network->resolver, &network->handler->peers, network->context);
	service_set_peers(network->service, network->peers);
}

int network_open(struct loop *loop, const struct network_options *options, const struct network_handler *handler,
                 void *context, struct network **ret_network, struct error *error)
{
	struct network *network = mem_zero(sizeof *network);
	network->config = options->config;
	network->handler = handler;
	network->context = context;
	struct service_options service = {
		.listen = options->config->listen,
		.socket_path = options->socket_path,
		.cluster_id = options->cluster_id,
		.node_name = options->config->name,
		.connections_max = (uint32_t)options->config->connections,
	};
	int code = read_secret(network, loop, error);
	if (code == 0)
		code = listen_on_both(network, loop, &service, error);
	if (code == 0)
		code = find_address(network, options->generation > 1 && options->cluster_id[0] != '\0', error);
	if (code == 0)
		code = write_files(network, error);
	if (code != 0) {
		network_close(network);
		return code;
	}
	warn_when_out_of_reach(network);
	network->datagrams = datagrams_create(network->secret, options->seed, network->address);
	network->disk_alarm = disk_alarm_create(network->socket, options->id, options->seed + 1);
	open_peers(network, loop, options);
	*ret_network = network;
	return 0;
}

void network_close(struct network *network)
{
	if (network == NULL)
		return;
	service_destroy(network->service); /* the first: what its clients still wait for is cancelled at other nodes */
	peers_destroy(network->peers);
	disk_alarm_destroy(network->disk_alarm);
	datagram_close(network->socket);
	datagrams_destroy(network->datagrams);
	resolver_destroy(network->resolver);
	secret_source_close(network->secret_source);
	explicit_bzero(network->token, sizeof network->token);
	buffer_finish(&network->out);
	mem_free(network->listening);
	mem_free(network->address);
	mem_free(network);
}

void network_update_disk_alarm(struct network *network)
{
	disk_alarm_update(network->disk_alarm, network->peers);
}

const struct secret *network_secret(const struct network *network)
{
	return network->secret;
}

struct service *network_service(const struct network *network)
{
	return network->service;
}

struct peers *network_peers(const struct network *network)
{
	return network->peers;
}

struct resolver *network_resolver(const struct network *network)
{
	return network->resolver;
}

const char *network_address(const struct network *network)
{
	return network->address;
}

void network_set_cluster(struct network *network, const char *cluster_id)
{
	peers_set_cluster(network->peers, cluster_id);
	service_set_cluster(network->service, cluster_id);
}

static void add_count(struct buffer *out, bool *first, const char *name, uint64_t count)
{
	buffer_format(out, "%s\"%s\":%" PRIu64, *first ? "" : ",", name, count);
	*first = false;
}

void network_status(const struct network *network, struct buffer *out)
{
	const struct peers_counts *peers = peers_counts(network->peers);
	const struct service_counts *service = service_counts(network->service);
	bool first = true;
	buffer_format(out, ",\"connections\":%u,\"workers\":%u,\"connections_failed\":%" PRIu64, service->connections,
	              service->workers, service->failed);
	buffer_format(out, ",\"peers_connected\":%u,\"peers_incoming\":%u", peers->connected, peers->incoming);
	buffer_format(out,
	              ",\"peer_frames_sent\":%" PRIu64 ",\"peer_frames_received\":%" PRIu64
	              ",\"peer_frames_dropped\":%" PRIu64,
	              peers->frames_sent, peers->frames_received, peers->frames_dropped);
	buffer_format(out, ",\"peers_failed\":%" PRIu64 ",\"peers_stalled\":%" PRIu64 ",\"peers_replaced\":%" PRIu64,
	              peers->failed, peers->stalled, peers->replaced);
	buffer_append_string(out, ",\"handshakes_refused\":{");
	for (int refusal = REFUSAL_NONE + 1; refusal < REFUSAL_COUNT; refusal++)
		add_count(out, &first, connection_refusal_name((enum connection_refusal)refusal),
		          peers->refused[refusal]);
	buffer_format(out,
	              "},\"datagrams_sent\":%" PRIu64 ",\"datagrams_received\":%" PRIu64 ",\"datagrams_refused\":{",
	              network->sent, network->received);
	first = true;
	for (int refusal = SEAL_INTACT + 1; refusal < SEAL_REFUSAL_COUNT; refusal++)
		add_count(out, &first, seal_refusal_name((enum seal_refusal)refusal), network->refused[refusal]);
	buffer_append_char(out, '}');
	secret_source_status(network->secret_source, out);
}
