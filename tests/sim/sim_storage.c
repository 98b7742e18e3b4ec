/* Two faults of storage, each with its check: every disk becomes very slow while the leader dies, and a leader must still
 * be elected; and a stopped server loses part of its vote or log, which its next start must notice (sim_disk.c fails the
 * run if it starts with less than it had synced). */
#define SIM_STREAM STREAM_FAULTS
#include "sim/sim.h"

#include "node/node_internal.h"

#include <inttypes.h>

#define CRAWL_LOOK_MS 500
#define CRAWL_LIMIT_MS 180000

/* --- slow syncs ---------------------------------------------------------------------------------------------------- */

static bool leads_after(const struct server *server, uint64_t term)
{
	return server_is_up(server) && server->node->ready && server->node->leader &&
	       raft_term(server->node->raft) > term;
}

static void await_leader(void *subject, uint64_t term, uint64_t began)
{
	struct sim *sim = subject;
	bool over = sim->calm;
	for (uint32_t i = 0; i < sim->server_count; i++)
		over = over || leads_after(sim->servers[i], term);
	if (!over && sim->now - (msec)began > CRAWL_LIMIT_MS)
		sim_fail(sim, "no leader was elected within %d s on slow disks", CRAWL_LIMIT_MS / 1000);
	if (!over) {
		sim_after(sim, CRAWL_LOOK_MS, await_leader, term, began);
		return;
	}
	sim_trace(sim, "the disks are fast again, after %lld ms", (long long)(sim->now - (msec)began));
	sim->crawling = false;
	for (uint32_t i = 0; i < sim->server_count; i++)
		sim->servers[i]->sync_ms = 0;
}

void storage_crawl(struct sim *sim)
{
	static const msec times[] = {150, 300, 600, 1500, 5000};
	const size_t count = sizeof times / sizeof times[0];
	struct server *leader = NULL;
	for (uint32_t i = 0; i < sim->server_count; i++)
		leader = leads_after(sim->servers[i], 0) ? sim->servers[i] : leader;
	if (leader == NULL)
		return;
	bool alike = sim_chance(sim, 50);
	msec time = times[sim_below(sim, count)];
	for (uint32_t i = 0; i < sim->server_count; i++) {
		sim->servers[i]->sync_ms = alike ? time : times[sim_below(sim, count)];
		server_trace(sim->servers[i], "a sync takes %lld ms", (long long)sim->servers[i]->sync_ms);
	}
	sim->crawling = true;
	sim->counts[COUNT_SLOW]++;
	sim_after(sim, CRAWL_LOOK_MS, await_leader, raft_term(leader->node->raft), (uint64_t)sim->now);
	leader->touched = true;
	server_go_down(leader, DOWN_KILL);
}

/* --- lost files ---------------------------------------------------------------------------------------------------- */

enum loss { WHOLE_LOG, LAST_SEGMENT, END_OF_SEGMENT, WHOLE_VOTE, NEWEST_VOTE, LOSS_COUNT };

static void lose_log(struct server *server, enum loss loss)
{
	struct fs *fs = server->log_fs;
	struct buffer names = BUFFER_EMPTY;
	const char *last = NULL;
	size_t size = 0;
	fs->operations->list(fs, &names);
	for (size_t at = 0; at < names.size; at += strlen(names.data + at) + 1) {
		if (strstr(names.data + at, ".seg") != NULL)
			last = names.data + at;
		if (loss == WHOLE_LOG)
			faulty_fs_remove(fs, names.data + at);
	}
	if (last != NULL && loss == LAST_SEGMENT)
		faulty_fs_remove(fs, last);
	else if (last != NULL && faulty_fs_bytes(fs, last, &size) != NULL)
		faulty_fs_shorten(fs, last, sim_below(server->sim, size / 4 + 1));
	buffer_finish(&names);
}

void storage_lose_file(struct server *server)
{
	static const char *const words[] = {"its log", "its last segment", "the end of its log", "its vote",
	                                    "its newest vote"};
	enum loss loss = (enum loss)sim_below(server->sim, LOSS_COUNT);
	struct vote_state older = server->vote_saved;
	char bytes[VOTE_SIZE];
	server_trace(server, "--- it loses %s", words[loss]);
	if (loss == WHOLE_VOTE) {
		faulty_fs_remove(server->fs, "vote");
	} else if (loss == NEWEST_VOTE && older.term > 0) {
		older.term--;
		vote_encode(&older, bytes);
		faulty_fs_put(server->fs, "vote", bytes, sizeof bytes);
	} else {
		lose_log(server, loss);
	}
}
