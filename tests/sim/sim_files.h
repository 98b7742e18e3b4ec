/* The load of files: a client uploads files, refers to them in keys and workflows, and drops those references again,
 * while nodes fail and are replaced. An operator wipes one server after another, as soon as `status --wait` and
 * `problems` allow that. No acknowledged file may be lost.
 *
 *   sim_files.c       the client, the operator, the checks and the injected bugs
 *   sim_file_hosts.c  the disk and the uplink of each node's replicator */
#ifndef CLUSTERD_SIM_SIM_FILES_H
#define CLUSTERD_SIM_SIM_FILES_H

#include "coordinator/file_inventory.h"
#include "sim/sim_client.h"

#define SIM_FILES_MAX 120
#define SIM_FILES_KEPT_MS 30000

/* sim_files.c */
bool files_allow_loss(const struct sim *sim); /* of a server; all servers must be up */
void files_uploaded(uint32_t file);
void files_check_deletion(struct server *server, uint32_t file);

/* sim_file_hosts.c. A file is known by its number. */
struct file_id sim_file_id(uint32_t file);
void stores_start(struct server *server);
void stores_turn(struct server *server);
void stores_stop(struct server *server);
void stores_finish(struct sim *sim);
void stores_add(struct server *server, uint32_t file);
void stores_upload(struct server *server, uint32_t file); /* files_uploaded follows if it is acknowledged */
bool stores_response(struct server *server, uint64_t connection, uint32_t stream,
                     const Clusterd__Wire__Response *response, struct slice payload);
bool stores_has(const struct server *server, uint32_t file);
bool stores_has_part(const struct server *server, uint32_t file);
/* For struct node_host. */
host_request_handler stores_serve;
struct file_handover stores_hand_over(void *server, bool begin);
struct file_backlog stores_backlog(void *server);
void stores_replicate(void *server, uint64_t token, const struct file_ids *files, uint64_t source,
                      const uint64_t *voters, size_t voter_count);

#endif
