/* See named_fields.h. The test unit/namespaces fails if a field of a usual name, such as `key`, is missing. */
#include "wire/named_fields.h"

#include "base/json.h"
#include "records/part.h"

#include <stddef.h>

#define SHARED_VOLUMES "all-jobs"
#define FIELD(descriptor, type, field, kind) \
	{&clusterd__wire__##descriptor##__descriptor, offsetof(Clusterd__Wire__##type, field), FIELD_##kind}
#define IS(message, type) ((message)->descriptor == &clusterd__wire__##type##__descriptor)

static const struct named_field {
	const ProtobufCMessageDescriptor *message;
	size_t offset;
	enum field_kind kind;
} fields[] = {
	FIELD(part, Part, name, TEXT),
	FIELD(part, Part, scope, PATTERNS),
	FIELD(project_secret, ProjectSecret, name, NAME),
	FIELD(project_change, ProjectChange, name, TEXT),
	FIELD(describe_image, DescribeImage, secret, NAME),
	FIELD(describe_image, DescribeImage, jobs, NAME),
	FIELD(start, Start, process, NAME),
	FIELD(start, Start, key, TEXT),
	FIELD(start, Start, queue, TEXT),
	FIELD(wait, Wait, instance, INSTANCE),
	FIELD(cancel, Cancel, instance, INSTANCE),
	FIELD(move_instance, MoveInstance, instance, INSTANCE),
	FIELD(control, Control, instance, INSTANCE),
	FIELD(read_journal, ReadJournal, instance, INSTANCE),
	FIELD(chunk_batch, ChunkBatch, instance, INSTANCE),
	FIELD(read_chunks, ReadChunks, instance, INSTANCE),
	FIELD(explain_instance, ExplainInstance, instance, INSTANCE),
	FIELD(fork, Fork, instance, INSTANCE),
	FIELD(retry, Retry, instance, INSTANCE),
	FIELD(signal, Signal, instance, INSTANCE),
	FIELD(signal, Signal, instance_key, TEXT),
	FIELD(emit, Emit, name, NAME),
	FIELD(await_reply, AwaitReply, request, REQUEST),
	FIELD(set_queue_limit, SetQueueLimit, pattern, TEXT),
	FIELD(pause_process, PauseProcess, name, NAME),
	FIELD(create_link, CreateLink, instance, INSTANCE),
	FIELD(create_link, CreateLink, workflow, NAME),
	FIELD(revoke_links, RevokeLinks, instance, INSTANCE),
	FIELD(revoke_links, RevokeLinks, workflow, NAME),
	FIELD(put_secret, PutSecret, name, NAME),
	FIELD(delete_secret, DeleteSecret, name, NAME),
	FIELD(create_token, CreateToken, workflows, PATTERNS),
	FIELD(create_token, CreateToken, keys, TEXT),
	FIELD(watch, Watch, instance, INSTANCE),
	FIELD(inspect_process, InspectProcess, name, NAME),
	FIELD(inspect_graph, InspectGraph, name, NAME),
	FIELD(inspect_call, InspectCall, instance, INSTANCE),
	FIELD(inspect_instance, InspectInstance, instance, INSTANCE),
	FIELD(read_logs, ReadLogs, instance, INSTANCE),
	FIELD(put, Put, key, TEXT),
	FIELD(put, Put, lease, LEASE),
	FIELD(get, Get, key, TEXT),
	FIELD(delete_key, DeleteKey, key, TEXT),
	FIELD(list_keys, ListKeys, prefix, PREFIX),
	FIELD(list_keys, ListKeys, after, TEXT),
	FIELD(watch_keys, WatchKeys, key, TEXT),
	FIELD(comparison, Comparison, key, TEXT),
	FIELD(write, Write, key, TEXT),
	FIELD(write, Write, lease, LEASE),
	FIELD(grant_lease, GrantLease, owner, PREFIX),
	FIELD(keep_lease, KeepLease, lease, LEASE),
	FIELD(revoke_lease, RevokeLease, lease, LEASE),
	FIELD(dispatch_job, DispatchJob, name, NAME),
	FIELD(dispatch_job, DispatchJob, key, TEXT),
	FIELD(stop_job, StopJob, job, JOB),
	FIELD(start_job, StartJob, job, NAME),
	FIELD(prune_job, PruneJob, name, NAME),
	FIELD(scale_job, ScaleJob, job, JOB),
	FIELD(rollout_job, RolloutJob, job, JOB),
	FIELD(control_schedule, ControlSchedule, job, JOB),
	FIELD(await_job, AwaitJob, job, JOB),
	FIELD(explain_job, ExplainJob, job, JOB),
	FIELD(task_ready, TaskReady, allocation, ALLOCATION),
	FIELD(change_volume, ChangeVolume, job, NAME),
	FIELD(change_volume, ChangeVolume, name, NAME),
	FIELD(volume_files, VolumeFiles, name, NAME),
	FIELD(volume_files, VolumeFiles, other, NAME),
	FIELD(volume_files, VolumeFiles, job, NAME),
	FIELD(volume_files, VolumeFiles, user, NAME),
	FIELD(read_output, ReadOutput, prepared_of_job, NAME),
	FIELD(read_usage, ReadUsage, job, NAME),
	FIELD(publish, Publish, topic, TEXT),
	FIELD(publish, Publish, allocation, ALLOCATION),
	FIELD(subscribe, Subscribe, topic, TEXT),
	FIELD(lookup_topic, LookupTopic, topic, TEXT),
	FIELD(await_publishers, AwaitPublishers, topic, TEXT),
	FIELD(watch_topic, WatchTopic, topic, TEXT),
	FIELD(get_publication_keys, GetPublicationKeys, topic, TEXT),
	FIELD(get_ticket, GetTicket, topic, TEXT),
};

struct walk {
	named_field_visitor *visit;
	void *context;
};

static enum field_kind kind_of_part(const Clusterd__Wire__Part *part)
{
	if (part->kind == PART_SECRET || part->kind == PART_VOLUME || part->kind == PART_STOP ||
	    part->kind == PART_RESTART)
		return FIELD_NAME;
	return part->kind == PART_TOKEN ? FIELD_TOKEN : FIELD_TEXT;
}

/* A shared volume has the prefix in its own name, and any other in that of its job. */
static bool needs_prefix(char *const *text, char *const *job, char *const *user)
{
	bool is_shared = (*job)[0] == '\0' || strcmp(*job, SHARED_VOLUMES) == 0;
	return text == user || (text == job) != is_shared;
}

static bool visit_text(const struct walk *walk, const ProtobufCMessage *message, enum field_kind kind, char **text)
{
	const Clusterd__Wire__Part *part = (const Clusterd__Wire__Part *)message;
	const Clusterd__Wire__VolumeFiles *files = (const Clusterd__Wire__VolumeFiles *)message;
	long long id;
	if (IS(message, part) && text == &part->name)
		kind = kind_of_part(part);
	else if (IS(message, watch_keys) && ((const Clusterd__Wire__WatchKeys *)message)->prefix)
		kind = FIELD_PREFIX;
	else if (IS(message, start_job) && json_integer(slice_of(*text), 1, INT64_MAX, &id) == 0)
		return walk->visit(walk->context, FIELD_JOB, NULL, (uint64_t)id);
	else if ((IS(message, lookup_topic) || IS(message, subscribe)) && (*text)[0] == '$')
		return true; /* It is a service of the node. */
	else if (IS(message, volume_files) && !needs_prefix(text, &files->job, &files->user))
		return true;
	else if (IS(message, change_volume) &&
	         !needs_prefix(text, &((const Clusterd__Wire__ChangeVolume *)message)->job, NULL))
		return true;
	return ((*text)[0] == '\0' && kind != FIELD_PREFIX) || walk->visit(walk->context, kind, text, 0);
}

static const struct named_field *find_field(const ProtobufCMessage *message, size_t offset)
{
	for (const struct named_field *field = fields; field < fields + sizeof fields / sizeof *fields; field++) {
		if (field->message == message->descriptor && field->offset == offset)
			return field;
	}
	return NULL;
}

static bool visit_message(const struct walk *walk, const ProtobufCMessage *message)
{
	bool goes_on = true;
	for (unsigned i = 0; message != NULL && i < message->descriptor->n_fields && goes_on; i++) {
		const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
		const void *quantifier = (const char *)message + field->quantifier_offset;
		void *values = (char *)(uintptr_t)message + field->offset;
		bool is_repeated = field->label == PROTOBUF_C_LABEL_REPEATED;
		bool may_be_named = field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_UINT64;
		const struct named_field *named = may_be_named ? find_field(message, field->offset) : NULL;
		size_t count = is_repeated ? *(const size_t *)quantifier
		                           : (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0 ||
		                                     *(const uint32_t *)quantifier == field->id;
		values = is_repeated ? *(void **)values : values;
		for (size_t k = 0; k < count && goes_on; k++) {
			if (field->type == PROTOBUF_C_TYPE_MESSAGE)
				goes_on = visit_message(walk, ((ProtobufCMessage **)values)[k]);
			else if (named != NULL && field->type == PROTOBUF_C_TYPE_STRING)
				goes_on = visit_text(walk, message, named->kind, (char **)values + k);
			else if (named != NULL && ((uint64_t *)values)[k] != 0)
				goes_on = walk->visit(walk->context, named->kind, NULL, ((uint64_t *)values)[k]);
		}
	}
	return goes_on;
}

bool named_fields_visit(const Clusterd__Wire__Request *request, named_field_visitor *visit, void *context)
{
	const struct walk walk = {visit, context};
	bool goes_on = visit_text(&walk, &request->base, FIELD_TEXT, (char **)(uintptr_t)&request->idempotency_key);
	for (size_t i = 0; i < request->n_parts && goes_on; i++)
		goes_on = visit_message(&walk, &request->parts[i]->base);
	/* All members of the union are pointers to messages. */
	return goes_on && (request->body_case == 0 || visit_message(&walk, (const ProtobufCMessage *)request->start));
}
