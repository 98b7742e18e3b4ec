/* The daemon's interface to the extension runtime, which loads extensions and carries their RPC. */
#ifndef CLUSTERD_EXTENSION_EXTENSIONS_H
#define CLUSTERD_EXTENSION_EXTENSIONS_H

#include "net/loop.h"
#include "node/node.h"

struct extensions;

struct extensions_handler {
	/* Returns the generation of the member at the other end of the open connection. If there is none, it starts
	 * connecting and returns 0. */
	uint64_t (*connect)(void *context, uint64_t member);
	void (*send)(void *context, uint64_t member, const struct slice *parts, size_t count);
	void (*answer)(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Response *response,
	               struct slice payload);
};

struct extensions_options {
	struct node *node;
	uint64_t node_id;
	uint64_t seed;
	const char *data_dir;
	const char *socket_path;
	const char *library_dir; /* searched before the directory installed with the program; may be NULL */
};

struct extensions *extensions_create(struct loop *loop, const struct extensions_options *options,
                                     const struct extensions_handler *handler, void *context);
/* Loads the configured extensions, then the saved ones. Failures are logged and listed. Both arguments are sequences of
 * NUL-terminated words: NAME[,NAME…] and NAME.KEY=VALUE. */
void extensions_start(struct extensions *extensions, struct slice names, struct slice options);
/* Stops all extensions. Call it before the network is closed. Accepts NULL. */
void extensions_destroy(struct extensions *extensions);

/* Events of the peer connections. The first two accept NULL. */
void extensions_peer_up(struct extensions *extensions, uint64_t member);
void extensions_peer_down(struct extensions *extensions, uint64_t member);
void extensions_frame(struct extensions *extensions, uint64_t member, struct slice payload);

/* Makes a call for a client, and answers it later. */
void extensions_request(struct extensions *extensions, uint64_t connection, uint32_t stream,
                        const Clusterd__Wire__CallService *request, struct slice payload);
/* Whether one could not be loaded when the node started. Accepts NULL. */
bool extensions_have_failed(const struct extensions *extensions);
bool extensions_is_loaded(const struct extensions *extensions, const char *name); /* or has failed to load */
bool extensions_is_running(const struct extensions *extensions, const char *name);
/* Returns the value that a running extension has set with clusterd_extension_metric, or 0. */
int64_t extensions_metric(const struct extensions *extensions, const char *name, const char *metric);
/* Appends the RPC counters and the extensions' metrics to the JSON object of `status`. */
void extensions_status(struct extensions *extensions, struct buffer *out);

#endif
