/* Serves the requests about the files of this node's volumes: their list, sizes, records, deletion, export and import.
 * It also exports the kept directories of steps and tasks. The work is done on a thread that is started by the first request. */
#ifndef CLUSTERD_DAEMON_SERVICES_VOLUME_SERVICE_H
#define CLUSTERD_DAEMON_SERVICES_VOLUME_SERVICE_H

#include "daemon/config.h"
#include "daemon/services/desk.h"
#include "records/shared_pool.h"

struct volume_service;

/* The absolute path of the option volume-dir, or of its default. The caller frees it. */
char *volume_directory_of(const struct config *config);

/* `allocations` must outlive it. ERR_INVALID: the directory lies in the data directory. */
int volume_service_create(struct loop *loop, const struct config *config, uint64_t member,
                          struct allocations *allocations, desk_answer *answer, void *context,
                          struct volume_service **ret_service, struct error *error);
void volume_service_destroy(struct volume_service *service); /* NULL is fine */
/* These implement the node's list_volumes, retire_volume and supersede_volume. They block, so that a mark is written
 * before a later order can start a task with the volume. Without `inherited`, only `all` is filled, which does not block. */
void volume_service_list(const struct volume_service *service, struct buffer *inherited, struct buffer *used,
                         struct buffer *all);
void volume_service_retire(const struct volume_service *service, struct slice job, struct slice name, uint32_t task);
void volume_service_supersede(const struct volume_service *service, struct slice job, struct slice name, uint32_t task);
/* `kept` is the directory that a FetchStep or FetchTaskFiles asks for, and otherwise NULL. ERR_BUSY: the request is not
 * answered. */
int volume_service_request(struct volume_service *service, const char *kept, uint64_t connection, uint32_t stream,
                           const Clusterd__Wire__Request *request, struct slice payload);
struct pool_report volume_service_pool_report(const struct volume_service *service);
int volume_directory_check(const char *directory, const struct config *config, struct error *error);
int volume_directory_check_removable(const char *directory, const char *path, struct error *error);
void volume_directory_retire(const char *path); /* marks the copy there as outdated */

#endif
