/* Replicators that talk to each other in virtual time. Nodes 1 to 3 are voters, and the others are agents. A file is
 * known by its number. Each node sends one piece at a time, as over an uplink. */
#ifndef CLUSTERD_TESTS_REPLICATOR_WORLD_H
#define CLUSTERD_TESTS_REPLICATOR_WORLD_H

#include "base/memory.h"
#include "coordinator/file_inventory.h"
#include "records/node_faults.h"
#include "stored_files/replicator.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>

#define NODES 41 /* 0 is unused */
#define SERVERS 3
#define AGENT 4
#define FILES 1000
#define PIECE ((uint64_t)FILE_PIECE_MAX)
#define KEPT_MS 600000
#define STALLED_MS 100000000

struct peer {
	uint64_t id;
	struct replicator *replicator;
	bool has[FILES];
	uint64_t written[FILES];
	bool down, full;
	msec piece_ms, link_free_at;
	uint64_t requested; /* bytes of pieces that others have asked it for */
	char backlog[64], scarce[FILE_HASH_SIZE];
};

struct piece {
	msec due;
	struct peer *to;
	uint32_t stream, size;
	Clusterd__Wire__Program body;
};

static struct {
	msec now;
	struct peer peers[NODES];
	uint64_t sizes[FILES];
	struct piece pieces[FILES];
	size_t piece_count;
	bool replicated[FILES]; /* by token */
	struct error failure;
} world;

static inline struct file_id file_of(size_t number)
{
	struct file_id file = {.size = world.sizes[number]};
	snprintf(file.hash, sizeof file.hash, "%064zu", number);
	return file;
}

static inline size_t number_of(const char *hash)
{
	return strtoul(hash, NULL, 10);
}

static inline void give(size_t node, size_t first, size_t count, uint64_t size)
{
	for (size_t number = first; number < first + count; number++) {
		world.sizes[number] = size;
		const struct file_id file = file_of(number);
		world.peers[node].has[number] = true;
		replicator_add(world.peers[node].replicator, world.now, &file);
	}
}

static inline size_t list_sources(const void *self, const struct slice *names, size_t count,
                                  struct file_peer ret_peers[FILE_PEERS_MAX])
{
	size_t found = 0;
	for (uint64_t id = 1; id < NODES; id++) {
		struct file_peer peer = {.id = id, .is_server = id <= SERVERS};
		for (size_t i = 0; i < count; i++)
			peer.is_named |= number_of(names[i].data) == id;
		if (&world.peers[id] != self && !world.peers[id].down)
			ret_peers[found++] = peer;
	}
	return found;
}

static inline size_t list_servers(const void *self, struct file_peer ret_peers[FILE_PEERS_MAX])
{
	(void)self;
	for (uint64_t id = 1; id <= SERVERS; id++)
		ret_peers[id - 1] = (struct file_peer){.id = id, .is_server = true, .votes = true};
	return SERVERS;
}

static inline bool is_live(const void *self, uint64_t id)
{
	(void)self;
	return !world.peers[id].down;
}

static inline const char *name_of(const void *self, uint64_t id)
{
	(void)self;
	return id == 1 ? "one" : id == 2 ? "two" : "three";
}

static inline int check_size(const void *self, uint64_t size, struct error *error)
{
	(void)self, (void)size, (void)error;
	return 0;
}

static inline int check_room(const void *self, uint64_t bytes, struct error *error)
{
	(void)bytes;
	return ((const struct peer *)self)->full ? error_set(error, ERR_NO_SPACE, "not enough disk space") : 0;
}

static inline bool has_damaged_copy(const void *self, const char *hash)
{
	(void)self, (void)hash;
	return false;
}

static inline void deliver(struct piece piece)
{
	static char bytes[FILE_PIECE_MAX];
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM;
	response.program = &piece.body;
	replicator_answered(piece.to->replicator, world.now, piece.stream, &response,
	                    (struct slice){bytes, piece.size});
}

/* As with real nodes, a failed member and a missing file give the same code. */
static inline void send_request(struct peer *from, uint32_t stream, const Clusterd__Wire__Request *request)
{
	bool keeps = request->body_case == CLUSTERD__WIRE__REQUEST__BODY_KEEP_PROGRAM;
	const Clusterd__Wire__ReadProgram *read = request->read_program;
	struct peer *to = &world.peers[keeps ? request->keep_program->node : read->node];
	if (to->down || (!keeps && !to->has[number_of(read->hash)])) {
		Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
		Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
		error.code = ERR_NOT_FOUND;
		response.error = &error;
		replicator_answered(from->replicator, world.now, stream, &response, SLICE(""));
		return;
	}
	if (keeps) {
		replicator_serve_keep(to->replicator, world.now, from->id, stream, request->keep_program);
		return;
	}
	struct piece piece = {world.now,
	                      from,
	                      stream,
	                      read->size,
	                      {.offset = read->offset, .size = world.sizes[number_of(read->hash)], .stored = true}};
	replicator_use(to->replicator, world.now, read->hash);
	if (read->size > 1) {
		to->requested += read->size;
		piece.due = to->link_free_at = (to->link_free_at > world.now ? to->link_free_at : world.now) +
		                               to->piece_ms;
	}
	assert_true(world.piece_count < FILES);
	world.pieces[world.piece_count++] = piece;
}

static inline void carry_out(struct peer *peer, const struct file_action *action)
{
	size_t number = number_of(action->file.hash);
	if (action->kind == FILE_ASK) {
		send_request(peer, action->stream, action->request);
	} else if (action->kind == FILE_RESPOND) {
		replicator_answered(world.peers[action->connection].replicator, world.now, action->stream,
		                    action->response, SLICE(""));
	} else if (action->kind == FILE_WRITE) {
		if ((peer->written[number] += action->bytes.size) == action->file.size)
			give(peer->id, number, 1, action->file.size);
		replicator_written(peer->replicator, world.now, &action->file, NULL);
	} else if (action->kind == FILE_DISCARD) {
		peer->written[number] = 0;
	} else if (action->kind == FILE_REPLICATED && action->failure != NULL) {
		world.failure = *action->failure;
	} else if (action->kind == FILE_REPLICATED) {
		assert_false(world.replicated[action->token]);
		world.replicated[action->token] = true;
	} else if (action->kind == FILE_GOSSIP && strcmp(action->key, KEY_FILE_BACKLOG) == 0) {
		snprintf(peer->backlog, sizeof peer->backlog, "%s", action->text);
	} else if (action->kind == FILE_GOSSIP) {
		snprintf(peer->scarce, sizeof peer->scarce, "%s", action->text);
	}
}

static inline void run_for(msec duration)
{
	for (msec end = world.now + duration; world.now < end;) {
		const struct file_action *action;
		msec next = end;
		for (struct peer *peer = world.peers + 1; peer < world.peers + NODES; peer++) {
			while (!peer->down && (action = replicator_next(peer->replicator, world.now)) != NULL)
				carry_out(peer, action);
		}
		for (size_t i = world.piece_count; i-- > 0;) {
			next = msec_earlier(next, world.pieces[i].due);
			if (world.pieces[i].due > world.now)
				continue;
			deliver(world.pieces[i]);
			world.pieces[i] = world.pieces[--world.piece_count];
		}
		for (const struct peer *peer = world.peers + 1; peer < world.peers + NODES; peer++)
			next = peer->down ? next : msec_earlier(next, replicator_deadline(peer->replicator));
		world.now = next > world.now ? next : world.now;
	}
}

static inline int world_create(void **state)
{
	(void)state;
	memset(&world, 0, sizeof world);
	world.now = 1000;
	for (uint64_t id = 1; id < NODES; id++) {
		struct peer *peer = &world.peers[id];
		peer->id = id;
		peer->piece_ms = 1;
		peer->replicator = replicator_create(&(struct replicator_options){
			id, id > SERVERS, KEPT_MS, FILE_PIECE_MAX, {check_size, check_room, has_damaged_copy, peer}});
		replicator_set_cluster(peer->replicator,
		                       (struct cluster_view){list_sources, list_servers, is_live, name_of, peer});
	}
	return 0;
}

static inline int world_destroy(void **state)
{
	(void)state;
	for (size_t id = 1; id < NODES; id++)
		replicator_destroy(world.peers[id].replicator);
	return 0;
}

#endif
