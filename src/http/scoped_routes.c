/* The routes that are open to the scoped roles. Any other route is closed to them, including a new one, except that the
 * row of an action on instances decides for its route. The node checks the names and ids in the native requests of these routes
 * (node/api/scope.c). It trusts their SQL to read only the tables that catalog/scoped_query.c limits. */
#include "http/internal.h"
#include "wire/actions.h"

/* clang-format off */
static const char *const app_routes[] = {
	"startWorkflow",      "signalWithStart",    "sendSignal", "emitEvent",         "sendRequest",        "requestWithStart",
	"getRequest",         "listRequests",       "cancelInstance",     "retryInstance",      "forkInstance",
	"countInstances",     "bulkAction",         "listInstances",      "getInstance",        "listSignals",
	"listCalls",          "countCalls",         "listHistory",        "readStepLogs",       "explainInstance",
	"listPublished",      "readJournal",        "listStreams",        "listChunks",         "followChunks",
	"createInstanceLink", "streamEvents",       "getKey",             "putKey",             "deleteKey",
	"listKeys",           "watchKeys",          "transact",           "grantLease",         "renewLease",
	"revokeLease",        "acquireLock",        "releaseLock",        "uploadFile",         "downloadFile",
	"startWorkflows",     "getLimits",          "findFinished",       "listFiles",          "listAttemptUsage",
	NULL};
/* clang-format on */

static const char *const worker_route_names[] = {
	"appendChunks", "createCallLink", "declare",   "poll",      "readJournalOfCall",
	"uploadFile",   "downloadFile",   "getLimits", "listFiles", NULL};

bool route_allows(const struct route *route, enum token_role role)
{
	if (!token_role_is_scoped(role))
		return token_role_allows(role, route_permission(route));
	if (role == TOKEN_ROLE_APP && route->request == BODY(CONTROL) && route->action != 0)
		return request_action_find(route->request, route->action)->scopes_cannot == NULL;
	for (const char *const *name = role == TOKEN_ROLE_APP ? app_routes : worker_route_names; *name != NULL;
	     name++) {
		if (strcmp(*name, route->name) == 0)
			return true;
	}
	return route->permission == PERMISSION_ANY;
}
