/* Holds a request whose values refer to files until these are on a majority of the voters, and then handles it again
 * from the start, since the leader or its session may have changed meanwhile. */
#include "base/memory.h"
#include "base/part.h"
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
	if (failure != NULL && machine_session_answer(node->machine, message->session, message->sequence, &answer) != 1)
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

static void hold(const struct request *request, struct file_ids *files)
{
	bool forwarded = (request->connection & NODE_PEER_CONNECTION) != 0;
	const struct file_wait wait = {
		.resume = resume,
		.member = forwarded ? request->connection & ~NODE_PEER_CONNECTION : request->node->id,
		.connection = request->connection,
		.stream = request->stream,
		.message = request_pack(request->message),
		.payload = text_create(request->payload),
	};
	files_hold(request->node, files, &wait);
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

static void add_written(struct file_ids *files, const struct command_write *writes, size_t count)
{
	for (size_t i = 0; i < count; i++)
		file_ids_add_mentions(files, writes[i].value);
}

static void add_mentions(struct file_ids *files, const struct command *command)
{
	switch (command->kind) {
	case COMMAND_PUT:
		file_ids_add_mentions(files, command->put.value);
		break;
	case COMMAND_TRANSACT:
		add_written(files, command->transact.writes, command->transact.write_count);
		add_written(files, command->transact.otherwise, command->transact.otherwise_count);
		break;
	case COMMAND_START:
		file_ids_add_mentions(files, command->start.args);
		file_ids_add_mentions(files, command->start.key);
		file_ids_add_mentions(files, command->start.labels);
		file_ids_add_mentions(files, command->start.signal_key);
		file_ids_add_mentions(files, command->start.signal_value);
		break;
	case COMMAND_SIGNAL:
		file_ids_add_mentions(files, command->signal.key);
		file_ids_add_mentions(files, command->signal.value);
		break;
	case COMMAND_CHUNKS:
		for (size_t i = 0; i < command->chunks.count; i++)
			file_ids_add_mentions(files, command->chunks.batches[i].values);
		break;
	case COMMAND_DISPATCH_JOB:
		file_ids_add_mentions(files, command->dispatch_job.args);
		break;
	case COMMAND_REGISTER:
	case COMMAND_RUN_JOBS:
	case COMMAND_PROJECT:
		for (size_t i = 0; i < command->registering.file_count; i++)
			file_ids_add_mentions(files, command->registering.files[i].text);
		break;
	default:
		break;
	}
}

bool request_mentions_ready(const struct request *request, const struct command *command)
{
	struct file_ids files = {0};
	add_mentions(&files, command);
	for (size_t i = 0; i < command->part_count; i++)
		file_ids_add_mentions(&files, command->parts[i].value);
	return files.count == 0 || are_ready(request, &files);
}
