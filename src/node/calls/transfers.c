/* The leader's record of the calls that wait for files to be copied, for `workflow show`. The leader holds results itself
 * (file_gate.c). A node that fetches the inputs of a call says so every second. */
#include "base/memory.h"
#include "node/calls/internal.h"
#include "wire/frame.h"

#include <assert.h>

#define INPUTS_VALID_MS 2500

struct waiter_key {
	uint64_t instance, ref;
};

struct awaited_transfer {
	struct waiter_key key;
	uint64_t member;
	msec heard;       /* of inputs; their table is in this order */
	unsigned results; /* that are held, because a node may report one twice */
	UT_hash_handle hh;
};

static struct awaited_transfer *find(struct awaited_transfer *table, struct waiter_key key)
{
	struct awaited_transfer *transfer;
	HASH_FIND(hh, table, &key, sizeof key, transfer);
	return transfer;
}

static struct awaited_transfer *move_to_end(struct awaited_transfer **table, struct waiter_key key, uint64_t member)
{
	struct awaited_transfer *transfer = find(*table, key);
	if (transfer != NULL)
		HASH_DELETE(hh, *table, transfer);
	else
		transfer = mem_zero(sizeof *transfer);
	transfer->key = key;
	transfer->member = member;
	HASH_ADD(hh, *table, key, sizeof key, transfer);
	return transfer;
}

void transfers_forget_inputs(struct node *node, msec heard_before)
{
	struct awaited_transfer *transfer, *next;
	HASH_ITER (hh, node->calls->inputs_awaited, transfer, next) {
		if (transfer->heard >= heard_before)
			return;
		HASH_DELETE(hh, node->calls->inputs_awaited, transfer);
		mem_free(transfer);
	}
}

void transfers_note_inputs(struct node *node, uint64_t member, const Clusterd__Wire__Heartbeat *message)
{
	const struct waiter_key key = {message->instance, message->ref};
	msec now = node->host->clock.now(node->context);
	transfers_forget_inputs(node, now - INPUTS_VALID_MS);
	move_to_end(&node->calls->inputs_awaited, key, member)->heard = now;
}

void node_fetches_inputs(struct node *node, uint64_t instance, uint32_t ref)
{
	Clusterd__Wire__Heartbeat message = CLUSTERD__WIRE__HEARTBEAT__INIT;
	uint64_t leader = runner_leader(node);
	message.fetching = true;
	message.instance = instance;
	message.ref = ref;
	if (leader == node->id)
		transfers_note_inputs(node, leader, &message);
	else if (leader != 0)
		bulk_send(node, leader, &(struct bulk_frame){.type = FRAME_HEARTBEAT, .message = &message.base});
}

void transfers_begin_result(struct node *node, struct call_id call, uint64_t member)
{
	move_to_end(&node->calls->results_awaited, (struct waiter_key){call.instance, call.ref}, member)->results++;
}

void transfers_end_result(struct node *node, struct call_id call)
{
	struct awaited_transfer *transfer = find(node->calls->results_awaited,
	                                         (struct waiter_key){call.instance, call.ref});
	assert(transfer != NULL && transfer->results > 0);
	if (--transfer->results > 0)
		return;
	HASH_DELETE(hh, node->calls->results_awaited, transfer);
	mem_free(transfer);
}

bool transfers_explain(const struct node *node, const struct call *call, struct buffer *message)
{
	const struct waiter_key key = {call->owner->id, call->ref};
	const struct awaited_transfer *transfer = find(node->calls->results_awaited, key);
	if (transfer != NULL) {
		buffer_format(message,
		              "waiting for the transfer of its result files from %s to a majority of the servers",
		              cluster_member_name(node, transfer->member));
		return true;
	}
	transfer = find(node->calls->inputs_awaited, key);
	if (transfer == NULL || node->host->clock.now(node->context) - transfer->heard > INPUTS_VALID_MS)
		return false;
	buffer_format(message, "waiting for the transfer of its input files to %s",
	              cluster_member_name(node, transfer->member));
	return true;
}
