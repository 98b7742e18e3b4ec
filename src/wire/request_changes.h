/* Tells changes from reads for the rules of namespaces. A caller that has chosen none reads all namespaces, but changes
 * only `default`. A caller in another namespace can read about the cluster, but cannot change it. */
#ifndef CLUSTERD_WIRE_REQUEST_CHANGES_H
#define CLUSTERD_WIRE_REQUEST_CHANGES_H

#include "wire/request.h"

#include <string.h>

/* A tool for the whole cluster, such as a backup, has this in Request.namespace_name, on a connection without a namespace.
 * Its changes can then have stored names. The node that receives the request removes the mark. The mark grants no
 * right, because such a caller could also choose each namespace in turn. */
#define NAMESPACE_ALL "*"
/* The arguments are the stored name, its namespace and its short name. */
#define STORED_NAME_IN_CHANGE \
	"a change cannot use the stored name %.*s; choose its namespace, as with `--namespace %.*s`, and write %.*s"

#define EXCLUDES_PERSONAL_JOBS \
	"permission denied: token \"%s\" is confined to the namespace default, and cannot control personal jobs"

bool request_changes(const Clusterd__Wire__Request *request);
/* This is request_visit_fields without a context. It may skip ids, and the texts that have no tilde. */
bool request_visit_stored_names(const Clusterd__Wire__Request *request, named_field_visitor *visit);

/* Personal jobs have no prefix, so a token that is confined to `default` sees them. They are not its own, though. */
static inline bool request_must_spare_personal_jobs(const Clusterd__Wire__Request *request)
{
	return request->caller != nullptr && request->caller->confined && request->caller->role == TOKEN_ROLE_WRITE &&
	       strcmp(request->namespace_name, NAMESPACE_DEFAULT) == 0 && request_changes(request);
}

#endif
