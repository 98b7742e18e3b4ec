/* The problems of replicated data that has fewer copies than it should. They follow from the inventory alone.
 *
 * A member that is merely down raises none of them, because node_unreachable tells of it, and its copies may return with it.
 * A volume has one copy by design. */
#include "base/shell_word.h"
#include "base/size_text.h"
#include "coordinator/copies/inventory.h"
#include "coordinator/problems/rules.h"

#include <inttypes.h>

static void rule_server_files(struct problem_list *list, const struct data_set *files,
                              const struct member_facts *server)
{
	const struct slice name = slice_of(server->name);
	if (server->votes && server->backlog.files > 0)
		problem_add(list, PROBLEM_FILES_MISSING, name,
		            "the voter has yet to fetch %" PRIu64 " stored file%s (%s)", server->backlog.files,
		            server->backlog.files == 1 ? "" : "s", SIZE_TEXT((long long)server->backlog.bytes));
	if (server->scarce_file.size != 0) {
		problem_add(list, PROBLEM_FILES_AT_RISK, name,
		            "the server lacks stored files that are not on a majority of the voters, such as %.*s",
		            SLICE_ARGS(server->scarce_file));
		return;
	}
	/* `status --wait` and files_missing already hold the operator back while a server joins. */
	if (server->is_joining || server->backlog.files > 0 || data_whole_copies(files) != 1)
		return;
	const struct data_copy *whole = files->copies;
	while (whole->state != COPY_WHOLE)
		whole++;
	problem_remedy(list,
	               problem_add(list, PROBLEM_FILES_AT_RISK, name,
	                           "only %s has all stored files, because this server lags", whole->member->name),
	               "Do not stop or wipe %s until this has ended. Start the servers that are down, and check the "
	               "link and the disk of %s. See: clusterctl copies",
	               whole->member->name, server->name);
}

/* A replica that is behind only needs a moment to catch up. */
static size_t count_filled(const struct data_set *store)
{
	size_t count = 0;
	for (size_t i = 0; i < store->count; i++)
		count += replica_is_filled(store->copies[i].member);
	return count;
}

/* A damaged replica is a problem only if there is no other, because the store would otherwise repair it by itself. */
static void rule_damaged_replica(struct problem_list *list, const struct member_facts *member)
{
	problem_remedy(list,
	               problem_add(list, PROBLEM_REPLICA_LOST, slice_of(member->name),
	                           "its replica of the store is damaged, and no running node has another"),
	               "Start a node that has a replica, or restore the store from a backup as the manual's page on "
	               "the store shows.");
}

static void rule_emptied_replica(struct problem_list *list, const struct member_facts *member)
{
	struct buffer name = BUFFER_EMPTY;
	shell_word_append(&name, member->name);
	problem_remedy(list,
	               problem_add(list, PROBLEM_REPLICA_LOST, slice_of(member->name),
	                           "its replica of the store has lost its file, and no running node has another"),
	               "Start a node that has a replica, put the disk back, or restore the store from a backup as the "
	               "manual's page on the store shows. To give up the data, run: clusterctl store forget %s --force",
	               buffer_string(&name));
	buffer_finish(&name);
}

static void rule_lost_replica(struct problem_list *list, const struct copy_inventory *inventory,
                              const struct data_set *store, const struct member_facts *former)
{
	const struct member_facts *successor = inventory_successor(inventory, former);
	bool is_copying = successor != NULL && successor->store >= REPLICA_DAMAGED;
	size_t filled = count_filled(store);
	struct buffer word = BUFFER_EMPTY;
	shell_word_append(&word, former->name);
	const char *name = buffer_string(&word);
	struct problem *problem = problem_add(list, PROBLEM_REPLICA_LOST, slice_of(former->name),
	                                      "a replica of the store has gone with the former member of this name; "
	                                      "%zu of %zu replicas run and have a copy",
	                                      filled, data_wanted_copies(store));
	if (filled == 0)
		problem_remedy(list, problem,
		               "Start a node that has a replica, and load the store there, or restore the store from a "
		               "backup as the manual's page on the store shows. To give up this replica's data, run: "
		               "clusterctl store forget %s --force",
		               name);
	else if (is_copying)
		problem_remedy(list, problem,
		               "Do not stop or wipe another replica until %s has its first copy. `clusterctl status "
		               "--wait` on %s shows the progress.",
		               former->name, former->name);
	else if (successor != NULL)
		problem_remedy(list, problem,
		               "Do not wipe another replica. If %s should have none, use `clusterctl store forget %s`. "
		               "Otherwise run: clusterctl extension load store --node %s",
		               former->name, name, name);
	buffer_finish(&word);
}

void rule_copies(struct problem_list *list, const struct copy_inventory *inventory)
{
	const struct data_set *files = inventory_find(inventory, DATA_STORED_FILES);
	const struct data_set *store = inventory_find(inventory, DATA_STORE);
	for (size_t i = 0; files != NULL && i < files->count; i++) {
		if (files->copies[i].state == COPY_ARRIVING)
			rule_server_files(list, files, files->copies[i].member);
	}
	for (size_t i = 0; store != NULL && i < store->count; i++) {
		if (store->copies[i].state == COPY_GONE)
			rule_lost_replica(list, inventory, store, store->copies[i].member);
		if (replica_is_lost(inventory, store->copies[i].member))
			rule_emptied_replica(list, store->copies[i].member);
		if (store->copies[i].state == COPY_DAMAGED && count_filled(store) == 0)
			rule_damaged_replica(list, store->copies[i].member);
	}
}
