/* What a client has authenticated as, and what each role may do. The node keeps the table of credentials
 * (node/api/credentials.c), and wire/request.c gives the permission that each request needs. */
#ifndef CLUSTERD_WIRE_CREDENTIAL_H
#define CLUSTERD_WIRE_CREDENTIAL_H

#include "base/time.h"
#include "wire/token.h"

#include <stdint.h>

#define TOKEN_NAME_MAX 64
#define TOKENS_MAX 1000

/* The numbers are sent between nodes. */
enum token_role {
	TOKEN_ROLE_NONE = 0,
	TOKEN_ROLE_READ = 1,
	TOKEN_ROLE_WORK = 2,
	TOKEN_ROLE_WRITE = 3,
	TOKEN_ROLE_ADMIN = 4,
	TOKEN_ROLE_TASK = 5, /* of one sandboxed task or step; no named token has it */
};

enum credential_kind {
	CREDENTIAL_CLUSTER, /* derived from the cluster secret, like DIR/token */
	CREDENTIAL_NAMED,   /* made by `clusterctl token create` */
	CREDENTIAL_TASK,    /* made by this node's host, and known only here */
};

struct credential {
	struct token_key key;
	enum credential_kind kind;
	enum token_role role;
	msec expires;        /* since 1970; 0: never */
	uint64_t allocation; /* of a task; 0 for a step and for the other kinds */
	char name[TOKEN_NAME_MAX + 1];
};

#endif
