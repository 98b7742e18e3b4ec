/* What a credential with a scoped role may ask for, as far as the request itself tells. scope.c checks the rest against
 * the catalog. */
#ifndef CLUSTERD_NODE_API_SCOPE_RULES_H
#define CLUSTERD_NODE_API_SCOPE_RULES_H

#include "wire/request.h"

/* `from_http`: the HTTP server has made the request, so the client has not chosen its SQL. Returns 0 or an ERR_. */
int scope_check_request(const struct credential *credential, const Clusterd__Wire__Request *message, bool from_http,
                        struct error *error);
/* Whether it may give an instance of the workflow this key or queue, as `what` says. Returns 0 or an ERR_. */
int scope_check_shared_name(const struct credential *credential, const char *workflow, const char *what,
                            const char *name, struct error *error);
/* Returns false if the request does not name one instance. */
bool scope_instance_of(const Clusterd__Wire__Request *message, uint64_t *ret_id);
bool scope_is_start(const Clusterd__Wire__Request *message);
bool scope_is_request_of_worker(const Clusterd__Wire__Request *message); /* about a call that it serves */
/* Whether a scope with this prefix of keys may read the key. */
bool scope_has_key(const char *prefix, struct slice key);

#endif
