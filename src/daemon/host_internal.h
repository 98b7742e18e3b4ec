/* What the files of the host share:
 *   host.c         its life, turns of the loop, signals
 *   host_open.c    what is opened when it comes up, and closed again
 *   host_wishes.c  what the node wishes
 *   host_world.c   what disk, other nodes, children and readers tell the node */
#ifndef CLUSTERD_DAEMON_HOST_INTERNAL_H
#define CLUSTERD_DAEMON_HOST_INTERNAL_H

#include "executor/tasks/allocations.h"
#include "daemon/backups/local_backups.h"
#include "daemon/forwarding/forwarder.h"
#include "daemon/port_probes.h"
#include "daemon/spare_memory.h"
#include "daemon/storage/data_dir.h"
#include "daemon/services/copy_checks.h"
#include "daemon/services/desk.h"
#include "daemon/services/volume_service.h"
#include "daemon/dns/dns.h"
#include "daemon/doctor/doctor.h"
#include "executor/calls/executor.h"
#include "daemon/services/file_keeper.h"
#include "daemon/services/guests.h"
#include "daemon/services/log_service.h"
#include "daemon/services/router_control.h"
#include "daemon/host.h"
#include "daemon/transport/network.h"
#include "executor/programs/programs.h"
#include "daemon/storage/disk_users.h"
#include "daemon/storage/other_disks.h"
#include "daemon/storage/reader.h"
#include "daemon/storage/snapshots.h"
#include "daemon/tidings.h"
#include "daemon/storage/upkeep.h"
#include "daemon/usage/usage_service.h"
#include "daemon/zones.h"
#include "discovery/discovery.h"
#include "node/successors.h"
#include "extension/extensions.h"
#include "http/http.h"
#include "net/loop.h"

struct host {
	struct config *config;
	struct loop *loop;
	msec skipped; /* With the option test-clock, the node's time is this far ahead of the system's. */
	struct data_dir data; /* as it was found */
	struct disk *disk;
	struct catalog *catalog;
	struct isolation_policy isolation;
	struct arena isolation_arena;
	struct executor *executor;
	struct allocations *allocations;
	struct programs *programs;
	struct desk *desk;
	struct volume_service *volumes;
	struct gatherer *gatherer;
	struct log_service *logs;
	struct usage_service *usage;
	struct log_forwarder *forwarder; /* NULL: logs are not forwarded */
	struct local_backups *backups;   /* NULL on an agent */
	struct file_keeper *file_keeper;
	struct hold_review *holds;
	struct copy_checks *copy_checks;
	struct guests *guests;
	struct reader *reader;
	struct snapshots *snapshots;
	struct network *network;
	struct discovery *discovery;
	struct port_probes *port_probes; /* NULL until one is needed */
	uint16_t task_http_port; /* 0 until a task of a worker job needs it */
	struct http *http; /* NULL with --http off */
	struct dns *dns; /* NULL without --dns */
	struct router_control *router;
	struct namespace_removal *removal; /* NULL unless the files of a namespace are being removed */
	struct doctor *doctor;
	struct other_disks *other_disks; /* NULL until the first look for faults */
	struct disk_users *disk_users;   /* likewise */
	struct disk_filler **fillers;    /* the list outlives the node */
	struct loop_timer *protect_timer;
	struct disks_report disks;
	msec next_pool_review;
	bool had_full_pool; /* at the last one */
	msec next_store_look;
	bool has_store_file; /* The file of a store replica was on the disk when the host last looked. */
	struct zones *zones;
	struct extensions *extensions;
	struct node *node;
	struct loop_timer *node_timer;
	msec node_due_at; /* what it is set to */
	struct loop_pause *apply_pause;
	struct loop_timer *idle_timer;
	struct loop_timer *sweep_timer;
	bool sweep_set;
	struct loop_timer *drain_timer;
	struct loop_watch *signal_watch;
	int signals; /* of signals_open, borrowed */
	char *catalog_path;
	char *socket_path;
	char cluster_id[NODE_CLUSTER_ID_SIZE]; /* as it is being saved */
	int lock;
	bool ready_said;
	bool stopping;
	bool drain_is_over;
	bool idle_set;
	bool had_address; /* the advertised address has been one of this machine */
	struct spare_memory spare;
	long long longest_stall_us;
	long long append_started_us;
	struct histogram sync_times;
	struct histogram apply_times;
	struct upkeep upkeep;
	struct tidings tidings;
	struct successors successors;
	msec next_successor_review;
	struct error failure; /* what ended the node; code 0: nothing did */
};

/* host_open.c */
int host_open(struct host *host, struct error *error);
void host_close(struct host *host);

/* host_dns.c */
int host_open_dns(struct host *host, uint64_t seed, struct error *error);
const char *host_dns_for_router(struct host *host); /* opens a port if there is no --dns; NULL: that has failed */
bool host_close_dns_of(struct host *host, const char *namespace); /* false: it must be called again */

/* host_namespaces.c has the functions of node_host.namespaces. */
uint64_t host_cleaned_until(void *context);
bool host_clean_namespace(void *context, const char *name, uint64_t stamp);
void host_close_removal(struct host *host);
void host_remove_shared_memory(const struct host *host); /* It does nothing while the node has a task. */

/* host_http.c */
int host_open_http(struct host *host, uint64_t node_id, struct error *error);
void host_close_http(struct host *host);
/* Responds to a request for a login code or for the URL of links. */
void host_ask_http(struct host *host, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request);
void host_credential_ended(void *context);

/* host_extensions.c */
void host_open_extensions(struct host *host, const struct node_config *node);

/* host_refusal.c */
void host_record_refusal(struct host *host); /* after the node has stopped */
int host_check_refusal(const struct host *host, struct error *error);

/* host_wishes.c */
extern const struct node_host host_wishes;
void host_fail(void *context, const struct error *error);
long long host_now_us(void *context);
/* An answer to whoever asked, past the node: from inside a wish of it, too. */
void host_answer(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Response *response,
                 struct slice payload);

/* host_world.c; the context of all is the host */
extern const struct disk_handler host_disk_handler;
extern const struct snapshots_handler host_snapshots_handler;
extern const struct network_handler host_network_handler;
extern const struct executor_handler host_executor_handler;
extern const struct allocations_handler host_allocations_handler;
extern const struct programs_handler host_programs_handler;
/* Stops the node if another program has changed the catalog. Call it before using what another thread has read. */
bool host_catalog_intact(struct host *host);
void host_task_token_changed(void *context, uint64_t id, const struct task_token *token, bool valid);
void host_transfer(void *context, struct transfer *take_transfer);
void host_found(void *context, const struct places *places);
void host_reader_answered(void *context, const struct reader_answer *answer);

/* host_wishes.c */
void host_refuse_busy(struct host *host, uint64_t connection, uint32_t stream);

/* host_requests.c */
host_request_handler host_serve_files;
host_request_handler host_serve_logs;
host_request_handler host_serve_login;
host_request_handler host_serve_extensions;
host_request_handler host_serve_exec;
host_request_handler host_serve_output;
host_request_handler host_serve_volumes;
host_request_handler host_serve_doctor;
host_request_handler host_serve_copies;

/* host_router.c */
void host_open_router(struct host *host); /* after the HTTP and DNS servers */
const char *host_set_network(void *context, struct slice map, uint16_t *ret_port);

/* host_images.c */
void host_open_images(struct host *host);
void host_resolve_image(void *context, uint64_t token, const struct image_query *query, struct slice secrets);
void host_image_answered(void *context, struct slice pin, struct slice manifests, struct slice secrets);
void host_pull_image(void *context, const struct image_settings *image, struct slice secrets);
enum isolation_level host_isolation_level(const struct host *host); /* tries the programs, and logs what is missing */

/* host_faults.c */
void host_review_faults(struct host *host);
/* Tells the node the state of its own copies. Call it before each turn of the node. */
void host_report_copies(struct host *host);
enum replica_report host_look_at_store(void *context); /* It does not rely on an earlier look at the disk. */
void host_protect_disk(void *context); /* the callback of protect_timer */
void host_faults_status(const struct host *host, struct buffer *out);
void host_announce_damage(struct host *host); /* after the loop has stopped, if that was the reason */

#endif
