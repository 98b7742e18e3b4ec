/* Service discovery by DNS. It answers from the SQL view `endpoint`, which it queries as any client of the node would. So it works on
 * agents too, and the SQL runs on a reader thread. names.h lists the names. */
#ifndef CLUSTERD_DAEMON_DNS_DNS_H
#define CLUSTERD_DAEMON_DNS_DNS_H

#include "net/loop.h"
#include "node/node.h"

#define DNS_CONNECTION (NODE_HOST_CONNECTION + 53) /* its requests come from this connection id */

struct dns;
struct resolver;

int dns_create(struct loop *loop, struct node *node, struct resolver *resolver, const char *address, uint64_t seed,
               struct dns **ret_dns, struct error *error);
void dns_destroy(struct dns *dns);              /* NULL is allowed */
const char *dns_address(const struct dns *dns); /* NULL if it was created with a NULL address */
/* Listens on a further address, where a name without a namespace is one of `namespace`, which is empty for `default`. It
 * must not have succeeded for that namespace before. */
int dns_open_for_tasks(struct dns *dns, struct slice namespace, const char *address, struct error *error);
const char *dns_task_address(const struct dns *dns, struct slice namespace); /* NULL before that */
/* Closes that address. Returns false, and does nothing, while some query waits for its answer. */
bool dns_close_for_tasks(struct dns *dns, struct slice namespace);
/* Takes a response for DNS_CONNECTION. It does not call the node. `dns` may be NULL. */
void dns_answered(struct dns *dns, uint32_t stream, const Clusterd__Wire__Response *response, struct slice payload);

#endif
