/* libclusterd: the eventually consistent store of the connected node. clusterd.h includes this file. These functions are
 * calls as in clusterd_rpc.h, so they are never sent again. CLUSTERD_ERR_NOT_FOUND: the node has not loaded the store.
 *
 * `level` is "none", "one", "two", "three", "quorum", "local_quorum", "each_quorum" or "all", and NULL means "none".
 * CLUSTERD_ERR_BUSY: too few replicas have answered. A write that misses its level is still replicated later. */
#ifndef CLUSTERD_STORE_H
#define CLUSTERD_STORE_H

#include <clusterd.h>

#ifdef __cplusplus
extern "C" {
#endif

struct clusterd_store_entry {
	const char *key;
	const char *value; /* In a reply, a NUL follows its `value_size` bytes. */
	size_t value_size;
};

int clusterd_store_put(struct clusterd_client *client, const char *keyspace, const struct clusterd_store_entry *entries,
                       size_t count, const char *level, int timeout_ms, struct clusterd_error *error);
struct clusterd_request *clusterd_store_put_begin(struct clusterd_client *client, const char *keyspace,
                                                  const struct clusterd_store_entry *entries, size_t count,
                                                  const char *level, int timeout_ms, clusterd_done *done,
                                                  void *context);
/* The keys need not exist. */
int clusterd_store_delete(struct clusterd_client *client, const char *keyspace, const char *const *keys, size_t count,
                          const char *level, int timeout_ms, struct clusterd_error *error);
struct clusterd_request *clusterd_store_delete_begin(struct clusterd_client *client, const char *keyspace,
                                                     const char *const *keys, size_t count, const char *level,
                                                     int timeout_ms, clusterd_done *done, void *context);
/* The reply has an entry for each of the keys that exists. */
int clusterd_store_get(struct clusterd_client *client, const char *keyspace, const char *const *keys, size_t count,
                       const char *level, struct clusterd_reply **ret_reply, int timeout_ms,
                       struct clusterd_error *error);
struct clusterd_request *clusterd_store_get_begin(struct clusterd_client *client, const char *keyspace,
                                                  const char *const *keys, size_t count, const char *level,
                                                  int timeout_ms, clusterd_done *done, void *context);
/* Reads a page of the keys that begin with `prefix` and follow `after`, ordered by their bytes. Both may be NULL. A page
 * has up to `limit` entries, at most 1000, and 0 means 1000. It can have fewer, or none, although more follow. */
int clusterd_store_list(struct clusterd_client *client, const char *keyspace, const char *prefix, const char *after,
                        uint32_t limit, const char *level, struct clusterd_reply **ret_reply, int timeout_ms,
                        struct clusterd_error *error);
struct clusterd_request *clusterd_store_list_begin(struct clusterd_client *client, const char *keyspace,
                                                   const char *prefix, const char *after, uint32_t limit,
                                                   const char *level, int timeout_ms, clusterd_done *done,
                                                   void *context);

struct clusterd_store_page {
	const struct clusterd_store_entry *entries;
	size_t count;
	const char *next; /* Pass it as `after` to read the next page. It is NULL after the last one. */
};
/* Reads the reply to a get or a list. What the page points to lives as long as the reply. */
struct clusterd_store_page clusterd_reply_store_page(struct clusterd_reply *reply);

/* Gives the replicas that levels count, as a JSON array for clusterd_free. Each has name, id, datacenter and state. */
int clusterd_store_replicas(struct clusterd_client *client, char **ret_json, int timeout_ms,
                            struct clusterd_error *error);
/* Stops counting the replica of a node that will not return. The timeout applies to each of several requests.
 * CLUSTERD_ERR_LIMIT: writes may be lost, as the text says. With `force` the call succeeds, and leaves that text in
 * `error`. */
int clusterd_store_forget(struct clusterd_client *client, const char *node, bool force, int timeout_ms,
                          struct clusterd_error *error);
/* Writes a consistent copy of the replica of `node`, or with NULL of the connected node, to a blocking descriptor. The
 * timeout applies to each piece of 512 KiB. */
int clusterd_store_backup(struct clusterd_client *client, const char *node, int descriptor, int timeout_ms,
                          struct clusterd_error *error);

#ifdef __cplusplus
}
#endif

#endif
