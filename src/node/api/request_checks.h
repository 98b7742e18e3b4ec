/* The checks that the rows of wire/request_table.h name. A row says which tokens may send a request at all, and these
 * functions limit what such a token may ask for. */
#ifndef CLUSTERD_NODE_API_REQUEST_CHECKS_H
#define CLUSTERD_NODE_API_REQUEST_CHECKS_H

#include "wire/crypto/link.h"
#include "wire/request.h"

struct request;

/* --- scoped tokens --- */

/* A rule decides from the request alone, on every node that it passes. It returns 0 or an ERR_ code. */
typedef int scope_rule(const struct credential *credential, const Clusterd__Wire__Request *message,
                       struct error *error);
scope_rule scope_check_start, scope_check_query, scope_check_watch, scope_check_link, scope_check_inspect,
	scope_check_declaration;
scope_rule scope_check_get, scope_check_list, scope_check_key, scope_check_written_key, scope_check_transaction,
	scope_check_lease;
scope_rule scope_check_request; /* This one applies the request's row. */

/* An admission, in scope.c, consults the catalog just before the handler. False means that it has refused the request. */
typedef bool scope_admission(const struct request *request, const struct credential *credential);
scope_admission scope_may_start, scope_may_control, scope_may_explain, scope_may_fork, scope_owns_leases;

/* Whether it may give an instance of the workflow this key or queue, as `what` says. Returns 0 or an ERR_. */
int scope_check_shared_name(const struct credential *credential, const char *workflow, const char *what,
                            const char *name, struct error *error);
/* Whether a scope with this prefix of keys may read the key. */
bool scope_has_key(const char *prefix, struct slice key);

/* --- personal tokens --- */

/* What else must hold before an allowed request is served. */
struct person_claim {
	bool names_job; /* The job with the id `job` must belong to the token's user. */
	uint64_t job;
};

/* A rule returns 0, or ERR_DENIED with an explanation. The request must have a caller. */
typedef int person_rule(const Clusterd__Wire__Request *message, struct person_claim *claim, struct error *error);
person_rule person_check_start, person_check_watch, person_check_register, person_check_members, person_check_job,
	person_check_schedule, person_check_retry;
person_rule person_check_request; /* This one applies the request's row, and sets the whole claim. */

/* --- links --- */

typedef bool link_rule(const struct link_claims *link, const Clusterd__Wire__Request *message);
link_rule link_allows_query, link_allows_chunks, link_allows_signal, link_allows_start;
link_rule link_allows; /* This one applies the request's row. */

/* --- namespaces --- */

/* A finder returns what makes a request concern the whole cluster although its type does not, or NULL. */
typedef const char *cluster_part_finder(const Clusterd__Wire__Request *message);
cluster_part_finder cluster_part_backups, cluster_part_links, cluster_part_watch, cluster_part_host_files,
	cluster_part_secret, cluster_part_problem;

/* --- the default token of a task --- */

/* Such a token has the role `write`, but must not get a secret that its job does not declare. So it cannot choose what
 * runs with secrets, or where one is sent. A finder returns the part of a request that the token excludes, or NULL. */
typedef const char *job_part_finder(const Clusterd__Wire__Request *message);
job_part_finder job_part_change, job_part_register, job_part_dispatch, job_part_image, job_part_attach;

/* --- the audit table --- */

/* A chooser, in audit.c, returns the row's `action`, another one, or NULL if this request is not audited. */
typedef const char *audit_chooser(const struct request *request, const char *action);
audit_chooser audit_dispatch, audit_put, audit_job_input, audit_transaction, audit_unknown_action, audit_project,
	audit_hand_over, audit_extension;

#endif
