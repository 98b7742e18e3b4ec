/* The fields of requests that hold a name or an id of something in a namespace. node/api/namespaces.c adds the prefix
 * to the names, and checks the ids. */
#ifndef CLUSTERD_WIRE_NAMED_FIELDS_H
#define CLUSTERD_WIRE_NAMED_FIELDS_H

#include "proto/wire.pb-c.h"

#include <stdbool.h>

enum field_kind {
	FIELD_NAME,     /* of a definition, secret or shared volume */
	FIELD_PATTERNS, /* records/name_patterns.h */
	FIELD_TEXT,     /* a key, queue, topic or project, which may have a tilde of its own */
	FIELD_PREFIX,   /* such a text that gets the prefix even if it is empty */
	FIELD_TOKEN,    /* the name of a token that a request creates besides; tokens are global */
	FIELD_INSTANCE, /* This and the rest are ids. */
	FIELD_JOB,
	FIELD_REQUEST,
	FIELD_LEASE,
	FIELD_ALLOCATION,
};

/* `text` points to the field, and is NULL for an id. A job's id may have been given as a text. False ends the visit. */
typedef bool named_field_visitor(void *context, enum field_kind kind, char **text, uint64_t id);

/* Visits the request's idempotency key, parts and body. Returns false if the visitor has. */
bool named_fields_visit(const Clusterd__Wire__Request *request, named_field_visitor *visit, void *context);

#endif
