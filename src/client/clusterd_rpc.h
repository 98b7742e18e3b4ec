/* libclusterd: calling the RPC services of extensions. The conventions of clusterd.h apply, except that a call is never
 * sent again. After CLUSTERD_ERR_TIMEOUT or a lost connection, the service may or may not have handled it. */
#ifndef CLUSTERD_RPC_H
#define CLUSTERD_RPC_H

#include <clusterd.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Calls a method on the member with the name or id `node`, or with NULL on the connected one. It needs the role `write`.
 * The request and the reply have up to 1 MiB each. `*ret_reply` is for clusterd_free, and has a NUL after its `*ret_size`
 * bytes. Returns the service's own error, CLUSTERD_ERR_NOT_FOUND for an unknown member or service, or CLUSTERD_ERR_LIMIT. */
int clusterd_client_rpc(struct clusterd_client *client, const char *node, const char *service, const char *method,
                        const void *data, size_t size, char **ret_reply, size_t *ret_size, int timeout_ms,
                        struct clusterd_error *error);
/* Read its reply with clusterd_reply_value. */
struct clusterd_request *clusterd_client_rpc_begin(struct clusterd_client *client, const char *node,
                                                   const char *service, const char *method, const void *data,
                                                   size_t size, int timeout_ms, clusterd_done *done, void *context);

#ifdef __cplusplus
}
#endif

#endif
