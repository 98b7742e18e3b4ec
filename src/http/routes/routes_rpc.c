/* The route by which applications call the RPC services of extensions. The node passes a call on at most once, and
 * keeps no record of it. */
#include "http/internal.h"

#include <stdio.h>

#define NODE_SERVICE "clusterd" /* It loads code into the node. */
#define OUTPUT_FULL "the node holds too many responses that clients have not read"
#define DEFAULT_TIMEOUT_MS 10000
#define LENGTH_HEADER "Clusterd-Length" /* A proxy may drop Content-Length, and then cut the body short unnoticed. */

/* Many clients and proxies repeat a request after 429 or 5xx, so a call that may have been handled gets neither. */
static void reply_failure(struct exchange *exchange, int code, const char *text)
{
	switch (code) {
	case ERR_INVALID:
	case ERR_TYPE:
	case ERR_DENIED:
	case ERR_NOT_FOUND:
	case ERR_CONFLICT:
	case ERR_EXISTS:
	case ERR_LIMIT:
		reply_error(exchange, code, text);
		break;
	case ERR_TIMEOUT:
		reply_problem(exchange, 424, "timeout", "%s", text);
		break;
	default:
		reply_problem(exchange, 424, code == ERR_BUSY ? "busy" : "unavailable", "%s", text);
	}
}

static void service_replied(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	char length[24];
	if (response->service_reply->code != 0) {
		reply_failure(exchange, response->service_reply->code, arena_string(&exchange->arena, payload));
		return;
	}
	if (payload.size != 0 && exchange_output_is_full(exchange)) {
		reply_failure(exchange, ERR_BUSY, "the call was handled, but its reply was dropped: " OUTPUT_FULL);
		return;
	}
	snprintf(length, sizeof length, "%zu", payload.size);
	exchange_set_header(exchange, LENGTH_HEADER, length);
	reply_bytes(exchange, 200, "application/octet-stream", payload);
}

static void call_service(struct exchange *exchange)
{
	const struct parameter_value *given = parameter_find(exchange, "timeout");
	int64_t timeout = given != NULL ? given->number : DEFAULT_TIMEOUT_MS;
	if (strcmp(parameter_text(exchange, "service"), NODE_SERVICE) == 0) {
		reply_error(exchange, ERR_DENIED,
		            "the service " NODE_SERVICE " cannot be called over HTTP; use clusterctl");
	} else if (exchange_header(exchange, "Idempotency-Key") != NULL) {
		reply_invalid(exchange,
		              "an RPC call takes no Idempotency-Key, because a repeat would call the service again");
	} else if (timeout < 1 || timeout > HTTP_WAIT_MAX_MS) {
		reply_invalid(exchange, "timeout must be from 1ms to 10m");
	} else if (exchange_output_is_full(exchange)) {
		reply_pool_full(exchange, &exchange->http->pools.responses);
	} else if (connection_admit_wait(exchange)) {
		Clusterd__Wire__CallService *call = native_bind(exchange);
		call->timeout_ms = (uint32_t)timeout; /* The node responds by then, so the request needs no deadline. */
		native_wait(&exchange->native, exchange->body, service_replied, MSEC_NEVER, NULL);
	}
}

/* clang-format off */
const struct route rpc_routes[] = {
	{"POST", "/v1/rpc/{service}/{method}", "callService", "Call a service of an extension, at most once", call_service,
	 .request = BODY(CALL_SERVICE), .permission = PERMISSION_WRITE,
	 .body = "application/octet-stream", .response = "application/octet-stream", .response_header = LENGTH_HEADER,
	 .parameters = PARAMETERS(
		PATH("service", AS_TEXT, "The name of the service", .field = "service"),
		PATH("method", AS_TEXT, "The name of the method", .field = "method"),
		QUERY("node", AS_TEXT, "The name or id of the member to call; default: this node", .field = "member"),
		QUERY("timeout", AS_DURATION, "How long the service may take; default 10s, at most 10m"))},
	{.method = NULL},
};
/* clang-format on */
