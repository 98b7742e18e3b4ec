#include "node/api/access.h"
#include "node/api/handlers.h"

#include "base/memory.h"
#include "coordinator/state/cluster/access.h"
#include "node/api/inspect_call.h"
#include "queries/people.h"
#include "queries/problem_statements.h"
#include "wire/pool_users.h"
#include "wire/request.h"
#include "workflow/compiler/diagram.h"
#include "records/unknown_id.h"

#include <inttypes.h>
#include <stdio.h>

/* Requests that only read. */

void request_query(const struct request *request)
{
	const Clusterd__Wire__Query *body = request->message->query;
	struct node_query query = {
		.sql = body->sql,
		.parameters = body->parameters,
		.parameter_types = body->parameter_types,
		.parameter_count = body->n_parameters,
		.row_limit = body->row_limit,
		.time_limit = body->time_limit_ms,
		.user = problem_statement_is_known(body->sql) ? POOL_PROBLEMS : pool_user_of(request->message->caller),
		.viewer = {.is_public = !request_sees_values(request), .is_confined = request_is_confined(request)},
	};
	struct buffer patterns = BUFFER_EMPTY;
	struct link_claims link;
	const Clusterd__Wire__Caller *caller = request->message->caller;
	char *names[] = {caller != NULL ? caller->name : (char[]){CLUSTER_TOKEN_NAME},
	                 caller != NULL ? caller->user : (char[]){""}};
	if (!request_settled(request))
		return;
	snprintf(query.viewer.person, sizeof query.viewer.person, "%s",
	         request_person(request) != NULL ? request_person(request) : "");
	/* As long as everything is in `default`, its views would only cost time. A scope has views of its own. */
	bool has_only_scope = request_is_scoped(request) && !query.viewer.is_confined;
	if ((query.viewer.is_confined && caller->kind == CREDENTIAL_NAMED) ||
	    strcmp(request->message->namespace_name, NAMESPACE_DEFAULT) != 0 ||
	    (!has_only_scope && catalog_has_namespaces(request->node->catalog) != 0))
		snprintf(query.viewer.namespace, sizeof query.viewer.namespace, "%s", request->message->namespace_name);
	if (strcmp(body->sql, WHO_ASKS) == 0) {
		query.parameters = names;
		query.parameter_count = 2;
	}
	if (request_is_scoped(request)) {
		const struct credential *credential = scope_credential(request);
		if (credential == NULL)
			return;
		scope_print_patterns(request->node->machine, credential_client_scope(credential), &patterns);
		query.viewer.workflows = buffer_string(&patterns);
	} else if (request_link(request, &link)) {
		query.viewer.instance = link.instance;
	}
	request->node->host->clients.query(request->node->context, request->connection, request->stream, &query);
	buffer_finish(&patterns);
}

void request_save_snapshot(const struct request *request)
{
	if ((request->connection & NODE_PEER_CONNECTION) != 0) {
		request_refuse(request, ERR_UNSUPPORTED,
		               "only a server can save a snapshot; connect to a server instead of an agent");
		return;
	}
	if (request_settled(request))
		request->node->host->clients.save_snapshot(request->node->context, request->connection,
		                                           request->stream);
}

void request_wait_instance(const struct request *request)
{
	if (request_settled(request))
		request_await(request, request->message->wait->instance, AWAITED_SETTLED);
}

void request_status(const struct request *request)
{
	struct node *node = request->node;
	if (request->message->status->wait_ready && !node_has_joined(node)) {
		request_wait(request, WAIT_READY, 0, 0, 0);
		return;
	}
	request_follow(request, false, request->message->status->seen);
}

static void watch(const struct request *request, uint64_t id, uint64_t after)
{
	struct node *node = request->node;
	uint64_t seq = machine_history_seq(node->machine);
	struct waiter waiter = {WAIT_GROWN, id, 0, request->connection, request->stream, after, NULL, 0};
	struct catalog_instance row;
	int code = id != 0 ? catalog_instance_read(node->catalog, id, &row) : 0;
	if (code == ERR_NOT_FOUND) {
		request_refuse(request, ERR_NOT_FOUND, NO_INSTANCE, id);
		return;
	}
	if (code == 0 && id != 0 && row.finished_ms != 0) {
		respond_grown(node, &waiter, id, seq, true);
		return;
	}
	if (seq > waiter.more) {
		respond_grown(node, &waiter, id, seq, false);
		waiter.more = seq;
	}
	waiters_add(node->waiters, &waiter);
}

void request_watch(const struct request *request)
{
	watch(request, request->message->watch->instance, request->message->watch->after);
}

void requests_look_again(struct node *node)
{
	struct waiter *all = NULL;
	size_t count = 0;
	size_t capacity = 0;
	struct waiter waiter;
	while (waiters_take_any(node->waiters, WAIT_FINISHED, &waiter) ||
	       waiters_take_any(node->waiters, WAIT_REPLY, &waiter) ||
	       waiters_take_any(node->waiters, WAIT_GROWN, &waiter) ||
	       waiters_take_any(node->waiters, WAIT_JOB, &waiter)) {
		mem_grow(all, capacity, count + 1);
		all[count++] = waiter;
	}
	for (size_t i = 0; i < count; i++) {
		struct request request = {.node = node, .connection = all[i].connection, .stream = all[i].stream};
		if (all[i].kind == WAIT_FINISHED)
			request_await(&request, all[i].first, (enum awaited_form)all[i].more);
		else if (all[i].kind == WAIT_REPLY)
			request_await_reply_of(&request, all[i].first, true);
		else if (all[i].kind == WAIT_JOB)
			await_job(&request, all[i].first, all[i].second != 0);
		else
			watch(&request, all[i].first, all[i].more);
	}
	mem_free(all);
}

static void inspect_graph(const struct request *request, const Clusterd__Wire__InspectGraph *what)
{
	struct buffer text = BUFFER_EMPTY;
	struct error error = {0};
	const struct definition *workflow = registry_find(machine_registry(request->node->machine),
	                                                  slice_of(what->name), what->version);
	if (workflow == NULL)
		request_unknown(request, "workflow", slice_of(what->name), what->version);
	else if (diagram_print(workflow, what->format, &text, &error) != 0)
		request_refuse(request, error.code, "%s", error.text);
	else
		respond_names(request, buffer_slice(&text));
	buffer_finish(&text);
}

void request_inspect(const struct request *request)
{
	struct node *node = request->node;
	const Clusterd__Wire__Inspect *body = request->message->inspect;
	struct buffer text = BUFFER_EMPTY;
	struct error error = {0};
	int code = ERR_INVALID;
	if (body->what_case == CLUSTERD__WIRE__INSPECT__WHAT_GRAPH) {
		inspect_graph(request, body->graph);
		return;
	}
	if (body->what_case == CLUSTERD__WIRE__INSPECT__WHAT_PROCESS)
		code = inspect_process(node, body->process, &text, &error);
	else if (body->what_case == CLUSTERD__WIRE__INSPECT__WHAT_INSTANCE)
		code = inspect_instance(node, body->instance, &text, &error);
	else if (body->what_case == CLUSTERD__WIRE__INSPECT__WHAT_CALL)
		code = inspect_call(node, body->call, &text, &error);
	else
		error_set(&error, ERR_INVALID, "the inspect request names neither a process nor an instance");
	if (code == 0 && body->what_case == CLUSTERD__WIRE__INSPECT__WHAT_PROCESS &&
	    (body->process->files || body->process->term))
		respond_names(request, buffer_slice(&text));
	else if (code == 0)
		respond_text(request, buffer_slice(&text));
	else
		request_refuse(request, code, "%s", error.text);
	buffer_finish(&text);
}

/* One that changes something, in a session, or with a sequence of it, that this node did not know: it has found out since that it knew all
 * there was to know. */
static void request_of_unknown_session(const struct request *request)
{
	uint64_t session = request->message->session;
	const struct answer *answer;
	if (machine_session_answer(request->node->machine, session, request->message->sequence, &answer) < 0)
		request_refuse(request, ERR_EXPIRED,
		               "session %" PRIu64 " is unknown or has expired; open a new session", session);
	else
		request_to_leader(request);
}

void request_read(const struct request *request)
{
	const struct answer *answer;
	uint64_t session = request->message->session;
	if (request->node->failed)
		return;
	if (request_type_of(request->message)->kind == REQUEST_WRITE) {
		request_of_unknown_session(request);
		return;
	}
	/* Whoever only reads for long keeps its session alive, too. */
	if (session != 0 && machine_session_answer(request->node->machine, session, UINT64_MAX, &answer) >= 0) {
		if (!request_shows_secret(request))
			return;
		session_touch(request->node, session, request->connection);
	} else if (session != 0 && request->node->agent) {
		session_touch(request->node, session, request->connection); /* as for a request that it forwards */
	}
	if (request_catalog_free(request))
		audit_handle(request);
}
