/* See mentioned_hashes.h. */
#include "coordinator/mentioned_hashes.h"

#include "base/memory.h"
#include "records/part.h"

#define SLOT_DIGITS 4
#define SLOTS (1u << (4 * SLOT_DIGITS))

#define ADD(...)                                                                   \
	do {                                                                       \
		const ProtobufCBinaryData texts[] = {__VA_ARGS__};                 \
		for (size_t at = 0; at < sizeof texts / sizeof *texts; at++) {     \
			if (texts[at].len > FILE_HASH_DIGITS)                      \
				file_ids_add_mentions(files, to_slice(texts[at])); \
		}                                                                  \
	} while (0)

static void add_written(struct file_ids *files, Log__Write *const *writes, size_t count)
{
	for (size_t i = 0; i < count; i++)
		ADD(writes[i]->value);
}

void command_add_mentions(const Log__Entry *command, struct file_ids *files)
{
	ADD(command->idempotency_key);
	for (size_t i = 0; i < command->n_parts; i++)
		ADD(command->parts[i]->value);
	switch (command_kind(command)) {
	case COMMAND_PUT:
		ADD(command->put->value);
		break;
	case COMMAND_TRANSACT:
		add_written(files, command->transact->writes, command->transact->n_writes);
		add_written(files, command->transact->otherwise, command->transact->n_otherwise);
		break;
	case COMMAND_START:
		ADD(command->start->args, command->start->key, command->start->queue, command->start->labels,
		    command->start->signal, command->start->signal_key, command->start->signal_value);
		break;
	case COMMAND_SIGNAL:
		ADD(command->signal->name, command->signal->key, command->signal->value);
		break;
	case COMMAND_EMIT:
		ADD(command->emit->key, command->emit->value);
		break;
	case COMMAND_CHUNKS:
		for (size_t i = 0; i < command->chunks->n_batches; i++)
			ADD(command->chunks->batches[i]->stream, command->chunks->batches[i]->values);
		break;
	case COMMAND_RESULTS:
		for (size_t i = 0; i < command->results->n_returned; i++)
			ADD(command->results->returned[i]->value, command->results->returned[i]->metadata);
		break;
	case COMMAND_ALLOCATIONS:
		for (size_t i = 0; i < command->allocations->n_changes; i++)
			ADD(command->allocations->changes[i]->value, command->allocations->changes[i]->text);
		break;
	case COMMAND_DISPATCH_JOB:
		ADD(command->dispatch_job->args, command->dispatch_job->key);
		break;
	case COMMAND_REGISTER:
		for (size_t i = 0; i < command->register_->n_files; i++)
			ADD(command->register_->files[i]->text);
		break;
	case COMMAND_QUEUE_LIMIT:
		ADD(command->queue_limit->pattern);
		break;
	case COMMAND_GRANT_LEASE:
		ADD(command->grant_lease->owner);
		break;
	case COMMAND_PUBLISH:
		ADD(command->publish->topic, command->publish->schema, command->publish->address);
		break;
	case COMMAND_SUBSCRIBE:
		ADD(command->subscribe->topic, command->subscribe->schema);
		break;
	default:
		break;
	}
}

static size_t slot_of(const char *hash)
{
	size_t slot = 0;
	for (int i = 0; i < SLOT_DIGITS; i++)
		slot = slot << 4 | (size_t)((hash[i] >= 'a' ? hash[i] + 9 : hash[i]) & 15);
	return slot;
}

void mentioned_hashes_finish(struct mentioned_hashes *hashes)
{
	mem_free(hashes->slots);
}

void mentioned_hashes_add(struct mentioned_hashes *hashes, const char *hash, uint64_t index)
{
	if (hashes->slots == NULL)
		hashes->slots = mem_zero(SLOTS * sizeof *hashes->slots);
	uint64_t *slot = &hashes->slots[slot_of(hash)];
	*slot = index > *slot ? index : *slot;
}

static void add_all(struct mentioned_hashes *hashes, const struct file_ids *files, uint64_t index)
{
	for (size_t i = 0; i < files->count; i++)
		mentioned_hashes_add(hashes, files->all[i].hash, index);
}

void mentioned_hashes_apply(struct mentioned_hashes *hashes, const Log__Entry *command, uint64_t index)
{
	struct file_ids files = {0};
	if (index != hashes->applied + 1)
		hashes->missed = index - 1;
	hashes->applied = index;
	command_add_mentions(command, &files);
	if (files.count == 0)
		return;
	add_all(hashes, &files, index);
	file_ids_finish(&files);
}

void mentioned_hashes_reset(struct mentioned_hashes *hashes, const struct file_ids *found, uint64_t index)
{
	add_all(hashes, found, index);
	hashes->searched = index;
}

bool mentioned_hashes_may_have(const struct mentioned_hashes *hashes, const char *hash)
{
	uint64_t last = hashes->slots != NULL ? hashes->slots[slot_of(hash)] : 0;
	return hashes->searched < hashes->missed || (last != 0 && last >= hashes->searched);
}
