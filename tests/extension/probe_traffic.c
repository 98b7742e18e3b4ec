/* The probe's bulk traffic: many unary calls, and checksummed streams in either direction. */
#include "probe.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "slowness.h"

#define CHUNK_SIZE 65536
#define TIMEOUT_MS (120000 * slowness())

struct flood {
	uint64_t command;
	uint64_t node;
	int to_start;
	int open;
	int answered;
	size_t size;
	int64_t started_ms;
	char data[];
};

/* One end of a stream. The end that was given the command reports the outcome. */
struct transfer {
	uint64_t command; /* 0 on the serving side */
	uint64_t call;
	uint64_t to_send; /* chunks */
	uint64_t chunks;
	uint64_t checksum;
	size_t checked_size; /* of each chunk */
	uint64_t chunks_while_paused;
	int64_t started_ms;
	struct clusterd_timer *pause; /* NULL: not paused */
	char chunk[CHUNK_SIZE];
};

struct plan {
	uint64_t chunks_down; /* 0: the caller sends */
	int64_t pause_ms;
	uint64_t checked_size;
};

struct receipt {
	uint64_t checksum;
	uint64_t chunks_while_paused;
};

static void flood_call_ended(void *context, const struct clusterd_rpc_message *reply,
                             const struct clusterd_error *error);

static void flood_next(struct flood *flood)
{
	flood->to_start--;
	flood->open += clusterd_rpc_call(probe, flood->node, "traffic", "echo", flood->data, flood->size, TIMEOUT_MS,
	                                 flood_call_ended, flood) != 0;
}

static void flood_call_ended(void *context, const struct clusterd_rpc_message *reply,
                             const struct clusterd_error *error)
{
	struct flood *flood = context;
	flood->answered += error == NULL && reply->size == flood->size;
	flood->open--;
	if (flood->to_start > 0)
		flood_next(flood);
	if (flood->open > 0)
		return;
	answer(flood->command, "%d %" PRId64, flood->answered, clusterd_extension_now_ms(probe) - flood->started_ms);
	free(flood);
}

/* NODE CALLS IN_FLIGHT SIZE: answers with the number of successful calls and the duration. */
void run_flood(const struct command *command)
{
	size_t size = (size_t)number(command->words[3]);
	struct flood *flood = allocate(sizeof *flood + size);
	flood->command = command->request->call;
	flood->node = node_named(command->words[0]);
	flood->to_start = number(command->words[1]);
	flood->size = size;
	flood->started_ms = clusterd_extension_now_ms(probe);
	int in_flight = number(command->words[2]);
	do
		flood_next(flood);
	while (--in_flight > 0);
}

static void send_chunks(void *context)
{
	struct transfer *transfer = context;
	while (transfer->chunks < transfer->to_send) {
		bool last = transfer->chunks + 1 == transfer->to_send;
		memcpy(transfer->chunk, &transfer->chunks, sizeof transfer->chunks);
		if (clusterd_rpc_send(probe, transfer->call, transfer->chunk, CHUNK_SIZE, last) != 0)
			return;
		transfer->checksum = XXH3_64bits_withSeed(transfer->chunk, transfer->checked_size, transfer->checksum);
		transfer->chunks++;
	}
}

static void send_receipt(struct transfer *transfer)
{
	struct receipt receipt = {transfer->checksum, transfer->chunks_while_paused};
	clusterd_rpc_reply(probe, transfer->call, &receipt, sizeof receipt);
	clusterd_timer_destroy(transfer->pause);
	free(transfer);
}

static void receive_chunk(void *context, const struct clusterd_rpc_message *message)
{
	struct transfer *transfer = context;
	if (message->size == CHUNK_SIZE)
		transfer->checksum = XXH3_64bits_withSeed(message->data, transfer->checked_size, transfer->checksum);
	transfer->chunks++;
	transfer->chunks_while_paused += transfer->pause != NULL;
	if (message->last && transfer->command == 0)
		send_receipt(transfer);
}

static void transfer_ended(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct transfer *transfer = context;
	struct receipt receipt = {0};
	if (error == NULL && reply->size == sizeof receipt)
		memcpy(&receipt, reply->data, sizeof receipt);
	if (error != NULL)
		clusterd_rpc_fail(probe, transfer->command, error->code, error->text);
	else
		answer(transfer->command, "%s %" PRIu64 " %" PRIu64 " %" PRId64,
		       receipt.checksum == transfer->checksum ? "intact" : "damaged", transfer->chunks,
		       receipt.chunks_while_paused, clusterd_extension_now_ms(probe) - transfer->started_ms);
	clusterd_timer_destroy(transfer->pause);
	free(transfer);
}

static void on_writable(void *context)
{
	struct transfer *transfer = context;
	send_chunks(transfer);
	if (transfer->command == 0 && transfer->chunks == transfer->to_send)
		send_receipt(transfer);
}

static const struct clusterd_rpc_callbacks callbacks = {receive_chunk, on_writable, transfer_ended};

static struct transfer *transfer_create(uint64_t chunks, struct plan plan)
{
	struct transfer *transfer = allocate(sizeof *transfer);
	transfer->to_send = chunks;
	transfer->checked_size = plan.checked_size < CHUNK_SIZE ? plan.checked_size : CHUNK_SIZE;
	transfer->started_ms = clusterd_extension_now_ms(probe);
	for (size_t i = 0; i < CHUNK_SIZE; i++)
		transfer->chunk[i] = (char)(i * 7 % 127);
	return transfer;
}

static void open_transfer(const struct command *command, uint64_t chunks_up, struct plan plan)
{
	struct transfer *transfer = transfer_create(chunks_up, plan);
	transfer->command = command->request->call;
	transfer->call = clusterd_rpc_open(probe, node_named(command->words[0]), "traffic", "stream", &plan,
	                                   sizeof plan, TIMEOUT_MS, &callbacks, transfer);
	send_chunks(transfer);
}

/* NODE CHUNKS PAUSE_MS: answers "intact", the chunks, those that arrived during the pause, and the duration.
 * With "unchecked" for the pause, the checksum covers only the chunks' numbers, as the baseline has none. */
void run_upload(const struct command *command)
{
	uint64_t checked = strcmp(command->words[2], "unchecked") == 0 ? sizeof(uint64_t) : CHUNK_SIZE;
	open_transfer(command, (uint64_t)number(command->words[1]),
	              (struct plan){0, number(command->words[2]), checked});
}

void run_download(const struct command *command)
{
	open_transfer(command, 0, (struct plan){(uint64_t)number(command->words[1]), 0, CHUNK_SIZE});
}

static void resume(void *context)
{
	struct transfer *transfer = context;
	clusterd_timer_destroy(transfer->pause);
	transfer->pause = NULL;
	clusterd_rpc_pause(probe, transfer->call, false);
}

void serve_traffic(void *context, const struct clusterd_rpc_message *request)
{
	struct plan plan;
	(void)context;
	if (request->last || request->size != sizeof plan) {
		clusterd_rpc_reply(probe, request->call, request->data, request->size);
		return;
	}
	memcpy(&plan, request->data, sizeof plan);
	struct transfer *transfer = transfer_create(plan.chunks_down, plan);
	transfer->call = request->call;
	clusterd_rpc_accept(probe, transfer->call, &callbacks, transfer);
	if (plan.pause_ms > 0) {
		clusterd_rpc_pause(probe, transfer->call, true);
		transfer->pause = clusterd_timer_create(probe, resume, transfer);
		clusterd_timer_set(transfer->pause, plan.pause_ms);
	}
	if (plan.chunks_down > 0)
		on_writable(transfer);
}
