/* What a client has authenticated as, and what each role may do. The node keeps the table of credentials
 * (node/api/credentials.c), and wire/request_table.h gives the permission that each request needs. */
#ifndef CLUSTERD_WIRE_CREDENTIAL_H
#define CLUSTERD_WIRE_CREDENTIAL_H

#include "records/name_patterns.h"
#include "records/namespace.h"
#include "records/personal_job.h"
#include "base/error.h"
#include "base/time.h"
#include "wire/crypto/token.h"

#include <stdint.h>

#define TOKEN_NAME_MAX 64
#define TOKEN_PREFIX "cdt_" /* of named tokens, so that they can be recognized in a leak */
#define TOKEN_RANDOM_SIZE 32
#define TOKEN_TEXT_SIZE (sizeof TOKEN_PREFIX + (size_t)2 * TOKEN_RANDOM_SIZE)
#define CLUSTER_TOKEN_NAME "cluster"
#define LOCAL_TOKEN_NAME "local" /* stands for the Unix socket */
#define SCOPE_WORKFLOWS_MAX 1024 /* bytes */
#define SCOPE_KEYS_MAX 128
#define JOB_SCOPE_NAME_MAX 100 /* bytes; the prefix of a job's keys must fit into a scope */
#define TOKEN_TTL_MAX (3650LL * 24 * 3600 * 1000)

/* The numbers are sent between nodes. */
enum token_role {
	TOKEN_ROLE_NONE = 0,
	TOKEN_ROLE_READ = 1,
	TOKEN_ROLE_WORK = 2,
	TOKEN_ROLE_WRITE = 3,
	TOKEN_ROLE_ADMIN = 4,
	TOKEN_ROLE_TASK = 5, /* of one sandboxed task or step; no named token has it */
	/* The scoped roles have no permission below. wire/request_table.h says what they may do. */
	TOKEN_ROLE_APP = 6,
	/* Users know it as `work` with workflows. It has its own name on the wire and in stored tokens. */
	TOKEN_ROLE_SCOPED_WORK = 7,
	TOKEN_ROLE_LINK = 8,   /* A link has this role. wire/request_table.h says what it may do. */
	TOKEN_ROLE_SUBMIT = 9, /* This makes a personal token. wire/request_table.h says what it may do. */
	TOKEN_ROLE_VIEW = 10,  /* It sees names and states, but no values. catalog/table_list.h lists what is public. */
};

/* What a request or an HTTP route requires. */
enum request_permission {
	PERMISSION_NONE,         /* no permission was chosen: it is refused to everyone, and a test fails */
	PERMISSION_ANY,          /* every credential */
	PERMISSION_VIEW_OR_WORK, /* view, read, work, write or admin */
	PERMISSION_VIEW,         /* view, read, write or admin */
	PERMISSION_READ_OR_WORK, /* read, work, write or admin */
	PERMISSION_READ,         /* read, write or admin */
	PERMISSION_WORK,         /* work, write or admin */
	PERMISSION_WRITE,        /* write or admin */
	PERMISSION_ADMIN,
	PERMISSION_NODE, /* no client, only another node */
};

/* These numbers are sent between nodes, too. */
enum credential_kind {
	CREDENTIAL_CLUSTER, /* derived from the cluster secret, like DIR/token */
	CREDENTIAL_NAMED,   /* made by `clusterctl token create` */
	CREDENTIAL_TASK,    /* made by this node's host, and known only here */
	CREDENTIAL_LINK,    /* in no table: wire/crypto/link.h */
};

/* What a credential with a scoped role is limited to. An empty member allows nothing. */
struct token_scope {
	char namespace[NAMESPACE_MAX +
	               1]; /* A token of any role may be confined to one. The next three have its prefix. */
	char workflows[SCOPE_WORKFLOWS_MAX + 1];         /* records/name_patterns.h */
	char keys[NAME_PREFIX_MAX + SCOPE_KEYS_MAX + 1]; /* the prefix of keys, locks and queues */
	/* Only for a task of a worker job: JOB_SCOPE_PREFIX and the job's name. It is also a client of that job. */
	char job[sizeof JOB_SCOPE_PREFIX + NAME_PREFIX_MAX + JOB_SCOPE_NAME_MAX];
	bool job_has_scope;                /* the setting `workflows` */
	char user[PERSONAL_OWNER_MAX + 1]; /* Only a personal token has a Unix user. */
	uint64_t group;                    /* A task of a personal group can only run steps in the job with this id. */
};

struct credential {
	struct token_key key;
	enum credential_kind kind;
	enum token_role role;
	msec expires;        /* since 1970; 0: never */
	uint64_t allocation; /* of a task; 0 for a step and for the other kinds */
	char name[TOKEN_NAME_MAX + 1];
	struct token_scope scope;
};

static inline bool credential_is_of_job(const struct credential *credential)
{
	return credential->scope.job[0] != '\0';
}

/* The workflows whose instances it may use as a client, for scope_has_workflow. */
static inline struct slice credential_client_scope(const struct credential *credential)
{
	return slice_of(credential_is_of_job(credential) ? credential->scope.job : credential->scope.workflows);
}

static inline bool token_role_is_scoped(enum token_role role)
{
	return role == TOKEN_ROLE_APP || role == TOKEN_ROLE_SCOPED_WORK;
}

const char *token_role_name(enum token_role role);
enum token_role token_role_parse(struct slice name); /* TOKEN_ROLE_NONE unless a user can choose it */
/* Reads the role and the scope of a named token, as a user, the wire or the catalog gives them. ERR_INVALID. */
int token_scope_parse(struct slice role, struct slice workflows, struct slice keys, enum token_role *ret_role,
                      struct token_scope *ret_scope, struct error *error);
/* Adds the Unix user to that scope. The role submit needs one, and no other role can have one. ERR_INVALID. */
int token_user_parse(enum token_role role, struct slice user, struct token_scope *scope, struct error *error);
const char *token_role_wire_name(enum token_role role);
/* Confines the scope to `name`, if that is not empty, or a personal token to its user's. May return ERR_INVALID. */
int token_namespace_parse(struct slice name, struct token_scope *scope, struct error *error);
bool token_role_allows(enum token_role role, enum request_permission permission);
/* The same as ERR_DENIED with an explanation. `name` is the token's, and `what` is what it tried. */
int token_role_check(const char *name, enum token_role role, enum request_permission permission, const char *what,
                     struct error *error);

/* Both return ERR_DENIED with an explanation: the first always, the second unless the scope has the name. */
int token_scope_deny(const struct credential *credential, const char *what, struct error *error);
int token_scope_check_name(const struct credential *credential, struct slice name, struct error *error);

int token_name_check(struct slice name, struct error *error); /* ERR_INVALID if no named token can have it */
void token_format(const unsigned char random[TOKEN_RANDOM_SIZE], char ret_token[TOKEN_TEXT_SIZE]);

#endif
