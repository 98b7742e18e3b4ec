/* Which callers are confined to the stored files of their namespace. See node/api/scope_files.c. */
#ifndef CLUSTERD_WIRE_FILE_RIGHTS_H
#define CLUSTERD_WIRE_FILE_RIGHTS_H

#include "records/namespace.h"
#include "wire/crypto/credential.h"
#include "wire/request.h"

#include <string.h>

static inline bool namespace_has_prefix(const char *namespace)
{
	return namespace[0] != '\0' && strcmp(namespace, NAMESPACE_DEFAULT) != 0;
}

/* The tasks of `default` are not, because they use files that unconfined tokens have uploaded for nobody. */
static inline bool confinement_covers_files(enum credential_kind kind, const char *namespace)
{
	return kind == CREDENTIAL_TASK ? namespace_has_prefix(namespace) : namespace[0] != '\0';
}

static inline bool request_has_only_own_files(const Clusterd__Wire__Request *request)
{
	return request->caller != NULL && request->caller->confined &&
	       confinement_covers_files(request->caller->kind, request->namespace_name);
}

#endif
