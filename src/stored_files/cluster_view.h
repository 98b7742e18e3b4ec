/* What the replicator of stored files and its node know about each other. */
#ifndef CLUSTERD_STORED_FILES_CLUSTER_VIEW_H
#define CLUSTERD_STORED_FILES_CLUSTER_VIEW_H

#include "base/error.h"
#include "base/slice.h"

#include <stdint.h>

#define FILE_PEERS_MAX 64u /* nodes that are asked for one file */

struct file_peer {
	uint64_t id;
	bool is_server;
	bool is_named; /* only from `sources` */
	bool votes;    /* only from `servers`; an agent takes every live server for a voter */
};

/* Questions about the members. None of them changes anything. */
struct cluster_view {
	/* The other nodes that can be reached: those with these names or ids, then servers, then agents. */
	size_t (*sources)(const void *context, const struct slice *names, size_t count,
	                  struct file_peer ret_peers[FILE_PEERS_MAX]);
	/* All servers, including this node and those that are down but may return. */
	size_t (*servers)(const void *context, struct file_peer ret_peers[FILE_PEERS_MAX]);
	bool (*is_live)(const void *context, uint64_t id);
	const char *(*name)(const void *context, uint64_t id); /* "" if it is unknown */
	const void *context;
};

/* How far a server has followed the log. */
struct log_position {
	uint64_t applied;
	uint64_t configuration; /* the index of the last change of the voters */
	bool caught_up;
	bool votes;
};

/* The files that were referenced when a server caught up or got its vote, and that it still has to fetch. */
struct file_backlog {
	bool known;          /* a search of the catalog has listed them */
	bool known_as_voter; /* and that search came after the vote */
	bool search_failed;
	uint64_t files, bytes;
	const char *failure; /* why the last attempt to fetch one has failed, or NULL; valid until the next event */
};

/* How far a node has copied its stored files to a majority of the other voters. */
struct file_handover {
	bool done;
	size_t files, copied;
	struct error failure;
};

#endif
