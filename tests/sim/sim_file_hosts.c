/* Hosts each node's replicator of stored files, as executor/programs does in the daemon; see sim_files.h. Requests and
 * pieces go through the real nodes and the simulated network.
 *
 * A complete file survives every fault but the loss of its machine. While faults last, some nodes send their pieces
 * slowly, some have room for only a few files, and pieces are sometimes damaged. */
#define SIM_STREAM LOAD_FILES
#include "sim/sim_files.h"

#include "records/node_faults.h"
#include "sim/sim_audit.h"
#include "sim/sim_bugs.h"
#include "stored_files/replicator.h"

#include <stdio.h>
#include <stdlib.h>

#define PIECE_SIZE 256
#define LARGEST_SIZE 1100
#define SWEEP_MS 5000
#define UPLINK_QUEUE_MS 8000
#define READS_MAX 1024
#define UPLOAD_CONNECTION (UINT64_C(1) << 42) /* its streams are the numbers of files */

/* A piece that waits for the uplink. */
struct read {
	uint64_t connection; /* 0: the slot is free */
	uint32_t stream, file, offset, size;
	const struct server *reader;
	uint32_t reader_life;
};

static struct file_host {
	bool has_hardware;
	msec piece_ms;
	uint64_t capacity;
	bool present[SIM_FILES_MAX];

	struct file_process {
		struct replicator *replicator;
		struct part {
			uint32_t size;
			bool damaged, writing;
		} parts[SIM_FILES_MAX];
		struct read reads[READS_MAX];
		msec uplink_free_at;
		msec wake_at;
		uint64_t search_index; /* that the catalog has yet to commit; 0: no search is wanted */
	} process;
} hosts[SIM_SERVERS_MAX];

static struct file_process *process_of(const struct server *server)
{
	return &hosts[server->number].process;
}

/* --- the disk --- */

struct file_id sim_file_id(uint32_t file)
{
	struct file_id id = {.size = 2 + file * 397 % LARGEST_SIZE};
	snprintf(id.hash, sizeof id.hash, "%08ua%055d", file % SIM_FILES_MAX, 0);
	return id;
}

static uint32_t number_of(struct server *server, const char *hash)
{
	uint32_t file = (uint32_t)(strtoul(hash, NULL, 10) % SIM_FILES_MAX);
	const struct file_id id = sim_file_id(file);
	if (strcmp(hash, id.hash) != 0)
		server_fail(server, "no client has mentioned the hash %s", hash);
	return file;
}

static char byte_at(uint32_t file, size_t offset)
{
	return (char)((file + offset) % 127);
}

bool stores_has(const struct server *server, uint32_t file)
{
	return hosts[server->number].present[file];
}

bool stores_has_part(const struct server *server, uint32_t file)
{
	return process_of(server)->parts[file].size > 0;
}

void stores_add(struct server *server, uint32_t file)
{
	const struct file_id id = sim_file_id(file);
	server_trace(server, "has file %u", file);
	hosts[server->number].present[file] = server->touched = true;
	replicator_add(process_of(server)->replicator, server_now(server), &id);
}

static int check_size(const void *server, uint64_t size, struct error *error)
{
	(void)server, (void)size, (void)error;
	return 0;
}

static int check_room(const void *context, uint64_t bytes, struct error *error)
{
	const struct server *server = context;
	if (!sim_faulty(server->sim, SIM_SPACE | SIM_MEMBERS) || hosts[server->number].capacity == UINT64_MAX)
		return 0;
	for (uint32_t file = 0; file < SIM_FILES_MAX; file++)
		bytes += process_of(server)->parts[file].size + (stores_has(server, file) ? sim_file_id(file).size : 0);
	return bytes <= hosts[server->number].capacity ? 0 : error_set(error, ERR_NO_SPACE, "not enough disk space");
}

static bool has_damaged_copy(const void *server, const char *hash)
{
	(void)server, (void)hash;
	return false;
}

static void end_write(void *subject, uint64_t file, uint64_t unused)
{
	struct server *server = subject;
	struct part *part = &process_of(server)->parts[file];
	const struct file_id id = sim_file_id((uint32_t)file);
	struct error error = {0};
	(void)unused;
	part->writing = false;
	if (check_room(server, 0, &error) == 0 && part->size == id.size && part->damaged)
		error_set(&error, ERR_CORRUPT, "the hash is wrong");
	if (error.code == 0 && part->size == id.size)
		stores_add(server, (uint32_t)file);
	if (error.code != 0 || part->size == id.size)
		*part = (struct part){0};
	replicator_written(process_of(server)->replicator, server_now(server), &id, error.code != 0 ? &error : NULL);
}

/* A damaged byte has its highest bit set. Any other difference is a piece in the wrong place. */
static void begin_write(struct server *server, uint32_t file, struct slice bytes)
{
	struct part *part = &process_of(server)->parts[file];
	if (part->writing || part->size + bytes.size > sim_file_id(file).size)
		server_fail(server, "a write of file %u overlaps another, or goes beyond the end", file);
	for (size_t i = 0; i < bytes.size; i++) {
		if ((bytes.data[i] & 0x7f) != byte_at(file, part->size + i))
			server_fail(server, "a piece of file %u is written in the wrong place", file);
		part->damaged |= (bytes.data[i] & 0x80) != 0;
	}
	part->size += (uint32_t)bytes.size;
	part->writing = true;
	server_after(server, (msec)sim_below(server->sim, 20), end_write, file, 0);
}

static void sweep(void *subject, uint64_t unused1, uint64_t unused2)
{
	struct server *server = subject;
	struct file_ids expired = {0};
	(void)unused1, (void)unused2;
	server_after(server, SWEEP_MS, sweep, 0, 0);
	replicator_list_expired(process_of(server)->replicator, server_now(server), &expired);
	/* Most servers act as if their disks were full, so that a wrong early deletion can lose a file. */
	replicator_set_full(process_of(server)->replicator, server->number % 3 != 0);
	replicator_list_released(process_of(server)->replicator, &expired);
	file_ids_unique(&expired);
	for (size_t i = 0; i < expired.count; i++) {
		uint32_t file = number_of(server, expired.all[i].hash);
		server_trace(server, "deletes file %u", file);
		files_check_deletion(server, file);
		hosts[server->number].present[file] = false;
		replicator_remove(process_of(server)->replicator, expired.all[i].hash);
	}
	file_ids_finish(&expired);
}

/* --- requests --- */

bool stores_response(struct server *server, uint64_t connection, uint32_t stream,
                     const Clusterd__Wire__Response *response, struct slice payload)
{
	if (connection == NODE_HOST_CONNECTION)
		replicator_answered(process_of(server)->replicator, server_now(server), stream, response, payload);
	return connection == NODE_HOST_CONNECTION;
}

/* A node that is cut off acknowledges an upload with a warning. The client repeats such uploads. */
static void respond(struct server *server, uint64_t connection, uint32_t stream,
                    const Clusterd__Wire__Response *response, struct slice payload)
{
	if (connection == UPLOAD_CONNECTION && response->error == NULL && !response->program->unrecorded)
		files_uploaded(stream);
	else if (connection != UPLOAD_CONNECTION && !stores_response(server, connection, stream, response, payload))
		node_respond_to_member(server->node, connection & ~NODE_PEER_CONNECTION, stream, response, payload);
}

static void refuse(struct server *server, const struct read *read, int code)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	error.code = code;
	response.error = &error;
	respond(server, read->connection, read->stream, &response, SLICE(""));
}

static void send_piece(struct server *server, const struct read *read)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Program body = CLUSTERD__WIRE__PROGRAM__INIT;
	char bytes[PIECE_SIZE] = "";
	for (size_t i = 0; i < read->size; i++)
		bytes[i] = byte_at(read->file, read->offset + i);
	if (sim_faulty(server->sim, SIM_FLIP) && sim_chance(server->sim, 1))
		bytes[0] = (char)(bytes[0] | 0x80);
	body.offset = read->offset;
	body.size = sim_file_id(read->file).size;
	body.stored = true;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM;
	response.program = &body;
	respond(server, read->connection, read->stream, &response, (struct slice){bytes, read->size});
}

/* What is queued on a link is lost with the process at its other end. */
static void leave_uplink(void *server, uint64_t slot, uint64_t unused)
{
	struct read *read = &process_of(server)->reads[slot];
	(void)unused;
	if (read->reader->life == read->reader_life)
		send_piece(server, read);
	read->connection = 0;
}

static void enter_uplink(struct server *server, struct read read)
{
	struct sim *sim = server->sim;
	struct file_process *process = process_of(server);
	size_t slot = 0;
	while (slot < READS_MAX && process->reads[slot].connection != 0)
		slot++;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if ((sim->servers[i]->vote.node_id | NODE_PEER_CONNECTION) == read.connection)
			read.reader = sim->servers[i];
	}
	if (slot == READS_MAX || read.reader == NULL)
		server_fail(server, "it is asked for too many pieces at once, or by itself");
	read.reader_life = read.reader->life;
	process->reads[slot] = read;
	msec queued = process->uplink_free_at > sim->now ? process->uplink_free_at - sim->now : 0;
	msec delay = msec_earlier(queued + hosts[server->number].piece_ms, UPLINK_QUEUE_MS);
	process->uplink_free_at = sim->now + delay;
	server_after(server, delay, leave_uplink, slot, 0);
}

static void serve_read(struct server *server, uint64_t connection, uint32_t stream,
                       const Clusterd__Wire__ReadProgram *body)
{
	const struct read read = {connection, stream, number_of(server, body->hash), (uint32_t)body->offset, body->size,
	                          NULL,       0};
	if (body->size > PIECE_SIZE || body->offset + body->size > sim_file_id(read.file).size)
		server_fail(server, "it is asked for a piece that file %u does not have", read.file);
	replicator_use(process_of(server)->replicator, server_now(server), body->hash);
	if (!stores_has(server, read.file))
		refuse(server, &read, ERR_NOT_FOUND);
	else if (body->size > 1 && !server->sim->calm)
		enter_uplink(server, read);
	else
		send_piece(server, &read);
}

void stores_serve(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                  struct slice payload)
{
	struct server *server = context;
	struct replicator *replicator = process_of(server)->replicator;
	(void)payload;
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_KEEP_PROGRAM)
		replicator_serve_keep(replicator, server_now(server), connection, stream, request->keep_program);
	else if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_FIND_FILE)
		replicator_serve_find(replicator, server_now(server), connection, stream, request->find_file->hash);
	else
		serve_read(server, connection, stream, request->read_program);
}

void stores_upload(struct server *server, uint32_t file)
{
	Clusterd__Wire__Program response = CLUSTERD__WIRE__PROGRAM__INIT;
	const struct file_id id = sim_file_id(file);
	response.size = id.size;
	stores_add(server, file);
	replicator_uploaded(process_of(server)->replicator, server_now(server), UPLOAD_CONNECTION, file, id.hash,
	                    &response);
}

void stores_replicate(void *server, uint64_t token, const struct file_ids *files, uint64_t source,
                      const uint64_t *voters, size_t voter_count)
{
	if (process_of(server)->replicator == NULL)
		server_fail(server, "the node wants copies of files, although the run has none");
	replicator_replicate(process_of(server)->replicator, server_now(server), token, files, source, voters,
	                     voter_count);
}

struct file_handover stores_hand_over(void *server, bool begin)
{
	if (process_of(server)->replicator == NULL)
		return (struct file_handover){.done = true};
	return replicator_hand_over(process_of(server)->replicator, server_now(server), begin);
}

struct file_backlog stores_backlog(void *server)
{
	if (process_of(server)->replicator == NULL || sim_planted == PLANT_BACKLOG_UNTOLD)
		return (struct file_backlog){.known = true, .known_as_voter = true};
	return replicator_backlog(process_of(server)->replicator);
}

/* --- turns --- */

static void carry_out(struct server *server, const struct file_action *action)
{
	switch (action->kind) {
	case FILE_ASK:
		node_request(server->node, NODE_HOST_CONNECTION, action->stream, action->request, SLICE(""));
		break;
	case FILE_RESPOND:
		respond(server, action->connection, action->stream, action->response, SLICE(""));
		break;
	case FILE_WRITE:
		begin_write(server, number_of(server, action->file.hash), buffer_slice(&action->bytes));
		break;
	case FILE_DISCARD: {
		struct part *part = &process_of(server)->parts[number_of(server, action->file.hash)];
		if (part->writing || part->size == 0)
			server_fail(server, "it discards a partial file that is being written, or does not exist");
		*part = (struct part){0};
		break;
	}
	case FILE_FETCHED:
		server_fail(server, "it reports a file that no step has asked for");
	case FILE_REPLICATED:
		node_files_replicated(server->node, action->token, action->failure);
		break;
	case FILE_GOSSIP:
		if (sim_planted != PLANT_BACKLOG_UNTOLD || strcmp(action->key, KEY_FILE_BACKLOG) != 0)
			node_set_fault_detail(server->node, action->key, action->text);
		break;
	}
}

static bool can_search(const struct server *server)
{
	return process_of(server)->search_index != 0 &&
	       node_committed_index(server->node) >= process_of(server)->search_index;
}

/* It fails while a fault of the disk is pending, because that fault is meant for the node. */
static void search(struct server *server)
{
	struct file_process *process = process_of(server);
	struct file_inventory inventory;
	const struct file_search request = file_inventory_begin(&inventory, server_wall(server));
	inventory.index = process->search_index;
	process->search_index = 0;
	if (server->may_break || server->cut_in_catalog || server->cut_at != 0 || server->installing != 0) {
		replicator_searched(process->replicator, server_now(server), NULL);
		return;
	}
	sqlite3 *database = audit_open(server);
	if (file_search_run(database, &request) != SQLITE_OK)
		server_fail(server, "cannot search the catalog: %s", sqlite3_errmsg(database));
	sqlite3_close(database);
	file_inventory_end(&inventory);
	replicator_searched(process->replicator, server_now(server), &inventory);
	node_files_reviewed(server->node, &inventory, SIM_FILES_KEPT_MS);
	file_inventory_finish(&inventory);
}

static void wake(void *subject, uint64_t at, uint64_t unused)
{
	struct server *server = subject;
	struct file_process *process = process_of(server);
	const struct file_action *action;
	(void)unused;
	if (process->wake_at != (msec)at)
		return;
	process->wake_at = MSEC_NEVER;
	if (can_search(server))
		search(server);
	while (server_is_up(server) && (action = replicator_next(process->replicator, server_now(server))) != NULL)
		carry_out(server, action);
}

void stores_turn(struct server *server)
{
	struct file_process *process = process_of(server);
	msec now = server_now(server), due = replicator_deadline(process->replicator);
	if (!server->agent) {
		const struct log_position position = node_log_position(server->node);
		if (replicator_begin_search(process->replicator, now, position))
			process->search_index = position.applied;
		due = msec_earlier(due, can_search(server) ? now : replicator_search_deadline(process->replicator));
	}
	if (due >= process->wake_at)
		return;
	process->wake_at = due;
	server_after(server, due > now ? due - now : 0, wake, (uint64_t)due, 0);
}

void stores_start(struct server *server)
{
	struct sim *sim = server->sim;
	struct file_host *host = &hosts[server->number];
	if (!host->has_hardware) {
		host->has_hardware = true;
		host->piece_ms = (msec[]){1, 30, 150, 600}[sim_below(sim, 4)];
		host->capacity = sim_chance(sim, 15) ? LARGEST_SIZE * (1 + sim_below(sim, 15)) : UINT64_MAX;
	}
	memset(&host->process, 0, sizeof host->process);
	host->process.wake_at = MSEC_NEVER;
	host->process.replicator = replicator_create(
		&(struct replicator_options){server->vote.node_id,
	                                     server->agent,
	                                     SIM_FILES_KEPT_MS,
	                                     PIECE_SIZE,
	                                     {check_size, check_room, has_damaged_copy, server}});
	replicator_set_cluster(host->process.replicator, node_cluster_view(server->node));
	for (uint32_t file = 0; file < SIM_FILES_MAX; file++) {
		if (host->present[file])
			stores_add(server, file);
	}
	replicator_report_all(host->process.replicator);
	server_after(server, SWEEP_MS, sweep, 0, 0);
}

static void end_process(struct file_process *process)
{
	if (process->replicator != NULL)
		replicator_destroy(process->replicator);
	process->replicator = NULL;
}

void stores_stop(struct server *server)
{
	end_process(process_of(server));
}

void stores_finish(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->server_count; i++)
		end_process(&hosts[i].process);
}
