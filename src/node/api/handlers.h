/* The handlers of requests. wire/request.h says where a request is served; its handler says what is done there. */
#ifndef CLUSTERD_NODE_API_HANDLERS_H
#define CLUSTERD_NODE_API_HANDLERS_H

#include "node/api/request.h"
#include "node/api/request_checks.h"
#include "wire/request_table.h"

struct request_handler {
	/* Serves the request: it responds, refuses, proposes a command or waits. The other members are optional. */
	void (*handle)(const struct request *request);
	/* Runs on the node that receives the request, before routing. True: it has dealt with the request. */
	bool (*intercept)(const struct request *request);
	/* Replaces the step between routing and `handle`, which by default admits a write and does nothing for other
	 * kinds. Not for ROUTE_CONSISTENT and ROUTE_ANY_SERVER, which always go through request_read. */
	void (*via)(const struct request *request);
	/* With `handle = request_local`: the part of the host that serves it. */
	enum host_service service;
	/* The response that the result of a write is turned into. */
	enum answer_form form;
	/* It is admitted even when the disk is full, because it frees space or is needed by a request that does. */
	bool frees_space;
	/* It starts an instance or a job, which records the name of the caller's token. Audited requests have that name anyway. */
	bool starts_work;
	/* These limit the tokens that the row admits; request_checks.h describes them. */
	scope_rule *scope;
	scope_admission *scope_admits;
	person_rule *person;
	link_rule *link;
	cluster_part_finder *cluster_part;
	job_part_finder *job_part;
	/* A scope must have the instance in the body's field `instance`. With this option, 0 there means none. */
	bool may_name_no_instance;
	/* It concerns the cluster, but a token that is confined to `default`, such as a task's, may send it. */
	bool is_open_to_default;
	/* The request concerns the cluster, but adds to the chosen namespace, which must therefore exist afterwards. */
	bool creates_namespace;
	/* With an action, the request is written to the audit table. `object` is the field of its body that names what it
	 * acts on, never one with a value; NULL: the node that serves it. */
	struct {
		const char *action;
		const char *object;
		const char *flag; /* If this boolean field of the body is set, the action is the next member. */
		const char *flagged_action;
		audit_chooser *choose;
	} audit;
};

/* By the number of the type's field in Request.body; NULL: there is no such type. */
const struct request_handler *request_handler_find(uint32_t number);
/* Never NULL: the handler of an unknown type refuses the request. */
const struct request_handler *request_handler_of(const Clusterd__Wire__Request *message);

#define DECLARE_HANDLER(type, kind, route, permission, reach, tokens, blocks, handler, ...) \
	void handler(const struct request *request);
REQUEST_TYPES(DECLARE_HANDLER)

/* leases.c */
void request_keep_lease_arrived(const struct request *request);

/* requests_cluster.c */
bool request_resumes_store_too_late(const struct request *request);
bool request_members_forwarded(const struct request *request);

/* requests_copies.c */
bool request_secret_keys_forwarded(const struct request *request);

/* requests_builds.c */
void request_declare_build(const struct request *request); /* a Register request of a task */
int task_check_offer(struct node *node, uint64_t allocation, const Clusterd__Wire__Offer *offer, struct error *error);

/* requests_secrets.c */
bool request_seal_secret(const struct request *request);
bool request_seal_submission(const struct request *request);

/* requests_sessions.c */
/* `claimed` is the allocation in which the client says that it runs. */
void request_origin(const struct request *request, uint64_t claimed, uint64_t *ret_node, uint64_t *ret_allocation);
void request_keep_session_arrived(const struct request *request);

/* requests_topics.c */
bool request_catalog_topic(const struct request *request);

/* requests_projects.c */
bool request_seal_project(const struct request *request);
/* requests_change.c: replaces the options of queries/own_jobs.h by definitions. */
bool request_define_own_jobs(const struct request *request);
/* requests_change.c: checks the files of a Register message, and proposes `command` with them. */
void request_register_as(const struct request *request, Log__Entry command);
/* requests_secrets.c. The first encrypts a value from a client. The second, on the leader, checks that envelope and
 * encrypts it with its own key; `ret_equal` is the stored envelope if that has the same value, and otherwise empty.
 * Both return false if they have refused the request. */
bool secret_seal_received(const struct request *request, struct slice name, struct slice value, struct buffer *out);
bool secret_seal_again(const struct request *request, struct slice name, struct slice envelope, struct buffer *out,
                       struct slice *ret_equal);

#endif
