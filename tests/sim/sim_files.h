/* The load of files: a client uploads files, refers to them in keys and workflows, and drops those references again,
 * while nodes fail and are replaced. The nodes decide what to wait for, to record and to keep; only the disks' contents and
 * the copying between them are simulated.
 *
 *   sim_files.c        the client, the checks and the injected bugs
 *   sim_file_stores.c  what the daemon does with files: reporting, copying and deleting them */
#ifndef CLUSTERD_SIM_SIM_FILES_H
#define CLUSTERD_SIM_SIM_FILES_H

#include "coordinator/file_inventory.h"
#include "sim/sim_client.h"

#define SIM_FILES_MAX 120
#define SIM_FILES_KEPT_MS 30000

/* sim_files.c */
void files_uploaded(uint32_t file);
void files_check_deletion(struct server *server, uint32_t file);

/* sim_file_stores.c. A file is known by its number. */
struct file_id sim_file_id(uint32_t file);
void stores_start(struct server *server);
void stores_add(struct server *server, uint32_t file);
void stores_upload(struct server *server, uint32_t file); /* files_uploaded follows if the leader records it */
bool stores_response(struct server *server, uint64_t connection, uint32_t stream,
                     const Clusterd__Wire__Response *response, struct slice payload);
bool stores_has(const struct server *server, uint32_t file);
void stores_replicate(void *context, uint64_t token, const struct file_ids *files, uint64_t source,
                      const uint64_t *voters, size_t voter_count);

#endif
