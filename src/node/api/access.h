/* Private to the api part: who sent a request (access.c), scopes (scope.c), the audit table (audit.c) and named tokens (tokens.c). */
#ifndef CLUSTERD_NODE_API_ACCESS_H
#define CLUSTERD_NODE_API_ACCESS_H

#include "coordinator/state/idempotency.h"
#include "node/api/namespaces.h"
#include "node/api/request.h"

/* The node's own requests come from this connection, and their responses are dropped. */
#define OWN_CONNECTION (UINT64_C(1) << 59)

/* Room for a copy of a request with its caller filled in. */
struct identified {
	Clusterd__Wire__Request message;
	Clusterd__Wire__Caller caller;
	struct credential credential;
	char job[NAME_PREFIX_MAX + JOB_SCOPE_NAME_MAX + 1];
	/* What scope_mark replaces. */
	char idempotency_key[IDEMPOTENCY_KEY_MAX + NAME_PREFIX_MAX + JOB_SCOPE_NAME_MAX + 16];
	Clusterd__Wire__GrantLease lease;
	char owner[LEASE_OWNER_MAX + TOKEN_NAME_MAX + 16];
	unsigned char link[LINK_CLAIMS_MAX];
	struct arena arena; /* This holds the copy with prefixes. Whoever calls access_identify finishes it. */
};

/* credentials.c: what each task of this worker job may do. */
struct credential worker_task_credential(struct slice job);

/* access.c. Both return false if they have refused the request. */
/* Replaces request->message by one whose `caller` can be trusted. `identity` is NULL for the connection's own. */
bool access_identify(struct request *request, const unsigned char *identity, struct identified *storage);
bool access_check(const struct request *request);
/* Whether only a server can check the request, which must therefore pass one on its way to a named node. */
bool access_needs_server(const struct request *request);
/* What the caller's registrations record. Only the leader can tell. */
enum registrar request_registrar(const struct request *request);

/* scope.c. Those that return false or NULL have refused the request, except for the first. */
bool request_is_scoped(const struct request *request);
bool request_has_secret_receipts(const struct request *request); /* It is scoped or confined. It refuses nothing. */
const struct credential *scope_credential(const struct request *request);
const char *scope_key_prefix(const struct request *request); /* of a request that scope_check allows; "": no scope */
/* Puts the name of the token or job into the idempotency key and the owner of a new lease, which keeps them apart from others. */
void scope_mark(struct identified *storage);
bool scope_check(const struct request *request);  /* on every node that a scoped request passes */
bool scope_admits(const struct request *request); /* before the handler of any request */

/* person.c */
/* Returns false for the role `view` and for personal tokens, which get only public columns and fixed reasons. */
bool request_sees_values(const struct request *request);
const char *request_person(const struct request *request); /* Returns the Unix user of a personal token, or NULL. */
/* These are scope_check and scope_admits for a personal token. */
bool person_check(const struct request *request);
bool person_admits(const struct request *request);
/* These respond to ExplainJob and ExplainWorkload, and leave out what the person must not see of other work. */
void person_explain_job(const struct request *request, uint64_t id);
void person_explain_workload(const struct request *request, struct slice whole);

/* requests_personal.c: refuses new settings that no node could run. The state machine checks the rest. `job` may be NULL. */
bool request_admits_update(const struct request *request, const struct job *job, const Log__JobControl *control);

/* scope_files.c. They return false if they have refused the request. */
bool scope_check_file_proof(const struct request *request); /* of a request to find or read a file */
bool reader_check_file(const struct request *request);      /* the same for the role `read` */
/* Whether the scope may use the Files in the request's values. */
bool scope_admits_files(const struct request *request, struct slice scope);

/* requests_links.c */
void link_identify(struct request *request, const struct link_claims *link, struct identified *storage);
/* False if the request was not made with a link. */
bool request_link(const struct request *request, struct link_claims *ret_link);
/* As scope_check and scope_admits, for a request that was. */
bool link_check(const struct request *request);
bool link_admits(const struct request *request, const struct link_claims *link);
/* Marks the signal if the request was made with a link. Returns false if it has refused it for lack of room. */
bool link_admits_signal(const struct request *request, Log__Entry *command);

/* audit.c */
/* Adds the audit record to the command of an audited write. An object that is already set is kept. */
Log__Audit audit_describe(const struct request *request, const Log__Audit *given, struct buffer *storage);
/* Runs the request's handler. If the request is audited but not a write, this records it unless it was refused. */
void audit_handle(const struct request *request);

/* tokens.c */
struct tokens *tokens_create(void);
void tokens_destroy(struct tokens *tokens);
/* Brings the table of credentials up to date with the catalog and the cluster secret. */
void tokens_refresh(struct node *node);
uint64_t tokens_index(const struct node *node); /* the log index of its list; 0 until it has one */
/* Responds to a committed change when every live node has it. */
void tokens_await_members(struct node *node, const struct waiter *waiter);
void tokens_turn(struct node *node, msec now);
msec tokens_deadline(const struct node *node);

#endif
