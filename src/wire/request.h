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

struct request_type {
	const char *name; /* of its field in Request.body */
	unsigned since;   /* the version of the state machine whose release added it */
	enum request_kind kind;
	enum request_route route;
	/* Whether the response waits for an event, which may never happen. */
	bool (*blocks)(const Clusterd__Wire__Request *request);
	enum request_permission permission; /* request_permission lowers it for some requests */
};

/* By the number of its field in Request.body; NULL: there is no such type. */
const struct request_type *request_type_find(uint32_t number);
/* Never NULL: a request that this version does not know has the type "unknown". */
const struct request_type *request_type_of(const Clusterd__Wire__Request *request);
/* What this request requires. node/api/access.c enforces it, and adds what a task may do for its own allocation. */
enum request_permission request_permission(const Clusterd__Wire__Request *request);
/* The address of a field of the request's body, which must have it. */
const void *request_body_field(const Clusterd__Wire__Request *request, const char *name,
                               const ProtobufCFieldDescriptor **ret_field);
/* The id of the node that a ROUTE_NAMED_NODE request is for; 0: the node that receives it. */
uint64_t request_named_node(const Clusterd__Wire__Request *request);

#endif
