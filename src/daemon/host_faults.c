/* Finds what only this machine can know to be wrong with its node (records/node_faults.h). */
#include "daemon/host_internal.h"

#include "base/memory.h"
#include "daemon/storage/patrol.h"
#include "executor/images/images.h"
#include "net/address.h"
#include "store/room.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/socket.h>
#include <unistd.h>

#define FASTEST_BYTES_PER_MS (4 << 20) /* that a step is expected to write */
#define PROTECT_MIN_MS 10
#define PROTECT_MAX_MS 5000
#define POOL_REVIEW_MS 3000
#define STORE_LOOK_MS 5000

/* An advertised address that the machine has never had belongs to a router, and a name follows the machine. */
static bool has_lost_address(struct host *host)
{
	struct address address;
	if (!address_parse(network_address(host->network), &address))
		return false;
	int failure = address_try_bind(&address, 0, SOCK_DGRAM);
	host->had_address |= failure == 0;
	return host->had_address && failure == EADDRNOTAVAIL;
}

/* A pool that is full for a moment is not worth gossip. */
static void review_pools(struct host *host)
{
	if (loop_now(host->loop) < host->next_pool_review)
		return;
	host->next_pool_review = loop_now(host->loop) + POOL_REVIEW_MS;
	struct pool_report report = volume_service_pool_report(host->volumes);
	if (host->reader != NULL)
		reader_report_pools(host->reader, &report);
	programs_report_pool(host->programs, &report);
	if (host->http != NULL)
		http_report_pools(host->http, &report);
	guests_report_pool(host->guests, &report);
	service_report_pool(network_service(host->network), &report);
	if (host->isolation.images != NULL)
		images_report_pool(host->isolation.images, &report);
	node_set_fault_detail(host->node, KEY_FAULT_POOL, host->had_full_pool ? report.text : "");
	host->had_full_pool = report.text[0] != '\0';
}

/* A room of 0 can stand for a lack of inodes, which the largest user does not explain. */
static void review_room(struct host *host, int64_t room)
{
	int64_t for_volumes = host->disks.volume_free_bytes;
	enum full_disk full = FULL_NONE;
	if (room >= 0 && room < ROOM_RESERVE_BYTES && room_spare_at(host->config->data_dir, ROOM_FOR_WORK, 0) < 0)
		full = FULL_DATA;
	else if ((host->disks.faults & FAULT_OTHER_DISK_FULL) && for_volumes >= 0 && for_volumes < ROOM_RESERVE_BYTES)
		full = FULL_VOLUMES;
	const char *user = disk_users_review(host->disk_users, loop_now(host->loop), full);
	host->upkeep.largest_user = full == FULL_DATA && user[0] != '\0' ? user : NULL;
	node_set_fault_detail(host->node, KEY_DISK_USER, user);
	node_set_input_room(host->node, programs_input_room(host->programs));
	programs_set_full(host->programs, full == FULL_DATA);
}

/* Looks again before a step can have reached the reserve, so a disk with much room costs few wake-ups. */
void host_protect_disk(void *context)
{
	struct host *host = context;
	int64_t room = disk_free_space(host->disk);
	msec pause = room < 0 ? PROTECT_MAX_MS : room_spare((uint64_t)room, 0, ROOM_FOR_WORK) / FASTEST_BYTES_PER_MS;
	if (host->disk_users == NULL)
		host_review_faults(host);
	else if (pause <= 0)
		review_room(host, room);
	pause = pause < PROTECT_MIN_MS ? PROTECT_MIN_MS : msec_earlier(pause, PROTECT_MAX_MS);
	loop_timer_set(host->protect_timer, loop_now(host->loop) + pause);
}

void host_review_faults(struct host *host)
{
	if (host->other_disks == NULL) {
		char *volumes = volume_directory_of(host->config);
		host->other_disks = other_disks_create(host->config->data_dir, volumes);
		host->disk_users = disk_users_create(host->config, volumes, host->executor, host->allocations,
		                                     host->holds);
		mem_free(volumes);
	}
	host->disks = other_disks_review(host->other_disks, loop_now(host->loop));
	int64_t room = disk_free_space(host->disk);
	unsigned faults = host->disks.faults | host->upkeep.fault | local_backups_faults(host->backups) |
	                  log_forwarder_faults(host->forwarder);
	if (room >= 0 && room < (int64_t)DISK_LOW_MIB << 20)
		faults |= FAULT_DISK_LOW;
	if (has_lost_address(host))
		faults |= FAULT_ADDRESS_LOST;
	if (http_certificate_expires(host->http))
		faults |= FAULT_CERTIFICATE_EXPIRES;
	if (extensions_have_failed(host->extensions))
		faults |= FAULT_EXTENSION_FAILED;
	network_update_disk_alarm(host->network);
	node_set_faults(host->node, faults);
	review_pools(host);
	review_room(host, room);
	node_set_fault_detail(host->node, KEY_FAULT_DISK, host->disks.detail);
}

/* A restore leaves a replica that is not loaded, and so does `extension unload`. */
static bool has_store_file(struct host *host)
{
	if (loop_now(host->loop) >= host->next_store_look) {
		char *path = mem_format("%s/extensions/store/store.db", host->config->data_dir);
		host->has_store_file = access(path, F_OK) == 0;
		host->next_store_look = loop_now(host->loop) + STORE_LOOK_MS;
		mem_free(path);
	}
	return host->has_store_file;
}

/* The numbers of the metric copy_state are those of extensions/store/copy_state.c. */
static enum replica_report store_report(struct host *host)
{
	static const enum replica_report states[] = {REPLICA_WHOLE, REPLICA_COPYING, REPLICA_NEW, REPLICA_BEHIND,
	                                             REPLICA_DAMAGED};
	if (!extensions_is_loaded(host->extensions, "store"))
		return has_store_file(host) ? REPLICA_UNLOADED : REPLICA_NONE;
	host->next_store_look = 0;
	if (!extensions_is_running(host->extensions, "store"))
		return REPLICA_UNLOADED;
	uint64_t state = (uint64_t)extensions_metric(host->extensions, "store", "copy_state");
	return state < sizeof states / sizeof *states ? states[state] : REPLICA_COPYING;
}

enum replica_report host_look_at_store(void *context)
{
	((struct host *)context)->next_store_look = 0;
	return store_report(context);
}

void host_report_copies(struct host *host)
{
	struct own_copies own = {.store = store_report(host),
	                         .has_files = !replicator_is_empty(programs_replicator(host->programs))};
	if (own.store == REPLICA_COPYING || own.store == REPLICA_NEW)
		own.store_missing = (uint64_t)extensions_metric(host->extensions, "store", "copy_missing");
	node_set_own_copies(host->node, own);
}

void host_faults_status(const struct host *host, struct buffer *out)
{
	if (host->other_disks != NULL && host->disks.volume_free_bytes >= 0)
		buffer_format(out, ",\"volume_free_bytes\":%" PRId64, host->disks.volume_free_bytes);
}

void host_announce_damage(struct host *host)
{
	if (host->failure.code == ERR_CORRUPT || patrol_has_condemned(host->upkeep.patrol) ||
	    (host->failure.code != 0 && catalog_foreign_write(host->catalog)))
		node_announce_stop(host->node, FAULT_DAMAGED);
}
