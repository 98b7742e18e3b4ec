/* Requests about connected workers, and for the journals that they replay. */
#include "node/api/handlers.h"

#include "coordinator/state/functions/code.h"
#include "coordinator/state/jobs/job_builds.h"
#include "node/api/access.h"
#include "wire/crypto/credential.h"
#include "workflow/code/signature.h"

void request_list_workers(const struct request *request)
{
	struct buffer json = BUFFER_EMPTY;
	node_calls_list_workers(request->node, request->message->namespace_name, &json);
	respond_names(request, buffer_slice(&json));
	buffer_finish(&json);
}

static bool may_read_journal(const struct request *request)
{
	const Clusterd__Wire__ReadJournal *body = request->message->read_journal;
	const Clusterd__Wire__Caller *caller = request->message->caller;
	struct call_id call = {body->instance, body->ref, body->attempt};
	return caller == NULL || token_role_allows(caller->role, PERMISSION_READ) || caller->role == TOKEN_ROLE_APP ||
	       worker_receipt_fits(request->node, body->worker, request_has_secret_receipts(request), call,
	                           body->receipt);
}

static bool parameters_fit(const struct machine *machine, const Clusterd__Wire__ReadJournal *body)
{
	const struct running *running = body->parameters[0] != '\0' ? machine_find(machine, body->instance) : NULL;
	if (running == NULL)
		return true;
	struct buffer offer = BUFFER_EMPTY;
	buffer_format(&offer, "{\"workflow\":%s,\"parameters\":%s}",
	              definition_is_function(running->workflow) ? "true" : "false", body->parameters);
	bool fits = offer_fits(buffer_slice(&offer), definition_to_call(running->workflow));
	buffer_finish(&offer);
	return fits;
}

void request_read_journal(const struct request *request)
{
	const Clusterd__Wire__ReadJournal *body = request->message->read_journal;
	struct buffer json = BUFFER_EMPTY;
	struct error error = {0};
	if (!may_read_journal(request)) {
		request_refuse(request, ERR_DENIED,
		               "the role work can read a journal only with a call of that instance which the worker "
		               "was given");
		return;
	}
	struct machine *machine = request->node->machine;
	if (!parameters_fit(machine, body)) {
		request_refuse(request, ERR_CONFLICT,
		               "a worker with these parameters cannot serve the version of this instance; keep the old "
		               "parameters and fields with their types, and give new ones a default");
		return;
	}
	int code = ref_is_trial(body->ref)
	                   ? machine_read_trial_journal(machine, body->instance, body->after, &json, &error)
	                   : machine_read_journal(machine, body->instance, body->after, &json, &error);
	if (code == 0)
		respond_text(request, buffer_slice(&json));
	else if (code == ERR_NOT_FOUND || code == ERR_INVALID)
		request_refuse(request, code, "%s", error.text);
	else
		node_fail(request->node, &error);
	buffer_finish(&json);
}
