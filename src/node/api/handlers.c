/* The handlers of requests, from the rows of wire/request_table.h. */
#include "node/api/handlers.h"

#include "coordinator/state/keys/audited_keys.h"
#include "workflow/jobs/backup_jobs.h"
#include "node/api/consistency.h"

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name

#define HANDLER(type, kind, route, permission, reach, tokens, blocks, handler, fields, ...) \
	[BODY(type)] = {.handle = handler, __VA_ARGS__},
static const struct request_handler handlers[] = {REQUEST_TYPES(HANDLER)};

static void refuse_unknown(const struct request *request)
{
	request_refuse(request, ERR_UNSUPPORTED,
	               "unknown request type; this node may run an older version of clusterd");
}

const struct request_handler *request_handler_find(uint32_t number)
{
	return number < sizeof handlers / sizeof handlers[0] && handlers[number].handle != NULL ? &handlers[number]
	                                                                                        : NULL;
}

const struct request_handler *request_handler_of(const Clusterd__Wire__Request *message)
{
	static const struct request_handler unknown = {.handle = refuse_unknown, .via = request_read};
	const struct request_handler *handler = request_handler_find(message->body_case);
	return handler != NULL ? handler : &unknown;
}
