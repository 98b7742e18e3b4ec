/* Keeps a request within its namespace (records/namespace.h). The node that receives it from a client adds the prefix
 * to its names. Every node that it passes checks its type, and the server that handles it checks its ids. What is in
 * another namespace gets the same response as what does not exist. The functions that return false have refused it. */
#ifndef CLUSTERD_NODE_API_NAMESPACES_H
#define CLUSTERD_NODE_API_NAMESPACES_H

#include "catalog/tables/namespaces.h"
#include "node/api/request.h"

/* These two replace the message by one in the arena, which has stored names and says which namespace applies. */
bool namespace_apply(struct request *request, const struct credential *credential, struct arena *arena);
int namespace_enter_offer(const struct credential *credential, Clusterd__Wire__Offer *offer, struct arena *arena,
                          struct error *error);
bool namespace_check_request(const struct request *request);
bool namespace_admits(const struct request *request);
/* These two check a workflow and an instance that are not fields of the request, such as those of a link. */
bool namespace_admits_name(const struct request *request, const char *name);
bool namespace_admits_instance(const struct request *request, uint64_t id);
/* Returns the stored name of the token that the request calls `name`, or NULL if it has refused the request. Outside
 * `default` that is NAME@NAMESPACE. A caller without a namespace gives stored names. */
const char *namespace_token_name(const struct request *request, const char *name, struct arena *arena);
/* Whether the caller sees a token of this namespace. The tokens without one, such as personal ones, are in `default`. */
bool request_sees_token(const struct request *request, struct slice namespace);
/* Returns the prefix of the namespace to which the request's row in the audit table belongs. */
struct slice namespace_of_audit(const struct request *request, char ret_prefix[NAME_PREFIX_SIZE]);

static inline struct slice request_prefix(const struct request *request, char ret_prefix[NAME_PREFIX_SIZE])
{
	return namespace_prefix(request->message->namespace_name, ret_prefix);
}

static inline bool request_is_confined(const struct request *request)
{
	return request->message->caller != NULL && request->message->caller->confined;
}

/* Whether the caller's lists have the definition or secret with this stored name. */
bool request_sees_name(const struct request *request, struct slice name);
/* Whether a caller that has chosen `namespace` sees this stored key. An error of the catalog fails the node. */
bool namespace_sees_text(struct node *node, const char *namespace, struct slice text);
/* Sets the command's `prefix` and `person`, which then point into the arena. */
void request_mark_command(const struct request *request, struct arena *arena, Log__Entry *command);

#define CHANGES_CLUSTER \
	"this would change the whole cluster, but the namespace %s is chosen; repeat it with `--namespace default`"

#endif
