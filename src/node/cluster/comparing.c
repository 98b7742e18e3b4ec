#include "node/cluster/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Servers compare their tables (INVARIANTS, 4b). Now and then the leader puts an entry into the log for it. Each server ends its
 * transaction with that entry, takes a hash of the tables as they are then, and says it by gossip, with the entry and the version of its
 * schema. Whose hash is not the one that most voters have says so, writes it down, and stops: a disk, memory or a mistake has changed its
 * tables, and what it would answer is wrong. */

void comparing_ask(struct node *node)
{
	if (raft_configuration(node->raft)->count < 2 ||
	    node_time(node) - machine_compared(node->machine) < machine_settings(node->machine)->compare_every)
		return;
	node_propose(node, &ENTRY_COMPARE(), true);
}

/* Who began the cluster is not in its log: who came later has it in the tables since the first change of the group. */
void comparing_begin(struct node *node, uint64_t index)
{
	if (machine_configuration(node->machine)->count > 0)
		node->host->snapshots.hash_tables(node->context, index);
}

void node_tables_hashed(struct node *node, uint64_t index, uint64_t hash)
{
	struct cluster *cluster = node->cluster;
	char *text = cluster->compared.text;
	size_t size = sizeof cluster->compared.text;
	if (node->failed)
		return;
	cluster->compared.index = index;
	cluster->compared.place = (size_t)snprintf(text, size, "%" PRIu64 " %d ", index, CATALOG_SCHEMA_VERSION);
	snprintf(text + cluster->compared.place, size - cluster->compared.place, "%016" PRIx64, hash);
	cluster_set(node, KEY_TABLES, text);
	comparing_look(node);
}

/* What voters say of the same entry, this one's first if it has a vote. */
static size_t gather(const struct node *node, struct slice *said)
{
	const struct cluster *cluster = node->cluster;
	const struct raft_configuration *configuration = raft_configuration(node->raft);
	size_t count = 0;
	for (uint32_t i = 0; i < configuration->count; i++) {
		uint64_t id = configuration->members[i].id;
		struct gossip_member member;
		struct slice text = slice_of(cluster->compared.text);
		if (!configuration->members[i].voter ||
		    (id != node->id && (!gossip_find(node->gossip, id, &member) || !gossip_value(&member, KEY_TABLES, &text))))
			continue;
		if (text.size > cluster->compared.place && memcmp(text.data, cluster->compared.text, cluster->compared.place) == 0)
			said[count++] = text;
	}
	return count;
}

/* What a majority says; false: there is none. */
static bool find_majority(const struct node *node, struct slice *ret_said)
{
	struct slice said[RAFT_VOTERS_MAX];
	size_t count = gather(node, said);
	for (size_t i = 0; i < count; i++) {
		size_t same = 0;
		for (size_t j = 0; j < count; j++)
			same += slice_equal(said[i], said[j]);
		if (same >= raft_quorum(node->raft)) {
			*ret_said = said[i];
			return true;
		}
	}
	return false;
}

static void stop(struct node *node, uint64_t index)
{
	struct error error = {0};
	node_settle(node);
	if (node->failed)
		return;
	if (machine_note_difference(node->machine, index, &error) == 0)
		error_set(&error, ERR_CORRUPT, MACHINE_DIFFERS, index);
	node_fail(node, &error);
}

void comparing_look(struct node *node)
{
	struct cluster *cluster = node->cluster;
	struct slice said;
	if (cluster->compared.place == 0 || node->failed || node->installing || !find_majority(node, &said))
		return;
	if (slice_is(said, cluster->compared.text))
		cluster->compared.agreed = cluster->compared.index;
	else
		stop(node, cluster->compared.index);
}
