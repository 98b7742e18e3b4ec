/* Runs an operation of queries/operation.h for an HTTP request. */
#include "http/internal.h"

struct operation_run {
	struct client_operation *operation;
	exchange_step *ended;
	size_t unanswered;
	struct native natives[];
};

static void send_next(struct exchange *exchange);

static bool pass_on(struct exchange *exchange, const struct operation_result *result)
{
	struct operation_run *run = exchange->operation;
	if (!run->operation->take(run->operation, (size_t)(exchange->answered - run->natives), result))
		return false;
	if (--run->unanswered == 0)
		exchange_defer(exchange, send_next);
	return true;
}

static void answered(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	pass_on(exchange, &(struct operation_result){.response = response, .payload = payload});
}

static bool failed(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	return pass_on(exchange, &(struct operation_result){.code = error->code, .error = error->text});
}

static void send_request(struct exchange *exchange, struct native *native, const Clusterd__Wire__Request *request,
                         struct slice payload)
{
	native_prepare(exchange, native, request->body_case);
	native->message.query = request->query; /* All bodies share a union. */
	native->message.idempotency_key = request->idempotency_key;
	native->message.fingerprint = request->fingerprint;
	native->failed = failed;
	if (request_type_of(request)->route == ROUTE_NAMED_NODE) /* That node may have to handle many files. */
		native_wait(native, payload, answered, MSEC_NEVER, nullptr);
	else
		native_send(native, payload, answered);
}

static void send_next(struct exchange *exchange)
{
	struct operation_run *run = exchange->operation;
	struct client_operation *operation = run->operation;
	size_t count = run->unanswered = operation->prepare(operation);
	for (size_t i = 0; i < count; i++)
		send_request(exchange, &run->natives[i], &operation->requests[i], operation->payload);
	if (operation->refusal.code != 0)
		reply_error(exchange, operation->refusal.code, operation->refusal.text);
	else if (count == 0)
		run->ended(exchange);
}

void operation_start(struct exchange *exchange, struct client_operation *operation, exchange_step *ended)
{
	size_t size = sizeof(struct operation_run) + operation->requests_max * sizeof(struct native);
	struct operation_run *run = exchange->operation = arena_alloc(&exchange->arena, size);
	run->operation = operation;
	run->ended = ended;
	send_next(exchange);
}

void operation_finish(struct exchange *exchange)
{
	struct operation_run *run = exchange->operation;
	for (size_t i = 0; run != nullptr && i < run->operation->requests_max; i++)
		native_finish(&run->natives[i]);
}
