/* The properties of each type of request, for servers and clients. */
#ifndef CLUSTERD_WIRE_REQUEST_H
#define CLUSTERD_WIRE_REQUEST_H

#include "proto/wire.pb-c.h"
#include "wire/crypto/credential.h"

#include <stdbool.h>
#include <stdint.h>

enum request_kind {
	REQUEST_READ,
	REQUEST_WRITE,   /* has a session and a sequence number, so it takes effect once however often it is sent */
	REQUEST_CONTROL, /* changes something, but has no sequence number */
};

/* Where a request is served. The node that receives it forwards it if necessary. */
enum request_route {
	ROUTE_LEADER,
	ROUTE_CONSISTENT, /* a server, once it has applied what the request's consistency level demands */
	ROUTE_ANY_SERVER, /* a server, from what it has applied so far */
	ROUTE_THIS_NODE,
	ROUTE_NAMED_NODE, /* the node in the field `node` of the body */
};

/* How a request relates to namespaces. A token that is confined to a namespace may send only the first kind. */
enum request_reach {
	REACH_NAMESPACE, /* It concerns only the caller's namespace. */
	REACH_CLUSTER,   /* It concerns the cluster, so a write is refused in a namespace other than `default`. */
	REACH_ANYWHERE,  /* It concerns the cluster, and is accepted whichever namespace the caller has chosen. */
	REACH_STORED,    /* It has stored names in its payload, or makes what only `default` can see. */
};

/* The tokens that may send a request although their role lacks its permission. Each is a bit. */
enum request_tokens {
	FOR_ROLES = 1 << 0,    /* No scoped, personal or link token may send the request. */
	FOR_APP = 1 << 1,      /* the role `app` */
	FOR_APP_TASK = 1 << 2, /* a task with that role, whose job has `keys` */
	FOR_WORKER = 1 << 3,   /* the role `work` with a scope, unless it is the next */
	FOR_JOB = 1 << 4,      /* a task of a worker job, which serves calls and is also a client */
	FOR_PERSON = 1 << 5,   /* a personal token; the request is about personal jobs, which are in no namespace */
	FOR_PIPELINE = 1 << 6, /* a personal token, within the namespace of its user */
	/* The personal token of a group's task outlives the token that has submitted the job, so it must not start or
	 * change other work. It can find the tasks of its job, and run commands beside them. */
	FOR_GROUP = 1 << 7,
	FOR_LINK = 1 << 8,
	FOR_TASK = 1 << 9, /* any task, if the request names no allocation or job but its own */
	/* Only some uses of the request are open to scopes, so an HTTP route is closed unless it names them. */
	FOR_SOME_ROUTES = 1 << 10,
	FOR_CLIENTS = FOR_APP | FOR_JOB,
	FOR_WORKERS = FOR_WORKER | FOR_JOB,
	FOR_SCOPES = FOR_CLIENTS | FOR_WORKERS,
};

struct request_type {
	const char *name; /* of its field in Request.body */
	unsigned since;   /* the version of the state machine whose release added it */
	enum request_kind kind;
	enum request_route route;
	/* Whether the response waits for an event, which may never happen. */
	bool (*blocks)(const Clusterd__Wire__Request *request);
	enum request_permission permission; /* request_permission lowers it for some requests */
	enum request_reach reach;
	unsigned tokens; /* It has bits of enum request_tokens. */
};

/* By the number of its field in Request.body; NULL: there is no such type. */
const struct request_type *request_type_find(uint32_t number);
/* Never NULL: a request that this version does not know has the type "unknown". */
const struct request_type *request_type_of(const Clusterd__Wire__Request *request);
/* What this request requires. node/api/access.c enforces it, and adds what a task may do for its own allocation. */
enum request_permission request_permission(const Clusterd__Wire__Request *request);
/* The bits of enum request_tokens that a credential with a scoped role has. */
unsigned request_tokens_of_scope(const struct credential *credential);
/* The address of a field of the request's body, or NULL if the body has no such field. */
const void *request_body_field(const Clusterd__Wire__Request *request, const char *name,
                               const ProtobufCFieldDescriptor **ret_field);
/* The id of the node that a ROUTE_NAMED_NODE request is for; 0: the node that receives it. */
uint64_t request_named_node(const Clusterd__Wire__Request *request);

/* What a field holds, by the column `fields` of request_table.h. node/api/namespaces.c adds the namespace's prefix to
 * the names, and checks the ids. */
enum field_kind {
	FIELD_NAME,     /* of a definition, secret or shared volume */
	FIELD_PATTERNS, /* records/name_patterns.h */
	FIELD_TEXT,     /* a key, queue, topic or project, which may have a tilde of its own */
	FIELD_PREFIX,   /* such a text that gets the prefix even if it is empty */
	FIELD_TOKEN,    /* the name of a token, which is stored as NAME@NAMESPACE outside `default` */
	FIELD_INSTANCE, /* This and the rest are ids. */
	FIELD_JOB,
	FIELD_REQUEST,
	FIELD_LEASE,
	FIELD_ALLOCATION,
};

/* `text` points to the field, and is NULL for an id. A job's id may have been given as a text. False ends the visit. */
typedef bool named_field_visitor(void *context, enum field_kind kind, char **text, uint64_t id);
/* Visits the names and ids in the request's idempotency key, parts and body. Returns false if the visitor has. */
bool request_visit_fields(const Clusterd__Wire__Request *request, named_field_visitor *visit, void *context);

#endif
