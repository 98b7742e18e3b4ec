#include "daemon/host_internal.h"

#include "base/memory.h"
#include "daemon/storage/patrol.h"
#include "daemon/storage/servers.h"
#include "os/clock.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "process/unix_user.h"

static msec host_now(void *context)
{
	return loop_now(((struct host *)context)->loop);
}

static msec host_wall(void *context)
{
	const struct host *host = context;
	return loop_wall(host->loop) + host->skipped;
}

static bool host_skip(void *context, msec duration)
{
	struct host *host = context;
	if (host->config->test_clock)
		host->skipped += duration;
	return host->config->test_clock;
}

long long host_now_us(void *context)
{
	(void)context;
	return clock_us(CLOCK_MONOTONIC);
}

static void host_append(void *context, const struct wal_record *records, size_t count)
{
	struct host *host = context;
	host->append_started_us = host_now_us(host);
	disk_append(host->disk, records, count, node_only_server(host->node));
}

static void host_cut(void *context, uint64_t last)
{
	disk_cut(((struct host *)context)->disk, last);
}

static void host_read(void *context, uint64_t tag, uint64_t from, uint64_t to)
{
	disk_read(((struct host *)context)->disk, tag, from, to, node_tag_is_member(tag));
}

static void host_save_vote(void *context, uint64_t term, uint64_t voted_for)
{
	disk_save_vote(((struct host *)context)->disk, term, voted_for);
}

static void host_save_identity(void *context, const struct node_identity *identity)
{
	struct host *host = context;
	struct vote_state state = {0};
	data_dir_set_identity(&state, identity);
	memcpy(host->cluster_id, identity->cluster_id, sizeof host->cluster_id);
	disk_save_identity(host->disk, &state);
}

static void host_close_client(void *context, uint64_t connection, const struct error *reason)
{
	service_close(network_service(((struct host *)context)->network), connection, reason);
}

void host_answer(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Response *response,
                 struct slice payload)
{
	struct host *host = context;
	if (connection == NODE_HOST_CONNECTION)
		programs_answered(host->programs, stream, response, payload);
	else if (http_owns(connection))
		http_respond(host->http, stream, response, payload);
	else if (connection == DNS_CONNECTION)
		dns_answered(host->dns, stream, response, payload);
	else if (connection == DOCTOR_CONNECTION)
		doctor_answered(host->doctor, stream, response, payload);
	else if (connection == HOLD_REVIEW_CONNECTION)
		hold_review_answered(host->holds, stream, response, payload);
	else if (connection == COPY_CHECKS_CONNECTION)
		copy_checks_answered(host->copy_checks, stream, response, payload);
	else if (connection == NODE_SURVEY_CONNECTION)
		node_respond(host->node, connection, stream, response, payload);
	else if (connection == GATHER_CONNECTION)
		gatherer_answered(host->gatherer, stream, response, payload);
	else if ((connection & NODE_PEER_CONNECTION) != 0)
		node_respond_to_member(host->node, connection & ~NODE_PEER_CONNECTION, stream, response, payload);
	else
		service_respond(network_service(host->network), connection, stream, response, payload);
}

static void host_respond(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Response *response,
                         struct slice payload)
{
	host_answer(context, connection, stream, response, payload);
}

static void host_send(void *context, uint64_t connection, int frame_type, const ProtobufCMessage *message,
                      struct slice payload)
{
	struct host *host = context;
	if (http_owns(connection))
		http_send_frame(host->http, connection, frame_type, message, payload);
	else
		service_send(network_service(host->network), connection, frame_type, message, payload);
}

/* The node has asked for it and must not be called now, whoever the answer is for. */
static void refuse_busy(struct host *host, uint64_t connection, uint32_t stream, const char *text)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	error.code = ERR_BUSY;
	error.text = (char *)(uintptr_t)text;
	error.retry_after_ms = 1000;
	response.error = &error;
	host_answer(host, connection, stream, &response, SLICE(""));
}

void host_refuse_busy(struct host *host, uint64_t connection, uint32_t stream)
{
	refuse_busy(host, connection, stream, "too many requests are queued on this node; try again later");
}

static struct slice host_job_name(void *context, uint64_t connection, uint64_t allocation)
{
	struct host *host = context;
	return allocations_job_name(host->allocations, allocation, service_client_pid(network_service(host->network), connection));
}

static void host_query(void *context, uint64_t connection, uint32_t stream, const struct node_query *query)
{
	struct host *host = context;
	struct error error;
	if (reader_query(host->reader, connection, stream, query, &error) != 0)
		refuse_busy(host, connection, stream, error.text);
}

static void host_save_snapshot(void *context, uint64_t connection, uint32_t stream)
{
	struct host *host = context;
	/* The client may download the snapshot's files next. */
	replicator_confirm(programs_replicator(host->programs), loop_now(host->loop), NULL);
	if (reader_copy(host->reader, connection, stream) != 0)
		host_refuse_busy(host, connection, stream);
}

static void host_commit(void *context)
{
	struct host *host = context;
	disk_commit(host->disk, host->catalog);
}

static void host_commit_wait(void *context)
{
	disk_commit_wait(((struct host *)context)->disk);
}

static void host_snapshot_make(void *context)
{
	snapshots_make(((struct host *)context)->snapshots);
}

static void host_snapshot_release(void *context)
{
	snapshots_release(((struct host *)context)->snapshots);
}

static int host_snapshot_read(void *context, uint64_t offset, size_t size, struct buffer *out)
{
	return snapshots_read(((struct host *)context)->snapshots, offset, size, out);
}

static void host_chunk_write(void *context, const struct raft_snapshot *snapshot, uint64_t offset, struct slice bytes)
{
	node_note_snapshot_progress(((struct host *)context)->node, offset + bytes.size, snapshot->size);
	snapshots_write(((struct host *)context)->snapshots, snapshot, offset, bytes);
}

static void host_snapshot_install(void *context, const struct raft_snapshot *snapshot)
{
	struct host *host = context;
	snapshots_install(host->snapshots, snapshot, disk_cluster_id(host->disk));
}

static void host_peer_address(void *context, uint64_t member, const char *address)
{
	peers_address(network_peers(((struct host *)context)->network), member, address);
}

static void host_peer_describe(void *context, uint64_t member, struct path_member facts)
{
	peers_describe(network_peers(((struct host *)context)->network), member, facts);
}

static void host_peer_renew(void *context, uint64_t member)
{
	peers_renew(network_peers(((struct host *)context)->network), member);
}

static void host_probe_port(void *context, uint64_t member, const char *address)
{
	struct host *host = context;
	if (host->port_probes == NULL)
		host->port_probes = port_probes_create(host->loop, network_resolver(host->network), host->node);
	port_probes_start(host->port_probes, member, address);
}

static void host_peer_send(void *context, uint64_t member, int frame_type, uint32_t stream, const ProtobufCMessage *message,
                           const struct slice *payload, size_t payload_count)
{
	peers_send(network_peers(((struct host *)context)->network), member, frame_type, stream, message, payload, payload_count);
}

static void host_datagram_send(void *context, const char *address, struct slice bytes)
{
	network_datagram(((struct host *)context)->network, address, bytes);
}

static void host_exchange_send(void *context, const char *address, struct slice bytes)
{
	peers_exchange(network_peers(((struct host *)context)->network), address, bytes);
}

static void host_call_start(void *context, struct call_id call, const struct definition *process, struct text *args,
                            enum word_form words, struct slice secrets, struct slice traceparent)
{
	struct host *host = context;
	executor_set_lineage(host->executor, node_lineage(host->node));
	const struct executor_key key = {call.instance, call.ref, call.attempt};
	char *failure = disk_fillers_take(host->fillers, key);
	if (failure != NULL)
		executor_refuse(host->executor, key, process, args, failure);
	else
		executor_start(host->executor, key, process, args, words, secrets, traceparent);
	mem_free(failure);
}

static void host_compare_paths(void *context, struct call_id call, const struct definition *process, struct text *value)
{
	executor_compare_paths(((struct host *)context)->executor, (struct executor_key){call.instance, call.ref, call.attempt},
	                       process, value);
}

static void host_call_abandon(void *context, struct call_id call)
{
	struct host *host = context;
	executor_abandon(host->executor, (struct executor_key){call.instance, call.ref, call.attempt});
}

static void host_drop_secret(void *context, struct slice name)
{
	executor_drop_secret(((struct host *)context)->executor, name);
}

static void host_call_expedite(void *context, struct call_id call)
{
	executor_expedite(((struct host *)context)->executor, (struct executor_key){call.instance, call.ref, call.attempt});
}

static void host_call_keep_failed(void *context, struct call_id call)
{
	executor_keep_failed(((struct host *)context)->executor, (struct executor_key){call.instance, call.ref, call.attempt});
}

static void host_call_limit(void *context, struct call_id call, msec timeout, msec heartbeat)
{
	struct host *host = context;
	executor_limit(host->executor, (struct executor_key){call.instance, call.ref, call.attempt}, timeout, heartbeat);
}

static void host_replicate(void *context, uint64_t token, const struct file_ids *files, uint64_t source, const uint64_t *voters,
                           size_t voter_count)
{
	struct host *host = context;
	replicator_replicate(programs_replicator(host->programs), loop_now(host->loop), token, files, source, voters, voter_count);
	programs_wake(host->programs);
}

static struct file_handover host_hand_over_files(void *context, bool begin)
{
	struct host *host = context;
	struct file_handover handover = replicator_hand_over(programs_replicator(host->programs), loop_now(host->loop), begin);
	programs_wake(host->programs);
	return handover;
}

static struct file_backlog host_file_backlog(void *context)
{
	return replicator_backlog(programs_replicator(((struct host *)context)->programs));
}

static void host_task_start(void *context, const Clusterd__Wire__TaskOrder *order, msec deadline)
{
	struct host *host = context;
	allocations_start(host->allocations, order, deadline);
	allocations_take_templates(host->allocations, order);
}

static void host_task_stop(void *context, uint64_t allocation)
{
	allocations_stop(((struct host *)context)->allocations, allocation);
}

static void host_task_extend(void *context, uint64_t allocation, msec deadline)
{
	allocations_extend(((struct host *)context)->allocations, allocation, deadline);
}

static void host_task_taken(void *context, uint64_t allocation)
{
	allocations_acknowledge(((struct host *)context)->allocations, allocation);
}

static void host_tasks_keep_only(void *context, const uint64_t *known, size_t count)
{
	allocations_keep_only(((struct host *)context)->allocations, known, count);
}

static void host_tasks_report_all(void *context)
{
	allocations_report_all(((struct host *)context)->allocations);
}

static void host_list_volumes(void *context, struct buffer *inherited, struct buffer *used, struct buffer *all)
{
	volume_service_list(((struct host *)context)->volumes, inherited, used, all);
}

static void host_supersede_volume(void *context, struct slice job, struct slice name, uint32_t task)
{
	volume_service_supersede(((struct host *)context)->volumes, job, name, task);
}

static void host_retire_volume(void *context, struct slice job, struct slice name, uint32_t task)
{
	volume_service_retire(((struct host *)context)->volumes, job, name, task);
}

static void host_closed(void *context, uint64_t connection)
{
	struct host *host = context;
	/* Connections are closed after those at the end of the node. */
	if (host->programs != NULL)
		programs_closed(host->programs, connection);
	if (host->guests != NULL)
		guests_closed(host->guests, connection);
	if (host->reader != NULL)
		reader_closed(host->reader, connection, 0);
}

static void host_cancelled(void *context, uint64_t connection, uint32_t stream)
{
	reader_closed(((struct host *)context)->reader, connection, stream);
}

static uint64_t resident_bytes(void)
{
	unsigned long long size = 0;
	unsigned long long resident = 0;
	FILE *file = fopen("/proc/self/statm", "re");
	if (file == NULL)
		return 0;
	if (fscanf(file, "%llu %llu", &size, &resident) != 2)
		resident = 0;
	fclose(file);
	return resident * (uint64_t)sysconf(_SC_PAGESIZE);
}

static void host_status(void *context, struct buffer *out)
{
	struct host *host = context;
	long long stall = loop_longest_stall_us(host->loop);
	if (stall > host->longest_stall_us)
		host->longest_stall_us = stall;
	buffer_format(out, ",\"log_bytes\":%" PRIu64 ",\"log_first_index\":%" PRIu64 ",\"log_syncs\":%" PRIu64,
	              disk_log_size(host->disk), disk_log_first(host->disk), disk_syncs(host->disk));
	buffer_format(out, ",\"log_appended_bytes\":%" PRIu64 ",\"checkpoints\":%" PRIu64, disk_bytes(host->disk),
	              disk_checkpoints(host->disk));
	int64_t free_bytes = disk_free_space(host->disk);
	if (free_bytes >= 0)
		buffer_format(out, ",\"disk_free_bytes\":%" PRId64, free_bytes);
	host_faults_status(host, out);
	network_status(host->network, out);
	router_control_status(host->router, out);
	discovery_status(host->discovery, out);
	extensions_status(host->extensions, out);
	buffer_format(out, ",\"exec_slots\":%lld,\"tasks\":%u", host->config->exec_slots, allocations_running(host->allocations));
	buffer_format(out, ",\"children\":%u,\"loop_longest_stall_us\":%lld,\"resident_bytes\":%" PRIu64 ",\"pid\":%d",
	              executor_running(host->executor), host->longest_stall_us, resident_bytes(), (int)getpid());
}

static void host_too_old(void *context, const char *text)
{
	(void)context;
	log_write(LOG_WARNING, "cluster", "%s", text);
}

/* Agents may be many. */
static void host_member(void *context, bool server, const char *name, const char *address, const char *change)
{
	(void)context;
	log_write(server ? LOG_INFO : LOG_DEBUG, "cluster", "%s at %s: %s", name, address, change);
}

static const char *host_diagnosis(void *context, uint64_t member)
{
	return peers_diagnosis(network_peers(((struct host *)context)->network), member);
}

static const char *host_apart(void *context)
{
	struct host *host = context;
	const char *failure = peers_apart(network_peers(host->network));
	return failure[0] != '\0' ? failure : discovery_failure(host->discovery);
}

static int host_zone(void *context, struct slice name, struct timetable_zone *ret_zone, struct error *error)
{
	struct host *host = context;
	return zones_find(host->zones, name, ret_zone, error);
}

static void host_hash_tables(void *context, uint64_t index)
{
	struct host *host = context;
	reader_hash(host->reader, index);
}

static void host_left(void *context)
{
	struct host *host = context;
	allocations_keep_only(host->allocations, NULL, 0); /* their supervisors see to it, also when the daemon is gone */
	log_write(LOG_INFO, "node", "%s has left the cluster", host->config->name);
	loop_stop(host->loop);
}

void host_fail(void *context, const struct error *error)
{
	struct host *host = context;
	if (host->failure.code == 0)
		host->failure = *error;
	loop_stop(host->loop);
}

static void host_not_compiled(void *context, const struct error *error)
{
	(void)context;
	log_write(LOG_ERROR, "calls",
	          "this agent cannot compile a definition, so it cannot run its steps or those of later ones; "
	          "run the same release here as on the servers: %s",
	          error->text);
}

/* The catalog is replaced if that is possible, and only once: the replacement may have the same damage. */
static void host_catalog_damaged(void *context, const struct error *error)
{
	static bool replaced;
	struct host *host = context;
	if (replaced || (disk_log_first(host->disk) > 1 && servers_only_one(host->catalog_path)))
		return;
	replaced = true;
	patrol_condemn(host->upkeep.patrol, error);
}

static uint32_t host_find_uid(void *context, const char *name)
{
	struct arena arena = {0};
	struct unix_user user;
	(void)context;
	uint32_t uid = unix_user_find(name, &arena, &user) ? user.uid : 0;
	arena_finish(&arena);
	return uid;
}

const struct node_host host_wishes = {
	.clock.now = host_now,
	.clock.wall = host_wall,
	.clock.skip = host_skip,
	.clock.now_us = host_now_us,
	.clock.zone = host_zone,
	.log.append = host_append,
	.log.cut = host_cut,
	.log.read = host_read,
	.log.save_vote = host_save_vote,
	.catalog.commit = host_commit,
	.catalog.wait = host_commit_wait,
	.catalog.damaged = host_catalog_damaged,
	.snapshots.make = host_snapshot_make,
	.snapshots.release = host_snapshot_release,
	.snapshots.read = host_snapshot_read,
	.snapshots.write_chunk = host_chunk_write,
	.snapshots.install = host_snapshot_install,
	.snapshots.hash_tables = host_hash_tables,
	.peers.address = host_peer_address,
	.peers.describe = host_peer_describe,
	.peers.renew = host_peer_renew,
	.peers.send = host_peer_send,
	.peers.probe_port = host_probe_port,
	.peers.send_datagram = host_datagram_send,
	.peers.send_exchange = host_exchange_send,
	.peers.apart = host_apart,
	.peers.diagnosis = host_diagnosis,
	.peers.member = host_member,
	.peers.too_old = host_too_old,
	.clients.respond = host_respond,
	.clients.send = host_send,
	.clients.query = host_query,
	.clients.job_name = host_job_name,
	.clients.save_snapshot = host_save_snapshot,
	.clients.credential_ended = host_credential_ended,
	.clients.local[HOST_FILES] = host_serve_files,
	.clients.local[HOST_DOCTOR] = host_serve_doctor,
	.clients.local[HOST_LOGS] = host_serve_logs,
	.clients.local[HOST_LOGIN] = host_serve_login,
	.clients.local[HOST_EXTENSIONS] = host_serve_extensions,
	.clients.local[HOST_EXEC] = host_serve_exec,
	.clients.local[HOST_OUTPUT] = host_serve_output,
	.clients.local[HOST_COPIES] = host_serve_copies,
	.clients.local[HOST_VOLUMES] = host_serve_volumes,
	.clients.close = host_close_client,
	.clients.closed = host_closed,
	.clients.cancelled = host_cancelled,
	.calls.start = host_call_start,
	.calls.abandon = host_call_abandon,
	.calls.limit = host_call_limit,
	.calls.expedite = host_call_expedite,
	.calls.keep_failed = host_call_keep_failed,
	.calls.drop_secret = host_drop_secret,
	.calls.compare_paths = host_compare_paths,
	.calls.replicate = host_replicate,
	.calls.file_backlog = host_file_backlog,
	.calls.hand_over_files = host_hand_over_files,
	.calls.not_compiled = host_not_compiled,
	.images.resolve = host_resolve_image,
	.images.pull = host_pull_image,
	.images.answered = host_image_answered,
	.tasks.start = host_task_start,
	.tasks.stop = host_task_stop,
	.tasks.extend = host_task_extend,
	.tasks.taken = host_task_taken,
	.tasks.keep_only = host_tasks_keep_only,
	.tasks.report_all = host_tasks_report_all,
	.tasks.list_volumes = host_list_volumes,
	.tasks.supersede_volume = host_supersede_volume,
	.namespaces = {host_cleaned_until, host_clean_namespace},
	.tasks.retire_volume = host_retire_volume,
	.tasks.set_network = host_set_network,
	.process.save_identity = host_save_identity,
	.process.status = host_status,
	.process.left = host_left,
	.process.find_uid = host_find_uid,
	.process.fail = host_fail,
};
