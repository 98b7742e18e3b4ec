/* Holds a request whose values refer to files until these are on a majority of the voters, and then handles it again
 * from the start, since the leader or its session may have changed meanwhile. */
#include "base/memory.h"
#include "node/api/request.h"
#include "node/calls/calls.h"

static void resume(struct node *node, const struct file_wait *wait, const struct error *failure)
{
	const struct answer *answer;
	Clusterd__Wire__Request *message = clusterd__wire__request__unpack(NULL, wait->message->size,
	                                                                   (const uint8_t *)wait->message->data);
	if (message == NULL) {
		respond_error(node, wait->connection, wait->stream, ERR_BUSY, SLICE("the node is out of memory"));
		return;
	}
	/* An earlier copy of the request may have taken effect meanwhile. */
	bool fails = failure != NULL &&
	             machine_session_answer(node->machine, message->session, message->sequence, &answer) != 1;
	if (fails && failure->code == ERR_NOT_FOUND && message->body_case == CLUSTERD__WIRE__REQUEST__BODY_START_JOB)
		respond_error(
			node, wait->connection, wait->stream, ERR_CONFLICT,
			SLICE("the job cannot be retried, because no node has its program any more; submit it again"));
	else if (fails)
		respond_error(node, wait->connection, wait->stream, failure->code, slice_of(failure->text));
	else
		request_resume(
			&(struct request){node, wait->connection, wait->stream, message, text_slice(wait->payload)});
	clusterd__wire__request__free_unpacked(message, NULL);
}

struct text *request_pack(const Clusterd__Wire__Request *message)
{
	size_t size = clusterd__wire__request__get_packed_size(message);
	char *packed = mem_alloc(size + 1);
	clusterd__wire__request__pack(message, (uint8_t *)packed);
	struct text *text = text_create((struct slice){packed, size});
	mem_free(packed);
	return text;
}

static struct file_wait wait_of(const struct request *request)
{
	bool forwarded = (request->connection & NODE_PEER_CONNECTION) != 0;
	return (struct file_wait){
		.resume = resume,
		.member = forwarded ? request->connection & ~NODE_PEER_CONNECTION : request->node->id,
		.connection = request->connection,
		.stream = request->stream,
		.message = request_pack(request->message),
		.payload = text_create(request->payload),
	};
}

static void hold(const struct request *request, struct file_ids *files)
{
	const struct file_wait wait = wait_of(request);
	files_hold(request->node, files, &wait);
}

uint64_t request_hold(const struct request *request)
{
	const struct file_wait wait = wait_of(request);
	return files_add_wait(request->node, &wait);
}

static bool are_ready(const struct request *request, struct file_ids *take_files)
{
	bool ready = !files_needed(request->node, take_files);
	if (!ready && files_held_bytes(request->node) > REQUEST_HELD_BYTES_MAX)
		request_refuse(request, ERR_BUSY, "too many requests are waiting for their files to be copied");
	else if (!ready)
		hold(request, take_files);
	file_ids_finish(take_files);
	return ready;
}

bool request_files_ready(const struct request *request, struct slice shape, struct slice json)
{
	struct file_ids files = {0};
	file_ids_add_values(&files, shape, json);
	return are_ready(request, &files);
}

bool request_value_ready(const struct request *request, const struct type *type, struct slice json)
{
	struct buffer shape = BUFFER_EMPTY;
	file_shape_of(type, &shape);
	bool ready = request_files_ready(request, buffer_slice(&shape), json);
	buffer_finish(&shape);
	return ready;
}

bool request_program_ready(const struct request *request, struct slice hash, uint64_t size)
{
	struct file_ids files = {0};
	file_ids_add_hash(&files, hash, size);
	return are_ready(request, &files);
}

bool request_attachments_ready(const struct request *request)
{
	const Clusterd__Wire__Register *body = request->message->register_;
	struct file_ids files = {0};
	struct file_id id;
	for (size_t i = 0; i < body->n_attachments; i++) {
		if (file_id_parse(slice_of(body->attachments[i]->hash), &id))
			file_ids_add(&files, &id);
	}
	return are_ready(request, &files);
}

bool request_mentions_ready(const struct request *request, const Log__Entry *command)
{
	struct file_ids files = {0};
	command_add_mentions(command, &files);
	if (request->message->idempotency_key[0] != '\0') /* It is not in the command yet. */
		file_ids_add_mentions(&files, slice_of(request->message->idempotency_key));
	return files.count == 0 || are_ready(request, &files);
}
