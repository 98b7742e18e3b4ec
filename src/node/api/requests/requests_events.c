/* The request that emits an event. The state machine checks its name, key and value, as it does for a function's event. */
#include "node/api/access.h"
#include "node/api/handlers.h"

#include "base/traceparent.h"
#include "coordinator/state/jobs/job_builds.h"
#include "records/events.h"
#include "records/name_patterns.h"
#include "records/value_types.h"

/* The task of a worker job has the patterns of its job's functions, which are unlimited unless the job has `workflows`. */
static bool may_emit(const struct request *request, const char *name)
{
	const struct credential *credential = scope_credential(request);
	if (credential == NULL)
		return false;
	struct slice patterns = slice_of(credential->scope.workflows);
	if (credential_is_of_job(credential)) {
		const struct build *build = machine_current_build(request->node->machine,
		                                                  slice_of(request->message->caller->job));
		patterns = build != NULL ? build->definition->job->worker.workflows : SLICE("");
		if (patterns.data == NULL && names_share_namespace(build->definition->name, slice_of(name)))
			return true;
	}
	if (name_patterns_match(patterns, slice_of(name)))
		return true;
	request_refuse(request, ERR_DENIED, "permission denied: the patterns of token \"%s\" do not match the event %s",
	               credential->name, name);
	return false;
}

void request_emit(const struct request *request)
{
	const Clusterd__Wire__Emit *body = request->message->emit;
	struct slice value = json_trim(request->payload);
	struct error error;
	if (event_name_check(name_short(slice_of(body->name)), &error) != 0 ||
	    value_types_check(to_slice(body->types), &error) != 0 ||
	    value_types_check(to_slice(body->args_types), &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
	} else if (body->again != 0 &&
	           (body->key[0] != '\0' || value.size + body->types.len + body->args_types.len != 0)) {
		request_refuse(request, ERR_INVALID,
		               "an event that is emitted again keeps its key and value; omit them");
	} else if (!request_is_scoped(request) || may_emit(request, body->name)) {
		Log__Entry command = LOG_ENTRY(
			BODY_EMIT(.name = bytes_of(body->name),
		                  .key = bytes_of(body->key[0] != '\0' ? body->key : "null"),
		                  .value = to_bytes(value.size != 0 ? value : SLICE("null")), .types = body->types,
		                  .args_types = body->args_types, .again = body->again),
			.traceparent = to_bytes(traceparent_accept(slice_of(request->message->traceparent))));
		request_propose(request, &command);
	}
}
