#include "node/replication/internal.h"

#include "base/memory.h"

/* Linearizable reads (Raft dissertation §6.4): Raft says which entry must have been applied before a read may be answered. */

/* Without the leader's word for so long, question or answer were lost. The time grows on a slow network. */
#define ANSWER_MIN_MS 500
#define ANSWER_MAX_MS 4000

static msec answer_ms(const struct node *node)
{
	return node->replica->read_patience > ANSWER_MIN_MS ? node->replica->read_patience : ANSWER_MIN_MS;
}

static void expect_answers_in(struct node *node, msec time)
{
	node->replica->read_patience = msec_earlier(2 * time, ANSWER_MAX_MS);
}

static void finish(struct node *node, struct pending_read *read, int result)
{
	uint64_t id = read->id;
	HASH_DELETE(hh, node->replica->reads, read);
	mem_free(read);
	node_on_read_ready(node, id, result);
}

static struct pending_read *find(const struct node *node, uint64_t id)
{
	struct pending_read *read;
	HASH_FIND(hh, node->replica->reads, &id, sizeof id, read);
	return read;
}

void node_read(struct node *node, uint64_t id, bool lease)
{
	struct pending_read *read = mem_zero(sizeof *read);
	read->id = id;
	read->asked_at = node->host->clock.now(node->context);
	HASH_ADD(hh, node->replica->reads, id, sizeof read->id, read);
	int result = replica_step(node, &(struct raft_event){.kind = RAFT_READ, .id = id, .lease = lease});
	if (result != 0 && (read = find(node, id)) != NULL)
		finish(node, read, result);
}

void reads_take(struct node *node, const struct raft_read *answer)
{
	struct pending_read *read = find(node, answer->id);
	if (read == NULL)
		return; /* it was given up */
	read->index = answer->index;
	if (answer->result == 0)
		expect_answers_in(node, node->host->clock.now(node->context) - read->asked_at);
	if (answer->result != 0 || (!node->installing && machine_applied_index(node->machine) >= answer->index))
		finish(node, read, answer->result);
}

void reads_applied(struct node *node)
{
	struct pending_read *read;
	struct pending_read *next;
	uint64_t applied = machine_applied_index(node->machine);
	HASH_ITER(hh, node->replica->reads, read, next) {
		if (read->index != 0 && read->index <= applied)
			finish(node, read, 0);
	}
}

void reads_expire(struct node *node, msec now)
{
	struct pending_read *read;
	struct pending_read *next;
	msec patience = answer_ms(node);
	HASH_ITER(hh, node->replica->reads, read, next) {
		if (read->asked_at + patience > now)
			return;
		if (read->index == 0) {
			expect_answers_in(node, patience);
			finish(node, read, ERR_NOT_LEADER);
		} else {
			read->asked_at = now; /* it waits for nothing but this node itself */
		}
	}
}

/* The oldest stands first; one that only waits to be applied may stand before it, and costs a turn now and then. */
msec reads_deadline(const struct node *node)
{
	return node->replica->reads != NULL ? node->replica->reads->asked_at + answer_ms(node) : MSEC_NEVER;
}

void reads_destroy(struct node *node)
{
	struct pending_read *read;
	struct pending_read *next;
	HASH_ITER(hh, node->replica->reads, read, next) {
		HASH_DELETE(hh, node->replica->reads, read);
		mem_free(read);
	}
}
