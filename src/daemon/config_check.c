/* Checks that the options of a node are valid together, and safe. config.c has checked each of them alone. */
#include "daemon/config.h"
#include "daemon/forwarding/sink.h"
#include "daemon/services/node_isolation.h"
#include "discovery/discovery.h"
#include "net/address.h"

#include "records/cluster_id.h"
#include <string.h>

/* Whether it can only be of this machine, as far as can be told without asking a name server. */
static bool is_loopback(const char *text)
{
	struct address address;
	if (address_parse(text, &address))
		return address_is_loopback(&address);
	return strncmp(text, "localhost:", strlen("localhost:")) == 0;
}

/* Whoever can connect can have commands run: so clients of other machines need a token, other nodes the secret. */
static int check_secret(const struct config *config, struct error *error)
{
	if (config->secret_file != NULL)
		return 0;
	if (!is_loopback(config->listen))
		return error_set(error, ERR_INVALID,
		                 "listen is \"%s\": listening on an address other than loopback (127.0.0.1:PORT, "
		                 "[::1]:PORT) requires "
		                 "the cluster secret; set secret-file",
		                 config->listen);
	if (config->advertise != NULL && !is_loopback(config->advertise))
		return error_set(
			error, ERR_INVALID,
			"advertise is \"%s\": a non-loopback address requires the cluster secret; set secret-file",
			config->advertise);
	for (size_t i = 0; i < config->join_count; i++) {
		if (!discovery_is_local(config->join[i]))
			return error_set(error, ERR_INVALID,
			                 "join is \"%s\": joining nodes on other hosts requires the cluster secret; "
			                 "set secret-file",
			                 config->join[i]);
	}
	return 0;
}

static int check_http(const struct config *config, struct error *error)
{
	if ((config->tls_cert != NULL) != (config->tls_key != NULL))
		return error_set(error, ERR_INVALID, "tls-cert and tls-key must be given together");
	if (config->http == NULL || strcmp(config->http, "off") == 0)
		return 0;
	int code = address_check(config->http, error);
	if (code == 0 && !is_loopback(config->http) && config->tls_cert == NULL && !config->http_insecure)
		return error_set(error, ERR_INVALID,
		                 "http is \"%s\": plain HTTP would expose the token on the network; set tls-cert and "
		                 "tls-key, or http-insecure",
		                 config->http);
	return code;
}

static bool has_changing_source(const struct config *config)
{
	for (size_t i = 0; i < config->join_count; i++) {
		if (!discovery_is_fixed(config->join[i]))
			return true;
	}
	return false;
}

int config_check(const struct config *config, struct error *error)
{
	int code = address_check(config->listen, error);
	if (code == 0)
		code = check_http(config, error);
	if (code == 0)
		code = node_isolation_check(config, error);
	if (code == 0)
		code = log_sink_check(config->log_syslog, config->log_command, error);
	if (code == 0 && config->advertise != NULL)
		code = address_check(config->advertise, error);
	if (code == 0 && config->dns != NULL)
		code = address_check(config->dns, error);
	if (code != 0)
		return code;
	if (strlen(config->listen) > CONFIG_ADDRESS_MAX ||
	    (config->advertise != NULL && strlen(config->advertise) > CONFIG_ADDRESS_MAX))
		return error_set(error, ERR_LIMIT, "listen and advertise must be at most %d bytes long",
		                 CONFIG_ADDRESS_MAX);
	if (config->cluster != NULL && !cluster_id_is_valid(config->cluster))
		return error_set(error, ERR_INVALID, "cluster must be " CLUSTER_ID_RULE);
	if (config->outbound_only && !config->agent)
		return error_set(error, ERR_INVALID,
		                 "other nodes must be able to connect to a server; outbound-only needs --role agent");
	if (config->test_clock && (config->agent || config->join_count != 0 || config->expect > 1))
		return error_set(
			error, ERR_INVALID,
			"test-clock is for a single node in a test; it cannot be combined with join or expect");
	if (config->only_selected && !config->agent)
		return error_set(error, ERR_INVALID,
		                 "a server also runs the cluster's own jobs; only-selected needs --role agent");
	if (config->agent && config->expect != 0)
		return error_set(error, ERR_INVALID, "an agent cannot bootstrap a cluster; expect is only for servers");
	if (config->agent && config->join_count == 0)
		return error_set(error, ERR_INVALID,
		                 "an agent needs a cluster to join; set join to the address of one of its nodes");
	if (config->remove_replaced != 0 && !has_changing_source(config))
		return error_set(error, ERR_INVALID,
		                 "remove-replaced needs a source of the members; set join to dns:, file: or k8s:");
	return check_secret(config, error);
}
