/* The nodes' stores of files; see sim_files.h. It stands in for executor/programs and daemon/services/file_keeper.c. A store
 * survives every fault but the loss of its machine. */
#define SIM_STREAM LOAD_FILES
#include "sim/sim_files.h"

#include "base/memory.h"
#include "sim/sim_audit.h"

#include <stdio.h>
#include <stdlib.h>

#define SEARCH_MS (SIM_FILES_KEPT_MS / 4)
#define COPIES_MAX 4096

static struct {
	bool present;
	msec used;
} stores[SIM_SERVERS_MAX][SIM_FILES_MAX];

static struct copying {
	struct file_id file; /* No value of this load has two. */
	uint64_t voters[RAFT_MEMBERS_MAX];
	size_t voter_count;
} copies[COPIES_MAX];
static size_t copy_count;

struct file_id sim_file_id(uint32_t file)
{
	struct file_id id = {.size = 100 + file};
	snprintf(id.hash, sizeof id.hash, "%08ua%055d", file % SIM_FILES_MAX, 0);
	return id;
}

static uint32_t number_of(const struct file_id *file)
{
	return (uint32_t)strtoul(file->hash, NULL, 10);
}

bool stores_has(const struct server *server, uint32_t file)
{
	return stores[server->number][file].present;
}

void stores_add(struct server *server, uint32_t file)
{
	stores[server->number][file].present = true;
	stores[server->number][file].used = server->sim->now;
}

static bool is_available(const struct sim *sim, uint32_t file)
{
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (server_answers(sim->servers[i]) && stores_has(sim->servers[i], file))
			return true;
	}
	return false;
}

/* --- reporting --- */

void stores_upload(struct server *server, uint32_t file)
{
	static uint32_t requests;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__RecordFiles body = CLUSTERD__WIRE__RECORD_FILES__INIT;
	struct file_id id = sim_file_id(file);
	stores_add(server, file);
	body.hashes = (char *[]){id.hash};
	body.sizes = &id.size;
	body.n_hashes = body.n_sizes = 1;
	body.kept_ms = SIM_FILES_KEPT_MS;
	request.timeout_ms = 5000;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_RECORD_FILES;
	request.record_files = &body;
	server->touched = true;
	node_request(server->node, NODE_HOST_CONNECTION, ++requests * SIM_FILES_MAX + file, &request, SLICE(""));
}

bool stores_response(struct server *server, uint64_t connection, uint32_t stream,
                     const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)server;
	(void)payload;
	if (connection == NODE_HOST_CONNECTION && response->error == NULL)
		files_uploaded(stream % SIM_FILES_MAX);
	return connection == NODE_HOST_CONNECTION;
}

/* --- copying --- */

/* It stops at a majority, so the other servers must find out by themselves what they lack. */
static void end_copying(void *subject, uint64_t token, uint64_t which)
{
	struct server *leader = subject;
	struct sim *sim = leader->sim;
	const struct copying *copy = &copies[which];
	uint32_t file = number_of(&copy->file);
	size_t needed = copy->voter_count / 2 + 1;
	uint64_t first = sim_below(sim, sim->server_count);
	struct error failure;
	for (uint32_t i = 0; i < sim->server_count && is_available(sim, file); i++) {
		struct server *server = sim->servers[(first + i) % sim->server_count];
		for (size_t voter = 0; voter < copy->voter_count && needed > 0; voter++) {
			if (copy->voters[voter] == server->vote.node_id && server_answers(server)) {
				stores_add(server, file);
				needed--;
			}
		}
	}
	bool is_text = copy->file.size == FILE_SIZE_UNKNOWN && !is_available(sim, file);
	error_set(&failure, ERR_NOT_FOUND, "cannot copy file %u", file);
	node_files_replicated(leader->node, token, needed == 0 || is_text ? NULL : &failure);
}

void stores_replicate(void *context, uint64_t token, const struct file_ids *files, uint64_t source,
                      const uint64_t *voters, size_t voter_count)
{
	struct server *server = context;
	(void)source;
	if (files->count != 1 || copy_count == COPIES_MAX)
		server_fail(server, "the node wants more copies than its values have files");
	copies[copy_count] = (struct copying){.file = files->all[0], .voter_count = voter_count};
	memcpy(copies[copy_count].voters, voters, voter_count * sizeof *voters);
	server_after(server, 1 + (msec)sim_below(server->sim, 300), end_copying, token, copy_count++);
}

/* --- keeping and deleting --- */

static void keep_mentioned(struct server *server)
{
	struct file_inventory inventory;
	const struct file_search search = file_inventory_begin(&inventory, server_wall(server));
	sqlite3 *database = audit_open(server);
	if (file_search_run(database, &search) != SQLITE_OK)
		server_fail(server, "cannot search the catalog: %s", sqlite3_errmsg(database));
	sqlite3_close(database);
	file_inventory_end(&inventory);
	for (size_t i = 0; i < inventory.mentioned.count; i++) {
		uint32_t file = number_of(&inventory.mentioned.all[i]);
		if (stores_has(server, file) ||
		    (inventory.mentioned.all[i].size != FILE_SIZE_UNKNOWN && is_available(server->sim, file)))
			stores_add(server, file);
	}
	for (size_t i = 0; i < inventory.unrecorded.count; i++) {
		if (stores_has(server, number_of(&inventory.unrecorded.all[i])))
			stores_upload(server, number_of(&inventory.unrecorded.all[i]));
	}
	node_files_reviewed(server->node, &inventory, SIM_FILES_KEPT_MS);
	file_inventory_finish(&inventory);
}

static void collect(void *subject, uint64_t has_started, uint64_t unused)
{
	struct server *server = subject;
	(void)unused;
	bool disk_works = !server->may_break && !server->cut_in_catalog && server->cut_at == 0 &&
	                  server->installing == 0;
	bool current = !has_started && (server->agent || (disk_works && node_ready(server->node)));
	server_after(server, SEARCH_MS, collect, false, 0);
	if (current && !server->agent)
		keep_mentioned(server);
	for (uint32_t file = 0; file < SIM_FILES_MAX; file++) {
		if (stores_has(server, file) && !current)
			stores_add(server, file);
		if (!stores_has(server, file) ||
		    server->sim->now - stores[server->number][file].used < SIM_FILES_KEPT_MS)
			continue;
		files_check_deletion(server, file);
		stores[server->number][file].present = false;
	}
}

void stores_start(struct server *server)
{
	collect(server, true, 0);
}
