/* Connects the extension runtime to the daemon's peer connections and clients. */
#include "daemon/host_internal.h"

static uint64_t connect_peer(void *context, uint64_t member)
{
	return peers_connect(network_peers(((struct host *)context)->network), member);
}

static void send_frame(void *context, uint64_t member, const struct slice *parts, size_t count)
{
	peers_send(network_peers(((struct host *)context)->network), member, FRAME_RPC, 0, NULL, parts, count);
}

void host_open_extensions(struct host *host, const struct node_config *node)
{
	static const struct extensions_handler handler = {connect_peer, send_frame, host_answer};
	const struct extensions_options options = {
		.node = host->node,
		.node_id = node->id,
		.seed = node->seed + 5,
		.data_dir = host->config->data_dir,
		.socket_path = host->socket_path,
		.library_dir = host->config->extension_dir,
	};
	host->extensions = extensions_create(host->loop, &options, &handler, host);
}
