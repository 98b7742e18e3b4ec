/* Decides what a node still lacks before another node may be taken away. `status --wait` waits for all of it. Neither the vote
 * nor readiness can wait for the stored files or the store, because fetching needs them. */
#include "node/api/joining.h"

#include "node/cluster/cluster.h"
#include "node/replication/replication.h"

/* The only server of a cluster cannot fetch a missing file from another, so its start need not wait for a search. */
static bool is_only_server(const struct node *node)
{
	struct file_peer servers[FILE_PEERS_MAX];
	return node->leader && node_cluster_view(node).servers(node, servers) == 1;
}

static struct file_backlog file_backlog(const struct node *node)
{
	if (node->agent || node->host->calls.file_backlog == NULL)
		return (struct file_backlog){.known = true};
	struct file_backlog backlog = node->host->calls.file_backlog(node->context);
	if (cluster_has_vote(node, node->id))
		backlog.known = backlog.known_as_voter || is_only_server(node);
	return backlog;
}

/* Returns what a ready node still waits for, or "". */
static const char *waiting_for(const struct node *node, struct file_backlog backlog)
{
	if (backlog.files > 0)
		return "files";
	if (cluster_awaits_vote(node))
		return "vote";
	if (!backlog.known)
		return "file_search";
	return copies_awaits_store(node) ? "store" : "";
}

bool node_has_joined(const struct node *node)
{
	return node_ready(node) && waiting_for(node, file_backlog(node))[0] == '\0';
}

static bool knows_files(const struct node *node)
{
	if (!node_ready(node) || cluster_awaits_vote(node))
		return false;
	const struct file_backlog backlog = file_backlog(node);
	return backlog.known && backlog.files == 0;
}

void node_set_own_copies(struct node *node, struct own_copies own)
{
	if (!node->failed)
		copies_set_own(node, own, knows_files);
}

void joining_status(const struct node *node, struct buffer *out)
{
	const struct file_backlog backlog = file_backlog(node);
	const char *failure = backlog.search_failed ? "the search for stored files has failed; see the node's log"
	                                            : backlog.failure;
	if (node_ready(node) && !node_has_joined(node))
		status_text(out, "waiting_for", waiting_for(node, backlog));
	status_number(out, "files_missing", backlog.files);
	status_number(out, "files_missing_bytes", backlog.bytes);
	if (failure != NULL)
		status_text(out, "files_error", failure);
	if (!node->agent && !node_ready(node))
		cluster_status_catalog(node, out);
	if (copies_awaits_store(node))
		status_number(out, "store_missing_millionths", copies_own(node).store_missing);
	if (copies_lacks_predecessors_store(node))
		status_number(out, "predecessor_had_store", 1);
}
