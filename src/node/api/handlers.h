/* The handlers of requests. wire/request.h says where a request is served; its handler says what is done there. */
#ifndef CLUSTERD_NODE_API_HANDLERS_H
#define CLUSTERD_NODE_API_HANDLERS_H

#include "node/api/request.h"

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
	/* With an action, the request is written to the audit table. `object` is the field of its body that names what it
	 * acts on, never one with a value; NULL: the node that serves it. */
	struct {
		const char *action;
		const char *object;
	} audit;
};

/* By the number of the type's field in Request.body; NULL: there is no such type. */
const struct request_handler *request_handler_find(uint32_t number);
/* Never NULL: the handler of an unknown type refuses the request. */
const struct request_handler *request_handler_of(const Clusterd__Wire__Request *message);

/* audit.c */
void request_record_audit(const struct request *request);

/* requests_links.c */
void request_create_link(const struct request *request);
void request_check_link(const struct request *request);
void request_revoke_links(const struct request *request);

/* requests_chunks.c */
void request_append_chunks(const struct request *request);
void request_read_chunks(const struct request *request);

/* scope_files.c */
void request_claim_file(const struct request *request);
void request_open_file(const struct request *request);

/* leases.c */
void request_grant_lease(const struct request *request);
void request_revoke_lease(const struct request *request);
void request_keep_lease_arrived(const struct request *request);
void request_keep_lease(const struct request *request);

/* requests_catalog.c */
void request_catalog_list(const struct request *request);
void request_catalog_watch(const struct request *request);

/* requests_change.c */
void request_register(const struct request *request);
void request_describe_image(const struct request *request);
void request_set_setting(const struct request *request);
void request_acknowledge_problem(const struct request *request);

/* requests_replies.c */
void request_ask_instance(const struct request *request);
void request_start_extended(const struct request *request);
void request_await_reply(const struct request *request);

/* requests_time.c */
void request_correct_time(const struct request *request);

/* requests_cluster.c */
void request_remove(const struct request *request);
void request_promote(const struct request *request);
void request_transfer(const struct request *request);
void request_leave(const struct request *request);
bool request_resumes_store_too_late(const struct request *request);
void request_hand_over_files(const struct request *request);

/* requests_holdings.c */
void request_list_holdings(const struct request *request);

/* requests_copies.c */
void request_list_copies(const struct request *request);
void request_forget_replica(const struct request *request);
bool request_members_forwarded(const struct request *request);
void request_members(const struct request *request);

/* requests_derived_keys.c */
void request_list_secret_keys(const struct request *request);
void request_get_publication_keys(const struct request *request);
void request_get_stream_ticket(const struct request *request);
void request_get_service_ticket(const struct request *request);

/* requests_instances.c */
void request_start(const struct request *request);
void request_signal(const struct request *request);
void request_cancel(const struct request *request);
void request_control(const struct request *request);
void request_retry(const struct request *request);
void request_explain_instance(const struct request *request);
void request_fork(const struct request *request);
void request_set_queue_limit(const struct request *request);
void request_pause_process(const struct request *request);
void request_find_waiting(const struct request *request);
void request_explain_workload(const struct request *request);

/* requests_builds.c */
void request_declare_build(const struct request *request); /* a Register request of a task */
void request_move_instance(const struct request *request);
int task_check_offer(struct node *node, uint64_t allocation, const Clusterd__Wire__Offer *offer, struct error *error);

/* requests_workers.c */
void request_read_journal(const struct request *request);
void request_list_workers(const struct request *request);

/* requests_jobs.c */
void request_dispatch_job(const struct request *request);
void request_set_eligible(const struct request *request);
void request_drain_node(const struct request *request);
void request_scale_job(const struct request *request);
void request_rollout_job(const struct request *request);
void request_change_volume(const struct request *request); /* in requests_volumes.c */
void request_plan_move(const struct request *request);
void request_move_volumes(const struct request *request);
void request_create_volume(const struct request *request);
void request_begin_volume(const struct request *request);
void request_prepare_volume(const struct request *request);
void request_control_schedule(const struct request *request); /* in requests_schedules.c */
void request_task_ready(const struct request *request);
void request_start_job(const struct request *request);
void request_prune_job(const struct request *request);
void request_stop_job(const struct request *request);
void request_explain_job(const struct request *request);
void request_await_job(const struct request *request);

/* requests_keys.c */
void request_put(const struct request *request);
void request_delete_key(const struct request *request);
void request_transact(const struct request *request);
void request_get(const struct request *request);
void request_list_keys(const struct request *request);

/* requests_local.c */
void request_local(const struct request *request);

/* requests_read.c */
void request_query(const struct request *request);
void request_save_snapshot(const struct request *request);
void request_wait_instance(const struct request *request);
void request_status(const struct request *request);
void request_watch(const struct request *request);
void request_inspect(const struct request *request);

/* requests_secrets.c */
bool request_seal_secret(const struct request *request);
void request_put_secret(const struct request *request);
void request_delete_secret(const struct request *request);
void request_list_secrets(const struct request *request);
void request_open_ingress_secret(const struct request *request);

/* requests_sessions.c */
void request_open_session(const struct request *request);
/* `claimed` is the allocation in which the client says that it runs. */
struct client_origin request_origin(const struct request *request, uint64_t claimed);
void request_close_session(const struct request *request);
void request_keep_session_arrived(const struct request *request);
void request_keep_session(const struct request *request);

/* requests_topics.c */
void request_publish(const struct request *request);
void request_subscribe(const struct request *request);
void request_unpublish(const struct request *request);
void request_unsubscribe(const struct request *request);
bool request_catalog_topic(const struct request *request);
void request_lookup_topic(const struct request *request);
void request_watch_topic(const struct request *request);

/* tokens.c */
void request_create_token(const struct request *request);
void request_revoke_token(const struct request *request);
void request_list_tokens(const struct request *request);

/* watches.c */
void request_watch_keys(const struct request *request);

/* requests_projects.c */
void request_project(const struct request *request);
bool request_seal_project(const struct request *request);
/* requests_change.c: checks the files of a Register message, and proposes `command` with them. */
void request_register_as(const struct request *request, struct command command);
/* requests_secrets.c. The first encrypts a value from a client. The second, on the leader, checks that envelope and
 * encrypts it with its own key; `ret_equal` is the stored envelope if that has the same value, and otherwise empty.
 * Both return false if they have refused the request. */
bool secret_seal_received(const struct request *request, struct slice name, struct slice value, struct buffer *out);
bool secret_seal_again(const struct request *request, struct slice name, struct slice envelope, struct buffer *out,
                       struct slice *ret_equal);

/* requests_stored_files.c */
void request_record_files(const struct request *request);
void request_forget_file(const struct request *request);

#endif
