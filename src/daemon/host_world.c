#include "daemon/host_internal.h"

#include "base/memory.h"
#include "daemon/transport/own_address.h"
#include "os/log.h"

#include <string.h>

static void disk_synced(void *context, uint64_t index)
{
	struct host *host = context;
	histogram_add(&host->sync_times, host_now_us(host) - host->append_started_us);
	node_synced(host->node, index);
}

static void disk_vote_saved(void *context)
{
	node_vote_saved(((struct host *)context)->node);
}

static void disk_identity_saved(void *context)
{
	struct host *host = context;
	network_set_cluster(host->network, host->cluster_id);
	node_identity_saved(host->node);
}

static void disk_entries(void *context, uint64_t tag, const struct wal_record *records, size_t count)
{
	node_entries(((struct host *)context)->node, tag, records, count);
}

static void fail_of_catalog(struct host *host, int code)
{
	struct error error = {0};
	error_set(&error, code, "%s: %s", host->catalog_path, catalog_error(host->catalog));
	host_fail(host, &error);
}

bool host_catalog_intact(struct host *host)
{
	if (!catalog_foreign_write(host->catalog))
		return true;
	fail_of_catalog(host, ERR_CONFLICT);
	return false;
}

static void disk_checkpointed(void *context, bool complete)
{
	upkeep_checkpointed(&((struct host *)context)->upkeep, complete);
}

static void disk_committed(void *context)
{
	node_committed(((struct host *)context)->node);
}

static uint64_t disk_needed(void *context)
{
	return node_needed_index(((struct host *)context)->node);
}

static uint64_t disk_given(void *context)
{
	const struct host *host = context;
	uint64_t given = node_given_size(host->node);
	return given != 0 ? given : snapshots_making(host->snapshots);
}

static void disk_compacted(void *context, uint64_t index)
{
	node_compacted(((struct host *)context)->node, index);
}

static void disk_installed(void *context)
{
	struct host *host = context;
	int code = catalog_accept(host->catalog);
	if (code != 0) {
		fail_of_catalog(host, code == ERR_BUSY ? code : ERR_IO);
		return;
	}
	snapshots_installed(host->snapshots);
	node_snapshot_installed(host->node);
}

const struct disk_handler host_disk_handler = {
	.synced = disk_synced,
	.vote_saved = disk_vote_saved,
	.identity_saved = disk_identity_saved,
	.entries = disk_entries,
	.checkpointed = disk_checkpointed,
	.committed = disk_committed,
	.needed = disk_needed,
	.given = disk_given,
	.compacted = disk_compacted,
	.installed = disk_installed,
	.failed = host_fail,
};

static void snapshot_made(void *context, const struct raft_snapshot *snapshot)
{
	if (host_catalog_intact(context))
		node_snapshot_made(((struct host *)context)->node, snapshot);
}

static void snapshot_written(void *context)
{
	node_chunk_written(((struct host *)context)->node);
}

const struct snapshots_handler host_snapshots_handler = {snapshot_made, snapshot_written, host_fail};

static struct call_id call_of(struct executor_key key)
{
	return (struct call_id){key.instance, key.ref, key.attempt};
}

static void call_finished(void *context, const struct executor_result *result)
{
	struct node *node = ((struct host *)context)->node;
	if (result->requeue) {
		node_call_requeue(node, call_of(result->key), result->pool_calls);
		return;
	}
	if (result->pool_calls != 0)
		node_call_pool_credit(node, call_of(result->key), result->pool_calls);
	if (result->usage.peak_memory != 0)
		node_call_used(node, call_of(result->key), result->usage);
	if (result->timed_out)
		node_call_timed_out(node, call_of(result->key), result->value);
	else
		node_call_finished(node, call_of(result->key), result->failed, result->final, result->value, result->metadata);
}

static void call_renew(void *context, struct executor_key key)
{
	node_call_renew(((struct host *)context)->node, call_of(key));
}

static void call_heartbeat(void *context, struct executor_key key)
{
	node_call_heartbeat(((struct host *)context)->node, call_of(key));
}

static int call_fetch(void *context, struct slice hash, struct buffer *ret_content, struct error *error)
{
	return node_file(((struct host *)context)->node, hash, ret_content, error);
}

static void call_stopped(void *context, struct executor_key key)
{
	node_call_stopped(((struct host *)context)->node, call_of(key));
}

static void paths_compared(void *context, struct executor_key key, bool is_unchanged)
{
	node_paths_compared(((struct host *)context)->node, (struct call_id){key.instance, key.ref, key.attempt}, is_unchanged);
}

const struct executor_handler host_executor_handler = {call_finished, call_heartbeat, call_fetch, call_renew, call_stopped,
                                                       paths_compared};

/* The node only notes it: it may have asked for it just now. */
static void task_report(void *context, const Clusterd__Wire__TaskReport *report, struct slice output)
{
	usage_service_note(((struct host *)context)->usage, report);
	node_task_report(((struct host *)context)->node, report, output);
}

static void task_wants(void *context, const struct job_program *program)
{
	programs_want(((struct host *)context)->programs, program);
}

void host_task_token_changed(void *context, uint64_t id, const struct task_token *token, bool valid)
{
	static const enum token_role roles[] = {
		[ACCESS_UNSET] = TOKEN_ROLE_TASK, [ACCESS_NONE] = TOKEN_ROLE_TASK, [ACCESS_VIEW] = TOKEN_ROLE_VIEW,
		[ACCESS_READ] = TOKEN_ROLE_READ,  [ACCESS_WORK] = TOKEN_ROLE_WORK, [ACCESS_WRITE] = TOKEN_ROLE_WRITE};
	struct node *node = ((struct host *)context)->node;
	struct token_key key;
	token_derive(token->text, &key);
	if (valid && token->group != 0)
		node_add_group_credential(node, &key, id, token->owner, token->group);
	else if (valid && token->worker_job.size != 0)
		node_add_worker_credential(node, &key, id, token->worker_job);
	else if (valid && token->keys.size != 0)
		node_add_keys_credential(node, &key, id, token->keys);
	else if (valid) /* The number may come from a damaged file. */
		node_add_task_credential(node, &key, id, token->job,
		                         roles[token->access <= ACCESS_WRITE ? token->access : ACCESS_NONE]);
	else
		node_remove_task_credential(node, key.identity);
}

static void volumes_changed(void *context)
{
	struct host *host = context;
	if (host->node != NULL)
		node_volumes_changed(host->node);
}

const struct allocations_handler host_allocations_handler = {task_report, call_fetch, task_wants, volumes_changed};

static void program_ask(void *context, uint32_t stream, const Clusterd__Wire__Request *request)
{
	node_request(((struct host *)context)->node, NODE_HOST_CONNECTION, stream, request, SLICE(""));
}

static void program_keep(void *context, const struct job_program *program)
{
	programs_keep(((struct host *)context)->programs, program);
}

static void program_review(void *context)
{
	node_programs(((struct host *)context)->node, program_keep, context);
}

static void program_supplied(void *context, const char *hash, const char *path, const char *why)
{
	allocations_supply(((struct host *)context)->allocations, slice_of(hash), path, why);
}

static void files_replicated(void *context, uint64_t token, const struct error *failure)
{
	node_files_replicated(((struct host *)context)->node, token, failure);
}

static void prove_file(void *context, const unsigned char *identity, const char *hash, struct buffer *out)
{
	node_prove_file(((struct host *)context)->node, identity, hash, out);
}

static void gossip_about_files(void *context, const char *key, const char *text)
{
	node_set_fault_detail(((struct host *)context)->node, key, text);
}

static void inputs_are_awaited(void *context, const struct transfer *transfer)
{
	node_fetches_inputs(((struct host *)context)->node, transfer->instance, transfer->ref);
}

void host_transfer(void *context, struct transfer *take_transfer)
{
	struct host *host = context;
	programs_transfer(host->programs, take_transfer);
}

const struct programs_handler host_programs_handler = {
	.ask = program_ask,
	.review = program_review,
	.supplied = program_supplied,
	.answer = host_answer,
	.replicated = files_replicated,
	.gossip = gossip_about_files,
	.fetching = inputs_are_awaited,
	.prove = prove_file,
};

static void peer_up(void *context, uint64_t member)
{
	node_peer_up(((struct host *)context)->node, member);
	extensions_peer_up(((struct host *)context)->extensions, member);
}

static void peer_down(void *context, uint64_t member)
{
	node_peer_down(((struct host *)context)->node, member);
	extensions_peer_down(((struct host *)context)->extensions, member);
}

static void peer_path(void *context, uint64_t member, struct path_state state)
{
	node_peer_path(((struct host *)context)->node, member, state);
}

static void peer_message(void *context, uint64_t member, int frame_type, uint32_t stream, const ProtobufCMessage *message,
                         struct slice payload)
{
	if (frame_type == FRAME_RPC)
		extensions_frame(((struct host *)context)->extensions, member, payload);
	else
		node_peer_message(((struct host *)context)->node, member, frame_type, stream, message, payload);
}

static void peer_exchange(void *context, const char *from, struct slice bytes, struct buffer *reply)
{
	node_exchange(((struct host *)context)->node, from, bytes, reply);
}

static void peer_exchange_failed(void *context, const char *address)
{
	node_exchange_failed(((struct host *)context)->node, address);
}

static void peer_copy_found(void *context, uint64_t member, const char *address)
{
	node_report_refusal(((struct host *)context)->node, member, "a copy of this node", address);
}

static void peer_turned_away(void *context, const char *cluster_id, const char *address)
{
	node_heard_cluster(((struct host *)context)->node, cluster_id, address);
}

static void peer_refused(void *context, const struct error *error)
{
	node_on_refused(((struct host *)context)->node, error);
}

static void datagram_came(void *context, const char *from, struct slice bytes)
{
	node_datagram(((struct host *)context)->node, from, bytes);
}

const struct network_handler host_network_handler = {
	.peers = {peer_up, peer_down, peer_message, peer_exchange, peer_exchange_failed, peer_copy_found, peer_refused, peer_path,
	          peer_turned_away},
	.datagram = datagram_came,
};

static void respond_failed(struct host *host, const struct reader_answer *answer)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	error.code = answer->code;
	error.text = (char *)(uintptr_t)answer->error.text;
	response.error = &error;
	node_respond(host->node, answer->connection, answer->stream, &response, SLICE(""));
}

static void respond_rows(struct host *host, const struct reader_answer *answer)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Rows rows = CLUSTERD__WIRE__ROWS__INIT;
	uint32_t count = answer->result.column_count;
	char **columns = mem_array(count, sizeof *columns);
	char *name = answer->result.columns.data;
	for (uint32_t i = 0; i < count; i++, name += strlen(name) + 1)
		columns[i] = name;
	rows.columns = columns;
	rows.n_columns = count;
	rows.truncated = answer->result.truncated;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_ROWS;
	response.rows = &rows;
	node_respond(host->node, answer->connection, answer->stream, &response, buffer_slice(&answer->result.rows));
	mem_free(columns);
}

/* Without one, as when there are too many open files, the next comparison is awaited. */
static void take_hash(struct host *host, const struct reader_answer *answer)
{
	if (answer->code == 0)
		node_tables_hashed(host->node, answer->hashed, answer->hash);
	else if (answer->code != ERR_CORRUPT)
		log_write(LOG_WARNING, "node", "skipping this replica consistency check: %s", answer->error.text);
}

void host_reader_answered(void *context, const struct reader_answer *answer)
{
	struct host *host = context;
	if (answer->code == ERR_CORRUPT) /* a catalog that cannot be read is of no use to anybody */
		host_fail(host, &answer->error);
	if (!host_catalog_intact(host))
		return;
	if (answer->hashed != 0)
		take_hash(host, answer);
	else if (answer->code != 0)
		respond_failed(host, answer);
	else if (answer->copy_path != NULL && http_owns(answer->connection))
		http_send_file(host->http, answer->stream, answer->copy_path);
	else if (answer->copy_path != NULL)
		service_send_file(network_service(host->network), answer->connection, answer->stream, answer->copy_path);
	else
		respond_rows(host, answer);
}

void host_found(void *context, const struct places *places)
{
	struct host *host = context;
	const char *seeds[PLACES_MAX];
	for (size_t i = 0; i < places->count; i++)
		seeds[i] = places->places[i].address;
	/* The restart comes before the seeds learn the wrong address. */
	if (!host->stopping && host->failure.code == 0 && node_cluster_id(host->node)[0] == '\0' &&
	    own_address_is_outdated(host->config, network_address(host->network), seeds, places->count)) {
		error_set(&host->failure, ERR_BUSY, "the route to --join is now known, and needs another address than %s",
		          network_address(host->network));
		loop_stop(host->loop);
		return;
	}
	node_seeds(host->node, seeds, places->count);
}
