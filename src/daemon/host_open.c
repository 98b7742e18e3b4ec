#include "daemon/host_internal.h"

#include "base/memory.h"
#include "daemon/storage/patrol.h"
#include "daemon/services/node_isolation.h"
#include "daemon/storage/catalog_name.h"
#include "daemon/storage/damage.h"
#include "store/lock.h"
#include "workflow/steps/resources.h"

#include <errno.h>
#include <string.h>
#include <stdlib.h>
#include <sys/random.h>

static int open_store(struct host *host, struct node_config *node, struct error *error)
{
	char *tasks = mem_format("%s/allocations", host->config->data_dir);
	local_backups_give_way(host->config); /* before any task is killed to make room */
	allocations_make_room(tasks);
	mem_free(tasks);
	int code = data_dir_open(host->config, &host->data, error);
	host->catalog_path = catalog_name_path(host->config->data_dir);
	host->disk = host->data.disk; /* to be closed, also when it has failed */
	host->catalog = host->data.catalog;
	if (code != 0)
		return code;
	const struct vote_state *vote = &host->data.vote;
	node->id = vote->node_id;
	node->term = vote->term;
	node->voted_for = vote->voted_for;
	node->generation = vote->starts;
	node->first_index = host->data.recovery.first_index;
	node->last_index = host->data.recovery.last_index;
	node->facts = &host->data.facts;
	data_dir_identity(vote, &node->identity);
	return 0;
}

/* Copies for other nodes, and beside them those for clients. */
static int open_reader(struct host *host, struct error *error)
{
	struct snapshots_options options = {
		.directory = host->config->data_dir, .catalog_path = host->catalog_path, .disk = host->disk,
	};
	int code = snapshots_create(host->loop, &options, &host_snapshots_handler, host, &host->snapshots, error);
	if (code == 0)
		code = reader_create(host->loop, host->catalog_path, snapshots_directory(host->snapshots), host_reader_answered, host,
		                     &host->reader, error);
	return code;
}

static bool declares_gpus(const struct config *config)
{
	struct resource_ids ids;
	return resource_ids_parse(buffer_slice(&config->resources), &ids, NULL) == 0 &&
	       resource_ids_count(&ids, SLICE(RESOURCE_GPU)) > 0;
}

static int open_executor(struct host *host, struct error *error)
{
	char *directory = mem_format("%s/work", host->config->data_dir);
	char *logs = mem_format("%s/step-logs", host->config->data_dir);
	char *volumes = volume_directory_of(host->config);
	host->isolation = node_isolation_policy(host->config, &host->isolation_arena);
	isolation_look_up_owner(&host->isolation);
	node_isolation_create_hidden(host->config);
	host_open_images(host);
	struct executor_options options = {
		.has_gpus = declares_gpus(host->config),
		.isolation = host->isolation,
		.directory = directory,
		.volume_directory = volumes,
		.log_directory = logs,
		.logs_kept = {host->config->log_kept, (uint64_t)host->config->log_kept_size,
		              (size_t)host->config->log_kept_count, log_forwarder_grace(host->config)},
		.failed_kept_size = (uint64_t)host->config->failed_kept_size,
		.secret = network_secret(host->network),
		.store = {host_transfer, host},
		.node_name = host->config->name,
		.exec_slots = (uint32_t)host->config->exec_slots,
		.pool_children = (uint32_t)host->config->pool_children,
		.pool_depth = (uint32_t)host->config->pool_depth,
		.pool_queues = host->config->pool_depth == 0,
		.kill_grace = host->config->kill_grace,
	};
	int code = executor_create(host->loop, &options, &host_executor_handler, host, &host->executor, error);
	mem_free(volumes);
	mem_free(directory);
	mem_free(logs);
	return code;
}

static int open_step_services(struct host *host, struct error *error)
{
	host->gatherer = gatherer_create(host->loop, host->node, host_answer, host);
	const struct log_service_options options = {host->gatherer, host->config->name, executor_logs(host->executor), host->allocations};
	host->holds = hold_review_create(host->loop, host->node, host->config->data_dir, allocations_retention(host->allocations),
	                                 step_logs_retention(executor_logs(host->executor)));
	host->copy_checks = copy_checks_create(
		&(struct copy_checks_options){host->loop, host->config, host->node, host->gatherer, host->programs,
	                                      host->allocations, &host->extensions, host->catalog_path,
	                                      host_look_at_store, host});
	allocations_watch_tokens(host->allocations, host_task_token_changed);
	host->doctor = doctor_create(
		host->loop, &(struct doctor_options){host->node, host->config, network_address(host->network), host_answer, host});
	int code = log_service_create(host->loop, &options, &host->logs, error);
	if (code == 0)
		code = usage_service_create(host->loop, host->config, host->allocations, host->gatherer, &host->usage, error);
	replicator_set_cluster(programs_replicator(host->programs), node_cluster_view(host->node));
	if (code == 0 && !host->config->agent)
		code = file_keeper_create(host->loop, host->node, host->programs, host->catalog_path,
		                          host->config->program_kept, &host->file_keeper, error);
	if (code == 0 && !host->config->agent)
		code = local_backups_create(host->loop, host->config, host->node, &host->backups, error);
	if (code == 0 && log_forwarder_wanted(host->config))
		code = log_forwarder_create(host->loop, host->config, executor_logs(host->executor), &host->forwarder, error);
	return code;
}

static int open_programs(struct host *host, const struct node_config *node, struct error *error)
{
	char *directory = mem_format("%s/programs", host->config->data_dir);
	struct programs_options options = {
		.directory = directory,
		.size_max = (uint64_t)host->config->program_max,
		.kept = host->config->program_kept,
		.seed = node->seed + 3,
		.file_max = (uint64_t)host->config->file_max,
		.agent = host->config->agent,
		.node = node->id,
	};
	int code = programs_create(host->loop, &options, &host_programs_handler, host, &host->programs, error);
	mem_free(directory);
	return code;
}

static int open_allocations(struct host *host, struct node_config *node, struct error *error)
{
	char *directory = mem_format("%s/allocations", host->config->data_dir);
	char *root = realpath(host->config->data_dir, NULL);
	char *socket = mem_format("%s/clusterd.sock", root != NULL ? root : host->config->data_dir); /* tasks run elsewhere */
	char *volumes = volume_directory_of(host->config);
	struct allocations_options options = {
		.has_gpus = declares_gpus(host->config),
		.volume_directory = volumes,
		.member = node->id,
		.directory = directory,
		.node_name = host->config->name,
		.address = network_address(host->network),
		.socket = socket,
		.isolation = host->isolation,
		.secret = network_secret(host->network),
		.store = {host_transfer, host},
		.step_logs = executor_logs(host->executor),
		.kept = host->config->log_kept,
		.kept_bytes = (uint64_t)host->config->log_kept_size,
		.kept_count = (size_t)host->config->log_kept_count,
		.kept_grace = log_forwarder_grace(host->config),
		.processes = (uint64_t)host->config->task_processes,
		.disk = (uint64_t)host->config->task_disk,
	};
	int code = open_programs(host, node, error);
	if (code == 0)
		code = allocations_create(host->loop, &options, &host_allocations_handler, host, &host->allocations, error);
	mem_free(directory);
	mem_free(socket);
	mem_free(volumes);
	free(root);
	host_remove_shared_memory(host);
	if (code == 0)
		code = desk_create(host->loop, host->allocations, host_answer, host, &host->desk, error);
	if (code == 0)
		code = volume_service_create(host->loop, host->config, node->id, host->allocations, host_answer, host,
		                             &host->volumes, error);
	if (code == 0)
		code = guests_create(host->loop, host->allocations, host_answer, host, &host->guests, error);
	config_offer(host->config, &node->cpu, &node->memory);
	config_warn_of_offer(host->config);
	node->memory_limits = host->config->cgroup_limits ? "cgroup" : "polling";
	node->port_low = host->config->port_low;
	node->port_high = host->config->port_high;
	node->resources = host->config->resources.size != 0 ? buffer_string(&host->config->resources) : NULL;
	return code;
}

static int open_network(struct host *host, const struct node_config *node, struct error *error)
{
	struct network_options options = {
		.config = host->config,
		.socket_path = host->socket_path,
		.id = node->id,
		.generation = node->generation,
		.cluster_id = host->data.vote.cluster_id,
		.seed = node->seed + 1,
	};
	return network_open(host->loop, &options, &host_network_handler, host, &host->network, error);
}

static int open_discovery(struct host *host, const struct node_config *node, struct error *error)
{
	struct discovery_options options = {
		.sources = (const char *const *)host->config->join,
		.source_count = host->config->join_count,
		.mount = host->config->kubernetes_mount,
		.seed = node->seed + 2,
	};
	return discovery_create(host->loop, &options, host_found, host, &host->discovery, error);
}

static int draw_seed(uint64_t *ret_seed, struct error *error)
{
	if (getrandom(ret_seed, sizeof *ret_seed, 0) != sizeof *ret_seed)
		return error_set(error, ERR_IO, "cannot get random numbers from the system: %s", strerror(errno));
	return 0;
}

static int open_all(struct host *host, struct error *error)
{
	struct node_config node = {0};
	const struct config *config = host->config;
	int code = data_dir_check(config, error);
	if (code == 0)
		code = lock_take(config->data_dir, &host->lock, error);
	if (code == 0)
		code = host_check_refusal(host, error);
	if (code == 0)
		code = open_store(host, &node, error);
	if (code == 0 && loop_create(&host->loop) != 0)
		code = error_set(error, ERR_IO, "cannot create the event loop: %s", strerror(errno));
	if (code == 0)
		code = disk_run(host->disk, host->loop, &host_disk_handler, host, error);
	if (code == 0)
		code = open_reader(host, error);
	if (code == 0)
		code = draw_seed(&node.seed, error);
	if (code == 0)
		code = open_network(host, &node, error);
	if (code == 0)
		code = open_executor(host, error);
	if (code == 0)
		code = open_allocations(host, &node, error);
	if (code == 0)
		code = open_discovery(host, &node, error);
	if (code != 0)
		return code;
	node.name = config->name;
	node.address = network_address(host->network);
	char network_id[ADDRESS_TEXT_SIZE];
	address_network_id(network_id);
	node.listening = config->listen;
	node.network_id = network_id;
	node.datacenter = config->datacenter;
	node.tags = config->tags;
	node.isolation_level = host_isolation_level(host);
	node.secret = network_secret(host->network);
	node.exec_slots = (uint32_t)config->exec_slots;
	node.agent = config->agent;
	node.outbound_only = config->outbound_only;
	node.election_timeout = config->election_timeout;
	node.cluster = config->cluster;
	node.expect = config->cluster == NULL ? (uint32_t)config->expect : 0;
	node.pool_calls = (uint32_t)(config->pool_children * (config->pool_depth != 0 ? config->pool_depth : POOL_DEPTH_DEFAULT));
	host->zones = zones_create(NULL);
	code = node_create(&node, host->catalog, &host_wishes, host, &host->node, error);
	if (code == 0)
		code = open_step_services(host, error);
	if (code != 0)
		return code;
	service_set_node(network_service(host->network), host->node);
	host->successors = (struct successors){.delay = config->remove_replaced, .is_new = node_cluster_id(host->node)[0] == '\0'};
	host->upkeep = (struct upkeep){.disk = host->disk, .catalog = host->catalog, .node = host->node};
	host->upkeep.fills_disk = host->config->fill_disk;
	host_open_extensions(host, &node);
	code = host_open_http(host, node.id, error);
	if (code == 0)
		code = host_open_dns(host, node.seed + 4, error);
	if (code == 0)
		host_open_router(host);
	if (code == 0)
		host->upkeep.patrol = patrol_create(host->loop, host->disk, config->data_dir, host_fail, host);
	return code;
}

int host_open(struct host *host, struct error *error)
{
	host->failure.code = open_all(host, error);
	return host->failure.code;
}

void host_close(struct host *host)
{
	extensions_destroy(host->extensions);
	host->extensions = NULL;
	host_close_http(host);
	dns_destroy(host->dns);
	host->dns = NULL;
	router_control_destroy(host->router);
	discovery_destroy(host->discovery);
	port_probes_destroy(host->port_probes);
	copy_checks_destroy(host->copy_checks);
	host->copy_checks = NULL;
	file_keeper_destroy(host->file_keeper);
	host->file_keeper = NULL;
	log_service_destroy(host->logs);
	host->logs = NULL;
	host_close_removal(host);
	usage_service_destroy(host->usage);
	host->usage = NULL;
	gatherer_destroy(host->gatherer);
	host->gatherer = NULL;
	other_disks_destroy(host->other_disks);
	host->other_disks = NULL;
	disk_users_destroy(host->disk_users);
	host->disk_users = NULL;
	hold_review_destroy(host->holds);
	host->holds = NULL;
	host->upkeep.largest_user = NULL;
	doctor_destroy(host->doctor);
	host->doctor = NULL;
	executor_destroy(host->executor);
	guests_destroy(host->guests);
	host->guests = NULL;
	desk_destroy(host->desk);
	volume_service_destroy(host->volumes);
	host_remove_shared_memory(host);
	allocations_destroy(host->allocations); /* first: it cancels its transfers */
	images_destroy(host->isolation.images);
	arena_finish(&host->isolation_arena);
	programs_destroy(host->programs);
	host->programs = NULL;
	reader_destroy(host->reader);
	host->reader = NULL;
	network_close(host->network);
	log_forwarder_destroy(host->forwarder);
	local_backups_destroy(host->backups);
	snapshots_destroy(host->snapshots);
	disk_close(host->disk);
	node_destroy(host->node);
	zones_destroy(host->zones);
	catalog_close(host->catalog);
	patrol_destroy(host->upkeep.patrol);
	if (host->disk != NULL)
		damage_note_stop(host->config->data_dir, host->failure.code);
	log_facts_finish(&host->data.facts);
	if (host->loop != NULL) {
		loop_timer_destroy(host->node_timer);
		loop_pause_destroy(host->apply_pause);
		loop_timer_destroy(host->idle_timer);
		loop_timer_destroy(host->protect_timer);
		loop_timer_destroy(host->sweep_timer);
		loop_timer_destroy(host->drain_timer);
		loop_watch_destroy(host->signal_watch);
		loop_destroy(host->loop);
	}
	mem_free(host->catalog_path);
	mem_free(host->socket_path);
	if (host->data.locked)
		lock_release(host->data.lock);
	if (host->lock >= 0)
		lock_release(host->lock);
}
